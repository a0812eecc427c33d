"""What a step stages, and how it commits."""

import json

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError, Throw, non_retryable, retry_after
from harness.sdk import defined, items
from harness.waiting import eventually

HOUR_MS = 3600_000


def test_steps_before_a_failure_commit_and_order_holds(sdk, broker, queue, out, counter):
    def handler(message, step):
        step.state += message.data
        step.push(out, step.state)
        if message.data == 3 and message.deliveryAttempt == 1:
            raise Throw("third")

    broker.push(queue, [1, 2, 3, 4, 5])
    worker = sdk.worker(queue, handler, state=counter)
    worker.wait_for("retried")
    assert (broker.value(queue, "p"), broker.payloads(out)) == (3, [1, 3])
    broker.skip_retry_delay(queue)
    worker.wait_for("committed", 5)
    assert (broker.value(queue, "p"), broker.payloads(out)) == (15, [1, 3, 6, 10, 15])


def test_a_finished_step_commits_while_the_next_handler_runs(
    sdk, broker, queue, out, counter, gate
):
    def handler(message, step):
        if message.data == 2:
            gate.hold()
        step.state += message.data
        step.push(out, step.state)

    broker.push(queue, [1, 2, 3])
    worker = sdk.worker(queue, handler, state=counter)
    worker.wait_for("committed")
    assert broker.value(queue, "p") == 1
    gate.open()
    worker.wait_for("committed", 3)
    assert (broker.payloads(out), worker.kinds()) == ([1, 3, 6], {"committed"})


def test_null_deletes_the_state_and_unchanged_state_is_not_written(
    sdk, broker, queue, out, counter
):
    def handler(message, step):
        step.push(out, step.state)
        if message.data != "keep":
            step.state = message.data["state"]

    five, deleted, pushed = {"state": 5}, {"state": None}, 0
    worker = sdk.worker(queue, handler, state=counter)
    for payloads, stored in [
        (["keep"], None),
        ([five, deleted], None),
        ([five], 5),
        ([deleted, "keep"], None),
    ]:
        pushed += len(broker.push(queue, payloads))
        worker.wait_for("committed", pushed)
        assert broker.value(queue, "p") == stored
    assert broker.payloads(out) == [0, 0, 5, 0, 5, 0]


def test_reads_see_staged_writes(sdk, broker, queue, out):
    def handler(message, step):
        seen = [step.get(queue, "key")]
        step.put(queue, "key", message.data)
        seen.append(step.get(queue, "key"))
        if message.data == "b":
            step.delete(queue, "key")
        step.push(out, [*seen, step.get(queue, "key")])

    broker.put(queue, "key", "stored")
    broker.push(queue, "ab")
    sdk.worker(queue, handler).wait_for("committed", 2)
    assert broker.payloads(out) == [["stored", "a", "a"], ["a", "b", None]]
    assert broker.value(queue, "key") is None


def test_reads_see_increments_and_a_bound_fails_only_its_step(sdk, broker, queue):
    seen = {}

    def handler(message, step):
        step.incr(queue, "calls")
        seen[message.data] = step.get(queue, "calls")
        step.incr(queue, "spent", 100 if message.data == 1 else 1, max=10)

    broker.push(queue, range(4))
    sdk.worker(defined(queue, retryLimit=0), handler).wait_for("committed", 3)
    assert (seen, broker.value(queue, "spent")) == ({0: 1, 1: 2, 2: 2, 3: 3}, 3)
    (letter,) = broker.dead_letters(queue)
    assert letter["data"] == 1 and "limit" in letter["errorMessage"]


def test_a_repeated_once_key_has_one_effect_even_if_the_result_is_ignored(sdk, broker, queue, out):
    def handler(message, step):
        step.incr(queue, "effects")
        step.once(message.data)
        step.push(out, message.data, partition="p")

    first, second = queue + "x", queue + "y"
    broker.push_spread(queue, [first] * 6 + [second] * 3, partitions=3)
    sdk.worker(queue, handler, batch=2).wait_for("committed", 9)
    assert (broker.payloads(out), broker.value(queue, "effects")) == ([first, second], 2)
    assert broker.value("queen-once", f"g%2F1/{first}") is True


def test_an_error_after_a_repeated_once_key_fails_the_message(sdk, broker, queue):
    def handler(message, step):
        step.once(queue)
        if message.data == "second":
            raise Throw("database is down")

    broker.push(queue, ["first", "second"])
    sdk.worker(defined(queue, retryLimit=0), handler)
    eventually(lambda: not broker.waiting(queue))
    (letter,) = broker.dead_letters(queue)
    assert letter["data"] == "second" and "database is down" in letter["errorMessage"]


def test_once_without_await_never_pays_twice(sdk, broker, queue, counter):
    def handler(message, step):
        if step.once(queue, unawaited=True):
            step.state += 100

    broker.push(queue, ["payment", "payment"])
    sdk.worker(defined(queue, retryLimit=0), handler, state=counter)
    eventually(lambda: not broker.waiting(queue))
    # An SDK may await the call itself, or refuse the step.
    outcome = broker.value(queue, "p"), len(broker.dead_letters(queue))
    assert outcome in [(100, 0), (None, 2)]


def test_a_batch_is_cut_before_the_kv_limit_and_many_partitions_stay_exact(sdk, broker, queue):
    def payload(number):
        puts = [{"op": "step.put", "ns": queue, "key": f"{k}{number}", "value": 1} for k in "ab"]
        return {"ops": [*puts, {"op": "step.incr", "ns": queue, "key": "total", "delta": 1}]}

    broker.push(queue, map(payload, range(100)), "wide")
    broker.push_spread(queue, map(payload, range(100, 300)), partitions=40)
    worker = sdk.worker(queue)
    worker.wait_for("committed", 300)
    assert (broker.value(queue, "total"), worker.kinds()) == (300, {"committed"})
    assert len(broker.api("resources/kv/list", {"namespace": queue, "limit": 1000})["rows"]) == 601


def test_a_client_write_in_a_handler_is_rejected_unless_it_is_outside(sdk, broker, queue, out):
    def handler(message, step):
        push = {"client": sdk.name, "queue": {"name": out}}
        step.send("push", **push, items=items(["allowed"]), outside=True)
        step.send("push", **push, items=items(["forbidden"]))

    broker.push(queue, [1])
    worker = sdk.worker(queue, handler)
    worker.wait_for("retried")
    assert "outside" in worker.errors("retried")[0]
    assert broker.payloads(out) == ["allowed"]


def test_a_schema_rejects_a_push(sdk, broker, queue):
    checked = {"name": queue, "schema": True}
    with pytest.raises(SdkError, match="object"):
        sdk.push(checked, ["text"])
    sdk.push(checked, [{}])
    assert broker.payloads(queue) == [{}]


def test_values_survive_push_state_and_a_timer_of_24_hours(connect, broker, queue, out, counter):
    def handler(message, step):
        step.state = message.data
        step.put(queue, "copy of " + message.partition, message.data)
        step.schedule(out, message.partition, step.state, delayMs=24 * HOUR_MS)
        step.schedule(out, "cancelled", 0, delayMs=HOUR_MS)
        step.cancel(out, "cancelled")

    sdk = connect(broker)
    values = [9007199254740993, {"n": -9007199254740993}, "YQ==", "é", "text", 0.1]
    for index, value in enumerate(values):
        sdk.push(queue, [value], partition=f"p{index}")
    sdk.worker(queue, handler, state=counter).wait_for("committed", len(values))
    broker.advance(24 * HOUR_MS - 1000)
    assert broker.payloads(out, "p0") == []
    broker.advance(1000)
    for index, value in enumerate(values):
        assert eventually(lambda: broker.payloads(out, f"p{index}")) == [value]
        assert broker.value(queue, f"p{index}") == broker.value(queue, f"copy of p{index}") == value


def test_a_payload_near_the_nesting_limit_is_handled(sdk, broker, queue, out):
    deep = json.loads('{"a":' * 500 + "1" + "}" * 500)
    broker.push(queue, [deep])
    sdk.worker(queue, lambda message, step: step.push(out, message.data)).wait_for("committed")
    assert broker.payloads(out) == [deep]


def test_a_recurring_timer_keeps_its_next_run_when_it_is_scheduled_again(sdk, broker, queue, out):
    def handler(message, step):
        step.schedule(out, "tick", "tick", everyMs=600_000)

    worker = sdk.worker(queue, handler)
    for count in range(1, 5):
        broker.push(queue, [count])
        worker.wait_for("committed", count)
        broker.advance(360_000)
    assert broker.payloads(out) == ["tick", "tick"]
    assert broker.api(f"timers/{out}/tick")["every"] == 600_000
    broker.request("DELETE", f"/api/v1/timers/{out}/tick")


def test_the_step_key_is_the_same_after_a_retry_and_a_replay(sdk, broker, queue):
    keys = []

    def handler(message, step):
        keys.append(step.key)
        if len(keys) < 3:
            raise retry_after(0) if len(keys) == 1 else non_retryable("not yet")

    (pushed,) = broker.push(queue, [1])
    worker = sdk.worker(queue, handler)
    bystander = sdk.worker(queue, lambda message, step: None, group="other")
    worker.wait_for("dead_lettered")
    bystander.wait_for("committed")
    broker.api("dlq/replay", {"queue": queue, "deliverTo": "group"})
    worker.wait_for("committed")
    assert keys == [f"{GROUP}:{pushed['message_id']}"] * 3
    broker.push(queue, [2])
    bystander.wait_for("committed", 2)
    assert bystander.reported("committed") == [1, 2]


def test_a_transaction_id_that_repeats_in_a_batch_skips_no_step(sdk, broker, queue, out):
    def handler(message, step):
        step.push(out, message.data)
        if message.data == 1 and message.deliveryAttempt == 1:
            raise retry_after(0)
        if message.data == 3:
            raise non_retryable("rejected")

    broker.configure(queue, dedupWindowSeconds=0)
    for number, name in enumerate("xyxx", 1):
        broker.push(queue, [number], transactionId=name)
    sdk.worker(queue, handler).wait_for("committed", 3)
    assert (broker.payloads(out), broker.dead_payloads(queue)) == ([1, 2, 4], [3])


def test_concurrency_bounds_the_partitions_in_progress(sdk, broker, queue, gate):
    broker.push_spread(queue, range(5), partitions=5)
    worker = sdk.worker(queue, lambda message, step: gate.hold(), concurrency=3)
    gate.wait_for_arrivals(3)
    assert broker.states(queue) == ["leased"] * 3 + ["ready"] * 2
    gate.open()
    worker.wait_for("committed", 5)


def test_a_worker_merges_only_the_queue_options_that_it_names(sdk, broker, queue):
    broker.configure(queue, retryDelay=7)
    broker.push(queue, [{"ops": []}])
    sdk.worker(defined(queue, retryLimit=9)).wait_for("committed")
    assert {"retryLimit": 9, "retryDelay": 7}.items() <= broker.options(queue).items()
