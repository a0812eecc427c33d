"""Named pops, markers and the leader's header, over HTTP with TLS and tokens."""

from queen_testing import LEVEL_HEADER
from queen_testing.credentials import JWT_SECRET, hs256_token
from queen_testing.jobs import JobClient

POP = "pop/queue/q?onceField=id&leaseSeconds=600"


def named(node, name, **claims):
    connection = node.connect()
    token = hs256_token(JWT_SECRET, **{"sub": "ada", "role": "read-write", **claims})
    connection.headers = {"Authorization": f"Bearer {token}", "Queen-Pop-Id": name, **LEVEL_HEADER}
    return connection


def push(cluster, *partitions):
    for partition in partitions:
        JobClient(cluster).push("q", range(1), partition, lambda number: {"id": number})


def test_only_its_caller_gets_the_batch_again_also_after_a_failover(deploy):
    cluster = deploy(3, secure=True, QUEEN_ENCRYPTION_KEY="ab" * 32)
    JobClient(cluster).configure("q", encryptionEnabled=True)
    push(cluster, "a", "b")
    first = named(cluster.leader(), "one").call(POP)
    assert first["markers"] == [{"key": "0", "version": 0}]
    cluster.kill_leader()
    for node in cluster.nodes:
        assert named(node, "one").call(POP)["messages"] == first["messages"]
    read = {"kv": [{"op": "get", "ns": "n", "key": "k"}]}
    steps = named(node, "one").call("steps", {"steps": [read], "next": {"queue": "q"}})
    assert steps["next"]["messages"] == first["messages"]
    assert named(node, "one", sub="bob").call(POP)["partition"] == "b"


def test_responses_name_their_node_and_the_leader(deploy):
    cluster = deploy(3, QUEEN_RAFT_ELECTION_MS="2000")
    cluster.settle_leadership()
    for node in cluster.nodes:
        connection = node.connect()
        before = cluster.leader().number
        connection.send(POP)
        headers = connection.http.getresponse().headers
        assert headers["Queen-Node"] == str(node.number)
        assert headers["Queen-Leader"] in {str(before), str(cluster.leader().number)}


def test_a_long_id_is_rejected_and_markers_need_no_access_to_keys(deploy):
    cluster = deploy(secure=True)
    push(cluster, "a")
    assert named(cluster.nodes[0], "x" * 256).request(POP)[0] == 400
    batch = named(cluster.nodes[0], "one", queen={"queues": ["*"], "groups": ["*"]}).call(POP)
    assert batch["messages"] and "markers" in batch
