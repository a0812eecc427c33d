"""A request is carried out as it was written, or refused."""

import copy
import json
import re
import uuid
from base64 import b64decode

import pytest
from queen_testing import LEVEL, eventually
from queen_testing.releases import broker_at_level_10
from upgrades import alerts, raise_level

ITEM = {"queue": "q", "payload": {"any": 1}}
ACK = {"transactionId": "t", "partitionId": "1"}
PUT = {"op": "put", "ns": "n", "key": "k", "value": {"any": 1}, "forever": True}
TIMER = {"op": "schedule", "queue": "q", "key": "k", "delaySeconds": 1, "payload": {"any": 1}}
TRANSACTION = {
    "operations": [{"type": "ack", **ACK}, {"type": "push", "items": [ITEM]}],
    "kv": [PUT],
    "timers": [TIMER],
}
# By operation id: a valid body for each route that takes one.
BODIES = {
    "commit": TRANSACTION,
    "commitSteps": {"steps": [TRANSACTION], "next": {"queue": "q"}},
    "push": {"items": [ITEM]},
    "ack": ACK,
    "ackBatch": {"acknowledgments": [ACK]},
    "extendLease": {},
    "fetch": {"entries": [{"queue": "q", "offset": 0}]},
    "findOffsets": {"entries": [{"queue": "q", "timestamp": "2030-01-01T00:00:00Z"}]},
    "retryJobs": {"all": True},
    "cancelJobs": {"all": True},
    "addTrace": {**ACK, "data": 1},
    "configureQueue": {"queue": "q", "options": {"leaseTime": 5}},
    "seek": {"toEnd": True},
    "seekPartition": {"offset": 0},
    "pauseGroup": {"paused": True},
    "subscribeGroup": {"subscriptionTimestamp": "2030-01-01T00:00:00Z"},
    "setFlow": {"rate": {"messages": 1}},
    "replayDeadLetter": {},
    "replayDeadLetters": {"queue": "q"},
    "kv": {"operations": [PUT]},
    "putKey": {"value": 1, "forever": True},
    "watchKeys": {"ns": "n", "key": "k", "timeoutMs": 0},
    "listKeys": {"namespace": "n"},
    "locks": {"operations": [{"op": "get", "name": "l"}]},
    "timers": {"operations": [TIMER]},
    "fireTimer": {"fire": True},
    "moveClock": {"advanceMs": 1},
    "addLearner": {"id": 2, "raft": "127.0.0.1:1", "http": "127.0.0.1:2"},
    "promoteLearners": {"ids": [2]},
    "setVoters": {"voters": [1]},
    "raiseFormat": {"level": LEVEL},
    "makeBackup": {"to": "/dev/null/backup"},
    "enableEncryption": {"all": True},
    "transferLeadership": {"to": 1},
}
QUERIES = {
    "popByLabel": "task=t",
    "purgeDeadLetters": "queue=q",
    "listSignatures": "queue=q",
    "getGroupOps": "queue=q&group=g",
}
# Refusals that do not name the member, but explain more.
OWN_REFUSALS = "kv_no_query_string", "all must be the only member"
PATH_VALUES = {
    "replayDeadLetter": str(uuid.UUID(int=1)),
    "transferLeadership": "0",
    "passivateActor": "1/passivate",
}


def send(node, method, path, body=None, headers=None):
    connection = node.connect()
    connection.headers |= headers or {}
    try:
        return connection.request(path, body, method)
    finally:
        connection.close()


def refusal(node, method, path, body=None, headers=None):
    status, response = send(node, method, path, body, headers)
    assert status == 400, (method, path, body, headers, response)
    return response.get("detail") or response["error"]


def with_unknown_member(body):
    """One copy of `body` for each of its objects, with a further member in that object."""
    if isinstance(body, dict):
        yield body | {"colour": 1}
    if isinstance(body, dict | list):
        for key, child in body.items() if isinstance(body, dict) else enumerate(body):
            if key not in ("payload", "value"):
                for changed in with_unknown_member(child):
                    variant = copy.copy(body)
                    variant[key] = changed
                    yield variant


def test_every_route_refuses_unknown_fields_parameters_and_headers(unused):
    wrong, with_body = [], set()
    for pattern, methods in unused.api("/openapi.json")["paths"].items():
        for method, operation in methods.items() if pattern.startswith("/api/") else ():
            name = operation["operationId"]
            path = re.sub(r"{\w+}", PATH_VALUES.get(name, "1"), pattern)
            path += "?" + QUERIES.get(name, "")
            body = BODIES.get(name)
            if "requestBody" in operation:
                with_body.add(name)
            requests = [
                ("colour", path + "&colour=1", body, {}),
                ("queen-colour", path, body, {"Queen-Colour": "1"}),
                *(("colour", path, each, {}) for each in with_unknown_member(body or {})),
            ]
            declared = {parameter["name"] for parameter in operation.get("parameters", [])}
            if name == "replayDeadLetter":  # It is idempotent, and older SDKs send a key.
                declared.add("Idempotency-Key")
            for header in {"Idempotency-Key", "Queen-Pop-Id"} - declared:
                requests.append((header, path, body, {header: "1"}))
            for expected, *request in requests:
                status, response = send(unused, method.upper(), *request)
                text = json.dumps(response)
                if status != 400 or not any(each in text for each in (expected, *OWN_REFUSALS)):
                    wrong.append((name, request, status, response))
    assert not wrong, "\n".join(map(str, wrong))
    assert with_body == set(BODIES)
    assert unused.api("resources/queues")["queues"] == []


@pytest.mark.parametrize(
    "path, body, headers, message",
    [
        ("push", {"items": [ITEM | {"delay": "1h"}]}, {}, r"items\[0\].delay; .* schedule a timer"),
        ("push", {"items": [ITEM | {"transaction_id": "t"}]}, {}, "you mean transactionId"),
        ("push", {"items": [ITEM]}, {"Idempotency-Key": ""}, "1 to 255"),
        ("push", {"items": [ITEM]}, {"Queen-Require-Current": "true"}, "has no effect"),
        ("push?colour", {"items": []}, {}, "unknown parameter colour; remove it$"),
        ("steps?explain=true", {"steps": [{"kv": [PUT]}]}, {}, "/transaction.explain=true"),
        ("steps", {"steps": [{"kv": [PUT]}]}, {"Idempotency-Key": "k"}, "idempotencyKey in each"),
        ("steps", {"steps": [{"kv": [PUT | {"x": 1}]}]}, {}, r"steps\[0\].kv\[0\].x; .* op, ns"),
        ("transaction", {"kv": [PUT | {"delta": 1}]}, {}, r"kv\[0\].delta has no effect"),
        ("transaction", {"kv": [PUT], "answer": "counts"}, {}, "answer must be short"),
        ("configure", {"queue": "q", "options": {"encryption": True}}, {}, "encryptionEnabled"),
        ("pop/queue/q?consumergroup=g", None, {}, "did you mean consumerGroup"),
        ("pop/queue/q?batch=1&batch=2", None, {}, "appears twice"),
        ("pop/queue/q?consumerGroup=", None, {}, "consumerGroup must not be empty"),
        ("pop/queue/q?subscriptionMode=new", None, {}, "name a consumerGroup"),
        ("pop/queue/q?subscriptionFrom=now", None, {}, "name a consumerGroup"),
        ("messages?payload=true", None, {}, "unknown parameter payload"),
        ("dlq?partition=", None, {}, "partition must not be empty"),
        ("admin/archive/base", [1], {}, "takes no body"),
    ],
)
def test_a_refusal_says_what_to_write(manual, path, body, headers, message):
    assert re.search(message, refusal(manual, "", path, body, headers))


def test_an_ack_accepts_a_whole_popped_message(manual, queue):
    schemas = manual.api("/openapi.json")["components"]["schemas"]
    manual.push(queue, [{"a": 1}] * 3, headers={"type": "x"})
    optional = dict.fromkeys(schemas["Message"]["properties"], 1)
    first, second, third = (optional | message for message in manual.pop(queue))
    assert manual.api("ack", first)[0]["success"]
    assert manual.api("ack/batch", {"acknowledgments": [second]})[0]["success"]
    assert manual.api("transaction", {"operations": [third | {"type": "ack"}]})["success"]


def test_a_push_may_have_the_headers_of_a_producer_of_0_11_0(manual, queue):
    manual.configure(queue)
    headers = {"Idempotency-Key": queue, "Queen-Attempt": "1", "Queen-Worker": "queenctl"}
    headers["Queen-Require-Queues"] = queue
    assert send(manual, "POST", "push", {"items": [ITEM | {"queue": queue}]}, headers)[0] == 201


def test_a_repeated_replay_with_the_key_of_an_sdk_of_0_11_0_makes_one_copy(manual, queue):
    manual.push(queue, [1], "p")
    manual.api("ack", manual.pop(queue)[0] | {"status": "dlq"})
    [letter] = manual.api("dlq", queue=queue)["messages"]
    replay = "POST", f"dlq/{letter['id']}/replay", {}, {"Idempotency-Key": queue}
    assert [send(manual, *replay)[0] for _ in range(2)] == [200, 404]
    assert len(manual.records(queue, "p")) == 2


def test_a_step_with_a_long_name_fails_alone(manual):
    long = {"operations": [{"type": "push", "queue": "q" * 2000}], "kv": [PUT]}
    results = manual.api("steps", {"steps": [long, {"kv": [PUT]}]})["results"]
    assert [result.get("reason") for result in results] == ["name_too_long", None]


LISTS = """messages resources/queues resources/partitions consumer-groups jobs/q traces/names
    traces/by-name/n traces/1/t dlq events timers workers""".split()
# A request with the number 12345678 in place of a limit, and that limit's maximum.
LIMITS = [
    *((f"{path}?limit=12345678", None, 1000) for path in LISTS),
    ("analytics/dlq-signatures?queue=q&limit=12345678", None, 1000),
    ("analytics/partition-liveness?limit=12345678", None, 200),
    ("resources/kv/list", {"namespace": "n", "limit": 12345678}, 1000),
    ("pop/queue/q?timeout=12345678", None, 60_000),
    ("pop/queue/q?batch=12345678", None, 25_000),
    ("kv/watch", {"ns": "n", "key": "k", "timeoutMs": 12345678}, 60_000),
    ("fetch", {"entries": [], "maxWaitMs": 12345678}, 60_000),
    ("fetch", {"entries": [{"queue": "q", "offset": 0, "maxBytes": 12345678}]}, 64 << 20),
]


def with_limit(path, body, limit):
    return json.loads(json.dumps([path, body]).replace("12345678", str(limit)))


@pytest.mark.parametrize("path, body, maximum", LIMITS)
def test_a_limit_above_its_maximum_is_refused(manual, path, body, maximum):
    manual.configure("q", unordered=True)
    manual.api("kv", {"operations": [PUT]})  # ends the watch
    assert f"to {maximum}" in refusal(manual, "", *with_limit(path, body, maximum + 1))
    assert send(manual, "", *with_limit(path, body, maximum))[0] < 300


def test_level_10_reports_what_it_ignores_until_the_raise(processes):
    node = broker_at_level_10(processes)
    node.push("q", [1])
    requests = [
        ("push", {"items": [ITEM | {"delay": "1h"}]}),
        ("messages?limit=5000&partition=", None),
        ("dlq/replay", {"queue": "q", "partition": None}),
        ("consumer-groups/g/queues/q/partitions/q/seek", {}),
        ("pop/queue/q?subscriptionMode=new", None),
        ("pop/queue/missing?batch=30000", None),
    ]
    assert [send(node, "", *request)[0] for request in requests] == [201, 200, 200, 200, 200, 204]
    connection = node.connect()
    connection.send("push?wait=true", {"items": [ITEM | {"a,b": 1}]})
    assert connection.http.getresponse().getheader("Queen-Ignored") == "wait, items[0].a%2Cb"
    raise_level([node], LEVEL)
    assert [send(node, "", *request)[0] for request in requests] == [400] * len(requests)


AGE, DONE, SWITCH = "retentionSeconds", "completedRetentionSeconds", "retentionEnabled"


def retention(node, queue, options, mode="merge"):
    stored = node.api("configure", {"queue": queue, "options": options, "mode": mode})["options"]
    return stored[SWITCH], stored[AGE], stored[DONE]


@pytest.mark.parametrize(
    "before, options, mode, expected",
    [
        (None, {AGE: 60}, "create", (True, 60, 0)),
        (None, {AGE: 0}, "merge", (False, 0, 0)),
        (None, {AGE: 60, SWITCH: False}, "merge", (False, 60, 0)),
        ({}, {DONE: 60}, "merge", (True, 0, 60)),
        ({AGE: 60}, {AGE: 60}, "replace", (True, 60, 0)),
        ({AGE: 60}, {SWITCH: False}, "merge", (False, 60, 0)),
        ({AGE: 60, SWITCH: False}, {AGE: 60}, "replace", (False, 60, 0)),
        ({AGE: 60, SWITCH: False}, {AGE: 60}, "define", (False, 60, 0)),
        ({AGE: 60, SWITCH: False}, {DONE: 5}, "merge", (True, 0, 5)),
        ({AGE: 60, SWITCH: False}, {AGE: 60, DONE: 5}, "merge", (True, 60, 5)),
    ],
)
def test_a_new_retention_time_turns_retention_on(manual, queue, before, options, mode, expected):
    if before is not None:
        manual.configure(queue, **before)
    assert retention(manual, queue, options, mode) == expected


def test_a_retention_time_is_not_changed_to_no_effect(manual, queue):
    manual.configure(queue)
    body = {"queue": queue, "options": {AGE: 60, SWITCH: False}}
    assert "omit retentionEnabled" in refusal(manual, "POST", "configure", body)


def test_a_changed_definition_turns_on_the_retention_that_it_states(manual, queue):
    retention(manual, queue, {AGE: 100, SWITCH: True}, "define")
    retention(manual, queue, {SWITCH: False})
    assert retention(manual, queue, {AGE: 100, SWITCH: True}, "define") == (False, 100, 0)
    assert retention(manual, queue, {AGE: 200, SWITCH: True}, "define") == (True, 200, 0)


def test_a_stored_retention_time_stays_off_with_an_alert_until_it_is_changed(processes):
    node = broker_at_level_10(processes, QUEEN_CLOCK="manual")
    assert retention(node, "q", {AGE: 60}) == (False, 60, 0)
    node.push("q", [1])
    raise_level([node], LEVEL)
    assert retention(node, "q", {AGE: 60}) == (False, 60, 0)
    node.advance(3_600_000)
    eventually(lambda: "retention-off" in alerts(node))
    assert len(node.records("q", "q")) == 1
    assert retention(node, "q", {AGE: 61}) == (True, 61, 0)

    def has_applied():
        node.advance(60_000)
        remaining = node.api("resources/queues/q")["messages"]["total"]
        return remaining == 0 and "retention-off" not in alerts(node)

    eventually(has_applied)


def exact_request(node, operation):
    """Sends and returns numbers as text."""
    connection = node.connect()
    connection.http.request("POST", "/api/v1/kv", f'{{"operations":[{{{operation}}}]}}')
    response = json.loads(connection.http.getresponse().read(), parse_float=str, parse_int=str)
    connection.close()
    return response.get("results", [response])[0]


@pytest.mark.parametrize(
    "value, delta, bounds, expected",
    [
        ("0.2", "0.1", ',"max":0.3', "0.3"),
        ("0.1", "-0.1", ',"min":0', "0"),
        ("1.1", "-1", "", "0.1"),
        ("0", "-25e-3", ',"min":-1e300,"max":1e300', "-0.025"),
        ("1.50E+2", "0.5", "", "150.5"),
        ("0.30000000000000004", "1", "", "1.30000000000000004"),
        ("9007199254740993", "0.5", "", "9007199254740993.5"),
        ("9007199254740993", "0.5", ',"max":9007199254740993', "limit"),
        ("1e37", "1e-30", ',"min":0', "limit"),
        ("1e37", "0.0", ',"max":1e-30', "limit"),
        ("1e300", "1", "", "limit"),
        ("0", "0.12345678901234567890", "", "kv_bad_body"),
        ("0", "12345678901234567890123", "", "kv_bad_body"),
    ],
)
def test_an_increment_is_exact_or_fails(manual, value, delta, bounds, expected):
    key = '"ns":"sums","key":"k","forever":true'
    exact_request(manual, f'"op":"put",{key},"value":{value}')
    result = exact_request(manual, f'"op":"incr",{key},"delta":{delta}{bounds}')
    assert result.get("reason", result.get("value")) == expected


@pytest.mark.parametrize("unordered", [True, False])
def test_a_delayed_job_that_is_pushed_again_keeps_its_first_payload(manual, queue, unordered):
    manual.configure(queue, unordered=unordered)
    job = {"queue": queue, "partition": "p", "txn": "t", "timerKey": "p/t", "delayMs": 1000}
    for op, payload, status, stored in [
        ("ensure", "1", "scheduled", "1"),
        ("ensure", "2", "kept", "1"),
        ("schedule", "3", "rescheduled", "3"),
    ]:
        operation = job | {"op": op, "data": int(payload), "headers": {"n": payload}}
        assert manual.api("timers", {"operations": [operation]})["results"][0]["status"] == status
        timer = manual.api(f"timers/{queue}/p/t")
        assert (b64decode(timer["payload"]).decode(), timer["headers"]) == (stored, {"n": stored})
