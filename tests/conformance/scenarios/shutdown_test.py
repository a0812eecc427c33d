"""Stopping a worker, signals, and the health of a worker."""

import time

import pytest
from harness.proxy import DROP, foreign, is_commit, is_pop, on_first
from harness.sdk import defined
from harness.waiting import DEADLINE_S, eventually


def pending(broker, queue):
    return [(row["state"], row["pending"]) for row in broker.waiting(queue)]


def test_stop_lets_the_running_handler_commit_and_hands_back_the_rest(sdk, broker, queue, gate):
    broker.push(queue, range(3))
    source = defined(queue, retryLimit=0)
    worker = sdk.worker(source, lambda message, step: gate.hold(), concurrency=1)
    gate.wait_for_arrivals()
    worker.begin_stop()
    eventually(lambda: worker.health()["state"] == "stopping")
    gate.open()
    worker.run.wait()
    assert (worker.reported("committed"), pending(broker, queue)) == ([0], [("ready", 2)])


def test_a_batch_that_arrives_with_a_commit_after_the_stop_is_handed_back(
    sdk, broker, proxy, queue, gate
):
    def delay_response(request):
        response = request.forward()
        gate.hold()
        return response

    proxy.rule = on_first(is_commit, delay_response)
    broker.push(queue, range(2))
    worker = sdk.worker(queue, lambda message, step: None, concurrency=1, batch=1, graceMs=3600_000)
    gate.wait_for_arrivals()
    assert pending(broker, queue) == [("leased", 1)]
    worker.begin_stop()
    eventually(lambda: worker.health()["state"] == "stopping")
    gate.open()
    worker.run.wait()
    assert (worker.reported("committed"), pending(broker, queue)) == ([0], [("ready", 1)])


def test_a_batch_whose_response_crosses_the_stop_is_handed_back(sdk, broker, proxy, queue, gate):
    def withhold_response(request):
        broker.push(queue, ["late"])
        request.forward()
        gate.hold()
        return DROP

    proxy.rule = on_first(lambda request: "wait=true" in request.target, withhold_response)
    worker = sdk.worker(queue, lambda message, step: None, concurrency=1, graceMs=3600_000)
    gate.wait_for_arrivals()
    assert pending(broker, queue) == [("leased", 1)]
    worker.begin_stop()
    worker.run.wait()
    gate.open()
    assert (worker.reported("committed"), pending(broker, queue)) == ([], [("ready", 1)])


def test_a_stop_between_the_attempts_of_a_pop_hands_back_its_batch(sdk, broker, proxy, queue):
    def lose_batch(request):
        request.forward()
        return foreign(429).with_headers({"Retry-After": 30}) if proxy.count("pop") > 1 else DROP

    broker.push(queue, ["lost"])
    proxy.rule = on_first(is_pop, lose_batch, count=2)
    worker = sdk.worker(queue, lambda message, step: None, concurrency=1, graceMs=3600_000)
    eventually(lambda: proxy.count("pop") == 2 and not proxy.open_pops())
    worker.begin_stop()
    worker.run.wait()
    assert (worker.reported("committed"), pending(broker, queue)) == ([], [("ready", 1)])


def test_after_grace_a_handler_is_aborted_and_spends_no_retry(sdk, broker, queue, counter):
    hung, reasons = [], []

    def handler(message, step):
        step.state += 1
        if message.data == "hangs":
            hung.append(message)
            reasons.append(step.aborted())

    broker.push(queue, ["first", "hangs", "last"])
    worker = sdk.worker(defined(queue, retryLimit=0), handler, state=counter, graceMs=50)
    eventually(lambda: hung)
    broker.push(queue, range(3), "other")
    worker.wait_for("committed", 4)
    worker.stop()
    assert (eventually(lambda: reasons), broker.value(queue, "p")) == (["shutdown"], 1)
    eventually(lambda: pending(broker, queue) == [("ready", 2)])
    handed_back = [(m["data"], m["retryCount"]) for m in eventually(lambda: broker.take(queue))]
    assert handed_back == [("hangs", 0), ("last", 0)]


def test_a_handler_can_stop_its_worker_and_still_commits(sdk, broker, queue, out, gate):
    def handler(message, step):
        gate.hold()
        step.push(out, message.data)
        step.send("worker.stop", worker=worker.name)

    broker.push(queue, ["last"])
    worker = sdk.worker(queue, handler, concurrency=1, graceMs=3600_000)
    gate.open()
    worker.run.wait()
    assert broker.payloads(out) == ["last"]


@pytest.mark.parametrize("ending", ["stop", "SIGTERM"])
def test_a_stopped_worker_leaves_no_waiting_pop(connect, broker, proxy, queue, ending):
    sdk = connect(proxy, own_process=ending == "SIGTERM")
    broker.push(queue, [{"ops": []}])
    worker = sdk.worker(queue, main=ending == "SIGTERM")
    worker.wait_for("committed")
    eventually(proxy.open_pops)
    if ending == "stop":
        worker.stop()
    else:
        assert worker.terminate() == 0
    # Shorter than a long poll, which would end by itself.
    eventually(lambda: not proxy.open_pops(), deadline_s=min(15, DEADLINE_S))
    broker.push(queue, ["later"])
    assert [message["data"] for message in eventually(lambda: broker.take(queue))] == ["later"]


@pytest.mark.feature("client_option.handle_signals")
def test_signals_count_once_for_a_second_and_then_end_the_process(connect, broker, queue, gate):
    broker.push(queue, [1])
    sdk = connect(broker, own_process=True)
    worker = sdk.worker(queue, lambda message, step: gate.hold(), graceMs=3600_000, main=True)
    gate.wait_for_arrivals()
    first_signal = time.monotonic()
    assert worker.signal_until_exit() != 0
    assert time.monotonic() - first_signal > 0.99


def test_sigterm_under_load_leaves_no_lease_and_spends_no_retry(connect, broker, queue, counter):
    def handler(message, step):
        step.state += 1
        if message.data == "hangs":
            hung.append(message)
            step.aborted()

    hung = []
    broker.push(queue, ["hangs"], "hung")
    broker.push_spread(queue, range(3000), partitions=10)
    options = {"state": counter, "batch": 5, "concurrency": 8, "graceMs": 200, "main": True}
    sdk = connect(broker, own_process=True)
    worker = sdk.worker(defined(queue, retryLimit=0), handler, **options)
    worker.wait_for("committed", 20)
    eventually(lambda: hung)
    assert worker.terminate() == 0
    # Nothing else could end a lease, since the clock stands still.
    eventually(lambda: set(broker.states(queue)) == {"ready"})
    handled = sum(broker.value(queue, f"p{index}") or 0 for index in range(10))
    assert handled + sum(row["pending"] for row in broker.waiting(queue)) == 3001
    assert broker.dead_letters(queue) == []


def test_health_follows_handlers_outages_and_the_stop(sdk, broker, proxy, queue, gate):
    def health_has(**expected):
        return lambda: expected.items() <= worker.health().items()

    worker = sdk.worker(queue, lambda message, step: gate.hold(), concurrency=2)
    idle = {"healthy": True, "state": "running", "running": 0, "oldestHandlerMillis": None}
    eventually(health_has(**idle, connected=True, slots=2, committed=0))
    broker.push(queue, [1])
    gate.wait_for_arrivals()
    eventually(health_has(healthy=True, running=1, stuck=0))
    eventually(lambda: worker.health()["oldestHandlerMillis"] > 0)
    proxy.rule = lambda request: foreign(502)
    gate.open()
    eventually(health_has(healthy=False, connected=False))
    proxy.rule = None
    eventually(health_has(**idle, connected=True, committed=1))
    worker.stop()
    eventually(health_has(healthy=False, state="stopped"))


def test_a_worker_whose_slots_are_all_stuck_is_unhealthy(sdk, broker, queue, gate):
    broker.push(queue, [1])
    worker = sdk.worker(queue, lambda message, step: gate.hold(), concurrency=1, timeoutMs=50)
    eventually(lambda: worker.health()["stuck"] == 1)
    assert not worker.health()["healthy"]
    gate.open()
    eventually(lambda: worker.health()["healthy"])
