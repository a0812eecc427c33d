"""What makes two requests with one Idempotency-Key the same request."""

from contextlib import closing

import pytest
from queen_testing import LEVEL_HEADER, Broker, Processes, eventually

VALUE = {"value": 1, "forever": True}
INCREMENT = {"op": "incr", "ns": "n", "key": "count", "delta": 1, "forever": True}
TENANTS = [f"00000000-0000-0000-0000-00000000000{number}" for number in (2, 3)]


@pytest.fixture(scope="module")
def node():
    settings = {"QUEEN_TENANCY_HEADER": "true", "QUEEN_KV_TRUSTED_PROXY": "true"}
    settings |= {"QUEEN_CLOCK": "manual", "QUEEN_IDEMPOTENCY_WINDOW_S": "3600"}
    with Processes(in_memory=True) as processes:
        yield Broker(processes, **settings)


def send(node, key, method, path, body=None, **headers):
    with closing(node.connect()) as connection:
        connection.headers |= ({"Idempotency-Key": key} if key else {}) | headers
        return connection.request(path, body, method)


def increment(node, key, counter, **headers):
    body = {"operations": [INCREMENT | {"key": counter}]}
    status, response = send(node, key, "POST", "kv", body, **headers)
    return response["results"][0]["value"] if status == 200 else status


def timer(key):
    return {"op": "schedule", "queue": "q", "timerKey": key, "delayMs": 10**9, "payload": 1}


DIFFERENCES = {
    "key": [("PUT", "kv/n/a", VALUE), ("PUT", "kv/n/b", VALUE)],
    "namespace": [("PUT", "kv/n/a", VALUE), ("PUT", "kv/m/a", VALUE)],
    "boundary": [("PUT", "kv/n/ab", VALUE), ("PUT", "kv/na/b", VALUE)],
    "body": [("PUT", "kv/n/a", VALUE), ("PUT", "kv/n/a", VALUE | {"value": 2})],
    "query": [("DELETE", "kv/n/existing"), ("DELETE", "kv/n/existing?expect=1")],
    "method": [("PUT", "kv/n/a", VALUE), ("DELETE", "kv/n/a")],
    "timer": [("DELETE", "timers/q/existing"), ("DELETE", "timers/q/other")],
    "route": [("DELETE", "kv/q/existing"), ("DELETE", "timers/q/existing")],
}


@pytest.mark.parametrize("difference", DIFFERENCES)
def test_a_key_replays_its_request_and_rejects_any_other(node, difference):
    for namespace in "n", "q":
        node.kv("put", namespace, "existing", **VALUE)
    node.api("timers", {"operations": [timer("existing")]})
    first, other = DIFFERENCES[difference]
    original = send(node, difference, *first)
    assert original[0] == 200, original
    status, response = send(node, difference, *other)
    assert (status, response.get("code")) == (422, "idempotency_key_reused")
    assert send(node, difference, *first) == original


def test_each_tenant_has_its_own_keys(node):
    for _ in range(2):
        for tenant in TENANTS:
            assert increment(node, "shared", tenant, **{"x-queen-tenant": tenant}) == 1


def test_a_timers_run_names_its_tenant_because_another_may_have_its_id(node):
    item = {"queue": "runs", "payload": 1, "transactionId": "daily@2027-01-01T09:00:00.000000Z"}
    for tenant in None, *TENANTS:
        headers = {"x-queen-tenant": tenant} if tenant else {}
        send(node, "", "POST", "push", {"items": [item]}, **headers)
        [message] = send(node, "", "GET", "pop/queue/runs", **headers)[1]["messages"]
        assert message.get("tenant") == tenant


def test_a_workers_pop_names_its_tenant_and_an_epoch_that_only_a_seek_ends(node):
    headers = {"x-queen-tenant": TENANTS[0], "Queen-Worker": "w", **LEVEL_HEADER}

    def pop(name):
        path = "pop/queue/epochs?consumerGroup=g&subscriptionMode=all&leaseSeconds=1"
        [message] = send(node, "", "GET", path, **headers, **{"Queen-Pop-Id": name})[1]["messages"]
        return message["tenant"], message["timeline"], message["cursorEpoch"]

    send(node, "", "POST", "push", {"items": [{"queue": "epochs", "payload": 1}]}, **headers)
    first = pop("first")
    assert first[0] == TENANTS[0] and pop("first") == first
    node.advance(2000)
    assert pop("expired") == first
    seek = "consumer-groups/g/queues/epochs/partitions/Default/seek"
    send(node, "", "POST", seek, {"offset": 0}, **headers)
    moved = pop("moved")
    assert moved[:2] == first[:2] and moved[2] != first[2]


def test_a_key_has_at_most_255_printable_characters(node):
    keys = ["k" * 255, "!~", "k" * 256, "a b", "é"]
    assert [increment(node, key, "valid") for key in keys] == [1, 2, 400, 400, 400]


def test_an_attempt_is_a_positive_number_with_an_optional_call_id(node):
    for attempt in ("0", "-1", "x", "1x", "1;call=", "1;id=a", "1;call=" + "c" * 256):
        assert increment(node, "attempt", "attempts", **{"Queen-Attempt": attempt}) == 400, attempt
    assert increment(node, "attempt", "attempts", **{"Queen-Attempt": "1;call=a"}) == 1


def test_a_response_is_kept_for_the_configured_window(node):
    assert increment(node, "window", "window") == 1
    node.advance(3_500_000)
    assert increment(node, "window", "window") == 1
    node.advance(3_600_000)
    eventually(lambda: increment(node, "window", "window") == 2)
