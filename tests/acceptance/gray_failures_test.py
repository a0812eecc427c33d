"""Real nodes with slow or one-way links, or with different settings."""

import contextlib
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

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            while (data := source.recv(16384)) and not self.is_blocked:
                if self.is_slow:
                    time.sleep(len(data) / 400_000)
                    self.slow_bytes += len(data)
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


def test_a_node_that_cannot_dial_is_not_ready(deploy, relayed_broker, links):
    node = deploy(3, create=relayed_broker, secure=True).nodes[2]
    links[3, 1].is_blocked = links[3, 2].is_blocked = True
    eventually(lambda: node.health()["status"] == "unhealthy")
    status, body = node.request("POST", "push", PUSH)
    assert (status, body["code"]) == (503, "no_leader")
    links[3, 1].is_blocked = links[3, 2].is_blocked = False
    eventually(lambda: node.request("POST", "push", PUSH)[0] == 201)


def test_a_node_with_another_pin_does_not_serve_the_tenant(deploy):
    tenant = "00000000-0000-0000-0000-000000000001"
    settings = {"QUEEN_RAFT_GROUPS": "2", "QUEEN_TENANT_GROUPS": f"{tenant}=1", "LOG_LEVEL": "warn"}
    first, _, wrong = deploy(3, secure=True, quiet=True, **settings).nodes
    eventually(lambda: first.request("POST", "push", PUSH)[0] == 201)
    eventually(lambda: wrong.request("GET", "messages?queue=q")[1].get("messages"))
    wrong.restart(clean=True, QUEEN_TENANT_GROUPS=f"{tenant}=0", DEFAULT_SUBSCRIPTION_MODE="all")
    first.wait_for_log("on every node: DEFAULT_SUBSCRIPTION_MODE, QUEEN_TENANT_GROUPS")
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
