"""A pop whose response is lost is repeated under its name, and gets its batch."""

import pytest
from harness.brokers import GROUP
from harness.proxy import DROP, foreign, is_commit, is_pop, lose_response, on_first
from harness.waiting import eventually

# Shorter than the time for which the broker keeps names and idempotency keys.
LEASE_MS = 300_000


def names(proxy, route):
    return [request.header("queen-pop-id") for request in proxy.requests if request.route == route]


def test_a_name_lasts_through_an_outage_and_ends_with_a_response(sdk, broker, proxy, queue):
    faults = iter([DROP, foreign(502), foreign(504)])
    proxy.rule = on_first(is_pop, lambda request: next(faults), count=3)
    broker.push(queue, [{"ops": []}])
    sdk.worker(queue, concurrency=1).wait_for("committed")
    eventually(lambda: proxy.count("pop") >= 5)
    pops = names(proxy, "pop")
    assert len(set(pops[:4])) == 1
    assert len({pops[0], pops[4], *names(proxy, "steps")} - {None}) == 3


@pytest.mark.parametrize("lost", [is_pop, is_commit], ids=["pop", "next"])
def test_a_worker_recovers_its_batch_with_a_full_lease(sdk, broker, proxy, queue, lost):
    attempts, losses = [], []

    def lose_late(request):
        losses.append(request.forward())
        broker.advance(LEASE_MS - 1000)
        return DROP

    def handler(message, step):
        attempts.append(message.deliveryAttempt)
        if losses:
            broker.advance(2000)

    proxy.rule = on_first(lost, lose_late)
    broker.push_spread(queue, range(2), partitions=2)
    sdk.worker(queue, handler, concurrency=1, leaseMs=LEASE_MS).wait_for("committed", 2)
    assert attempts == [1, 1]


def test_a_plain_pop_recovers_its_batch(sdk, broker, proxy, queue):
    proxy.rule = on_first(is_pop, lose_response)
    broker.push(queue, [7])
    [message] = sdk.send("pop", queue=queue, group=GROUP, batch=10)
    assert (message["data"], message["deliveryAttempt"]) == (7, 1)
    assert sdk.send("pop", queue=queue, group=GROUP, batch=10) == []


@pytest.mark.feature("queue.consume")
def test_a_consumer_recovers_its_batch_after_a_call_has_given_up(sdk, broker, proxy, queue):
    attempts = []
    proxy.rule = on_first(is_pop, lose_response, count=3)
    broker.push(queue, [7])
    consumer = sdk.consume(
        queue, lambda message, call: attempts.append(message.deliveryAttempt), limit=1
    )
    consumer.run.wait()
    assert attempts == [1]


@pytest.mark.feature("queue.consume")
def test_a_stopping_consumer_hands_back_a_batch_that_it_never_received(
    sdk, broker, proxy, queue, gate
):
    def withhold_response(request):
        request.forward()
        gate.hold()
        return DROP

    proxy.rule, seen = on_first(is_pop, withhold_response), []
    broker.configure(queue, deliveryLimit=1)
    broker.push(queue, [7])
    consumer = sdk.consume(queue, lambda message, call: seen.append(message))
    gate.wait_for_arrivals()
    consumer.stop()
    assert (seen, [message["data"] for message in broker.take(queue)]) == ([], [7])
