"""Renewal of leases while the broker is slow, or while some of its routes fail."""

import threading

import pytest
from harness.proxy import rejection
from harness.waiting import eventually


def test_no_renewal_waits_for_the_response_to_another(sdk, broker, proxy, queue, new_gate):
    handlers, renewals = new_gate(), new_gate()

    def hold_renewal(request):
        if request.route == "lease":
            renewals.hold(request.target)

    proxy.rule = hold_renewal
    worker = sdk.worker(queue, lambda message, step: handlers.hold(), leaseMs=9000, concurrency=8)
    for number in range(6):  # One by one, so that each has its own lease.
        broker.push(queue, [number], f"p{number}")
        handlers.wait_for_arrivals(number + 1)
    eventually(lambda: len(set(renewals.arrivals)) == 6 or worker.reported("lease_lost"))
    renewals.open()
    handlers.open()
    assert not worker.reported("lease_lost")
    worker.wait_for("committed", 6)


def test_a_renewal_has_its_share_of_the_remaining_lease(connect, broker, new_proxy, queue, gate):
    """Each of three URLs gets a fifth of the lease, so a response may take 3 of its 15 seconds."""
    proxies = [new_proxy(broker) for _ in range(3)]
    first, repeated, outcomes = threading.Lock(), threading.Event(), []

    def delay_first_renewal(request):
        if request.route == "lease" and first.acquire(blocking=False):
            outcomes.append("repeated" if repeated.wait(2) else "awaited")
        elif request.route == "lease":
            repeated.set()

    for proxy in proxies:
        proxy.rule = delay_first_renewal
    broker.push(queue, [7])
    client = connect(*proxies, impatient=True)  # Its time for repeats must not limit an attempt.
    worker = client.worker(queue, lambda message, step: gate.hold(), leaseMs=15_000)
    assert eventually(lambda: outcomes) == ["awaited"]
    gate.open()
    worker.wait_for("committed")


@pytest.mark.feature("queue.consume")
def test_a_consumer_that_cannot_read_the_lease_time_keeps_it(sdk, broker, proxy, queue, gate):
    proxy.rule = lambda request: (
        rejection(403, "forbidden") if request.route == "messages" else None
    )
    broker.configure(queue, leaseTime=300)
    broker.push(queue, [7])
    sdk.consume(queue, lambda message, call: gate.hold())
    eventually(lambda: proxy.count("lease", 200))
    assert broker.remaining_ms(queue, "leased") > 290_000
