"""An ack completes only its message, and a commit reports every rollback."""

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError
from harness.proxy import foreign
from harness.sdk import LEASE_MS


@pytest.fixture
def ids(sdk, broker, queue):
    """Three leased messages of one partition."""
    broker.push(queue, [1, 2, 3])
    return [message["id"] for message in sdk.send("pop", queue=queue, group=GROUP, batch=3)]


def unfinished(broker, queue):
    broker.expire_leases(queue)
    broker.advance(300_000)
    return [message["data"] for message in broker.take(queue)]


def code_of(call):
    with pytest.raises(SdkError) as raised:
        call()
    return raised.value.code


@pytest.mark.parametrize("status", ["completed", "failed", "retry", "dlq"])
def test_an_ack_that_would_pass_an_unfinished_message_throws(sdk, broker, queue, ids, status):
    with pytest.raises(SdkError, match="(?i)earlier messages first.*through") as raised:
        sdk.send("ack", message=ids[1], status=status)
    assert (raised.value.code, unfinished(broker, queue)) == ("earlier_unfinished", [1, 2, 3])


def test_an_ack_with_through_completes_the_earlier_messages(sdk, broker, queue, ids):
    assert sdk.send("ack", message=ids[1], status="completed", through=True)
    assert unfinished(broker, queue) == [3]


def test_an_ack_after_the_lease_has_expired_is_a_result(sdk, broker, queue, ids):
    broker.expire_leases(queue)
    assert sdk.send("ack", message=ids[0], status="completed") is False


def test_an_ack_that_reaches_no_broker_throws(connect, broker, proxy, queue):
    sdk = connect(proxy, impatient=True)
    broker.push(queue, [1])
    (message,) = sdk.send("pop", queue=queue, group=GROUP, batch=1)
    proxy.rule = lambda request: foreign(502)
    with pytest.raises(SdkError):
        sdk.send("ack", message=message["id"], status="completed")


def test_a_transaction_passes_an_unfinished_message_only_with_through(sdk, broker, queue, ids):
    payment = {"acks": [ids[1]], "incr": {"ns": queue, "key": "paid"}}
    assert code_of(lambda: sdk.commit(**payment)) == "rejected_ack"
    assert sdk.commit(**payment, through=True)
    assert (broker.value(queue, "paid"), unfinished(broker, queue)) == (1, [3])


def test_a_repeated_ack_rolls_back_a_transaction_that_writes(sdk, broker, queue, ids):
    payment = {"acks": ids[:1], "incr": {"ns": queue, "key": "paid"}}
    assert sdk.commit(**payment)
    assert code_of(lambda: sdk.commit(**payment)) == "rejected_ack"
    assert broker.value(queue, "paid") == 1


def test_a_repeated_ack_alone_commits_unless_it_is_strict(sdk, ids):
    assert sdk.commit(acks=ids[:1]) and sdk.commit(acks=ids[:1])
    assert code_of(lambda: sdk.commit(acks=ids[:1], strict=True)) == "rejected_ack"


def test_a_lost_once_is_a_result(sdk, broker, queue):
    payment = {"once": {"ns": queue, "key": "marker"}, "incr": {"ns": queue, "key": "paid"}}
    assert [sdk.commit(**payment), sdk.commit(**payment)] == [True, False]
    assert broker.value(queue, "paid") == 1


def test_a_commit_throws_if_its_lock_has_expired(sdk, broker, queue):
    lock = sdk.lock(queue)
    assert lock.acquire()
    transaction = sdk.create("transaction", guard=lock.name, incr={"ns": queue, "key": "n"})
    broker.advance(LEASE_MS + 1)
    assert code_of(lambda: sdk.send("commit", transaction=transaction)) == "kv_precondition"
    assert broker.value(queue, "n") is None
