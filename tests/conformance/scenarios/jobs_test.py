"""Unordered queues, and the queue's own backoff."""

import pytest
from harness.driver import SdkError, Throw, non_retryable
from harness.waiting import eventually

BACKOFF = {"retryDelay": 3000, "retryBackoff": 3, "retryDelayMax": 10_000, "retryJitter": 0}


def fail_if_bad(message, step):
    if message.data == "bad":
        raise Throw("broken")


@pytest.mark.parametrize("batch", [1, 50])
def test_jobs_of_one_producer_partition_fill_every_slot_and_no_more(
    sdk, broker, queue, gate, batch
):
    broker.configure(queue, unordered=True)
    broker.push(queue, range(12))
    worker = sdk.worker(queue, lambda message, step: gate.hold(), concurrency=5, batch=batch)
    gate.wait_for_arrivals(5)
    assert broker.states(queue) == ["leased"] * 5 + ["ready"] * 7
    gate.open()
    worker.wait_for("committed", 12)
    assert (sorted(worker.reported("committed")), len(gate.arrivals)) == (list(range(12)), 12)


def test_a_worker_with_state_is_refused_on_a_job_queue(sdk, broker, queue, counter):
    broker.configure(queue, unordered=True)
    broker.push(queue, [1])
    with pytest.raises(SdkError, match="job queue"):
        sdk.worker(queue, lambda message, step: None, state=counter).run.wait()
    assert broker.states(queue) == ["ready"]


def test_a_job_that_fails_hangs_or_is_rejected_delays_no_other(sdk, broker, queue, out, gate):
    def handler(message, step):
        fail_if_bad(message, step)
        if message.data == "hangs":
            gate.hold()
        elif message.data == "over the bound":
            step.incr(queue, "n", 2, max=1)
        elif message.data == "malformed":
            step.push(out, 1, headers={"queen-x": ""})

    broker.configure(queue, unordered=True)
    broker.push(queue, ["bad", "hangs", "over the bound", "malformed", *range(36)])
    worker = sdk.worker(queue, handler, concurrency=10)
    for kind, count in ("committed", 36), ("retried", 2), ("dead_lettered", 1):
        worker.wait_for(kind, count)
    assert sorted(worker.reported("committed")) == list(range(36))
    assert sorted(worker.reported("retried")) == ["bad", "over the bound"]
    assert worker.reported("dead_lettered") == ["malformed"]
    gate.open()
    worker.wait_for("committed", 37)


@pytest.mark.parametrize(
    "queue_options, options, delays_ms",
    [
        ({"unordered": True, **BACKOFF}, {}, [3000, 9000, 10_000]),
        (BACKOFF, {}, [3000, 9000, 10_000]),
        ({"retryDelay": 7000, "retryBackoff": 1}, {}, [7000, 7000]),
        ({}, {}, [1000, 2000, 4000]),
    ],
    ids=["unordered", "retryBackoff", "constant", "default"],
)
def test_the_queue_sets_the_retry_delays(sdk, broker, queue, queue_options, options, delays_ms):
    broker.configure(queue, retryLimit=len(delays_ms), **queue_options)
    broker.push(queue, ["bad"])
    worker = sdk.worker(queue, fail_if_bad, **options)
    for count, delay_ms in enumerate(delays_ms, 1):
        worker.wait_for("retried", count)
        assert broker.skip_retry_delay(queue) == delay_ms
    worker.wait_for("dead_lettered")


@pytest.mark.parametrize("unordered", [False, True])
def test_the_worker_sets_the_retry_delay(sdk, broker, queue, unordered):
    broker.configure(queue, unordered=unordered)
    broker.push(queue, ["bad"])
    sdk.worker(queue, fail_if_bad, backoffMs=60_000).wait_for("retried")
    assert 48_000 <= broker.remaining_ms(queue, "retry delay") <= 60_000


@pytest.mark.parametrize("becomes_unordered", ["before the start", "later"])
def test_outputs_of_a_job_go_to_the_partition_that_its_producer_named(
    sdk, broker, queue, out, becomes_unordered
):
    calls = []

    def handler(message, step):
        calls.append(message.data)
        fail_if_bad(message, step)
        if calls == ["replayed"]:
            raise non_retryable("not yet")
        step.push(out, message.data)
        if message.data == "replayed":
            step.schedule(queue, "next", "scheduled", delayMs=1000)

    if becomes_unordered == "before the start":
        broker.configure(queue, unordered=True)
    worker = sdk.worker(queue, handler)
    eventually(lambda: worker.health()["state"] == "running")
    broker.configure(queue, unordered=True)
    broker.push(queue, ["replayed"], "acme/eu", transactionId="invoice/7")
    worker.wait_for("dead_lettered")
    broker.api("dlq/replay", {"queue": queue, "deliverTo": "group"})
    worker.wait_for("committed")
    broker.advance(1000)
    worker.wait_for("committed", 2)
    assert broker.payloads(out, "acme/eu") == ["replayed", "scheduled"]
    broker.push(queue, ["bad"])
    worker.wait_for("retried")
    assert broker.states(queue) == ["retry delay"]
