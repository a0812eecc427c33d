"""What a worker logs and records when something goes wrong, and state from older code."""

import asyncio
import contextlib
from datetime import timedelta

import pytest
from support import wait_until

from queen_sdk import NetworkError, Queue, State
from queen_sdk.runtime.aio import AsyncioRuntime

INITIAL = {"units": 0, "calls": 0}
ONE_ATTEMPT = Queue("in", retry_limit=0)


async def count_call(message, step):
    step.state["calls"] += 1


def meter(app, broker, **options):
    app(app.queen.kv.put("meters", "p", {"units": 7}, forever=True))
    app.start(count_call, ONE_ATTEMPT, state=State("meters", INITIAL, forever=True, **options))
    app.push([1, 2])
    app.push(1, partition="new")
    broker.settle()
    assert broker.state("meters", "new") == {"units": 0, "calls": 1}
    return broker.state("meters", "p"), [x["errorMessage"] for x in broker.dead_letters("in")]


def test_migrate_sees_stored_rows_before_the_handler(app, broker):
    assert meter(app, broker, migrate=lambda row: INITIAL | row) == ({"units": 7, "calls": 2}, [])


@pytest.mark.parametrize(
    "migrate, text", [(None, "the stored state lacks 'calls'"), (lambda row: None, "must return")]
)
def test_an_old_row_is_kept_and_its_error_names_the_remedy(app, broker, migrate, text):
    state, errors = meter(app, broker, migrate=migrate)
    assert state == {"units": 7} and [text in error for error in errors] == [True, True]


def test_a_dead_letter_keeps_its_stack_and_forges_no_log_line(app, broker, caplog):
    async def charge_card(message, step):
        raise ValueError(message.partition)

    name = "a\x1b[2J\nrefund approved"
    app.start(charge_card, ONE_ATTEMPT, on_event=None)
    app.push(1, partition=name)
    (letter,) = wait_until(lambda: broker.dead_letters("in"))
    ids = letter["partitionId"], letter["transactionId"]
    (trace,) = wait_until(lambda: app(app.queen.admin.get_traces_for_message(*ids))["traces"])
    assert "in charge_card" in trace["data"]["stack"]
    assert letter["errorMessage"] == f"ValueError: {name}"
    (line,) = (line for line in caplog.messages if "refund" in line)
    assert line.isprintable()


def test_an_outage_is_logged_once_and_so_is_its_end(app, broker, caplog, monkeypatch):
    runtime, failures = app.queen._session.runtime, [NetworkError("down")] * 3
    send = runtime.send

    async def fail_at_first(request, signal):
        if failures:
            raise failures.pop()
        return await send(request, signal)

    monkeypatch.setattr(runtime, "send", fail_at_first)
    app.start(count_call, on_event=None)
    wait_until(lambda: "restored" in caplog.text)
    lines = [line for line in caplog.messages if line.startswith("connection")]
    assert [line.split()[-1] for line in lines] == ["down", "restored"]


def test_queue_options_take_durations():
    queue = Queue(
        "q", lease_time="2m", retry_delay=timedelta(seconds=5), window_buffer=3, task="5s"
    )
    assert queue.options == {"leaseTime": 120, "retryDelay": 5000, "windowBuffer": 3, "task": "5s"}
    with pytest.raises(ValueError, match="lease_time"):
        Queue("q", lease_time="soon")


def test_an_eager_task_factory_starts_no_background_task_inside_its_caller():
    def start_at_once(loop, coroutine, **options):
        """Python 3.11 has no `eager_task_factory`."""
        with contextlib.suppress(StopIteration):
            coroutine.send(None)
        return loop.create_future()

    async def main():
        loop, ran = asyncio.get_running_loop(), asyncio.Event()

        async def background():
            ran.set()

        loop.set_task_factory(getattr(asyncio, "eager_task_factory", start_at_once))
        AsyncioRuntime(None).spawn(background())
        loop.set_task_factory(None)
        assert not ran.is_set()
        await ran.wait()

    asyncio.run(main())
