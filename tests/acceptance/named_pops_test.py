"""Named pops, markers and the leader's header, over HTTP with TLS and tokens."""

from queen_testing import eventually
from queen_testing.credentials import JWT_SECRET, hs256_token
from queen_testing.jobs import JobClient

POP = "pop/queue/q?onceField=id&leaseSeconds=600"


def named(node, name, **claims):
    connection = node.connect()
    token = hs256_token(JWT_SECRET, **{"sub": "ada", "role": "read-write", **claims})
    connection.headers = {"Authorization": f"Bearer {token}", "Queen-Pop-Id": name}
    return connection


def wait_for_level(cluster):
    """A new cluster reaches its format level just after its first election."""
    for node in cluster.nodes:
        eventually(lambda: node.health()["raft"]["clusterVersion"] >= 9)


def push(cluster, *partitions):
    for partition in partitions:
        JobClient(cluster).push("q", range(1), partition, lambda number: {"id": number})


def test_only_its_caller_gets_the_batch_again_also_after_a_failover(deploy):
    cluster = deploy(3, secure=True, QUEEN_ENCRYPTION_KEY="ab" * 32)
    wait_for_level(cluster)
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
    wait_for_level(cluster)
    cluster.settle_leadership()
    for node in cluster.nodes:
        connection = node.connect()
        before = cluster.leader().number
        connection.send(POP)
        headers = connection.http.getresponse().headers
        assert headers["Queen-Node"] == str(node.number)
        assert headers["Queen-Leader"] in {str(before), str(cluster.leader().number)}


def test_hints_are_ignored_where_they_cannot_apply(deploy):
    held = deploy(secure=True, QUEEN_FORMAT_HOLD="8")
    push(held, "a", "b")
    batches = [named(held.nodes[0], "one").call(POP) for _ in "ab"]
    assert [batch["partition"] for batch in batches] == ["a", "b"]
    assert "markers" not in batches[0]

    current = deploy(secure=True)
    push(current, "a")
    assert named(current.nodes[0], "x" * 256).request(POP)[0] == 400
    batch = named(current.nodes[0], "one", queen={"kv": []}).call(POP)
    assert batch["messages"] and "markers" not in batch
