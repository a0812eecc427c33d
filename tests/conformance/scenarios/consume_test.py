"""The at-least-once loop of the client."""

import pytest
from harness.driver import Throw, non_retryable
from harness.proxy import foreign, is_pop, on_first
from harness.waiting import DEADLINE_S, eventually

pytestmark = pytest.mark.feature("queue.consume")


def test_messages_are_handled_in_order_and_the_rest_is_handed_back(sdk, broker, queue):
    seen = []
    broker.push(queue, range(5))
    sdk.consume(queue, lambda message, call: seen.append(message.data), limit=3).run.wait()
    assert (seen, [message["data"] for message in broker.take(queue)]) == ([0, 1, 2], [3, 4])


def test_a_throw_fails_its_message_and_skips_the_rest_of_the_partition(sdk, broker, queue):
    seen = []

    def handler(message, call):
        seen.append(message.data)
        if message.data == 2:
            raise Throw("declined")

    broker.configure(queue, retryLimit=1, retryDelay=0)
    broker.push(queue, [1, 2, 3])
    sdk.consume(queue, handler)
    eventually(lambda: 3 in seen and not broker.waiting(queue))
    assert (seen, broker.dead_payloads(queue)) == ([1, 2, 2, 3], [2])


def test_non_retryable_makes_a_dead_letter_at_once(sdk, broker, queue):
    def handler(message, call):
        if message.data == 1:
            raise non_retryable("declined")

    broker.push(queue, [1, 2])
    sdk.consume(queue, handler, limit=2).run.wait()
    assert (broker.dead_payloads(queue), broker.waiting(queue)) == ([1], [])


@pytest.mark.parametrize("observer_throws", [False, True])
def test_on_error_changes_no_ack(sdk, broker, queue, observer_throws):
    errors = []

    def handler(message, call):
        if message.data == 2:
            raise Throw("the bank is away")

    def on_error(message, call):
        errors.append(message.data)
        if observer_throws:
            raise Throw("the log is full")

    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1, 2, 3])
    sdk.consume(queue, handler, on_error=on_error, limit=3).run.wait()
    assert (errors, broker.dead_payloads(queue), broker.waiting(queue)) == ([2], [2], [])


def test_without_auto_ack_a_throw_still_fails_its_message(sdk, broker, queue):
    def handler(message, call):
        raise Throw("declined")

    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    sdk.consume(queue, handler, lambda message, call: None, autoAck=False, limit=1).run.wait()
    assert broker.dead_payloads(queue) == [1]


def test_a_slow_handler_keeps_its_lease(sdk, broker, queue, gate):
    broker.configure(queue, leaseTime=1)
    broker.push(queue, [1])
    consumer = sdk.consume(queue, lambda message, call: gate.hold(), limit=1)
    gate.wait_for_arrivals()
    for _ in range(2):
        broker.advance(700)
        eventually(lambda: broker.remaining_ms(queue, "leased") > 700)
    gate.open()
    consumer.run.wait()
    assert not broker.waiting(queue)


def test_renewals_end_at_the_timeout(sdk, broker, queue, gate):
    def expired():
        # The clock runs slower than real time, so renewals would keep the lease.
        broker.advance(10)
        return broker.states(queue) != ["leased"]

    broker.configure(queue, leaseTime=1)
    broker.push(queue, [1])
    sdk.consume(queue, lambda message, call: gate.hold(), timeoutMs=50)
    gate.wait_for_arrivals()
    eventually(expired)


@pytest.mark.parametrize("status", [404, 502])
def test_a_consumer_waits_out_an_outage(sdk, broker, proxy, queue, status):
    seen = []
    proxy.rule = on_first(is_pop, lambda request: foreign(status), count=4)
    broker.push(queue, [1])
    sdk.consume(queue, lambda message, call: seen.append(message.data), limit=1).run.wait()
    assert seen == [1]


def is_ack(request):
    return b'"acknowledgments"' in request.body


def test_an_ack_outlasts_an_outage_under_one_key(sdk, broker, proxy, queue):
    proxy.rule = on_first(is_ack, lambda request: foreign(502), count=4)
    broker.push(queue, [1])
    sdk.consume(queue, lambda message, call: None, limit=1).run.wait()
    assert not broker.waiting(queue)
    assert len({ack.header("Idempotency-Key") for ack in filter(is_ack, proxy.requests)}) == 1


def test_a_consumer_stops_although_its_ack_keeps_failing(sdk, broker, proxy, queue):
    proxy.rule = lambda request: foreign(502) if is_ack(request) else None
    broker.push(queue, [1])
    consumer = sdk.consume(queue, lambda message, call: None)
    eventually(lambda: any(map(is_ack, proxy.requests)))
    consumer.stop()
    consumer.run.wait()
    assert broker.states(queue) == ["leased"]


def test_a_stopped_consumer_takes_no_later_message(sdk, broker, proxy, queue):
    """With commitOnDelivery, a pop that stayed behind would lose the message."""
    broker.configure(queue)
    consumer = sdk.consume(queue, lambda message, call: None, commitOnDelivery=True)
    eventually(lambda: proxy.open_pops() and broker.groups(queue))
    consumer.stop()
    # Shorter than a long poll, which would end by itself.
    eventually(lambda: not proxy.open_pops(), deadline_s=min(15, DEADLINE_S))
    broker.push(queue, ["later"])
    assert [message["data"] for message in eventually(lambda: broker.take(queue))] == ["later"]


def test_a_handler_can_close_its_client(sdk, broker, queue):
    broker.push(queue, [1, 2])
    sdk.consume(queue, lambda message, call: call.send("close", client=sdk.name)).run.wait()
    assert [message["data"] for message in broker.take(queue)] == [2]
