"""Queue definitions, pushes, transactions and failover of the plain client."""

import types
from unittest.mock import ANY

import pytest
from harness.driver import SdkError
from harness.proxy import DROP, foreign, is_commit, is_push, lose_response, on_first
from harness.sdk import defined, items
from queen_testing import token


def test_create_changes_only_the_options_that_it_names(sdk, broker, queue):
    operator = {"retentionSeconds": 86400, "leaseTime": 7, "encryptionEnabled": True}
    sdk.send("create", queue=defined(queue, retryLimit=5))
    broker.configure(queue, **operator)
    before = broker.options(queue)
    sdk.send("create", queue=defined(queue, retryLimit=6))
    assert operator.items() <= before.items()
    assert broker.options(queue) == {**before, "retryLimit": 6}


@pytest.mark.parametrize("way", ["push", "transaction", "step", "timer of a step"])
def test_a_write_through_a_definition_creates_the_queue_as_defined(sdk, broker, queue, out, way):
    target = defined(out, unordered=True, retryLimit=9)
    if way == "push":
        sdk.push(target, [1])
    elif way == "transaction":
        assert sdk.commit(pushes=[{"queue": target, "data": 1}])
    else:
        timer = {"op": "step.schedule", "key": "k", "delayMs": 1000}
        operation = {"op": "step.push"} if way == "step" else timer
        broker.push(queue, [{"ops": [{**operation, "queue": target, "data": 1}]}])
        sdk.worker(queue).wait_for("committed")
    assert target["options"].items() <= broker.options(out).items()


def test_a_push_through_a_definition_leaves_an_existing_queue_alone(sdk, broker, queue):
    broker.configure(queue, retryLimit=1)
    sdk.push(defined(queue, retryLimit=9), [1])
    assert (broker.options(queue)["retryLimit"], broker.payloads(queue)) == (1, [1])


@pytest.mark.parametrize("dedup_window_s", [0, 3600])
def test_a_resent_push_is_stored_once_and_is_no_duplicate(
    sdk, broker, proxy, queue, dedup_window_s
):
    broker.configure(queue, dedupWindowSeconds=dedup_window_s)
    proxy.rule = on_first(is_push, lose_response)
    assert sdk.push(queue, [1]) == [{"duplicate": False, "jobName": ANY}]
    assert (broker.payloads(queue), proxy.count("push")) == ([1], 2)


def test_a_resent_transaction_applies_once(sdk, broker, proxy, queue):
    proxy.rule = on_first(is_commit, lose_response)
    assert sdk.commit(incr={"ns": queue, "key": "n"})
    assert (broker.value(queue, "n"), proxy.count("transaction")) == (1, 2)


def test_concurrent_pushes_each_get_their_own_result(sdk, broker, queue):
    def start(data, **fields):
        return sdk.start("push", queue=queue, items=items([data], **fields))

    broker.push(queue, ["original"], transactionId="known")
    first = [start(number) for number in range(20)]
    repeated = start("repeated", transactionId="known")
    invalid = start("invalid", headers={"Bad Name": ""})
    twins = [start("twin", transactionId="twin") for _ in range(2)]
    last = [start(number) for number in range(20, 40)]
    assert [reply.wait() for reply in first + last] == [[{"duplicate": False, "jobName": ANY}]] * 40
    assert repeated.wait() == [{"duplicate": True, "jobName": ANY}]
    assert sorted(reply.wait()[0]["duplicate"] for reply in twins) == [False, True]
    with pytest.raises(SdkError):
        invalid.wait()
    assert sorted(map(str, broker.payloads(queue))) == sorted(
        ["original", "twin", *map(str, range(40))]
    )


@pytest.mark.parametrize("outage", [DROP, foreign(502), foreign(404)], ids=["reset", "502", "404"])
def test_calls_fail_over_and_avoid_the_failed_node(connect, broker, new_proxy, queue, outage):
    nodes = [new_proxy(broker), new_proxy(broker)]
    sdk = connect(*nodes)
    sdk.push(queue, [0])
    (failed,) = [node for node in nodes if node.count("push")]
    failed.rule = lambda request: outage
    for number in range(1, 10):
        sdk.push(queue, [number])
    assert broker.payloads(queue) == list(range(10))
    # An SDK may resend once on a new connection, since an idle one can be reset at any time.
    assert failed.count("push") <= 3


def test_the_token_is_read_again_after_it_was_refused(connect, broker, queue, tmp_path):
    file = tmp_path / "token"
    file.write_text("expired")
    sdk = connect(broker, tokenFile=str(file))
    with pytest.raises(SdkError) as raised:
        sdk.push(queue, [1])
    assert raised.value.status == 401
    file.write_text(token("admin"))
    sdk.push(queue, [2])
    assert broker.payloads(queue) == [2]


def test_an_unknown_certificate_is_refused(connect, broker, queue):
    sdk = connect(types.SimpleNamespace(url=broker.url), timeoutMs=300)
    with pytest.raises(SdkError) as raised:
        sdk.push(queue, [1])
    assert not raised.value.status
