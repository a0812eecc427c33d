"""Finding the leader. Proxies of one broker play the nodes of a cluster."""

import itertools

import pytest
from harness.proxy import DROP, Response, foreign, is_pop, is_push, on_first, rejection
from harness.waiting import eventually


class Nodes(list):
    """A node's id is its position plus one."""

    def __init__(self, proxies):
        super().__init__(proxies)
        self.leader = self[0]
        for proxy in self:
            self.serve(proxy)

    def serve(self, proxy, ids=None):
        ids = itertools.cycle(ids or [self.index(proxy) + 1])

        def headers():
            return {"Queen-Node": next(ids), "Queen-Leader": self.index(self.leader) + 1}

        def rule(request):
            if request.route != "health":
                request.response_headers = headers

        proxy.rule = rule


@pytest.fixture
def nodes(broker, new_proxy):
    return Nodes(new_proxy(broker) for _ in range(3))


def share_of(node, client, queue):
    """How many of five pushes go to the node."""
    before = node.count("push")
    for number in range(5):
        client.push(queue, [number])
    return node.count("push") - before


def settle_on(node, client, queue):
    eventually(lambda: share_of(node, client, queue) == 5)


def test_requests_follow_the_leader(connect, nodes, queue):
    client = connect(*nodes)
    for nodes.leader in nodes[::-1]:
        settle_on(nodes.leader, client, queue)
    # All ids are known now, so one response is enough.
    nodes.leader = nodes[1]
    assert share_of(nodes.leader, client, queue) == 4


def test_an_unreachable_leader_is_avoided_and_its_successor_is_found(connect, nodes, queue):
    client = connect(*nodes)
    settle_on(nodes[0], client, queue)
    nodes[0].rule = lambda request: DROP
    share_of(nodes[0], client, queue)
    assert share_of(nodes[0], client, queue) == 0
    nodes.leader = nodes[2]
    settle_on(nodes[2], client, queue)


def test_a_node_that_failed_during_its_election_is_used_again(connect, nodes, queue):
    client = connect(*nodes)
    settle_on(nodes[0], client, queue)
    nodes[0].rule, nodes.leader = lambda request: foreign(503), nodes[1]
    settle_on(nodes[1], client, queue)
    nodes.serve(nodes[0])
    nodes.leader = nodes[0]
    settle_on(nodes[0], client, queue)


def test_a_client_stays_with_its_urls_if_none_reaches_the_leader(connect, nodes, queue):
    client = connect(*nodes[1:])
    eventually(lambda: client.push(queue, [1]) and all(node.count("push") for node in nodes[1:]))
    assert share_of(nodes[1], client, queue) in (0, 5)
    assert nodes[0].requests == []


def test_a_load_balancer_is_not_taken_for_the_leader(connect, nodes, queue):
    balancer, nodes.leader = nodes[0], nodes[2]
    nodes.serve(balancer, ids=[3, 1, 3, 2])
    client = connect(*nodes)
    settle_on(nodes.leader, client, queue)
    assert share_of(balancer, client, queue) == 0


def test_a_client_warns_once_of_a_load_balancer_among_its_urls(connect, nodes, queue, capfd):
    def new_warnings():
        return capfd.readouterr().err.count("has reached different nodes")

    client = connect(*nodes, own_process=True)
    settle_on(nodes[0], client, queue)
    assert new_warnings() == 0
    for node in nodes:
        nodes.serve(node, ids=[4, 5])
    share_of(nodes[0], client, queue)
    assert new_warnings() == 1


def test_a_waiting_pop_moves_to_the_new_leader_under_its_name(
    connect, broker, nodes, queue, out, gate
):
    """The old leader never responds to it."""

    def waiting_names(node):
        return {pop.header("queen-pop-id") for pop in node.requests if "wait=true" in pop.target}

    def freeze_polls(request):
        if is_pop(request) and "wait=true" in request.target:
            gate.hold()
            return DROP
        return serve(request)

    client, serve = connect(*nodes, timeoutMs=3600_000), nodes[0].rule
    settle_on(nodes[0], client, out)
    nodes[0].rule = freeze_polls
    worker = client.worker(queue, concurrency=1)
    gate.wait_for_arrivals()
    nodes.leader = nodes[2]
    settle_on(nodes[2], client, out)
    eventually(lambda: waiting_names(nodes[0]) & waiting_names(nodes[2]) - {None})
    broker.push(queue, [{"ops": []}])
    worker.wait_for("committed")
    assert worker.kinds() == {"committed"}


def test_a_worker_leaves_a_stopping_node_without_waiting(connect, broker, nodes, queue, out):
    body = b'{"error":"the node is shutting down","code":"shutting_down"}'
    head = b"HTTP/1.1 503 Unavailable\r\nRetry-After: 3600\r\nContent-Length: %d" % len(body)
    client = connect(*nodes)
    settle_on(nodes[0], client, out)
    nodes[0].rule = lambda request: Response(head + b"\r\n\r\n" + body) if is_pop(request) else None
    broker.push(queue, [{"ops": []}])
    client.worker(queue).wait_for("committed")
    assert nodes[0].count("pop") > 0


def test_a_producer_leaves_a_full_node_for_the_new_leader(connect, broker, nodes, queue, out):
    body = b'{"error":"the disk is full","code":"storage_full"}'
    head = b"HTTP/1.1 507 Full\r\nQueen-Node: 1\r\nQueen-Leader: 2\r\nContent-Length: %d"
    client = connect(*nodes)
    for nodes.leader in nodes[1], nodes[0]:
        settle_on(nodes.leader, client, out)
    nodes[0].rule = lambda request: Response(head % len(body) + b"\r\n\r\n" + body)
    nodes.leader = nodes[1]
    client.push(out, [0])
    assert share_of(nodes[1], client, queue) == 5


@pytest.mark.parametrize("status, code", [(429, "overloaded"), (507, "storage_full")])
def test_a_push_leaves_a_leader_without_capacity_at_once(
    connect, broker, nodes, queue, out, status, code
):
    client = connect(*nodes)
    settle_on(nodes[0], client, out)
    nodes[0].rule = lambda request: rejection(status, code).with_headers({"Retry-After": 3600})
    client.push(queue, [7])
    assert broker.payloads(queue) == [7]
    assert {
        each.header("queen-attempt") for node in nodes for each in node.requests if is_push(each)
    } == {"1"}


@pytest.mark.parametrize("status, code", [(503, "no_leader"), (507, "storage_full")])
def test_a_push_gets_a_second_round_during_a_handover(connect, broker, nodes, queue, status, code):
    rule = on_first(is_push, lambda request: rejection(status, code), count=5)
    for node in nodes:
        node.rule = rule
    connect(*nodes).push(queue, [7])
    assert broker.payloads(queue) == [7]


@pytest.mark.parametrize("dead", range(3))
def test_a_dead_node_does_not_use_up_the_second_round(connect, broker, nodes, queue, dead):
    """Only the last attempt of the second round succeeds. The dead node sends no Retry-After."""
    no_leader = rejection(503, "no_leader").with_headers({"Retry-After": int(dead == 0)})
    rule = on_first(is_push, lambda request: no_leader, count=3)
    for node in nodes:
        node.rule = rule
    nodes[dead].rule = lambda request: DROP
    connect(*nodes).push(queue, [7])
    assert broker.payloads(queue) == [7]


def test_a_full_node_does_not_use_up_the_second_round(connect, broker, nodes, queue):
    rule = on_first(is_push, lambda request: rejection(503, "no_leader"), count=3)
    for node in nodes:
        node.rule = rule
    nodes[0].rule = lambda request: rejection(507, "storage_full") if is_push(request) else None
    connect(*nodes).push(queue, [7])
    assert broker.payloads(queue) == [7]


def test_a_push_to_a_full_queue_stays_at_its_node(connect, nodes, queue):
    rule = on_first(is_push, lambda request: rejection(429, "queue_full"))
    for node in nodes:
        node.rule = rule
    connect(*nodes).push(queue, [7])
    assert sorted(node.count("push") for node in nodes) == [0, 0, 2]


def test_a_stopping_worker_hands_back_its_batch_through_another_node(
    connect, broker, nodes, queue, out, gate
):
    """The node passes its probes, so only the stop can move the pop."""

    def freeze_after_grant(request):
        if not gate.arrivals and "wait=true" in request.target:
            broker.push(queue, ["late"])
            request.forward()
        elif not gate.arrivals or request.route == "health":
            return serve(request)
        gate.hold()
        return DROP

    client, serve = connect(*nodes), nodes[0].rule
    settle_on(nodes[0], client, out)
    nodes[0].rule = freeze_after_grant
    worker = client.worker(queue, lambda message, step: None, concurrency=1, graceMs=3600_000)
    gate.wait_for_arrivals()
    worker.stop()
    assert (worker.reported("committed"), broker.states(queue)) == ([], ["ready"])


@pytest.mark.parametrize("fault", ["frozen", "stalled disk"])
def test_requests_leave_a_silent_node_before_their_timeout(
    connect, broker, nodes, queue, out, gate, fault
):
    def freeze(request):
        if fault == "stalled disk" and request.route == "health":
            return foreign(503)
        gate.hold()
        return DROP

    client, serve = connect(*nodes, timeoutMs=3600_000), nodes[0].rule
    settle_on(nodes[0], client, out)
    nodes[0].rule = lambda request: freeze(request) if is_pop(request) else serve(request)
    worker = client.worker(queue, concurrency=1)
    gate.wait_for_arrivals()
    nodes[0].rule, nodes.leader = freeze, nodes[1]
    client.push(queue, [{"ops": []}])
    worker.wait_for("committed")
    assert len(broker.payloads(queue)) == 1


def test_requests_that_could_take_effect_twice_wait_at_a_silent_node(
    connect, broker, nodes, queue, out, gate, pytestconfig
):
    driver, seen = pytestconfig.getoption("driver"), []
    broker.configure(out, unordered=True)
    client = connect(*nodes, timeoutMs=3600_000)
    settle_on(nodes[0], client, out)
    broker.push(queue, ["only"])
    nodes[0].rule = lambda request: gate.hold(request.route)
    calls = {"jobs": client.start("jobs.cancel", queue=out)}
    if driver not in ("cpp", "go"):
        calls["pop"] = client.consume(
            queue, lambda message, call: seen.append(message.data), commitOnDelivery=True, limit=1
        ).run
    eventually(lambda: set(calls) <= set(gate.arrivals))
    nodes.leader = nodes[1]
    client.push(out, [0])  # It returns once the client has found the node silent.
    gate.open()
    for route, call in calls.items():
        call.wait()
        assert nodes[1].count(route) + nodes[2].count(route) == 0
    assert seen == (["only"] if "pop" in calls else [])
