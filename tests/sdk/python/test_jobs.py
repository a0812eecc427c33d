"""Unordered queues, queue backoff, size limits and flow policies, on the manual clock."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import done, wait_until

from queen_sdk import FlowPolicy, HttpError, Item, KeyPolicy, Limits, Queue
from queen_sdk import Rate, Retry429, State, TransactionError
from queen_sdk.testing import Broker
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

    async def recording_exchange(transport, url, request, *rest):
        response = await exchange(transport, url, request, *rest)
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


def test_a_job_without_room_is_handed_back_and_spends_no_retry(app, broker, monkeypatch):
    monkeypatch.setattr(partition, "_FULL_QUEUE_WAIT_SECONDS", 0)
    fill(broker)
    worker = app.start(forward, NO_RETRIES, grace="1h")
    app.push("full")
    wait_until(lambda: app.reported("retried"))
    app(worker.stop())
    assert [row["state"] for row in waiting(broker)] == ["retry delay"]
    make_room(broker)
    app.start(forward, NO_RETRIES)
    broker.advance("1s")
    assert (broker.state("counts", "steps"), after_filler(broker)) == (1, [0])
    assert not broker.dead_letters("in")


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


def test_settle_waits_for_a_pop_that_has_its_tokens_but_no_stored_lease(broker, monkeypatch):
    queen, release, exchange = broker.client(), threading.Event(), Transport._exchange

    async def hold_batch(transport, url, request, *rest):
        response = await exchange(transport, url, request, *rest)
        if "/pop/" in request.target and b'"deliveryAttempt"' in response.body:
            release.wait(120)
        return response

    def explain_as_before_the_lease_is_stored(self, worker, explain=Broker._explain):
        rows = explain(self, worker)
        return [{**row, "state": "rate limit"} if row["state"] == "leased" else row for row in rows]

    monkeypatch.setattr(Transport, "_exchange", hold_batch)
    monkeypatch.setattr(Broker, "_explain", explain_as_before_the_lease_is_stored)
    configure(broker, JOBS)
    queen.admin.set_flow("g", "in", FlowPolicy(rate=Rate(1, per="1h")))
    queen.worker(JOBS, group="g")(lambda message, step: step.push("out", 1)).start()
    broker.client().queue("in").push(1)
    try:
        wait_until(lambda: [row["state"] for row in waiting(broker)] == ["leased"])
        assert "a pop is in progress" in broker._find_work()
    finally:
        release.set()
    broker.settle()
    assert len(broker.messages("out")) == 1


def test_an_empty_or_unsupported_filter_never_widens_a_bulk_write(broker):
    queen = broker.client()
    for name in "consumer_group", "partition", "signature", "where", "from_", "to":
        for value in ("", []) if name in ("from_", "to") else (None, "", []):
            with pytest.raises(ValueError, match="is empty"):
                queen.admin.replay_dead_letters("in", **{name: value})
    for name in "offset", "timestamp", "to_end":
        with pytest.raises(ValueError, match="position is None"):
            queen.admin.seek_consumer_group("g", "in", partition="p", **{name: None})
    with pytest.raises(ValueError, match="is empty"):
        queen.queue(JOBS).group(None).retry_jobs()
    filtered = queen.queue(JOBS).where("data.a = 1")
    for call in (
        filtered.cancel_jobs,
        filtered.retry_jobs,
        queen.queue(JOBS).where(None).cancel_jobs,
    ):
        with pytest.raises(ValueError, match="cannot filter"):
            call()


def test_none_as_a_filter_is_rejected(broker):
    queen = broker.client()
    queen.queue("q").partition("p").push(1)
    queen.queue(JOBS).push(1)
    for call, arguments, options, name in [
        (queen.admin.seek_consumer_group, ["g", "q"], {"to_end": True}, "partition"),
        (queen.queue(JOBS).cancel_jobs, [], {}, "status"),
        (queen.admin.replay_dead_letters, ["q"], {}, "from_"),
        (queen.admin.replay_dead_letters, ["q"], {}, "to"),
    ]:
        with pytest.raises(ValueError, match="pass a value or omit it"):
            call(*arguments, **options, **{name: None})
        call(*arguments, **options, strict=True)


@pytest.mark.filterwarnings("error")
def test_an_empty_list_of_messages_warns_of_a_missing_queue_or_of_retention(broker, caplog):
    configure(broker, "jobs", unordered=True)
    assert broker.messages("jobs") == broker.messages(Queue("unused")) == []
    assert "found nothing" not in caplog.text
    assert broker.messages("job") == [] and "no such queue" in caplog.text
    broker.advance("1h")
    assert broker.messages("jobs") == [] and "retention" in caplog.text


def test_consume_starts_no_job_that_was_cancelled_after_its_pop(app):
    async def handler(message):
        seen.append(message.data)
        if len(seen) == 1:
            cancelled = max({"a", "b", "c"} - {message.data})
            seen.append(f"not {cancelled}")
            await done(jobs.job(f"Default/{cancelled}").cancel())

    jobs, seen = app.queen.queue(Queue("mails", unordered=True)).group("g").batch(3), []
    app(jobs.push([Item(name, transaction_id=name) for name in "abc"]))
    app(jobs.partitions(3).wait(False).consume(app.adapt(handler), each=True, idle_millis=1))
    assert sorted(name[-1] for name in seen) == ["a", "b", "c"]


@pytest.mark.parametrize("queue", ["mails", Queue("mails", unordered=True)])
def test_a_worker_with_state_does_not_start_on_a_job_queue(app, queue):
    app.push(1, Queue("mails", unordered=True))
    with pytest.raises(ValueError, match="job queue.*use step.kv"):
        app.start(pytest.fail, queue, state=State("counts", 0, forever=True))
    assert [row["state"] for row in app(app.queen.queue("mails").explain())] == ["ready"]
