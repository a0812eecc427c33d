"""Three nodes with the smallest bandwidth that docs/cluster.md allows for the largest request."""

import json
import ssl
import subprocess
import time

import pytest
from containers import run
from deployment import QUEEND, http
from queen_testing import JWT_SECRET, MIB, eventually, token
from queen_testing.cluster import peer_tls
from queen_testing.jobs import noise
from queen_testing.threads import repeating

LINK_BITS_PER_S = 100_000_000
BODY_MAX_BYTES = 64 * MIB
HEADERS = {"Authorization": f"Bearer {token('admin')}"}


class SlowNode:
    """A network namespace whose link is limited in both directions, also for clients."""

    def __init__(self, host, processes, number):
        self.processes, self.number, self.name = processes, number, f"node{number}"
        self.address, self.bridge_port = host.attach(self.name), f"veth{number}"
        limit = f"root tbf rate {LINK_BITS_PER_S}bit burst 128kb latency 50ms".split()
        run("tc", "qdisc", "add", "dev", self.bridge_port, *limit)
        run("tc", "-n", self.name, "qdisc", "add", "dev", "eth0", *limit)
        self.tls = ssl.create_default_context(cafile=processes.certificate[0])
        self.tls.check_hostname = False  # The certificate is for 127.0.0.1.

    def start(self, peers):
        certificate, key = self.processes.certificate
        settings = peer_tls(certificate, key) | {
            "QUEEN_TLS_CERT": certificate,
            "QUEEN_TLS_KEY": key,
            "QUEEN_BIND_ADDR": "0.0.0.0",
            "JWT_SECRET": JWT_SECRET,
            "QUEEN_RAFT_TOKEN": "t" * 32,
            "QUEEN_RAFT_PEERS": peers,
            "QUEEN_RAFT_NODE_ID": str(self.number),
            "QUEEN_RAFT_DIR": str(self.processes.data_folder / self.name),
            "QUEEN_RAFT_DISK_HIGH_PCT": "99",
            "LOG_LEVEL": "warn",
        }
        self.processes.start("ip", "netns", "exec", self.name, QUEEND, **settings)

    def request(self, path, body=None):
        return http(f"https://{self.address}:6632{path}", body, HEADERS, self.tls)

    def raft(self):
        """The Raft status of a healthy node, and otherwise {}."""
        status, text = self.request("/health")
        return json.loads(text)["raft"] if status == 200 else {}

    def received_bytes(self):
        """The number of bytes that the rate limiter has forwarded to the node."""
        command = ["tc", "-statistics", "-json", "qdisc", "show", "dev", self.bridge_port]
        return json.loads(subprocess.check_output(command))[0]["bytes"]


@pytest.fixture
def nodes(host, processes):
    """Node 1 is the preferred leader. Any other leader would hand over to it during the test."""
    nodes = [SlowNode(host, processes, number) for number in (1, 2, 3)]
    peers = ",".join(f"{node.number}={node.address}:6700/{node.address}:6632" for node in nodes)
    for node in nodes:
        node.start(peers)
    eventually(lambda: nodes[0].raft().get("role") == "leader", "the preferred node leads")
    return nodes


def push_of(queue, payload):
    return {"items": [{"queue": queue, "payload": payload}]}


def largest_push():
    """An item's weight, which has the same limit as the body, includes 1 KiB and its names."""
    size = BODY_MAX_BYTES - 2048
    return push_of("large", noise(BODY_MAX_BYTES)[:size])


def terms(nodes):
    return [eventually(node.raft, f"{node.name} is healthy")["term"] for node in nodes]


@pytest.mark.parametrize("receiver", [0, 1], ids=["leader", "follower"])
def test_the_largest_request_causes_no_election_and_fails_no_other_request(nodes, receiver):
    def push_small(index):
        status, text = nodes[index].request("/api/v1/push", push_of(f"small{index}", 1))
        assert status == 201, f"{nodes[index].name}: {text}"
        small_pushes[index] += 1

    def wait_for_small_pushes():
        before = list(small_pushes)
        eventually(lambda: all(map(int.__gt__, small_pushes, before)), "every client has pushed")

    large, small_pushes = largest_push(), [0] * len(nodes)
    eventually(lambda: len(set(terms(nodes))) == 1, "all nodes follow the preferred leader")
    terms_before = terms(nodes)
    with repeating(len(nodes), push_small):
        wait_for_small_pushes()
        started = time.monotonic()
        status, text = nodes[receiver].request("/api/v1/push", large)
        seconds = time.monotonic() - started
        assert status == 201, text
        eventually(
            lambda: all(node.received_bytes() > BODY_MAX_BYTES for node in nodes),
            "the request has crossed every link",
        )
        wait_for_small_pushes()
    assert terms(nodes) == terms_before

    # Before the response, the request crosses one link after another: from the client, to the
    # leader if a follower received it, and to at least one follower.
    crossings = 2 if receiver == 0 else 3
    assert seconds > crossings * BODY_MAX_BYTES * 8 / LINK_BITS_PER_S
