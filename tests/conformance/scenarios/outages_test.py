"""Workers behind a network and a load balancer that fail."""

import os

import pytest
from harness.brokers import GROUP
from harness.proxy import DROP, foreign, is_commit, is_pop, lose_response, on_first
from harness.sdk import defined
from harness.waiting import eventually
from queen_testing.endpoints import Endpoint

OUTAGES = {
    "502": foreign(502),
    "504": foreign(504),
    "404": foreign(404, b"404 page not found"),
    "403": foreign(403),
    "200": foreign(200, b"<html>maintenance</html>"),
    "reset": DROP,
}


def test_a_lost_response_leaves_one_effect_and_no_rerun(sdk, broker, proxy, queue, out, counter):
    calls = []

    def handler(message, step):
        calls.append(message.data)
        step.state += 1
        step.incr(queue, "effects")
        step.push(out, message.data)

    proxy.rule = on_first(is_commit, lose_response)
    broker.push(queue, [7])
    worker = sdk.worker(queue, handler, state=counter)
    worker.wait_for("committed")
    assert calls == broker.payloads(out) == [7]
    assert broker.value(queue, "effects") == broker.value(queue, "p") == 1
    assert worker.kinds() <= {"committed", "connection"}


@pytest.mark.parametrize("fault", ["lost responses", "repeated requests"])
def test_batched_steps_commit_once(sdk, broker, proxy, queue, out, fault):
    seen = set()

    def rule(request):
        if is_commit(request) and request.body not in seen:
            seen.add(request.body)
            request.forward()
            return DROP if fault == "lost responses" else None

    def finished():
        # A response that the worker did not get may have leased the next batch.
        if proxy.open_pops() and broker.states(queue) == ["leased"]:
            broker.advance(600_000)
        return not broker.waiting(queue)

    proxy.rule = rule
    push = {"op": "step.push", "queue": {"name": out}}
    broker.push(queue, [{"ops": [{**push, "data": number}]} for number in range(200)])
    sdk.worker(queue, concurrency=1)
    eventually(finished)
    assert broker.payloads(out) == list(range(200))
    assert len(seen) < 200 / 5


@pytest.mark.parametrize("outage", OUTAGES)
def test_an_outage_spends_no_retry_and_does_not_end_the_worker(
    sdk, broker, proxy, queue, out, outage
):
    """Each kind of request meets it: the queue's setup, a pop, a read and the commit."""
    failed_routes = set()

    def rule(request):
        if request.route not in failed_routes:
            failed_routes.add(request.route)
            return OUTAGES[outage]

    def handler(message, step):
        step.push(out, [message.deliveryAttempt, step.get(queue, "absent")])

    proxy.rule = rule
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])
    worker = sdk.worker(defined(queue, retryLimit=0), handler)
    eventually(lambda: worker.kinds() - {"connection"} or worker.run.done())
    assert not worker.run.done() and worker.kinds() <= {"committed", "connection"}
    assert broker.payloads(out) == [[1, None]]


def test_a_long_outage_of_reads_spends_no_retry(sdk, broker, proxy, queue, out):
    """It outlasts the attempts of a plain call."""
    proxy.rule = on_first(lambda request: request.route == "kv", lambda _: foreign(502), count=4)
    broker.push(queue, [1])
    source = defined(queue, retryLimit=0)
    worker = sdk.worker(source, lambda message, step: step.push(out, step.once(queue)))
    eventually(lambda: worker.kinds() - {"connection"})
    assert (broker.payloads(out), broker.dead_letters(queue)) == ([True], [])


def test_a_read_that_waits_past_the_timeout_hands_its_message_back(sdk, broker, proxy, queue):
    def handed_back():
        # On a busy machine the handler can time out before its read has met the outage.
        if broker.states(queue) == ["retry delay"]:
            broker.advance(300_000)
        return any(b'"retry"' in request.body for request in proxy.requests)

    proxy.rule = lambda request: foreign(502) if request.route == "kv" else None
    broker.push(queue, [{"ops": [{"op": "step.once", "key": queue}]}])
    sdk.worker(defined(queue, retryLimit=100), timeoutMs=300)
    eventually(handed_back)


@pytest.mark.feature("queenctl work")
def test_an_outage_of_its_endpoint_spends_no_retry_of_queenctl_work(processes, plain_broker, queue):
    def respond(request):
        return 502 if len(endpoint.requests) <= 2 else 200, b"", {}

    def drained():
        if "retry delay" in plain_broker.states(queue):
            plain_broker.advance(1000)
        return not plain_broker.waiting(queue)

    plain_broker.configure(queue, retryLimit=0)
    plain_broker.push_spread(queue, range(4), partitions=4)
    with Endpoint(respond) as endpoint:
        options = ["--url", endpoint.url, "--cg", GROUP, "--from-mode", "all", "--concurrency", "1"]
        command = [os.environ["QUEENCTL"], "work", queue, *options]
        processes.start(*command, QUEEN_SERVER=plain_broker.url)
        eventually(drained)
    assert plain_broker.dead_letters(queue) == []


def test_a_delayed_commit_in_the_middle_of_a_batch_applies_once(
    sdk, broker, proxy, queue, out, gate
):
    """Its resend meets a full queue, a later one commits, and only then the first arrives."""
    delayed = []

    def handler(message, step):
        step.incr(queue, "paid", message.data)
        if message.data == 100:
            step.push(out, "receipt")
        else:
            gate.hold()

    def delay(request):
        delayed.append(request)
        return DROP

    broker.fill(out)
    proxy.rule = on_first(is_commit, delay)
    broker.push(queue, [100, 1])
    worker = sdk.worker(queue, handler)
    eventually(lambda: sum(commit.finished for commit in proxy.commits()) >= 2)
    broker.make_room(out)
    eventually(lambda: broker.value(queue, "paid") or broker.advance(1000) and None)
    delayed[0].forward()
    gate.open()
    eventually(lambda: not broker.waiting(queue))
    assert (broker.value(queue, "paid"), broker.payloads(out)) == (101, ["receipt"])
    assert "dead_lettered" not in worker.kinds()


def test_a_worker_moves_to_another_node_and_stays_away_from_the_failed_one(
    connect, broker, new_proxy, queue, out
):
    nodes = [new_proxy(broker), new_proxy(broker)]
    worker = connect(*nodes).worker(queue, lambda message, step: step.push(out, message.data))
    broker.push(queue, [0])
    worker.wait_for("committed")
    (failed,) = [node for node in nodes if any(each.status == 200 for each in node.commits())]
    failed.rule = lambda request: DROP
    for number in range(1, 10):
        broker.push(queue, [number])
        worker.wait_for("committed", number + 1)
    assert broker.payloads(out) == list(range(10))
    # The first commit succeeded, and the second found the node down.
    assert len(failed.commits()) <= 3 and sum(map(is_pop, failed.requests)) <= 5
