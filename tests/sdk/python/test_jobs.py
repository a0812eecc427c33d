"""Unordered queues, queue backoff, size limits and flow policies, on the manual clock."""

import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta

import pytest
from support import done, payloads, wait_until

from queen_sdk import Backoff, FlowPolicy, HttpError, Item, KeyPolicy, Limits, NonRetryable, Queue
from queen_sdk import Rate, Retry429, TransactionError
from queen_sdk.transport.transport import Transport
from queen_sdk.worker import partition

JOBS = Queue("in", unordered=True)
NO_RETRIES = Queue("in", unordered=True, retry_limit=0)


def configure(broker, queue, **options):
    return broker.client().queue(queue).config(**options).create()["options"]


def fill(broker, queue="full"):
    queen = broker.client()
    configure(broker, queue, max_stored_bytes=1 << 20)
    queen.queue(queue).partition("filler").push("x" * (1 << 20))
    wait_until(lambda: queen.admin.get_queue(queue)["storedBytes"])


def make_room(broker):
    configure(broker, "full", max_stored_bytes=0)


def after_filler(broker):
    return [row["data"] for row in broker.messages("full") if row["partition"] != "filler"]


def waiting(broker):
    return broker.client().queue("in").group("g").subscription_mode("all").explain()


@pytest.fixture
def rejections(monkeypatch):
    """The targets of the requests that were answered with a 429."""
    targets, exchange = [], Transport._exchange

    async def recording_exchange(transport, url, request, signal):
        response = await exchange(transport, url, request, signal)
        if response.status == 429:
            targets.append(request.target)
        return response

    monkeypatch.setattr(Transport, "_exchange", recording_exchange)
    return targets


async def forward(message, step):
    step.kv.incr("counts", "steps", forever=True)
    step.push(message.data, message.offset)


def test_create_sends_the_job_options_and_keeps_the_job_defaults(app):
    queue = Queue("in", unordered=True, retry_backoff=1.5, retry_jitter=0.25, retry_delay_max=9000)
    builder = app.queen.queue(queue).config(idle_partition_seconds=90, max_stored_bytes=1 << 20)
    expected = {
        "unordered": True,
        "retryBackoff": 1.5,
        "retryJitter": 0.25,
        "retryDelayMax": 9000,
        "idlePartitionSeconds": 90,
        "maxStoredBytes": 1 << 20,
        "completedRetentionSeconds": 3600,
        "deliveryLimit": 5,
    }
    assert expected.items() <= app(builder.create())["options"].items()
    app.push(Item(12345, transaction_id="abc"))
    assert wait_until(lambda: app(app.queen.admin.get_queue("in"))["storedBytes"]) == 8


@pytest.mark.parametrize("batch", [1, 50])
def test_jobs_of_one_producer_partition_fill_every_slot_and_no_more(app, broker, batch):
    started, release = [], threading.Event()

    async def handler(message, step):
        started.append(message.data)
        await app.until(release.is_set)

    app.start(handler, JOBS, concurrency=5, batch=batch)
    app.push(list(range(12)))
    wait_until(lambda: len(started) >= 5)
    assert app(app.queen.admin.get_queue_depth("in", "g"))["processing"] == 5
    release.set()
    broker.settle()
    assert sorted(started) == list(range(12)) and len(app.reported("committed")) == 12


def test_a_failing_job_follows_the_queues_backoff_and_delays_no_other(app, broker):
    calls = []

    async def handler(message, step):
        calls.append(message.data)
        if message.data == "bad":
            raise ValueError("boom")

    options = {"retry_delay": 3000, "retry_backoff": 3, "retry_delay_max": 10_000}
    queue = Queue("in", unordered=True, retry_jitter=0, **options)
    app.start(handler, queue, backoff=None, concurrency=1)
    app.push(["bad", "a", "b"])
    for failures, delay_ms in enumerate([3000, 9000, 10_000], 1):
        broker.advance(f"{delay_ms - 1}ms")
        assert sorted(calls) == ["a", "b"] + ["bad"] * failures
        broker.advance("1ms")
    assert payloads(broker.dead_letters("in")) == ["bad"]
    assert [event.delay_ms for event in app.reported("retried")] == [None] * 3


@pytest.mark.parametrize(
    "options, backoff, seconds",
    [
        ({"unordered": True, "retry_jitter": 0}, Backoff("7s", jitter=False), 7),
        ({"retry_backoff": 2}, None, 60),
        ({}, "queue", 60),
        ({}, None, 1),
    ],
)
def test_the_backoff_option_chooses_who_sets_the_delay(app, broker, options, backoff, seconds):
    async def handler(message, step):
        raise ValueError("boom")

    app.start(handler, Queue("in", retry_delay=60_000, **options), backoff=backoff)
    app.push(1)
    broker.settle()
    [row], [message] = waiting(broker), broker.messages("in")
    delay = datetime.fromisoformat(row["until"]) - datetime.fromisoformat(message["createdAt"])
    assert (row["state"], round(delay / timedelta(seconds=1))) == ("retry delay", seconds)
    with pytest.raises(TypeError, match="backoff must be"):
        app.start(handler, backoff="1s")


@pytest.mark.parametrize("queue", [JOBS, "in"], ids=["at the start", "later"])
def test_outputs_of_a_job_go_to_the_partition_that_its_producer_named(app, broker, queue):
    async def handler(message, step):
        if message.data == "first" and not message.replay_of:
            raise NonRetryable("not yet")
        step.push("out", message.data)
        if message.data == "first":
            step.schedule("in", "next", "second", delay="1s")

    app.start(handler, queue)
    configure(broker, "in", unordered=True)
    app.push(Item("first", transaction_id="invoice/7"), partition="acme/eu")
    broker.settle()
    app(app.queen.admin.replay_dead_letters("in"))
    broker.advance("1s")
    outputs = [(row["partition"], row["data"]) for row in broker.messages("out")]
    assert outputs == [("acme/eu", "first"), ("acme/eu", "second")]


@pytest.mark.parametrize("call", ["push", "transaction"])
def test_a_write_to_a_full_queue_waits_for_room_or_raises(app, broker, connect, rejections, call):
    def write(client):
        if call == "push":
            return client.push(1, "full")
        return client(client.queen.transaction().queue("full").push(1).commit())

    fill(broker)
    with pytest.raises(HttpError if call == "push" else TransactionError) as raised:
        write(connect(broker.url, retry_429=Retry429(max_attempts=1)))
    assert (raised.value.code, raised.value.result["queue"]) == ("queue_full", "full")
    with ThreadPoolExecutor() as pool:
        pending = pool.submit(write, app)
        wait_until(lambda: len(rejections) >= 2)
        make_room(broker)
        assert pending.result(120)
    assert after_filler(broker) == [1]


def test_a_buffer_keeps_its_batch_for_a_full_queue_until_it_is_flushed(broker, connect, rejections):
    app, dropped = connect(broker.url, retry_429=Retry429(max_attempts=1)), []

    buffered = app.queen.queue("full").buffer(
        message_count=1,
        retry_delay_millis=5,
        on_buffer_error=lambda error, _: dropped.append(error),
    )
    fill(broker)
    app(buffered.push("flushed"))
    app(buffered.flush_buffer())
    assert [error.code for error in dropped] == ["queue_full"]
    rejections.clear()
    app(buffered.push("kept"))
    wait_until(lambda: len(rejections) > 10)
    make_room(broker)
    assert wait_until(lambda: after_filler(broker)) == ["kept"] and len(dropped) == 1


def test_a_job_waits_for_a_full_queue_without_a_rerun_and_delays_no_other(app, broker):
    calls = []

    async def handler(message, step):
        calls.append(message.data)
        await forward(message, step)

    fill(broker)
    configure(broker, NO_RETRIES)
    app.push(["out", "out", "full"] + ["out"] * 9)
    app.start(handler, NO_RETRIES, concurrency=2)
    wait_until(lambda: len(app.reported("committed")) == 11 and app.reported("queue_full"))
    assert app.reported("queue_full")[0].message.data == "full" and not after_filler(broker)
    make_room(broker)
    broker.settle()
    assert (len(calls), broker.state("counts", "steps"), after_filler(broker)) == (12, 12, [0])
    assert {event.kind for event in app.events} == {"committed", "queue_full"}


def test_a_batch_leased_with_a_step_without_room_is_handed_back(app, broker):
    fill(broker)
    configure(broker, JOBS)
    app.push("full")

    async def handler(message, step):
        with step.outside():
            await done(app.queen.queue("in").push("out"))
        await forward(message, step)

    app.start(handler, JOBS, concurrency=1, grace="1h")
    wait_until(lambda: app.reported("queue_full"))
    assert sorted(row["state"] for row in waiting(broker)) == ["leased", "ready"]


def test_earlier_steps_commit_while_one_waits_for_room_and_order_holds(app, broker):
    fill(broker)
    app.push(["out", "full", "out"])
    app.start(forward, Queue("in", retry_limit=0))
    wait_until(lambda: app.reported("queue_full"))
    assert payloads(broker.messages("out")) == [0]
    make_room(broker)
    broker.settle()
    assert (payloads(broker.messages("out")), after_filler(broker)) == ([0, 2], [1])
    assert broker.state("counts", "steps") == 3


@pytest.mark.parametrize("cause", ["stop", "long wait"])
def test_a_job_without_room_is_handed_back_and_spends_no_retry(app, broker, monkeypatch, cause):
    if cause == "long wait":
        monkeypatch.setattr(partition, "_FULL_QUEUE_WAIT_SECONDS", 0)
    fill(broker)
    worker = app.start(forward, NO_RETRIES, grace="1h")
    app.push("full")
    wait_until(lambda: app.reported("queue_full" if cause == "stop" else "retried"))
    app(worker.stop())
    assert [row["state"] for row in waiting(broker)] == ["retry delay"]
    make_room(broker)
    app.start(forward, NO_RETRIES)
    broker.advance("1s")
    assert (broker.state("counts", "steps"), after_filler(broker)) == (1, [0])
    assert not broker.dead_letters("in")


def test_a_worker_can_push_to_its_own_full_queue(app, broker):
    async def handler(message, step):
        if message.partition == "filler":
            step.push("full", "follow-up", partition="p")

    fill(broker)
    app.start(handler, "full")
    broker.settle()
    assert after_filler(broker) == ["follow-up"] and not app.reported("queue_full")


def test_a_policy_is_set_read_copied_and_cleared(app, broker):
    admin = app.queen.admin
    policy = FlowPolicy(
        concurrency=9,
        rate=Rate(1000, burst=50),
        key_separator="/",
        per_key=Limits(concurrency=1),
        keys={"b": KeyPolicy(concurrency=5, rate=Rate(1, per="1h"), weight=3, priority=-2)},
    )
    hourly = {"messages": 1, "perMs": 3_600_000, "burst": 1}
    stored = {
        "concurrency": 9,
        "rate": {"messages": 1000, "perMs": 1000, "burst": 50},
        "keySeparator": "/",
        "perKey": {"concurrency": 1, "rate": None},
        "keys": {"b": {"concurrency": 5, "rate": hourly, "weight": 3, "priority": -2}},
    }
    configure(broker, JOBS)
    assert app(admin.set_flow("g", "in", policy))["flow"] == stored
    assert app(admin.set_flow("other/group", "in", stored))["flow"] == stored
    for key in "ab":
        app.push([1, 2], partition=key)
    reader = app.queen.queue("in").group("g").subscription_mode("all").wait(False)
    assert len(app(reader.pop())) == 2
    status = app(admin.get_flow("g", "in"))
    assert (status["flow"], status["leased"], status["heldBy"]) == (stored, 2, None)
    held_by = {row["key"]: row["heldBy"] for row in status["keys"]}
    assert held_by == {"a": "concurrency limit", "b": "rate limit"}
    states = sorted(row["state"] for row in app(reader.explain()))
    assert states == ["concurrency limit", "leased", "leased", "rate limit"]
    app(admin.clear_flow("g", "in"))
    assert app(admin.get_flow("g", "in"))["flow"] is None and len(app(reader.pop())) == 2


def test_an_invalid_policy_lifts_no_limit(app, broker):
    admin = app.queen.admin
    configure(broker, JOBS)
    app(admin.set_flow("g", "in", FlowPolicy(concurrency=1)))
    for policy in (FlowPolicy(concurrency=0), {"concurency": 5}):
        with pytest.raises(HttpError) as raised:
            app(admin.set_flow("g", "in", policy))
        assert raised.value.code == "bad_flow"
    with pytest.raises(TypeError, match="FlowPolicy"):
        app(admin.set_flow("g", "in", None))
    assert app(admin.get_flow("g", "in"))["flow"]["concurrency"] == 1


def test_advance_gives_a_throttled_worker_every_token(app, broker):
    async def handler(message, step):
        pass

    configure(broker, JOBS)
    app(app.queen.admin.set_flow("g", "in", FlowPolicy(rate=Rate(1, per="1m"))))
    app.push(list(range(10)))
    app.start(handler, JOBS)
    for pause, committed in [("59s", 1), ("1s", 2), ("5m", 7)]:
        broker.advance(pause)
        assert len(app.reported("committed")) == committed
