"""Renewal and loss of leases."""

import signal
from urllib.parse import quote

import pytest
from differences import reason_for_lacking
from harness.brokers import GROUP
from harness.proxy import is_commit, on_first
from harness.sdk import LEASE_MS, defined
from harness.waiting import eventually

# An SDK gives a lease up if the machine stalls for two thirds of this.
SHORT_LEASE_MS = 6000


def outlast_the_lease(broker, queue):
    """Moves the clock past the end of the lease, in steps that each wait for a renewal."""
    step_ms = SHORT_LEASE_MS * 2 // 3
    for _ in range(2):
        broker.advance(step_ms)
        eventually(lambda: broker.remaining_ms(queue, "leased") > step_ms)


def test_a_handler_that_blocks_its_thread_keeps_its_lease(
    pytestconfig, sdk, broker, queue, out, tmp_path
):
    attempts, release = [], tmp_path / "release"

    def handler(message, step):
        attempts.append(message.deliveryAttempt)
        step.send("block", until=str(release))
        step.push(out, message.data)

    broker.push(queue, [1])
    worker = sdk.worker(queue, handler, leaseMs=SHORT_LEASE_MS)
    eventually(lambda: attempts)
    outlast_the_lease(broker, queue)
    release.touch()
    worker.wait_for("committed")
    assert attempts == broker.payloads(out) == [1]
    if reason_for_lacking(pytestconfig.getoption("driver"), "event.blocked"):
        assert not worker.reported("blocked")
    else:
        worker.wait_for("blocked")


def test_renewals_stop_for_a_handler_that_blocks_past_its_timeout(
    sdk, broker, queue, out, tmp_path
):
    """The message fails, or, if the process is too blocked for that, its lease expires."""
    started, release = [], tmp_path / "release"

    def handler(message, step):
        started.append(message)
        step.push(out, "late")
        step.send("block", until=str(release))

    def given_up():
        # The clock runs slower than real time, so renewals would keep the lease.
        broker.advance(40)
        return started and broker.states(queue) != ["leased"]

    broker.push(queue, [1])
    worker = sdk.worker(queue, handler, leaseMs=1000, timeoutMs=200, concurrency=1)
    eventually(given_up)
    broker.api(f"consumer-groups/{quote(GROUP, safe='')}/queues/{queue}/pause", {"paused": True})
    release.touch()
    assert eventually(worker.kinds) <= {"lease_lost", "retried", "connection"}
    assert broker.payloads(out) == []


def test_a_lease_that_ends_before_the_commit_leaves_one_effect(sdk, broker, proxy, queue, out):
    keys = []

    def handler(message, step):
        keys.append(step.key)
        step.incr(queue, "effects")
        step.push(out, message.data)

    proxy.rule = on_first(is_commit, lambda request: broker.advance(LEASE_MS + 1) and None)
    broker.push(queue, [7])
    worker = sdk.worker(queue, handler)
    worker.wait_for("committed")
    worker.wait_for("lease_lost")
    assert (keys, worker.reported("lease_lost")) == ([keys[0]] * 2, [7])
    assert (broker.value(queue, "effects"), broker.payloads(out)) == (1, [7])


def test_a_frozen_worker_commits_nothing_after_losing_its_lease(
    connect, broker, queue, out, counter, gate
):
    reasons = []

    def frozen_handler(message, step):
        step.state += 100
        step.push(out, "frozen")
        gate.hold()
        reasons.append(step.aborted())

    def successor(message, step):
        step.state += 1
        step.push(out, "successor")

    def lease_expired():
        # A renewal may have been on its way when the process stopped.
        broker.advance(SHORT_LEASE_MS + 1)
        return broker.states(queue) == ["ready"]

    broker.push(queue, [1])
    sdk = connect(broker, own_process=True)
    frozen = sdk.worker(queue, frozen_handler, state=counter, leaseMs=SHORT_LEASE_MS, concurrency=1)
    gate.wait_for_arrivals()
    sdk.driver.process.send_signal(signal.SIGSTOP)
    eventually(sdk.driver.is_stopped)
    eventually(lease_expired)
    connect(broker).worker(queue, successor, state=counter).wait_for("committed")
    sdk.driver.process.send_signal(signal.SIGCONT)
    gate.open()
    frozen.wait_for("lease_lost")
    assert eventually(lambda: reasons) == ["lease_lost"]
    assert (broker.payloads(out), broker.value(queue, "p")) == (["successor"], 1)


def test_after_one_crash_slow_messages_run_side_by_side(sdk, broker, queue, new_gate):
    broker.configure(queue, deliveryLimit=5, retryDelay=0)
    for partition in "abc":
        broker.push(queue, [0, 1], partition)
    assert len(broker.take(queue)) == 6
    broker.expire_leases(queue)
    gates = [new_gate(), new_gate()]
    worker = sdk.worker(queue, lambda message, step: gates[message.data].hold())
    for gate in gates:
        gate.wait_for_arrivals(3)
        gate.open()
    worker.wait_for("committed", 6)


@pytest.mark.parametrize("limit, crashes", [(5, 2), (3, 1)])
def test_suspects_of_a_crash_run_one_at_a_time(sdk, broker, queue, gate, limit, crashes):
    """Otherwise a message that ends the process would take its neighbours to the dead letters."""
    broker.configure(queue, deliveryLimit=limit, retryDelay=0)
    broker.push_spread(queue, range(3), partitions=3)
    for _ in range(crashes):
        assert sum(len(broker.take(queue)) for _ in range(3)) == 3
        broker.expire_leases(queue)
    worker = sdk.worker(defined(queue, retryLimit=0), lambda message, step: gate.hold())
    gate.wait_for_arrivals()
    eventually(lambda: broker.states(queue).count("retry delay") == 2 or len(gate.arrivals) > 1)
    assert len(gate.arrivals) == 1
    gate.open()

    def finished():
        broker.advance(1000)
        return len(worker.reported("committed")) == 3

    eventually(finished)
    assert worker.kinds() == {"committed"}
