"""An SDK needs format level 11. Below it, calls fail and background work waits."""

import json

import pytest
from harness.brokers import GROUP
from harness.driver import SdkError
from harness.proxy import DROP, foreign, is_commit, is_pop, is_push, on_first, rejection
from harness.sdk import defined, items
from harness.waiting import eventually
from queen_testing import broker_at_level_10

COMMAND = "queenctl cluster format 11"
TOO_OLD = (
    "the cluster is at format level 10, but this SDK needs level 11: "
    f"upgrade every node to 0.12.0, then run `{COMMAND}`"
)


def is_health(request):
    return request.route == "health"


def health(status, level):
    body = {"status": "healthy" if status == 200 else "starting", "raft": {"clusterVersion": level}}
    return foreign(status, json.dumps(body).encode())


def previous_release(request):
    """It ignores `Queen-Level`, and so would execute whatever it gets."""
    return health(200, 10) if is_health(request) else None


def restored_to_level_10(request):
    error = f"the cluster is at format level 10; run `{COMMAND}`"
    refusal = foreign(409, json.dumps({"error": error, "code": "cluster_version"}).encode())
    return health(200, 10) if is_health(request) else refusal


def routes(proxy):
    return {request.route for request in proxy.requests}


def wait_for_more(proxy, kind, count=3):
    """Shows that the client keeps trying."""
    before = sum(map(kind, proxy.requests))
    eventually(lambda: sum(map(kind, proxy.requests)) >= before + count)


def refusal_of(call):
    with pytest.raises(SdkError) as raised:
        call()
    assert raised.value.code == "cluster_version"
    return str(raised.value)


@pytest.fixture
def sdk(connect, proxy):
    return connect(proxy, show_level_check=True)


def test_a_call_below_level_11_fails_and_sends_nothing(sdk, broker, proxy, queue):
    proxy.rule = previous_release
    for call in (
        lambda: sdk.push(defined(queue, retryLimit=7), [1]),
        lambda: sdk.send("pop", queue=queue, group=GROUP, batch=1),
        lambda: sdk.commit(incr={"ns": queue, "key": "n"}),
        lambda: sdk.lock(queue).acquire(),
    ):
        assert TOO_OLD in refusal_of(call)
    assert routes(proxy) == {"health"}
    proxy.rule = None
    sdk.push(queue, [2])
    assert broker.payloads(queue) == [2]


def test_the_level_is_read_once_and_every_request_states_it(sdk, broker, proxy, queue, out, gate):
    proxy.rule = on_first(is_health, lambda request: gate.hold())
    pushes = [sdk.start("push", queue=f"{queue}-{each}", items=items([1])) for each in range(5)]
    worker = sdk.worker(queue, lambda message, step: step.push(out, step.get(queue, "absent")))
    gate.wait_for_arrivals()
    assert routes(proxy) == {"health"}
    gate.open()
    for push in pushes:
        push.wait()
    sdk.push(queue, [1])
    worker.wait_for("committed")
    assert sdk.commit(incr={"ns": queue, "key": "n"}) and sdk.lock(queue).acquire()
    assert proxy.count("health") == 1
    assert {each.header("queen-level") for each in proxy.requests if not is_health(each)} == {"11"}


@pytest.mark.parametrize("status, level", [(200, 12), (503, 11)])
def test_any_response_with_a_sufficient_level_ends_the_check(sdk, proxy, queue, status, level):
    proxy.rule = lambda request: health(status, level) if is_health(request) else None
    sdk.push(queue, [1])
    assert [request.route for request in proxy.requests] == ["health", "push"]


UNAVAILABLE = {
    "reset": DROP,
    "502": foreign(502),
    "maintenance page": foreign(200, b"<html>maintenance</html>"),
    "other JSON": foreign(200, b'{"status":"ok"}'),
    "404 with a code": rejection(404, "not_found"),
    "400 with a code": rejection(400, "bad_request"),
    "starting": health(503, 0),
    "catching up": health(503, 10),
}


@pytest.mark.parametrize("response", UNAVAILABLE)
def test_the_check_leaves_a_node_that_shows_no_level(connect, broker, new_proxy, queue, response):
    nodes = [new_proxy(broker), new_proxy(broker)]
    nodes[0].rule = nodes[1].rule = on_first(is_health, lambda request: UNAVAILABLE[response])
    connect(*nodes, show_level_check=True).push(queue, [1])
    assert broker.payloads(queue) == [1]
    assert sum(node.count("health") for node in nodes) >= 2


def test_an_unavailable_node_is_not_reported_as_too_old(connect, proxy, queue):
    proxy.rule = lambda request: health(503, 10)
    with pytest.raises(SdkError) as raised:
        connect(proxy, show_level_check=True, impatient=True).push(queue, [1])
    assert raised.value.code != "cluster_version" and routes(proxy) == {"health"}


def test_a_token_that_is_refused_during_the_check_is_reported(sdk, proxy, queue):
    """A proxy in front of the broker may require a token for `/health`."""
    proxy.rule = lambda request: rejection(401, "invalid_token")
    with pytest.raises(SdkError) as raised:
        sdk.push(queue, [1])
    assert raised.value.status == 401 and routes(proxy) == {"health"}


def test_a_worker_logs_once_and_starts_after_the_raise(connect, broker, proxy, queue, capfd):
    attempts, proxy.rule = [], previous_release
    broker.push(queue, [1])
    sdk = connect(proxy, show_level_check=True, own_process=True)
    worker = sdk.worker(queue, lambda message, step: attempts.append(message.deliveryAttempt))
    wait_for_more(proxy, is_health)
    assert routes(proxy) == {"health"} and not worker.run.done()
    proxy.rule = None
    worker.wait_for("committed")
    assert attempts == [1] and worker.kinds() <= {"committed", "connection"}
    assert capfd.readouterr().err.count(COMMAND) == 1


def test_an_upgraded_broker_serves_the_sdk_after_the_raise(connect, processes, new_proxy, queue):
    broker, attempts = broker_at_level_10(processes), []
    broker.push(queue, [1], "p")
    proxy = new_proxy(broker)
    sdk = connect(proxy)
    assert TOO_OLD in refusal_of(lambda: sdk.push(queue, [2]))
    worker = sdk.worker(queue, lambda message, step: attempts.append(message.deliveryAttempt))
    wait_for_more(proxy, is_health, 2)
    broker.api("admin/format", {"level": 11})
    worker.wait_for("committed")
    sdk.push(queue, [3])
    worker.wait_for("committed", 2)
    assert (attempts, broker.payloads(queue, "p")) == ([1, 1], [1, 3])


def test_a_waiting_worker_can_be_stopped(sdk, proxy, queue):
    proxy.rule = previous_release
    worker = sdk.worker(queue)
    wait_for_more(proxy, is_health, 2)
    worker.stop()
    assert routes(proxy) == {"health"}


@pytest.mark.feature("queue.consume")
def test_a_consumer_starts_after_the_raise(sdk, broker, proxy, queue):
    attempts, proxy.rule = [], previous_release
    broker.push(queue, [1])
    consumer = sdk.consume(
        queue, lambda message, call: attempts.append(message.deliveryAttempt), limit=1
    )
    wait_for_more(proxy, is_health)
    assert routes(proxy) == {"health"}
    proxy.rule = None
    consumer.run.wait()
    assert attempts == [1]


@pytest.mark.feature("queue.buffer")
def test_a_buffer_keeps_its_messages_until_the_raise(sdk, broker, proxy, queue):
    sdk.push(queue, [0])
    proxy.rule = restored_to_level_10
    buffer = sdk.buffer(queue, messageCount=2)
    buffer.push([1, 2])
    # A batch that the broker rejects gets five attempts.
    wait_for_more(proxy, lambda request: is_push(request) or is_health(request), 6)
    proxy.rule = None
    buffer.start_flush().wait()
    assert (broker.payloads(queue), buffer.dropped()) == ([0, 1, 2], [])


def test_after_a_restore_calls_fail_and_an_idle_worker_waits(sdk, broker, proxy, queue):
    attempts = []
    sdk.push(queue, [1])
    proxy.rule = lambda request: restored_to_level_10(request) if is_pop(request) else None
    worker = sdk.worker(queue, lambda message, step: attempts.append(message.deliveryAttempt))
    wait_for_more(proxy, is_pop, 1)
    proxy.rule = restored_to_level_10
    assert COMMAND in refusal_of(lambda: sdk.push(queue, [2]))
    wait_for_more(proxy, lambda request: is_pop(request) or is_health(request))
    proxy.rule = None
    worker.wait_for("committed")
    assert (attempts, broker.payloads(queue)) == ([1], [1])


@pytest.mark.parametrize("refused", [is_commit, lambda request: request.route == "kv"])
def test_a_refused_commit_or_read_spends_no_delivery(sdk, broker, proxy, queue, out, refused):
    def handler(message, step):
        step.push(out, [message.deliveryAttempt, step.get(queue, "absent")])

    proxy.rule = on_first(refused, restored_to_level_10, count=3)
    broker.push(queue, [1])
    worker = sdk.worker(defined(queue, retryLimit=0, deliveryLimit=1), handler)
    worker.wait_for("committed")
    assert broker.payloads(out) == [[1, None]] and worker.kinds() <= {"committed", "connection"}


@pytest.mark.feature("queue.consume")
def test_a_consumer_repeats_a_refused_ack(sdk, broker, proxy, queue):
    proxy.rule = on_first(lambda request: request.route == "ack", restored_to_level_10, count=3)
    broker.push(queue, [1])
    sdk.consume(queue, lambda message, call: None, limit=1).run.wait()
    assert broker.waiting(queue) == []
