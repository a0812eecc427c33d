"""The worker's guarantees, against a real broker on the manual clock."""

import json
import threading
import time
from decimal import Decimal

import pydantic
import pytest
from support import done, payloads, wait_until

from queen_sdk import HttpError, NonRetryable, PayloadError, QueenError, Queue, RetryAfter, State
from queen_sdk.testing import Broker
from queen_sdk.transport.transport import Transport

TOTAL = State("totals", 0, forever=True)


async def add(message, step):
    step.state += message.data
    step.push("out", step.state)


def test_steps_before_a_failure_commit_and_order_holds(app, broker):
    async def handler(message, step):
        await add(message, step)
        if message.data == 3 and message.delivery_attempt == 1:
            raise ValueError("third")

    app.push([1, 2, 3, 4, 5])
    app.start(handler, state=TOTAL)
    broker.settle()
    assert (broker.state("totals", "p"), payloads(broker.messages("out"))) == (3, [1, 3])
    broker.advance("1s")
    assert payloads(broker.messages("out")) == [1, 3, 6, 10, 15]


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


def test_retry_after_spends_no_retry_and_holds_only_its_partition(app, broker):
    keys = []

    async def handler(message, step):
        if message.partition == "p":
            keys.append(step.key)
            if len(keys) < 3:
                raise RetryAfter("10m")
        step.push("out", message.data)

    [pushed] = app.push(1)
    app.push(2, partition="other")
    app.start(handler, Queue("in", retry_limit=0))
    broker.advance("19m")
    assert payloads(broker.messages("out")) == [2]
    broker.advance("1m")
    assert payloads(broker.messages("out")) == [2, 1]
    assert keys == [f"g:{pushed.message_id}"] * 3


class Reading(pydantic.BaseModel):
    kwh: int


def test_non_retryable_errors_and_invalid_payloads_are_dead_lettered_at_once(app, broker):
    async def handler(message, step):
        step.push("out", message.data)
        if message.data.kwh < 0:
            raise NonRetryable("negative")

    readings = Queue("in", schema=Reading)
    with pytest.raises(PayloadError, match="kwh"):
        app.push({"watts": 1}, readings)
    app.push([{"kwh": -1}, {"watts": 1}, {"kwh": 2}])
    app.start(handler, readings)
    broker.settle()
    errors = [row["errorMessage"] for row in broker.dead_letters("in")]
    assert errors[0] == "negative" and "invalid payload" in errors[1]
    assert payloads(broker.messages("out")) == [{"kwh": 2}]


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


def test_a_hung_handler_times_out_while_earlier_steps_and_other_partitions_commit(app, broker):
    reasons = []

    async def handler(message, step):
        step.push("out", message.data)
        if message.data == "hang":
            try:
                await app.until(step.cancelled.is_set)
            finally:
                reasons.append(step.signal.reason)

    app.push(["first", "hang"])
    app.push("free", partition="other")
    app.start(handler, timeout="2s")
    broker.settle()
    assert reasons == ["timeout"]
    assert sorted(payloads(broker.messages("out"))) == ["first", "free"]
    assert sorted(event.kind for event in app.events) == ["committed", "committed", "retried"]


def test_a_step_commits_while_the_next_handler_runs(app, broker):
    async def handler(message, step):
        if message.data == 2:
            await app.until(lambda: app.reported("committed"))
        await add(message, step)

    app.push([1, 2, 3])
    app.start(handler, state=TOTAL)
    broker.settle()
    assert payloads(broker.messages("out")) == [1, 3, 6]
    assert {event.kind for event in app.events} == {"committed"}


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


def test_ten_conflicts_in_a_row_are_a_failure(app, broker):
    other, calls = broker.client(), []

    async def handler(message, step):
        calls.append(await done(step.kv.get("other", "k")))
        with step.outside():
            other.kv.incr("other", "k", forever=True)

    app.push(1)
    app.start(handler)
    broker.settle()
    assert calls == [None, *range(1, 10)]
    assert [event.error for event in app.events] == ["10 version conflicts in a row on other/k"]


def test_workers_of_two_queues_lose_no_update_of_one_entity(app, broker):
    for queue in ("a", "b"):
        app.start(add, Queue(queue, retry_limit=100), state=TOTAL, batch=5)
    app(
        app.queen.transaction()
        .queue("a")
        .partition("p")
        .push([1] * 30)
        .queue("b")
        .partition("p")
        .push([1] * 30)
        .commit()
    )
    broker.advance("1h")
    assert payloads(broker.messages("out")) == list(range(1, 61))


def test_a_repeated_once_key_has_one_effect_even_if_the_result_is_ignored(app, broker):
    async def handler(message, step):
        step.kv.incr("counts", "n", forever=True)
        await done(step.once(message.data, ttl="1d"))
        step.push("out", message.data)

    for partition in "pqr":
        app.push(["x", "x", "y"], partition=partition)
    app.start(handler, group="a/b")
    broker.settle()
    assert sorted(payloads(broker.messages("out"))) == ["x", "y"]
    assert (broker.state("counts", "n"), broker.state("queen-once", "a%2Fb/x")) == (2, True)


def test_reads_see_earlier_increments_and_a_bound_fails_only_its_step(app, broker):
    async def handler(message, step):
        step.kv.incr("counts", "all", forever=True)
        step.push("out", await done(step.kv.get("counts", "all")))
        step.kv.incr("counts", "seats", forever=True, max=2)

    app.push([1, 2, 3])
    app.start(handler)
    broker.settle()
    assert payloads(broker.messages("out")) == [1, 2]
    assert [event.message.data for event in app.reported("retried")] == [3]


def test_batches_split_at_limits_and_an_oversized_step_is_dead_lettered(app, broker):
    async def handler(message, step):
        if message.data == "far":
            step.schedule("out", "t", 1, delay="1000d")
        elif message.data == "large":
            step.kv.put("keys", "large", "x" * 70_000, forever=True)
        else:
            for index in range(message.data):
                step.kv.put("keys", f"{message.offset}/{index}", index, forever=True)

    app.push([40, 40, 65, 1, "far", 1, "large", 1])
    app.start(handler)
    broker.settle()
    assert payloads(broker.dead_letters("in")) == [65, "far", "large"]
    assert len(app(app.queen.kv.list_all("keys"))) == 83


def test_a_bad_partition_does_not_affect_those_in_its_pop_or_transaction(app, broker):
    async def handler(message, step):
        step.push("out", 1, headers={"Bad Name": ""} if message.partition == "3" else None)
        step.state += 1

    for partition in [*range(6), "x" * 600]:
        app.push(1, partition=partition)
    app.start(handler, state=TOTAL)
    broker.settle()
    assert [row["partition"] for row in broker.messages("out")] == list("01245")
    assert len(broker.dead_letters("in")) == 2


def test_none_deletes_state_and_unchanged_state_is_not_written(app, broker):
    async def handler(message, step):
        step.push("out", step.state)
        if message.data != "keep":
            step.state = message.data

    app.start(handler, state=TOTAL)
    for items, stored in [(["keep"], None), ([5, None], None), ([5], 5), ([None, "keep"], None)]:
        app.push(items)
        broker.settle()
        assert broker.state("totals", "p") == stored
    assert payloads(broker.messages("out")) == [0, 0, 5, 0, 5, 0]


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


@pytest.mark.parametrize("change, output", [("renew", [1]), ("release", [])])
def test_a_guard_survives_renewal_and_fails_without_the_lock(app, broker, change, output):
    lock = app.queen.lock("leader", ttl="1h")

    async def handler(message, step):
        step.guard(lock)
        step.push("out", message.data)
        await done(getattr(lock, change)())

    assert app(lock.acquire())
    app.push(1)
    app.start(handler)
    broker.settle()
    assert payloads(broker.messages("out")) == output


@pytest.mark.parametrize(
    "value", [9007199254740993, Decimal("0.10000000000000000001"), "YQ==", "é"]
)
def test_values_survive_push_state_and_timer(broker, connect, value):
    app, seen = connect(broker.url, decimals=True), []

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


@pytest.mark.parametrize("environment", [{}, {"QUEEN_FORMAT_HOLD": "6"}])
def test_a_recurring_timer_keeps_its_next_run_when_it_is_declared_again(connect, environment):
    async def handler(message, step):
        step.schedule("ticks", "t", "tick", every="10m")

    with Broker(environment, settle_timeout="60s") as broker:
        app = connect(broker.url)
        app.start(handler)
        for _ in range(4):
            app.push(1)
            broker.advance("6m")
        assert payloads(broker.messages("ticks")) == ["tick", "tick"]


@pytest.mark.parametrize("environment", [{}, {"QUEEN_FORMAT_HOLD": "6"}])
def test_a_replay_keeps_its_step_key_and_group_from_format_level_7(connect, environment):
    keys, bystander = [], []

    async def handler(message, step):
        keys.append(step.key)
        raise NonRetryable("not yet")

    async def observe(message, step):
        bystander.append(message.data)

    with Broker(environment, settle_timeout="60s") as broker:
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
        expected = 1 if app(admin.health())["raft"]["clusterVersion"] >= 7 else 4
        assert (len(keys), len(set(keys)), len(bystander)) == (4, expected, expected)


def test_repeated_transaction_ids_in_a_batch_lose_no_message(app, broker):
    app(app.queen.queue("in").config(dedup_window_seconds=0).create())
    for number, name in enumerate("xyx", 1):
        app.push({"data": number, "transaction_id": name})

    async def handler(message, step):
        if message.data == 1 and not app.reported("retried"):
            raise RetryAfter("0s")
        await add(message, step)

    app.start(handler, state=TOTAL)
    broker._move_clock(1000)
    broker.settle()
    assert payloads(broker.messages("out")) == [1, 3, 6]


def test_a_payload_near_the_brokers_nesting_limit_is_handled(app, broker):
    async def handler(message, step):
        step.push("out", message.data)

    deep = json.loads('{"a":' * 500 + "1" + "}" * 500)
    app.push(deep)
    app.start(handler)
    broker.settle()
    assert payloads(broker.messages("out")) == [deep]


def test_batching_needs_a_fifth_of_the_commits_or_fewer(app, broker):
    async def handler(message, step):
        pass

    def log_entries(group, batch):
        before = app(app.queen.admin.health())["raft"]["commit"]
        worker = app.start(handler, group=group, batch=batch)
        broker.settle()
        app(worker.stop())
        return app(app.queen.admin.health())["raft"]["commit"] - before

    app.push(list(range(100)))
    assert 5 * log_entries("batched", 50) <= log_entries("single", 1)


def test_concurrency_bounds_the_partitions_in_progress(app, broker):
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


def test_stop_aborts_handlers_after_grace_and_spends_no_retry(app, broker):
    signals = []

    async def hang(message, step):
        signals.append(step.signal)
        await app.until(step.cancelled.is_set)

    app.push([1, 2])
    worker = app.start(hang, Queue("in", retry_limit=0), grace="50ms")
    wait_until(lambda: signals)
    app(worker.stop())
    assert [signal.reason for signal in signals] == ["shutdown"]
    app.start(add, state=TOTAL)
    broker.settle()
    assert payloads(broker.messages("out")) == [1, 3]


def test_start_merges_only_named_options_and_raises_configuration_faults(app, caplog):
    app(app.queen.queue("in").config(retry_delay=7).create())
    app.start(add, Queue("in", retry_limit=9))
    options = app(app.queen.admin.get_queue("in"))["options"]
    assert (options["retryLimit"], options["retryDelay"]) == (9, 7)
    assert "delivery_limit is 0" in caplog.text
    with pytest.raises(HttpError) as raised:
        app.start(add, group="other", where="nonsense")
    assert raised.value.status == 400


def test_a_handler_that_blocks_for_three_leases_commits_once(connect):
    calls = []

    async def handler(message, step):
        calls.append(message.data)
        time.sleep(6)
        step.push("out", message.data)

    with Broker({"QUEEN_CLOCK": "system"}, settle_timeout="60s") as broker:
        app = connect(broker.url)
        app.push(1)
        app.start(handler, lease="2s")
        broker.settle()
        assert calls == payloads(broker.messages("out")) == [1]
        assert bool(app.reported("blocked")) != app.blocking


def test_a_busy_worker_needs_one_request_per_batch(app, broker, monkeypatch):
    requests, send = [], Transport.send

    async def recording_send(transport, request, *arguments, **options):
        if transport is app.queen._session.transport:
            requests.append(request.target.split("?")[0].split("/")[3])
        return await send(transport, request, *arguments, **options)

    for partition in range(20):
        app.push([1, 1], partition=f"p{partition}")
    monkeypatch.setattr(Transport, "send", recording_send)
    app.start(add, state=TOTAL, concurrency=1)
    broker.settle()
    assert (requests.count("steps"), requests.count("kv")) == (20, 1)
    assert requests.count("pop") <= 2
    assert [broker.state("totals", f"p{partition}") for partition in range(20)] == [2] * 20


def test_a_batch_that_came_with_a_rolled_back_commit_waits_for_its_slot(app, broker):
    other, calls = broker.client(), []

    async def handler(message, step):
        calls.append(message.partition)
        if len(calls) == 1:
            with step.outside():
                other.kv.put("totals", message.partition, 10, forever=True)
        step.state += 1

    for partition in "ab":
        app.push(1, partition=partition)
    app.start(handler, state=TOTAL, concurrency=1)
    broker.settle()
    first, again, second = calls
    assert first == again != second
    assert (broker.state("totals", first), broker.state("totals", second)) == (11, 1)
