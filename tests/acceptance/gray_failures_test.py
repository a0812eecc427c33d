"""Real nodes with slow or one-way links, or with different settings."""

import contextlib
import json
import socket
import threading
import time

import pytest
from queen_testing import Broker, eventually, free_port
from queen_testing.jobs import noise

PUSH = {"items": [{"queue": "q", "payload": 1}]}


class Link:
    """Relays the connections that one node dials to another."""

    def __init__(self, processes, target):
        self.target, self.port = target, free_port(processes)
        self.is_slow = self.is_blocked = False
        self.discards = False
        self.gate = threading.Lock()
        self.held = {}  # by source: the bytes that have been read and wait at the gate
        self.slow_bytes = 0
        self.listener = processes.enter_context(socket.create_server(("127.0.0.1", self.port)))
        processes.callback(self.listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while dialer := self.listener.accept()[0]:
                threading.Thread(target=self.relay, args=[dialer], daemon=True).start()

    def relay(self, dialer):
        with dialer, contextlib.suppress(OSError):
            with socket.create_connection(("127.0.0.1", self.target)) as acceptor:
                threading.Thread(target=self.copy, args=[acceptor, dialer], daemon=True).start()
                self.copy(dialer, acceptor)

    def held_bytes(self):
        """Requires the gate to be closed."""
        total = 0
        for source, size in list(self.held.items()):
            total += size
            with contextlib.suppress(OSError):
                total += len(source.recv(65536, socket.MSG_PEEK | socket.MSG_DONTWAIT))
        return total

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            while (data := source.recv(16384)) and not self.is_blocked:
                if self.discards:
                    continue
                if self.is_slow:
                    time.sleep(len(data) / 400_000)
                    self.slow_bytes += len(data)
                self.held[source] = len(data)
                with self.gate:
                    del self.held[source]
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def links():
    """By dialer and acceptor."""
    return {}


@pytest.fixture
def relayed_broker(links):
    def create(processes, **options):
        own, peers = int(options["QUEEN_RAFT_NODE_ID"]), options["QUEEN_RAFT_PEERS"].split(",")
        for number, peer in enumerate(peers, 1):
            if number != own:
                raft, http = peer.split("/")
                link = links[own, number] = Link(processes, int(raft.split(":")[1]))
                peers[number - 1] = f"{number}=127.0.0.1:{link.port}/{http}"
        return Broker(processes, **options | {"QUEEN_RAFT_PEERS": ",".join(peers)})

    return create


def test_a_request_that_outlasts_the_election_timeout_causes_no_election(
    deploy, relayed_broker, links
):
    cluster = deploy(3, create=relayed_broker, secure=True)
    follower = cluster.nodes[1]
    for link in links.values():
        link.is_slow = True

    def keeps_its_term():
        """An overloaded machine can cause an election too."""
        eventually(lambda: cluster.leader().number == 1, "the preferred node leads")
        term = follower.health()["raft"]["term"]
        large = {"items": [{"queue": "q", "payload": noise(1_000_000)}]}
        status = follower.request("POST", "push", large)[0]
        return status == 201 and follower.health()["raft"]["term"] == term

    assert any(keeps_its_term() for _ in range(3))
    assert links[2, 1].slow_bytes > 1_000_000


def administrative_writes(node, name):
    """Returns requests, each with members of its response, and a check that all have applied."""
    replayed, purged, deleted, skipped = (name + suffix for suffix in "abcd")
    for queue in replayed, purged:
        node.push(queue, [1])
        for group in "g", "h":
            (message,) = node.api(
                f"pop/queue/{queue}", consumerGroup=group, subscriptionMode="all"
            )["messages"]
            ids = {key: message[key] for key in ("transactionId", "partitionId", "leaseId")}
            node.api("ack", ids | {"consumerGroup": group, "status": "dlq"})
        if queue == replayed:
            retry = f"messages/{ids['partitionId']}/{ids['transactionId']}/retry"
    node.configure(deleted)
    node.push(skipped, [1])
    writes = [
        ((retry, {}, "POST"), {"result": "moved", "consumerGroup": "h"}),
        ((f"dlq?queue={purged}", None, "DELETE"), {"deleted": 2}),
        ((f"resources/queues/{deleted}", None, "DELETE"), {"existed": True}),
        ((f"consumer-groups/g/queues/{skipped}/seek", {"toEnd": True}, "POST"), {"success": True}),
    ]

    def have_applied():
        letters = [len(node.dead_letters(queue)) for queue in (replayed, purged)]
        is_deleted = node.request("GET", f"resources/queues/{deleted}")[0] == 404
        return letters == [1, 0] and is_deleted and "g" in node.groups(skipped)

    return writes, have_applied


def test_an_administrative_write_that_is_resent_to_the_next_leader_applies_once(
    deploy, relayed_broker, links
):
    cluster = deploy(3, create=relayed_broker, secure=True)
    leader, follower, _ = cluster.nodes

    def is_resent(name):
        """On an overloaded machine, the follower may give up before it has a new leader."""
        eventually(lambda: cluster.leader() is leader, "the preferred node leads")
        writes, have_applied = administrative_writes(leader, name)
        connections = [follower.connect() for _ in writes]
        for connection in connections:
            connection.call("/health")
        links[1, 2].discards = True
        for connection, (request, _) in zip(connections, writes):
            connection.send(*request)
        eventually(lambda: have_applied() or any(each.is_readable() for each in connections))
        leader.push(name + "d", ["after the seek"])
        leader.restart()
        responses = []
        links[1, 2].discards = False
        for connection in connections:
            responses.append(json.load(connection.http.getresponse()))
            connection.close()
        if any(response.get("code") in ("no_leader", "timeout") for response in responses):
            return False
        for response, (_, members) in zip(responses, writes):
            assert members.items() <= response.items()
        cluster.leader()
        eventually(have_applied)
        assert leader.api(f"pop/queue/{name}d", consumerGroup="g")["messages"]
        return True

    assert any(is_resent(name) for name in "xyz")


def test_an_attempt_on_a_slow_link_does_not_follow_the_rollback_of_its_repeat(
    deploy, relayed_broker, links
):
    cluster = deploy(3, create=relayed_broker, secure=True)
    leader, follower, _ = cluster.nodes
    eventually(lambda: cluster.leader() is leader, "the preferred node leads")
    seat = {"ns": "seats", "key": "14C"}
    claim = {"op": "putIfAbsent", **seat, "value": noise(30_000), "forever": True, "required": True}
    booking, link = {"kv": [claim]}, links[2, 1]
    leader.api("transaction", booking)

    first, repeat = follower.connect(), leader.connect()
    first.headers["Idempotency-Key"] = repeat.headers["Idempotency-Key"] = "booking"
    with link.gate:
        first.send("transaction", booking)
        eventually(lambda: link.held_bytes() > 20_000, "the follower forwards the first attempt")
        time.sleep(0.6)  # The delay of the link, which is less than an election timeout.
        assert not repeat.call("transaction", booking)["success"]
        leader.kv("delete", **seat)
    assert first.http.getresponse().status == 503


def test_a_node_that_cannot_dial_is_not_ready(deploy, relayed_broker, links):
    node = deploy(3, create=relayed_broker, secure=True).nodes[2]
    links[3, 1].is_blocked = links[3, 2].is_blocked = True
    eventually(lambda: node.health()["status"] == "unhealthy")
    status, body = node.request("POST", "push", PUSH)
    assert (status, body["code"]) == (503, "no_leader")
    links[3, 1].is_blocked = links[3, 2].is_blocked = False
    eventually(lambda: node.request("POST", "push", PUSH)[0] == 201)


def test_queenctl_bases_no_write_on_the_lists_of_a_node_that_is_behind(
    deploy, relayed_broker, links
):
    first, _, behind = deploy(3, create=relayed_broker).nodes
    first.push("q", [1])
    eventually(lambda: behind.request("GET", "resources/queues/q")[0] == 200)
    for other in 1, 2:
        links[3, other].is_blocked = links[other, 3].is_blocked = True
    eventually(lambda: behind.health()["status"] == "unhealthy")
    eventually(lambda: first.pop("q", consumerGroup="g", subscriptionMode="all", autoAck="true"))

    def queenctl(*arguments, **options):
        servers = f"--server={behind.url},{first.url}"
        assert first.processes.queenctl(first, servers, *arguments, **options).returncode == 0

    document = "{kind: ConsumerGroup, name: g, queue: q, seek-to: beginning}"
    queenctl("apply", "-f", "-", stdin=document)
    assert not first.pop("q", consumerGroup="g")
    first.push("q", [2])
    queenctl("queue", "purge", "q", "--yes")
    assert not first.pop("q", consumerGroup="g")


def test_a_node_with_another_pin_does_not_serve_the_tenant(deploy):
    tenant = "00000000-0000-0000-0000-000000000001"
    settings = {"QUEEN_RAFT_GROUPS": "2", "QUEEN_TENANT_GROUPS": f"{tenant}=1", "LOG_LEVEL": "warn"}
    first, _, wrong = deploy(3, secure=True, quiet=True, **settings).nodes
    eventually(lambda: first.request("POST", "push", PUSH)[0] == 201)
    eventually(lambda: wrong.request("GET", "messages?queue=q")[1].get("messages"))
    wrong.restart(clean=True, QUEEN_TENANT_GROUPS=f"{tenant}=0", QUEEN_MAX_HEADERS="7")
    first.wait_for_log("on every node: QUEEN_MAX_HEADERS, QUEEN_TENANT_GROUPS")
    eventually(lambda: "QUEEN_TENANT_GROUPS" in wrong.health().get("reason", ""))

    def names_the_pin():
        status, body = wrong.request("POST", "push", PUSH)
        assert status == 503
        return f"{tenant}=1" in body["error"]

    eventually(names_the_pin)
    assert wrong.request("GET", "messages?queue=q")[0] == 503
    eventually(lambda: first.request("POST", "push", PUSH)[0] == 201)


def test_a_backup_reaches_the_groups_of_other_tenants(deploy, tmp_path):
    node = deploy(secure=True, QUEEN_RAFT_GROUPS="2").nodes[0]
    node.push("q", [1])
    node.api("admin/backups", {"to": str(tmp_path / "backup")})
    assert len(list(tmp_path.glob("backup/group-*/CURRENT"))) == 2
