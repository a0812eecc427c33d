"""The routes that change members and leaders, on a cluster that grows and shrinks."""

from queen_testing import Broker, eventually, free_port

MEMBERSHIP = "system/raft/membership"


def new_member(processes, number):
    raft, http = (f"127.0.0.1:{free_port(processes)}" for _ in range(2))
    return {"id": number, "raft": raft, "http": http}


def start(processes, member, **settings):
    settings["QUEEN_RAFT_PEERS"] = "{id}={raft}/{http}".format(**member)
    settings |= {"QUEEN_RAFT_NODE_ID": str(member["id"]), "PORT": member["http"].split(":")[1]}
    return Broker(processes, wait=False, **settings)


def change(node, method, path, body=None):
    """Returns the voters and learners, or the error code. Repeats after a transient failure."""

    def attempt():
        status, response = node.request(method, f"{MEMBERSHIP}/{path}", body)
        if status == 200:
            return response["membership"]["voters"], response["membership"]["learners"]
        return status != 503 and response["code"] != "change_in_progress" and response["code"]

    return eventually(attempt, f"{method} {path} has a result")


def test_invalid_and_unsafe_changes_are_rejected(processes):
    first, absent = new_member(processes, 1), new_member(processes, 2)
    node = start(processes, first).wait_until_healthy()
    addresses = ["127.0.0.1", ":1", "127.0.0.1:0", "127.0.0.1:65536", "127.0.0.1:1x"]
    for field in ("raft", "http"):
        for address in addresses:
            assert change(node, "POST", "learners", absent | {field: address}) == "bad_request"
    for method, path, body, expected in [
        ("POST", "learners", absent | {"id": 0}, "bad_request"),
        ("POST", "learners", absent | {"id": 65536}, "bad_request"),
        ("POST", "learners?timeoutMs=0", absent, "bad_request"),
        ("POST", "promote", {"ids": [0]}, "bad_request"),
        ("POST", "promote", {"ids": 2}, "bad_request"),
        ("POST", "promote", {"ids": [2]}, "not_found"),
        ("PUT", "voters", {"voters": []}, "last_voter"),
        ("DELETE", "members/0", None, "bad_request"),
        ("DELETE", "members/2x", None, "bad_request"),
        ("DELETE", "members/1", None, "last_voter"),
        ("DELETE", "members/2", None, ([1], [])),
        ("POST", "learners", absent, ([1], [2])),
        ("POST", "learners", absent, ([1], [2])),
        ("POST", "learners", first | {"id": 2}, "bad_request"),
        ("POST", "promote", {"ids": [2]}, "learner_behind"),
        ("PUT", "voters", {"voters": [1, 2]}, "learner_behind"),
    ]:
        assert change(node, method, path, body) == expected, (method, path, body)
    fields = ("nodeId", "voter", "raft", "http", "live")
    members = node.api(MEMBERSHIP)["membership"]["members"]
    assert [[member[field] for field in fields] for member in members] == [
        [1, True, first["raft"], first["http"], True],
        [2, False, absent["raft"], absent["http"], False],
    ]
    reachable = {each["nodeId"]: each["reachable"] for each in node.api("raft/liveness")["members"]}
    assert reachable == {1: True, 2: False}
    assert 400 <= node.request("POST", "admin/groups/0/transfer", {"to": 2})[0] < 500
    assert change(node, "DELETE", "members/2") == ([1], [])
    eventually(lambda: node.api("events", kind="members")["events"])


def test_a_new_node_takes_over_the_data_and_the_leadership(processes):
    members = [new_member(processes, number) for number in (1, 2)]
    old = start(processes, members[0]).wait_until_healthy()
    old.push("orders", [1, 2])
    new = start(processes, members[1], QUEEN_RAFT_JOIN="true")
    assert eventually(lambda: new.connection.attempt("/livez")[0]) == 200
    assert new.request("GET", "/health")[0] == 503
    assert change(old, "POST", "learners", members[1]) == ([1], [2])
    eventually(lambda: change(old, "POST", "promote", {"ids": [2]}) == ([1, 2], []))

    def is_transferred():
        status, _ = old.request("POST", "admin/groups/0/transfer", {"to": 2})
        return status == 200 or new.health()["raft"]["role"] == "leader"

    eventually(is_transferred)
    eventually(lambda: old.health()["raft"]["leaderId"] == 2 or not is_transferred())
    eventually(lambda: [m["reachable"] for m in old.api("raft/members")["members"]] == [True] * 2)
    eventually(lambda: change(old, "PUT", "voters", {"voters": [2]}) == ([2], [1]))
    # Until node 2 leads, node 1 decides, and answers no_quorum if node 2 has paused.
    eventually(lambda: new.health()["raft"]["role"] == "leader")
    assert change(new, "DELETE", "members/1") == ([2], [])
    eventually(lambda: old.request("GET", "/health")[0] == 503)
    new.wait_until_healthy().push("orders", [3])
    assert new.payloads("orders", "orders") == [1, 2, 3]
