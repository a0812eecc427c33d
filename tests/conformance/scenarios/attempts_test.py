"""An attempt that the SDK has abandoned arrives after its repeat has been answered."""

import json
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError
from harness.proxy import DROP, Response, is_commit, is_pop, lose_response, on_first, rejection
from harness.sdk import LEASE_MS
from harness.waiting import eventually


def numbers(requests):
    return [int(request.header("queen-attempt").partition(";")[0]) for request in requests]


def is_renewal(request):
    return request.route == "lease"


def guarded_transaction(sdk, broker, queue):
    """It rolls back, because its lock has expired."""
    lock = sdk.lock(queue)
    assert lock.acquire()
    transaction = sdk.create("transaction", incr={"ns": queue, "key": "n"}, guard=lock.name)
    broker.advance(LEASE_MS + 1000)
    return transaction


def without_final(request):
    if request.header("queen-attempt") == "1":
        return DROP
    return Response(request.forward().raw.replace(b"\r\nQueen-Final: true", b""))


@pytest.mark.parametrize("kind", [is_pop, is_commit])
def test_only_an_attempt_in_doubt_raises_the_number(sdk, broker, proxy, queue, kind):
    faults = [lambda request: rejection(429, "overloaded"), lose_response] * 2
    proxy.rule = on_first(kind, lambda request: faults.pop(0)(request), count=4)
    broker.push(queue, [{"ops": []}] * 2)
    sdk.worker(queue, concurrency=1, batch=1).wait_for("committed", 2)
    eventually(lambda: sum(map(kind, proxy.requests)) >= 6)
    assert numbers(filter(kind, proxy.requests))[:6] == [1, 1, 2, 2, 3, 1]


def test_a_late_pop_leases_nothing(sdk, broker, proxy, queue):
    broker.configure(queue)
    proxy.rule = on_first(is_pop, lambda request: DROP)
    assert sdk.send("pop", queue=queue, group=GROUP, batch=1) == []
    broker.push(queue, [7])
    proxy.requests[0].forward()
    assert broker.states(queue) == ["ready"]


def test_a_reported_rollback_ends_the_earlier_attempt(sdk, broker, proxy, queue):
    transaction = guarded_transaction(sdk, broker, queue)
    proxy.rule = on_first(is_commit, lambda request: DROP)
    with pytest.raises(SdkError) as raised:
        sdk.send("commit", transaction=transaction)
    assert raised.value.code == "kv_precondition"
    assert proxy.commits()[0].forward().status == 503  # It is not executed.


def test_a_rollback_that_is_not_final_has_an_unknown_outcome(sdk, broker, proxy, queue):
    transaction = guarded_transaction(sdk, broker, queue)
    proxy.rule = without_final
    with pytest.raises(SdkError, match="is unknown"):
        sdk.send("commit", transaction=transaction)
    assert sdk.commit(incr={"ns": queue, "key": "n"}) is True


def test_a_refusal_after_a_lost_response_has_an_unknown_outcome(sdk, broker, proxy, queue):
    faults = [lose_response, lambda request: rejection(403, "forbidden")]
    proxy.rule = lambda request: faults.pop(0)(request)
    with pytest.raises(SdkError, match="is unknown"):
        sdk.push(queue, [7])
    assert broker.payloads(queue) == [7]


def check_order_of_renewals(proxy, start_renewing):
    """The 403 ends the SDK's own retries, so that its renewal loop has to continue the call."""
    faults = [lambda request: DROP, lambda request: rejection(403, "forbidden")]
    proxy.rule = on_first(is_renewal, lambda request: faults.pop(0)(request), count=2)
    start_renewing()
    eventually(lambda: proxy.count("lease", 200) >= 2)
    renewals = list(filter(is_renewal, proxy.requests))[:4]
    late = renewals[0].forward()
    assert (late.status, late.json.get("code")) == (503, "attempt_superseded")
    # After a response, the next renewal is a new call, whose first attempt needs no fence.
    assert numbers(renewals) == [1, 2, 2, 1]
    calls = [request.header("queen-attempt").partition(";call=")[2] for request in renewals]
    assert calls[0] == calls[1] == calls[2] != calls[3]


def test_a_workers_late_renewal_is_rejected_after_the_next_one(sdk, broker, proxy, queue, gate):
    broker.push(queue, [7])
    check_order_of_renewals(
        proxy, lambda: sdk.worker(queue, lambda message, step: gate.hold(), leaseMs=9000)
    )


@pytest.mark.feature("queue.consume")
def test_a_consumers_late_renewal_is_rejected_after_the_next_one(sdk, broker, proxy, queue, gate):
    broker.configure(queue, leaseTime=1)
    broker.push(queue, [7])
    check_order_of_renewals(proxy, lambda: sdk.consume(queue, lambda message, call: gate.hold()))


def test_the_broker_reads_raw_pops_as_the_failover_table_says(broker, proxy, queue, checkout):
    table = json.loads((checkout / "tests/conformance/golden/failover.json").read_text())
    rows = [row for row in table["rawPops"] if "/queue/q?" in row["target"]]
    refused = []
    for index, row in enumerate(rows):
        broker.push(f"{queue}-{index}", [7])
        target = row["target"].replace("/q?", f"/{queue}-{index}?subscriptionMode=all&")
        try:
            with urlopen(proxy.url + target) as response:
                (message,) = json.load(response)["messages"]
        except HTTPError as refusal:  # It commits nothing, so either reading is safe.
            assert refusal.status == 400, row
            refused.append(row["target"].partition("?")[2])
        else:
            assert (not message["leaseId"]) == row["commitsOnDelivery"], row
    assert refused == [
        "autoAck",
        "autoAck=&commitOnDelivery=1",
        "autoAck=false&autoAck=1",
        "autoAck=true&autoAck=false",
        "autoAck=true&autoAck",
        "autoack=true",
    ]
