"""Listing, inspecting and unloading the actors of a node."""

from urllib.parse import quote

import pytest
from queen_testing import eventually
from rows import column


@pytest.fixture(scope="module")
def node(manual):
    for queue in "shop.a", "shop.b":
        for partition in "pq":
            manual.push(queue, [1], partition)
    for group in "g", "h", "i/j":
        manual.pop("shop.a", consumerGroup=group, subscriptionMode="all", batch=9)
    manual.api("pop", namespace="none", task="t", consumerGroup="k")
    manual.kv("put", "values", "a", value=1, forever=True)
    return manual


def actors(node, **query):
    found = []
    while True:
        page = node.api("admin/actors", limit=2, **query)
        assert len(page["actors"]) <= 2
        found += page["actors"]
        if not page.get("nextAfter"):
            return found
        query["after"] = page["nextAfter"]


def look_up(node, actor_id):
    """Returns None if the lookup times out, which it does after a second."""
    status, response = node.request("GET", f"admin/actors/{quote(actor_id)}")
    assert status in (200, 503), response
    return response if status == 200 else None


def test_pages_list_every_selected_actor(node):
    leases = [f"shop.a/{partition}/{group}" for partition in "pq" for group in ("g", "h", "i/j")]
    for query, expected in [
        ({"kind": "partition", "queue": "shop.b"}, ["shop.b/p", "shop.b/q"]),
        ({"queue": "shop.b"}, ["shop.b/p", "shop.b/q"]),
        ({"kind": "consumer-group"}, ["shop.a/g", "shop.a/h", "shop.a/i/j"]),
        ({"kind": "label-group"}, ["none/t/k"]),
        ({"kind": "lease"}, leases),
    ]:
        assert sorted(set(column(actors(node, **query), "name"))) == expected, query


def test_every_listed_actor_is_found_by_its_id(node):
    listed = [actor for actor in actors(node) if actor["kind"] != "transaction"]
    assert {"kv", "janitor", "timer-wheel", "raft"} <= set(column(listed, "kind"))
    for actor in listed:
        found = eventually(lambda: look_up(node, actor["id"]), f"{actor['id']} is found")
        assert (found["id"], found["name"]) == (actor["id"], actor["name"])
    for name in "partition/0/1x", "partition/0/1/2", "lease/0/1", "janitor/0/1", "kv/0/x":
        assert node.request("GET", f"admin/actors/{name}")[0] == 404, name


def test_the_leader_drops_the_waiting_pop_of_a_dead_follower(deploy):
    cluster = deploy(3)
    leader = cluster.settle_leadership()
    follower = next(node for node in cluster.nodes if node is not leader)
    leader.configure("q")
    follower.wait_until_healthy().connection.send("pop/queue/q?wait=true&timeout=60000")

    def waiting_pops():
        groups = actors(leader, kind="consumer-group")
        return sum(leader.api(f"admin/actors/{quote(g['id'])}")["details"]["pops"] for g in groups)

    eventually(waiting_pops, "the pop waits on the leader")
    follower.kill()
    eventually(lambda: not waiting_pops(), "the leader has dropped the pop")


def test_a_refused_request_is_listed_with_its_kind(node):
    timer = {"op": "schedule", "queue": "full", "timerKey": "k", "delayMs": 10**9, "txn": "t"}
    node.configure("full", maxStoredBytes=1 << 20)
    node.api("timers", {"operations": [timer | {"payload": "MQ=="}]})
    node.fill("full")
    put = {"op": "put", "ns": "values", "key": "a", "value": 0, "forever": True}
    put |= {"expect": 0, "required": True}
    for kind, path, body in [
        ("kv", "kv", {"operations": [put]}),
        ("transaction", "transaction", {"kv": [put]}),
        ("timers", "timers/full/k", {"fire": True}),
        ("push", "push", {"items": [{"queue": "full", "payload": 1}]}),
    ]:
        node.request("POST", path, body)
        newest = node.api("admin/transactions/recent", verdict="refused")["transactions"][0]
        assert newest["kind"] == kind
        node.advance(1)


def test_unloaded_actors_keep_their_leases_and_keys(node):
    """Stays last, because the other tests need loaded actors."""

    def is_unloaded(kind):
        for actor in actors(node, kind=kind):
            node.request("POST", f"admin/actors/{quote(actor['id'])}/passivate")
        return not actors(node, kind=kind)

    for kind in "label-group", "consumer-group", "lease", "partition", "kv":
        eventually(lambda: is_unloaded(kind), kind)
    assert node.pop("shop.a", consumerGroup="g") == []
    assert node.kv("incr", "values", "a", delta=1, forever=True)["value"] == 2
    node.advance(300_000)
    assert column(node.pop("shop.a", consumerGroup="g", batch=9), "deliveryAttempt") == [2, 2]
