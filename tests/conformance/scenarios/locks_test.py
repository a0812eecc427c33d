"""Locks, and the commits that they guard."""

import contextlib
import time

import pytest
from harness.driver import SdkError
from harness.proxy import on_first
from harness.sdk import LEASE_MS, defined
from harness.waiting import eventually


def lose_and_regain(broker, lock, key):
    """The permit ends, another owner holds the lock, and the same object takes it again."""
    assert lock.release()
    other = broker.lock("acquire", key, owner="other", ttlSeconds=60)
    assert broker.lock("release", key, token=other["token"])["released"]
    assert lock.acquire()


def test_a_lock_excludes_until_it_is_released_or_expires(sdk, broker, queue):
    first, second = sdk.lock(queue), sdk.lock(queue)
    assert (first.acquire(), second.acquire(), first.renew()) == (True, False, True)
    assert (first.release(), second.acquire()) == (True, True)
    broker.advance(LEASE_MS + 1)
    assert (first.acquire(), second.renew()) == (True, False)


@pytest.mark.feature("lock.run")
def test_runs_on_one_lock_object_exclude_each_other(sdk, broker, queue, gate):
    lock, intruders = sdk.lock(queue), []
    holder = lock.start_run(gate.hold, wait=False)
    gate.wait_for_arrivals()
    for reply in [lock.start_run(lambda: intruders.append(1), wait=False) for _ in range(3)]:
        assert not reply.wait()
    assert not intruders and not sdk.lock(queue).acquire()
    successor = lock.start_run(lambda: None, wait=True)
    gate.open()
    assert holder.wait() and successor.wait()
    assert sdk.lock(queue).acquire()


@pytest.mark.feature("lock.run")
def test_a_run_releases_only_the_permit_that_it_began_with(sdk, broker, queue):
    lock = sdk.lock(queue)
    assert lock.start_run(lambda: lose_and_regain(broker, lock, queue), wait=False).wait()
    assert not sdk.lock(queue).acquire()


@pytest.mark.feature("lock.run")
def test_a_run_does_not_start_under_a_permit_that_expired_in_transit(
    sdk, connect, broker, proxy, queue
):
    def outlast_permit(request):
        expires_at = time.monotonic() + 1
        response = request.forward()
        broker.advance(1001)
        assert rival.acquire()
        eventually(lambda: time.monotonic() > expires_at)
        return response

    rival = connect(broker).lock(queue)
    proxy.rule = on_first(lambda request: request.route == "locks", outlast_permit)
    assert not sdk.lock(queue, ttl_ms=1000).start_run(lambda: None, wait=False).wait()


@pytest.mark.feature("client.close")
def test_close_releases_the_locks(connect, broker, queue):
    holder = connect(broker)
    assert holder.lock(queue).acquire()
    holder.send("close")
    assert connect(broker).lock(queue).acquire()


@pytest.fixture(
    params=[
        "kept",
        pytest.param("renewed", marks=pytest.mark.feature("lock.renew")),
        "released",
        "regained",
    ]
)
def change(request, broker, queue):
    """Changes a lock between `guard` and the commit. `keeps_permit` says if the guard holds."""

    def apply(lock):
        if request.param == "renewed":
            assert lock.renew()
        elif request.param == "released":
            assert lock.release()
        elif request.param == "regained":
            lose_and_regain(broker, lock, queue)

    apply.keeps_permit = request.param in ("kept", "renewed")
    return apply


def test_a_guarded_step_commits_only_under_the_permit_of_its_guard(sdk, broker, queue, out, change):
    def handler(message, step):
        step.guard(lock)
        step.push(out, message.data)
        change(lock)

    lock = sdk.lock(queue)
    assert lock.acquire()
    broker.push(queue, [1])
    worker = sdk.worker(defined(queue, retryLimit=1), handler)
    assert eventually(worker.kinds) == {"committed" if change.keeps_permit else "retried"}
    assert broker.payloads(out) == ([1] if change.keeps_permit else [])


def test_a_guarded_transaction_commits_only_under_the_permit_of_its_guard(
    sdk, broker, queue, change
):
    lock = sdk.lock(queue)
    assert lock.acquire()
    transaction = sdk.create("transaction", guard=lock.name, incr={"ns": queue, "key": "n"})
    change(lock)
    with contextlib.nullcontext() if change.keeps_permit else pytest.raises(SdkError):
        assert sdk.send("commit", transaction=transaction)
    assert broker.value(queue, "n") == (1 if change.keeps_permit else None)
