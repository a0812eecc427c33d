"""What only the Python worker has or can get wrong. tests/conformance has the shared behaviour."""

import asyncio
import contextvars
import decimal
import os
import threading
import time
from decimal import Decimal

import pytest
from support import done, payloads, wait_until

from queen_sdk import Backoff, HttpError, NonRetryable, QueenError, Queue, State, codec
from queen_sdk.runtime.base import HttpResponse
from queen_sdk.testing import Broker
from queen_sdk.transport.transport import Request, Transport
from queen_sdk.worker.partition import PartitionRun
from queen_sdk.worker.suspects import suspect_gate

NO_RETRIES = Queue("in", retry_limit=0)
TOTAL = State("totals", 0, forever=True)


async def add(message, step):
    step.state += message.data
    step.push("out", step.state)


def test_errors_back_off_and_end_as_a_dead_letter(app, broker):
    calls = []

    async def handler(message, step):
        calls.append(message.data)
        if message.data == "bad":
            raise ValueError("boom")

    app.push(["bad", "next"])
    app.start(handler, Queue("in", retry_limit=2))
    for pause, expected in [("999ms", 1), ("1ms", 2), ("1999ms", 2)]:
        broker.advance(pause)
        assert calls == ["bad"] * expected
    broker.advance("1ms")
    assert calls == ["bad", "bad", "bad", "next"]
    assert [event.delay_ms for event in app.reported("retried")] == [1000, 2000]
    assert [row["errorMessage"] for row in broker.dead_letters("in")] == ["ValueError: boom"]
    assert len(app.reported("dead_lettered")) == 1


@pytest.mark.parametrize("fault, runs", [("lose_next_answer", 1), ("lose_next_lease", 2)])
def test_a_step_commits_once_under_injected_faults(app, broker, fault, runs):
    calls = []

    async def handler(message, step):
        calls.append(message.data)
        step.kv.incr("counts", "n", forever=True)
        await add(message, step)

    app.push(7)
    getattr(broker, fault)()
    app.start(handler, state=TOTAL)
    broker.settle()
    assert len(calls) == runs and len(app.reported("lease_lost")) == runs - 1
    assert (broker.state("counts", "n"), payloads(broker.messages("out"))) == (1, [7])


def test_a_conflict_reruns_the_steps_with_fresh_payloads(app, broker):
    other, calls = broker.client(), []

    async def handler(message, step):
        calls.append(1)
        if len(calls) == 1:
            with step.outside():
                other.kv.put("totals", "p", 100, forever=True)
        step.state += message.data.pop("n")

    app.push([{"n": 1}, {"n": 2}])
    app.start(handler, Queue("in", retry_limit=0), state=TOTAL)
    broker.settle()
    assert broker.state("totals", "p") == 103 and not broker.dead_letters("in")


def test_direct_writes_in_a_handler_and_late_staging_are_rejected(app, broker):
    steps = []

    async def handler(message, step):
        steps.append(step)
        with step.outside():
            await done(app.queen.queue("out").push("allowed"))
        await done(app.queen.queue("out").push("forbidden"))

    app.push(1)
    app.start(handler)
    broker.settle()
    assert app.reported("retried")[0].exception.code == "write_inside_handler"
    assert payloads(broker.messages("out")) == ["allowed"]
    with pytest.raises(QueenError, match="has ended"):
        steps[0].push("out", 1)


def test_a_decimal_survives_push_state_and_timer(broker, connect):
    app, seen, value = connect(broker.url, decimals=True), [], Decimal("0.10000000000000000001")

    async def first(message, step):
        step.state = [message.data]
        step.schedule("later", "t", message.data, delay="24h")

    async def second(message, step):
        seen.extend([message.data, *step.state])

    state = State("values", [], forever=True)
    app.start(first, state=state)
    app.start(second, "later", state=state)
    app.push(value)
    broker.advance("24h")
    assert seen == [value, value]


def test_a_replay_keeps_its_step_key_and_group(connect):
    keys, bystander = [], []

    async def handler(message, step):
        keys.append(step.key)
        raise NonRetryable("not yet")

    async def observe(message, step):
        bystander.append(message.data)

    with Broker(settle_timeout="60s") as broker:
        app = connect(broker.url)
        admin = app.queen.admin
        app.push(1)
        app.start(handler)
        app.start(observe, group="other")
        for replay in (
            lambda row: admin.replay_dead_letters("in"),
            lambda row: admin.replay_dead_letter(row["id"]),
            lambda row: admin.retry_message(row["partitionId"], row["transactionId"]),
        ):
            broker.settle()
            assert app(replay(broker.dead_letters("in")[0]))["success"]
        broker.settle()
        assert (len(keys), len(set(keys)), len(bystander)) == (4, 1, 1)


def test_a_timeout_of_settle_names_the_busy_worker(app, broker):
    release = threading.Event()
    started = []

    async def handler(message, step):
        started.append(message.partition)
        await app.until(release.is_set)

    for partition in range(5):
        app.push(1, partition=partition)
    app.start(handler, concurrency=3)
    wait_until(lambda: len(started) == 3)
    assert app(app.queen.admin.get_queue_depth("in", "g"))["processing"] == 3
    broker.settle_timeout = "50ms"
    with pytest.raises(TimeoutError, match="group 'g' of queue 'in' is handling"):
        broker.settle()
    release.set()
    wait_until(lambda: len(app.reported("committed")) == 5)


def test_start_warns_about_risky_options_and_raises_configuration_faults(app, caplog):
    app.start(add, Queue("in", dead_letter_queue=False, dlq_after_max_retries=False))
    assert "dead letters are off" in caplog.text
    with pytest.raises(HttpError) as raised:
        app.start(add, group="other", where="nonsense")
    assert raised.value.status == 400
    for option, value in [("backoff", "1s"), ("retry", "always")]:
        with pytest.raises((TypeError, ValueError), match=f"{option} must be"):
            app.start(add, **{option: value})


class Panic(BaseException):
    pass


class Unprintable(Exception):
    def __str__(self):
        raise ValueError


def errors(broker):
    return [row["errorMessage"] for row in broker.dead_letters("in")]


def test_every_way_out_of_a_handler_fails_only_its_message(app, broker):
    kinds = [Panic, asyncio.CancelledError, SystemExit, GeneratorExit, Unprintable]

    async def handler(message, step):
        if message.data < len(kinds):
            raise kinds[message.data]()
        step.push("out", "next")

    app.push(list(range(len(kinds) + 1)))
    app.start(handler, NO_RETRIES)
    broker.settle()
    assert [error.split(":")[0] for error in errors(broker)] == [kind.__name__ for kind in kinds]
    assert payloads(broker.messages("out")) == ["next"]


def test_a_missing_id_is_not_used_as_a_name(app, broker):
    uses = [
        lambda step: step.once(None, ttl="1d"),
        lambda step: step.once("", ttl="1d"),
        lambda step: step.kv.get("ns", None),
        lambda step: step.schedule("out", None, 1, delay="1s"),
        lambda step: step.push("out", 1, partition={}),
    ]

    async def handler(message, step):
        await done(uses[message.data](step))

    app.push(list(range(len(uses))))
    app.start(handler, NO_RETRIES)
    broker.settle()
    assert [" must " in error for error in errors(broker)] == [True] * len(uses)
    with pytest.raises(TypeError, match="a partition must be"):
        app.queen.queue("in").partition(None)


def test_state_that_would_come_back_changed_fails_its_step(app, broker):
    states = [{42: 1}, {"pair": (1, 2)}, [Decimal("0.1")], {"42": [1, 2]}]

    async def handler(message, step):
        step.state = states[message.data]

    app.push(list(range(len(states))))
    app.start(handler, NO_RETRIES, state=TOTAL)
    broker.settle()
    assert ["would come back" in error for error in errors(broker)] == [True] * 3
    assert broker.state("totals", "p") == states[-1]


@pytest.mark.parametrize("decimals", [False, True])
def test_a_number_beyond_every_range_fails_only_the_message_that_reads_it(
    broker, connect, decimals
):
    app = connect(broker.url, decimals=decimals)
    body = b'{"value":1e9999999999999999999999,"forever":true}'
    app(
        app.queen._finish(app.queen._session.request(Request("PUT", "/api/v1/kv/totals/odd", body)))
    )
    for partition in ("odd", "sound"):
        app.push(1, partition=partition)
    app.start(add, state=TOTAL)
    broker.settle()
    assert errors(broker) == ["the value of totals/odd has no exact form in Python"]
    assert broker.state("totals", "sound") == 1


def test_an_event_callback_may_fail_stop_the_worker_or_be_a_coroutine(app, broker, caplog):
    async def on_event(event):
        await done(worker.stop())
        raise Panic

    worker = app.start(add, state=TOTAL, on_event=app.adapt(on_event))
    app.push(1)
    wait_until(lambda: worker.health().state == "stopped" and "on_event failed" in caplog.text)
    assert broker.state("totals", "p") == 1
    with pytest.raises(TypeError, match="an async on_event needs AsyncQueen"):
        broker.client().worker("in", group="g", on_event=on_event)(print)


def test_a_worker_starts_while_the_disk_is_too_full_to_configure(app, broker, monkeypatch, caplog):
    exchange = Transport._exchange

    async def reject_configure(transport, url, request, *rest):
        if request.target.endswith("/configure"):
            return HttpResponse(507, {}, codec.encode({"error": "full", "code": "storage_full"}))
        return await exchange(transport, url, request, *rest)

    app.push(1)
    monkeypatch.setattr(Transport, "_exchange", reject_configure)
    app.start(add, NO_RETRIES, state=TOTAL)
    broker.settle()
    assert broker.state("totals", "p") == 1 and "keeps its options for now" in caplog.text


def test_a_batch_whose_lease_expired_unread_is_not_started(app, broker, monkeypatch):
    exchange, attempts = Transport._exchange, []

    async def read_first_batch_late(transport, url, request, *rest):
        response = await exchange(transport, url, request, *rest)
        if "/pop/" in request.target and b'"deliveryAttempt":1' in response.body:
            broker._move_clock(3000)
            time.sleep(1.1)  # Blocks for over a third of the lease.
        return response

    async def handler(message, step):
        attempts.append(message.delivery_attempt)

    app.push(1)
    monkeypatch.setattr(Transport, "_exchange", read_first_batch_late)
    app.start(handler, lease="3s")
    broker.settle()
    assert attempts[0] > 1


def test_a_hung_token_function_delays_neither_the_next_attempt_nor_a_stop(broker, connect):
    hang, hung, release = threading.Event(), threading.Event(), threading.Event()

    def token():
        if hang.is_set():
            hung.set()
            release.wait(120)
        return "token"

    hang.set()
    impatient = connect(broker.url, bearer_token=token, timeout_millis=50, retry_attempts=1)
    with pytest.raises(QueenError, match="no token within 0.05s"):
        impatient.push(1)
    wait_until(hung.is_set)
    hung.clear()
    app = connect(broker.url, bearer_token=token, timeout_millis=600_000)
    worker = app.queen.worker("in", group="g")(print)
    starter = threading.Thread(target=lambda: app(worker.start()))
    starter.start()
    wait_until(hung.is_set)
    app(worker.stop())
    starter.join()
    assert worker.health().state == "stopped" and not release.is_set()
    release.set()


@pytest.mark.parametrize("before, after", [(5, 1), (0, 2)])
def test_on_dead_letter_follows_a_changed_retry_limit(app, broker, before, after):
    calls = []

    async def handler(message, step):
        calls.append(message.data)
        raise ValueError("boom")

    async def compensate(message, error, step):
        step.push("out", message.data)

    app.start(handler, Queue("in", retry_limit=before), on_dead_letter=app.adapt(compensate))
    app(app.queen.queue("in").config(retry_limit=after).create())
    app.push(1)
    broker.advance("1m")
    assert len(calls) == after + 1
    assert len(broker.dead_letters("in")) == 1
    assert payloads(broker.messages("out")) == [1]


def test_a_suspect_leaves_the_gate_while_it_waits_for_room(app, broker):
    held, other = [], object()

    def gate_is_free():
        try:
            return suspect_gate.admit(other)
        finally:
            suspect_gate.leave(other)

    async def handler(message, step):
        held.append(not gate_is_free())
        step.push("full", 1)

    app(app.queen.queue("full").config(max_stored_bytes=1 << 20).create())
    app.push(os.urandom(900_000).hex(), "full")
    app(app.queen.queue("in").config(delivery_limit=3, lease_time=1, retry_delay=0).create())
    app.push(1)
    assert app(app.queen.queue("in").group("g").subscription_mode("all").wait(False).pop())
    broker.advance("2s")
    app.start(handler)
    wait_until(lambda: app.reported("queue_full"))
    wait_until(gate_is_free)
    assert held == [True]


def test_a_read_uses_the_token_of_its_handler(broker, connect):
    caller, callers = contextvars.ContextVar("caller", default="worker"), []

    def token():
        callers.append(caller.get())
        return "token"

    async def handler(message, step):
        caller.set(message.partition)
        await done(step.kv.get("ns", message.partition))

    app = connect(broker.url, bearer_token=token)
    for partition in "ab":
        app.push(1, partition=partition)
    app.start(handler)
    broker.settle()
    assert {"a", "b"} <= set(callers)


def test_a_decimal_context_that_handlers_lack_is_refused(app, broker, monkeypatch):
    async def handler(message, step):
        step.push("out", str(round(decimal.Decimal("2.665"), 2)))

    with decimal.localcontext(rounding=decimal.ROUND_HALF_UP):
        with pytest.raises(QueenError, match="decimal.DefaultContext"):
            app.start(handler)
        monkeypatch.setattr(decimal.DefaultContext, "rounding", decimal.ROUND_HALF_UP)
        app.start(handler)
    app.push(1)
    broker.settle()
    assert payloads(broker.messages("out")) == ["2.67"]


def test_only_a_partition_that_fails_gets_a_second_task(app, broker, monkeypatch):
    run, continued = PartitionRun.run, []

    def record(self, decode_again):
        continued.append(decode_again()[0].partition)
        return run(self, decode_again)

    monkeypatch.setattr(PartitionRun, "run", record)
    for partition, amount in [("a", 1), ("bad", "text"), ("b", 2)]:
        app.push(amount, NO_RETRIES, partition)
    worker = app.start(add, NO_RETRIES, state=TOTAL, on_event=None)
    wait_until(lambda: worker.health().committed == 2 and broker.dead_letters("in"))
    assert continued == ["bad"]


@pytest.mark.parametrize("kind", ["blocking"])
def test_a_blocked_event_callback_delays_no_other_partition_of_its_batch(app):
    reported = []

    async def handler(message, step):
        await app.until(lambda: message.partition == "first" or reported)

    def on_event(event):
        if event.kind == "committed":
            reported.append(event.message.partition)
            wait_until(lambda: len(reported) == 2, seconds=120)

    for partition in ("first", "second"):
        app.push(1, partition=partition)
    app.start(handler, on_event=on_event)
    wait_until(lambda: reported == ["first", "second"])


def test_a_process_starts_nothing_of_a_partition_while_its_timed_out_handler_runs(broker):
    queen, release, calls, events = broker.client(), threading.Event(), [], []

    @queen.worker("in", group="g", timeout="1s", backoff=Backoff("0s"), on_event=events.append)
    def handle(message, step):
        calls.append(message.data)
        if len(calls) == 1:
            assert release.wait(60)
            calls.append("returned")

    queen.queue("in").partition("a").push([1, 2])
    handle.start()
    waiting = queen.queue("in").group("g").explain
    wait_until(lambda: [row["state"] for row in waiting()] == ["retry delay"])
    queen.queue("in").partition("b").push("other")
    wait_until(lambda: "other" in calls)
    release.set()
    broker.advance("1s")
    assert calls == [1, "other", "returned", 1, 2]
    assert [event.kind for event in events].count("retried") == 1
