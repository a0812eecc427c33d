"""A process that forks while it has a worker, a buffer or a lock."""

import signal

import pytest
from harness.sdk import items
from harness.waiting import eventually


@pytest.fixture
def sdk(connect, broker):
    return connect(broker, own_process=True)


@pytest.mark.feature("fork")
def test_a_child_of_a_handler_can_be_terminated(sdk, broker, queue, out):
    def handler(message, step):
        step.push(out, step.send("fork", terminate=True))

    broker.push(queue, [1])
    sdk.worker(queue, handler, main=True).wait_for("committed")
    assert broker.payloads(out) == [-signal.SIGTERM]


@pytest.mark.feature("client in a forked child")
def test_a_child_sends_its_own_buffered_pushes_and_not_its_parents(sdk, broker, queue):
    broker.configure(queue, dedupWindowSeconds=0)
    buffer = sdk.buffer(queue)
    buffer.push(["parent"], main=True)
    push = {"op": "buffer.push", "buffer": buffer.name, "items": items(["child"])}
    assert sdk.driver.send("fork", ops=[push], main=True) == 0
    assert broker.payloads(queue) == ["child"]
    buffer.start_flush().wait()
    assert eventually(lambda: broker.payloads(queue)) == ["child", "parent"]


@pytest.mark.feature("client in a forked child")
def test_the_exit_of_a_child_releases_no_lock_of_its_parent(sdk, broker, queue):
    lock = sdk.lock(queue)
    assert lock.acquire(main=True)
    assert sdk.driver.send("fork", ops=[], main=True) == 0
    assert not broker.lock("acquire", queue, owner="other", ttlSeconds=60)["acquired"]
    assert lock.renew()
