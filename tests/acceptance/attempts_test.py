"""Numbered attempts and required queues, over HTTP with TLS and tokens."""

import json
import socket
import time

import pytest
from queen_testing import LEVEL_HEADER, eventually
from queen_testing.connection import naming_header
from queen_testing.endpoints import FakeBroker

from queen_sdk import HttpError, NetworkError, Queen

POP = "pop/queue/q"
SEAT = {"ns": "seats", "key": "14C"}
BOOKING = {"kv": [{"op": "putIfAbsent", **SEAT, "value": 1, "forever": True, "required": True}]}
ITEM = {"queue": "a,b", "payload": 1}
PUSH = {"operations": [{"type": "push", "items": [ITEM]}]}
REQUIRED = {"Queen-Require-Queues": "unused, a%2Cb"}


def exchange(node, path, body, headers):
    """Returns the status, the body and whether the response is final."""
    connection = node.connect()
    connection.headers.update(LEVEL_HEADER | headers)
    connection.send(path, body)
    response = connection.http.getresponse()
    content = json.loads(response.read() or "{}")
    connection.close()
    return response.status, content, response.headers["Queen-Final"] == "true"


def attempt(node, number, path, body=None):
    return exchange(node, path, body, naming_header(path, path) | {"Queen-Attempt": str(number)})


def test_the_response_to_a_repeat_stays_final_after_a_failover(deploy):
    cluster = deploy(3, secure=True)
    node = cluster.nodes[-1]
    steps = {"steps": [{"idempotencyKey": "step", **BOOKING}], "next": {"queue": "q"}}
    requests = [("transaction", BOOKING), ("steps", steps), (POP, None)]
    node.api("transaction", BOOKING)
    for request in requests:
        eventually(lambda: attempt(node, 2, *request)[2])
    node.kv("delete", **SEAT)
    node.push("q", ["late"])
    cluster.kill_leader()

    for node in cluster.nodes:
        for request in requests:
            eventually(lambda: "a later one" in attempt(node, 1, *request)[1]["error"])
            assert attempt(node, 1, *request)[::2] == (503, False)
    assert attempt(node, 3, POP)[1]["messages"][0]["data"] == "late"
    assert attempt(node, "1;call=other", "transaction", BOOKING)[1]["success"]


def test_only_a_repeat_costs_an_entry(deploy):
    node = deploy(secure=True).nodes[0]
    node.api("transaction", BOOKING)
    eventually(lambda: node.api("events", kind="booted")["events"], "the start is recorded")
    for number, entries in (1, 0), (2, 1), (2, 0):
        before = node.health()["raft"]["commit"]
        _, result, final = attempt(node, number, "transaction", BOOKING)
        assert (result["reason"], final) == ("kv_precondition", True)
        eventually(lambda: node.health()["raft"]["commit"] == before + entries)
    for malformed in "0", "-1", "x", "1;call=", "1,2", "9" * 20:
        assert attempt(node, malformed, "transaction", BOOKING)[0] == 400


def test_no_request_creates_a_required_queue(deploy):
    node = deploy(secure=True).nodes[0]
    timer = {"op": "schedule", **ITEM, "timerKey": "t", "delayMs": 60000, "payload": "MQ=="}
    requests = [
        ("push", {"items": [{"queue": "other", "payload": 1}, ITEM]}),
        ("transaction", PUSH),
        ("steps", {"steps": [PUSH, BOOKING], "next": {"queue": "q"}}),
        ("timers", {"operations": [timer]}),
        ("pop/queue/a%2Cb", None),
    ]
    node.push("q", ["waiting"])
    node.configure("a,b")
    node.connect().call("resources/queues/a%2Cb", method="DELETE")
    for request in requests:
        status, result, _ = exchange(node, *request, REQUIRED)
        assert (status, result["code"]) == (409, "queue_missing")
    assert [queue["name"] for queue in node.api("resources/queues")["queues"]] == ["q"]
    assert node.api("transaction", BOOKING)["success"]
    assert node.api(POP)["messages"]

    node.configure("a,b")
    for request in requests:
        assert exchange(node, *request, REQUIRED)[0] < 300


@pytest.mark.parametrize("suspended_in", [1, 2])
def test_a_write_across_a_suspension_has_an_unknown_outcome(monkeypatch, suspended_in):
    def respond(request):
        if len(server.requests) == suspended_in:
            later = time.time() + 600
            monkeypatch.setattr(time, "time", lambda: later)
        applied = 200, {"results": [{"op": "incr", "applied": True}]}, {"Queen-Final": "true"}
        return applied if len(server.requests) > 1 else None

    with FakeBroker(respond) as server, Queen(server.url, retry_delay_millis=1) as queen:
        with pytest.raises(NetworkError, match="outcome is unknown"):
            queen.kv.incr("ns", "key", forever=True)
        assert len(server.requests) == suspended_in


@pytest.mark.parametrize("status", [403, 507])
def test_a_refused_repeat_of_a_pause_has_an_unknown_outcome(status):
    def respond(request):
        refusal = status, {"error": "refused", "code": "refused"}, {}
        return refusal if len(server.requests) > 1 else None

    with FakeBroker(respond) as server, Queen(server.url, retry_delay_millis=1) as queen:
        with pytest.raises(NetworkError, match="outcome is unknown"):
            queen.admin.pause_consumer_group("g", "q")
        with pytest.raises(HttpError):
            queen.admin.pause_consumer_group("g", "q")


def test_queenctl_leaves_a_frozen_node(deploy, processes):
    node = deploy().nodes[0]
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        urls = f"http://127.0.0.1:{frozen.getsockname()[1]},{node.url}"
        for command in ["push", "q", "--data", "7"], ["pop", "q"]:
            assert processes.queenctl(node, *command, QUEEN_SERVER=urls).returncode == 0
