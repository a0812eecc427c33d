"""Buffered pushes. Only an item that the broker refuses by itself may be dropped."""

import signal

import pytest
from harness.proxy import DROP, foreign, is_push, lose_response, on_first
from harness.waiting import eventually

pytestmark = pytest.mark.feature("queue.buffer")


def test_a_buffer_sends_full_batches_and_close_sends_the_rest(sdk, broker, proxy, queue):
    sdk.buffer(queue, messageCount=10).push(range(25))
    eventually(lambda: len(broker.payloads(queue)) >= 20)
    sdk.send("close")
    assert (broker.payloads(queue), proxy.count("push")) == (list(range(25)), 3)


def test_an_invalid_item_is_dropped_alone(sdk, broker, queue):
    buffer = sdk.buffer(queue)
    buffer.push(range(50))
    buffer.push(["invalid"], headers={"X-Request-Id": "7"})
    buffer.push(range(50, 99))
    buffer.start_flush().wait()
    assert (broker.payloads(queue), buffer.dropped()) == (list(range(99)), ["invalid"])


def test_a_batch_that_is_too_large_for_a_proxy_is_split(sdk, broker, proxy, queue):
    proxy.rule = lambda request: foreign(413) if len(request.body) > 3000 else None
    buffer = sdk.buffer(queue)
    buffer.push([*range(50), "x" * 3000, *range(50, 99)])
    buffer.start_flush().wait()
    assert (broker.payloads(queue), buffer.dropped()) == (list(range(99)), ["x" * 3000])


def test_a_buffer_waits_out_an_outage_and_leaves_no_gap(connect, broker, new_proxy, queue):
    buffers = {}
    for name, outage in {"reset": DROP, "502": foreign(502), "404": foreign(404)}.items():
        proxy = new_proxy(broker)
        # A batch that the broker rejects gets five attempts.
        proxy.rule = on_first(is_push, lambda request, outage=outage: outage, count=5)
        buffers[name] = connect(proxy, impatient=True).buffer(queue, messageCount=1)
        buffers[name].push(["opened", "paid"], partition=name)
    for name, buffer in buffers.items():
        eventually(lambda: "paid" in broker.payloads(queue, name))
        assert (broker.payloads(queue, name), buffer.dropped()) == (["opened", "paid"], [])


def test_a_resent_batch_is_stored_once(sdk, broker, proxy, queue):
    broker.configure(queue, dedupWindowSeconds=0)
    proxy.rule = on_first(is_push, lose_response, count=3)
    buffer = sdk.buffer(queue, messageCount=2)
    buffer.push([1, 2])
    eventually(lambda: proxy.count("push", 200) + proxy.count("push", 201))
    assert broker.payloads(queue) == [1, 2]


def test_a_buffer_waits_for_room_but_not_beyond_close(connect, broker, proxy, queue, out):
    for name in queue, out:
        broker.fill(name)
    patient = connect(proxy, impatient=True).buffer(queue, messageCount=2)
    patient.push(range(5))
    closing = connect(broker, impatient=True)
    abandoned = closing.buffer(out, messageCount=2)
    abandoned.push(["abandoned"])
    closing.send("close")
    eventually(lambda: proxy.count("push", 429) > 5)
    broker.make_room(queue)
    patient.start_flush().wait()
    assert (broker.payloads(queue), patient.dropped()) == (list(range(5)), [])
    assert abandoned.dropped() == ["abandoned"]


def test_sigterm_flushes_the_buffer_and_then_ends_the_producer(connect, broker, queue):
    sdk = connect(broker, own_process=True)
    sdk.buffer(queue).push([1], main=True)
    sdk.driver.process.terminate()
    eventually(lambda: sdk.driver.process.poll() is not None)
    assert (sdk.driver.process.returncode, broker.payloads(queue)) == (-signal.SIGTERM, [1])
