"""Every route that writes follows the rule for repeats that the manual gives it."""

import contextlib
import json
import re
import signal
import time
from pathlib import Path

import pytest
from queen_testing import LEVEL_HEADER, eventually
from queen_testing.connection import naming_header

DOCS = Path(__file__).parents[2] / "docs"
RULES = [
    (row.split("|")[1].strip(), method, path)
    for row in (DOCS / "guides/failover.md").read_text().splitlines()
    for method, path in re.findall(r"`([A-Z]+) /(\S+)`", row if row.startswith("|") else "")
]
# By the last segment of the path.
BODIES = {
    "seek": {"toEnd": True},
    "cancel": {"all": True},
    "configure": {"queue": "1", "options": {}},
    "pause": {"paused": True},
    "subscription": {"subscriptionTimestamp": "2020-01-01T00:00:00Z"},
    "flow": {"concurrency": 1},
    "traces": {"transactionId": "1", "partitionId": "1", "data": 1},
    "learners": {"id": 1, "raft": "127.0.0.1:1", "http": "127.0.0.1:1"},
    "promote": {"ids": [1]},
    "voters": {"voters": [1, 2, 3]},
}
SPECIAL_REQUESTS = {
    "jobs/:queue/retry": ("jobs/1/retry", {"all": True}),
    "dlq": ("dlq?queue=1", None),
    "dlq/replay": ("dlq/replay", {"queue": "1"}),
    "dlq/:id/replay": ("dlq/00000000-0000-7000-8000-000000000001/replay", {}),
    "system/raft/membership/members/:id": ("system/raft/membership/members/9", None),
}
SEEK = "consumer-groups/g/queues/q/seek"
POP = "pop/queue/q?consumerGroup=g&subscriptionMode=all&partitions=64&batch=64"
KEY = {"Idempotency-Key": "k"}
TIMER = {"queue": "q", "timerKey": "t", "delayMs": 3_600_000, "payload": "MQ=="}
SET_TIMER = "timers", {"operations": [{"op": "schedule", **TIMER}]}
# A request that finds nothing to do, and a write after which it would have an effect.
WITHOUT_EFFECT = {
    "pop": ([POP], ("push", {"items": [{"queue": "q", "payload": 1}]})),
    "timer": (("timers/q/t", None, "DELETE"), SET_TIMER),
    "key": (("kv/n/k", None, "DELETE"), ("kv/n/k", {"value": 1, "forever": True}, "PUT")),
}


def connect(node, headers):
    connection = node.connect()
    connection.headers.update(LEVEL_HEADER | headers)
    return connection


def attempt(node, number, *request):
    return connect(node, {"Queen-Attempt": f"{number};call=c"}).request(*request)


def push_to_partitions(node, numbers):
    items = [{"queue": "q", "partition": str(n), "payload": n} for n in numbers]
    node.api("push", {"items": items})


@contextlib.contextmanager
def frozen(node):
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


@pytest.fixture
def leader_and_follower(deploy):
    cluster = deploy(3, secure=True)
    leader = cluster.settle_leadership()
    return leader, next(node for node in cluster.nodes if node is not leader)


def test_every_route_that_can_write_has_one_rule():
    routes = {
        (method.upper(), re.sub(r"{(\w+)}", r":\1", path.removeprefix("/api/v1/"))): operation
        for path, methods in json.loads((DOCS / "openapi.json").read_text())["paths"].items()
        for method, operation in methods.items()
        if method not in ("get", "head") or path.startswith("/api/v1/pop")
    }
    assert sorted(routes) == sorted((method, path) for _, method, path in RULES)
    for rule, method, path in RULES:
        headers = [each.get("name") for each in routes[method, path].get("parameters", [])]
        assert ("Queen-Attempt" in headers) == rule.startswith(("key", "call")), path


def test_no_administrative_write_follows_its_repeat(leader_and_follower):
    leader, follower = leader_and_follower
    for rule, method, path in RULES:
        if rule.startswith("call"):
            body = None if method == "DELETE" else BODIES.get(path.split("/")[-1], {})
            request = *SPECIAL_REQUESTS.get(path, (re.sub(r":\w+", "1", path), body)), method
            eventually(lambda: attempt(follower, 2, *request)[0] != 503)
            for node in leader, follower:
                assert attempt(node, 1, *request)[0] == 503, request


@pytest.mark.parametrize("selection", [{"all": True}, {"names": ["p/a", "p/b", "p/a"]}])
def test_a_repeated_cancellation_counts_each_job_once(deploy, selection):
    node = deploy(secure=True).nodes[0]
    node.configure("q", unordered=True)
    items = [{"queue": "q", "partition": "p", "transactionId": n, "payload": 1} for n in "ab"]
    node.api("push", {"items": items})
    for number in 1, 2:
        assert attempt(node, number, "jobs/q/cancel", selection)[1]["cancelled"] == 2


def test_a_repeated_retry_of_several_parts_ends_no_later_backoff(deploy):
    def fail_all():
        while messages := node.api(POP).get("messages"):
            fields = "transactionId", "partitionId", "leaseId"
            acks = [{"status": "failed"} | {f: each[f] for f in fields} for each in messages]
            node.api("ack/batch", {"consumerGroup": "g", "acknowledgments": acks})

    node = deploy(secure=True).nodes[0]
    node.configure("q", unordered=True, retryDelay=3_600_000)
    push_to_partitions(node, range(300))
    for number in 1, 2:
        fail_all()
        assert attempt(node, number, "jobs/q/retry", {"all": True})[1]["retried"] == 300
    assert not node.api(POP).get("messages")


def test_an_interrupted_seek_moves_no_partition_twice(deploy):
    node = deploy(secure=True).nodes[0]
    push_to_partitions(node, [0])
    node.api(POP)
    push_to_partitions(node, range(1, 4200))
    abandoned = connect(node, {"Queen-Attempt": "1;call=c"})
    abandoned.send(SEEK, {"toEnd": True})
    eventually(lambda: any(event["kind"] == "moved" for event in node.api("events")["events"]))
    node.restart()
    node.wait_until_healthy()
    push_to_partitions(node, [0])
    assert attempt(node, 2, SEEK, {"toEnd": True})[1]["partitionsUpdated"] == 4200
    assert [message["data"] for message in node.api(POP)["messages"]] == [0]


def test_an_attempt_without_a_number_does_not_outlast_a_short_freeze(leader_and_follower):
    leader, follower = leader_and_follower
    for name, (request, later_write) in WITHOUT_EFFECT.items():
        key = naming_header(request[0], name)
        abandoned, repeat = connect(follower, key), connect(leader, key)
        abandoned.request("/health")
        with frozen(follower):
            time.sleep(0.4)  # the length of the freeze
            abandoned.send(*request)
            eventually(lambda: repeat.request(*request)[0] < 300)
            leader.connect().call(*later_write)
        assert abandoned.http.getresponse().status == 503, name


def test_an_attempt_keeps_the_date_of_its_freeze_while_its_body_arrives(leader_and_follower):
    leader, follower = leader_and_follower
    seat = {"op": "putIfAbsent", "ns": "n", "key": "k", "value": 1, "forever": True}
    booking = {"kv": [seat | {"required": True}]}
    body = json.dumps(booking).encode()
    leader.api("transaction", booking)
    abandoned, repeat = connect(follower, KEY), connect(leader, KEY)
    abandoned.request("/health")
    with frozen(follower):
        time.sleep(0.4)  # the length of the freeze
        headers = abandoned.headers | {"Content-Length": str(len(body))}
        abandoned.http.request("POST", "/api/v1/transaction", body[:-1], headers)
        eventually(lambda: repeat.request("transaction", booking)[0] < 300)

    # Once the node executes a new attempt, it no longer suspects the requests that it reads.
    eventually(lambda: connect(follower, KEY).request("transaction", booking)[0] < 300)
    leader.kv("delete", ns="n", key="k")
    abandoned.http.send(body[-1:])
    assert abandoned.http.getresponse().status == 503


def test_a_late_extension_does_not_shorten_a_lease(deploy):
    node = deploy(secure=True).nodes[0]
    push_to_partitions(node, [0])
    extend = f"lease/{node.api(POP)['messages'][0]['leaseId']}/extend"
    assert attempt(node, 2, extend, {"seconds": 10})[1]["success"]
    assert node.api(extend, {"seconds": 600})["success"]
    assert attempt(node, 1, extend, {"seconds": 10})[0] == 503


def test_a_repeated_replay_gets_the_first_response(deploy):
    node = deploy(secure=True).nodes[0]
    push_to_partitions(node, [0])
    message = node.api(POP)["messages"][0]
    node.api("ack", message | {"status": "dlq"})
    path = f"messages/{message['partitionId']}/{message['transactionId']}/retry"
    first = attempt(node, 1, path, {})
    assert first[0] == 200
    assert attempt(node, 2, path, {}) == first
