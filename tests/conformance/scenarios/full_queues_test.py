"""Writes to a queue that has reached its size limit."""

from unittest.mock import ANY

import pytest
from harness.driver import SdkError
from harness.sdk import defined, items
from harness.waiting import eventually


@pytest.fixture
def full(broker, queue):
    broker.fill(queue + ".full")
    return queue + ".full"


@pytest.fixture
def forward(queue):
    """A handler that pushes to the queue that the payload names. It records its calls."""

    def handler(message, step):
        handler.calls.append(message.data)
        step.incr(queue, "steps")
        step.push(message.data, message.data, partition="p")

    handler.calls = []
    return handler


def test_a_push_and_a_transaction_wait_for_room_or_throw(connect, broker, proxy, queue, full):
    def start_writes(client):
        operations = {"incr": {"ns": queue, "key": "n"}}
        operations["pushes"] = [{"queue": {"name": full}, "data": "committed"}]
        return [
            client.start("push", queue=full, items=items(["pushed"], "Default")),
            client.start("commit", transaction=client.create("transaction", **operations)),
        ]

    waiting = start_writes(connect(proxy))
    for reply in start_writes(connect(broker, impatient=True)):
        with pytest.raises(SdkError) as raised:
            reply.wait()
        assert raised.value.code == "queue_full"
    eventually(lambda: proxy.count("push", 429) and proxy.count("transaction", 429))
    broker.make_room(full)
    assert [reply.wait() for reply in waiting] == [[{"duplicate": False, "jobName": ANY}], True]
    assert sorted(broker.payloads(full, "Default")) == ["committed", "pushed"]
    assert broker.value(queue, "n") == 1


def test_a_job_waits_for_room_without_a_rerun_and_delays_no_other(
    sdk, broker, queue, out, full, forward
):
    broker.configure(queue, unordered=True, retryLimit=0)
    broker.push(queue, [out, out, full] + [out] * 9)
    worker = sdk.worker(queue, forward, concurrency=2)
    worker.wait_for("queue_full")
    worker.wait_for("committed", 11)
    assert broker.payloads(full) == []
    broker.make_room(full)
    worker.wait_for("committed", 12)
    assert (len(forward.calls), broker.value(queue, "steps")) == (12, 12)
    assert broker.payloads(full) == worker.reported("queue_full") == [full]
    assert worker.kinds() == {"committed", "queue_full"}


def test_earlier_steps_commit_while_one_waits_and_later_ones_keep_their_order(
    sdk, broker, queue, full, counter
):
    def handler(message, step):
        step.state += 1
        if message.data > 0:
            step.push(full, message.data)

    broker.push(queue, range(4))
    worker = sdk.worker(defined(queue, retryLimit=0), handler, state=counter)
    worker.wait_for("queue_full")
    assert (worker.reported("committed"), broker.value(queue, "p")) == ([0], 1)
    broker.make_room(full)
    worker.wait_for("committed", 4)
    assert (broker.payloads(full), broker.value(queue, "p")) == ([1, 2, 3], 4)
    assert worker.kinds() == {"committed", "queue_full"}


@pytest.mark.feature("read during a commit")
def test_a_running_handler_can_read_while_an_earlier_step_waits(sdk, broker, queue, full, gate):
    reads = []

    def handler(message, step):
        if message.data == "waits":
            step.push(full, 1)
        else:
            gate.hold()
            reads.append(step.get(queue, "key"))

    broker.put(queue, "key", "value")
    broker.push(queue, ["waits", "reads"])
    worker = sdk.worker(queue, handler)
    worker.wait_for("queue_full")
    gate.open()
    assert eventually(lambda: reads) == ["value"]
    broker.make_room(full)
    worker.wait_for("committed", 2)
    assert broker.payloads(full) == [1]


def test_a_batch_leased_with_a_step_without_room_is_handed_back(sdk, broker, queue, full):
    def handler(message, step):
        broker.push(queue, ["next"])
        step.push(full, 1)

    broker.configure(queue, unordered=True)
    broker.push(queue, ["first"])
    sdk.worker(queue, handler, concurrency=1, graceMs=0).wait_for("queue_full")
    eventually(lambda: broker.states(queue) == ["leased", "ready"])


def test_a_stop_hands_back_a_step_without_room_and_spends_no_retry(
    sdk, broker, queue, full, forward
):
    broker.configure(queue, unordered=True, retryLimit=0)
    broker.push(queue, [full])
    worker = sdk.worker(queue, forward, graceMs=10)
    worker.wait_for("queue_full")
    worker.stop()
    eventually(lambda: broker.states(queue) in (["ready"], ["retry delay"]))
    broker.make_room(full)
    broker.advance(1000)
    sdk.worker(queue, forward).wait_for("committed")
    assert (broker.value(queue, "steps"), broker.payloads(full)) == (1, [full])


def test_a_worker_can_push_to_the_full_queue_that_it_drains(sdk, broker, full):
    def handler(message, step):
        if message.partition == "filler":
            step.push(full, "follow-up", partition="p")

    worker = sdk.worker(full, handler)
    worker.wait_for("committed", 2)
    assert (broker.payloads(full), worker.kinds()) == (["follow-up"], {"committed"})


def test_a_step_without_room_gives_up_its_contended_keys(sdk, broker, queue, full):
    """The step that needs the key could be the one that makes room."""
    runs, other = [], queue + ".other"

    def producer(message, step):
        runs.append(step.get(queue, "stock"))
        if len(runs) <= 2:
            broker.put(queue, "stock", 100 * len(runs))
        else:
            step.push(full, "produced", partition="p")
        step.put(queue, "stock", (runs[-1] or 0) + 1)

    def consumer(message, step):
        step.put(queue, "stock", step.get(queue, "stock") - 10)

    broker.push(queue, [1])
    waiting = sdk.worker(defined(queue, retryLimit=0), producer)
    waiting.wait_for("queue_full")
    broker.push(other, [1])
    sdk.worker(other, consumer).wait_for("committed")
    broker.make_room(full)
    waiting.wait_for("committed")
    assert (broker.value(queue, "stock"), broker.payloads(full)) == (191, ["produced"])


def test_a_suspect_without_room_lets_other_suspects_run(sdk, broker, queue, out, full, forward):
    other = queue + ".other"
    for source, target in (queue, full), (other, out):
        broker.configure(source, deliveryLimit=3, retryDelay=0)
        broker.push(source, [target])
        assert len(broker.take(source)) == 1
    broker.expire_leases(other)
    waiting = sdk.worker(queue, forward)
    waiting.wait_for("queue_full")
    worker = sdk.worker(other, forward)

    def committed():
        if broker.states(other) == ["retry delay"]:
            broker.advance(1000)
        return worker.reported("committed")

    eventually(committed)
    broker.make_room(full)
    waiting.wait_for("committed")
    assert (broker.payloads(out), broker.payloads(full)) == ([out], [full])
