"""Every option of a builder appears in the request that the builder sends."""

import time
from collections import defaultdict
from datetime import datetime, timezone
from urllib.parse import parse_qsl, urlsplit

import pytest
from queen_testing.endpoints import Endpoint

from queen_sdk import HttpError, Item, Message, Queen, Queue

HEADERS = {"tenant": "acme"}


@pytest.fixture(scope="module")
def server():
    with Endpoint(
        lambda request: (400, {"error": "recorded", "code": "bad_request"}, {})
    ) as endpoint:
        yield endpoint


@pytest.fixture(scope="module")
def queen(server):
    with Queen(server.url, handle_signals=False) as client:
        yield client


@pytest.fixture
def sent(server):
    """Makes a call and returns its JSON body, or else its path and query."""

    def record(call, *args, **options):
        with pytest.raises(HttpError, match="recorded"):
            call(*args, **options)
        request = server.requests.pop()
        url = urlsplit(request.path)
        return request.json or {"path": url.path, **dict(parse_qsl(url.query))}

    return record


@pytest.mark.parametrize(
    "method, args, fields",
    [
        ("partition", ["p"], {"partition": "p"}),
        ("delay", ["2s"], {"delayMs": 2000}),
        ("delay_ms", [7], {"delayMs": 7}),
        ("every", ["3s"], {"every": 3000}),
        ("cron", ["0 9 * * *", "Asia/Tokyo"], {"cron": "0 9 * * *", "timeZone": "Asia/Tokyo"}),
        ("headers", [HEADERS], {"headers": HEADERS}),
    ],
)
def test_every_timer_option_is_sent(queen, sent, method, args, fields):
    def timer(owner):
        return getattr(owner.timer("q").key("k").txn("id").payload(5), method)(*args)

    cancel = {"op": "cancel", "queue": "q", "timerKey": "k", "txn": "id"}
    schedule = {**cancel, "op": "schedule", "payload": 5, **fields}
    assert sent(timer(queen).schedule)["operations"] == [schedule]
    assert sent(timer(queen).ensure)["operations"] == [{**schedule, "op": "ensure"}]
    assert sent(timer(queen).cancel)["operations"] == [cancel]
    assert sent(timer(queen.transaction()).schedule().commit)["timers"] == [schedule]
    assert sent(timer(queen.transaction()).cancel().commit)["timers"] == [cancel]


@pytest.mark.parametrize("envelope", [Item, dict])
@pytest.mark.parametrize(
    "options, fields",
    [
        ({"partition": "own"}, {"partition": "own"}),
        ({"trace_id": "trace"}, {"traceId": "trace"}),
        ({"headers": HEADERS}, {"headers": HEADERS}),
    ],
)
def test_every_push_option_is_sent(queen, sent, envelope, options, fields):
    item = envelope(data=5, transaction_id="id", **options)
    items = [{"queue": "q", "partition": "p", "transactionId": "id", "payload": 5, **fields}]
    assert sent(queen.queue("q").partition("p").push, item) == {"items": items}
    transaction = queen.transaction().queue("q").partition("p").push(item)
    assert sent(transaction.commit)["operations"] == [{"type": "push", "items": items}]


def test_a_delayed_push_sends_its_options_in_a_timer(queen, sent):
    item = Item(5, partition="p", transaction_id="id", headers=HEADERS, delay="2s")
    timer = {"op": "ensure", "queue": "q", "timerKey": "p/id", "partition": "p", "txn": "id"}
    timer |= {"delayMs": 2000, "headers": HEADERS, "payload": 5}
    assert sent(queen.queue("q").push, item)["operations"] == [timer]
    assert sent(queen.transaction().queue("q").push(item).commit)["timers"] == [timer]


@pytest.mark.parametrize(
    "queue, method, value, fields",
    [
        ("q", "partition", "p", {"path": "/api/v1/pop/queue/q/partition/p"}),
        ("q", "group", "g", {"consumerGroup": "g"}),
        ("q", "batch", 7, {"batch": "7"}),
        ("q", "partitions", 3, {"partitions": "3"}),
        ("q", "autopilot", False, {"autopilot": "false", "batch": "1", "partitions": "1"}),
        ("q", "wait", False, {"wait": "false"}),
        ("q", "timeout_millis", 9000, {"timeout": "9000"}),
        ("q", "subscription_mode", "all", {"subscriptionMode": "all"}),
        ("q", "subscription_from", "now", {"subscriptionFrom": "now"}),
        ("q", "where", "data.n > 1", {"where": "data.n > 1"}),
        ("q", "conflation", True, {"conflation": "true"}),
        ("q", "commit_on_delivery", True, {"autoAck": "true"}),
        (None, "namespace", "n", {"path": "/api/v1/pop", "namespace": "n"}),
        (None, "task", "t", {"path": "/api/v1/pop", "task": "t"}),
    ],
)
def test_every_pop_option_is_sent(queen, sent, queue, method, value, fields):
    defaults = dict(path="/api/v1/pop/queue/q", autopilot="true", wait="true", timeout="30000")
    assert sent(getattr(queen.queue(queue), method)(value).pop) == defaults | fields


def expiries():
    """Each way to give an expiry, with the fields that it sends."""
    tomorrow = datetime.fromtimestamp(time.time() + 86400, timezone.utc)
    return [
        ({"ttl": "2m"}, {"ttlSeconds": 120}),
        ({"ttl_seconds": 9}, {"ttlSeconds": 9}),
        ({"until": tomorrow}, {"ttlSeconds": pytest.approx(86400, abs=600)}),
        ({"forever": True}, {"forever": True}),
    ]


@pytest.mark.parametrize(
    "method, op, options",
    [
        ("put", "put", {"value": 5, "expect": 0}),
        ("put_if_absent", "putIfAbsent", {"value": 5}),
        ("incr", "incr", {"delta": 5, "min": 0, "max": 8}),
        ("delete", "delete", {"expect": 3}),
        ("check", "check", {"expect": 3}),
    ],
)
def test_every_kv_write_option_is_sent(queen, sent, method, op, options):
    options = {"ns": "n", "key": "k", "required": True, **options}
    for expiry, fields in [({}, {})] if op in ("delete", "check") else expiries():
        expected = [{"op": op, **options, **fields}]
        assert sent(getattr(queen.kv, method), **options, **expiry)["operations"] == expected
        transaction = getattr(queen.transaction().kv, method)(**options, **expiry)
        assert sent(transaction.commit)["kv"] == expected


def test_once_sends_its_expiry_and_value(queen, sent):
    for expiry, fields in expiries():
        expected = {"op": "putIfAbsent", "ns": "n", "key": "k", "value": True, **fields}
        assert sent(queen.kv.once, "n", "k", **expiry)["operations"] == [expected]
        transaction = queen.transaction().once("n", "k", value=5, **expiry)
        assert sent(transaction.commit)["kv"] == [{**expected, "value": 5, "required": True}]


def test_every_prefix_option_is_sent(queen, sent):
    options = {"ns": "n", "prefix": "k", "limit": 7, "after": "ka"}
    body = sent(queen.kv.get_prefix, keys_only=True, **options)
    assert body["operations"] == [{"op": "getPrefix", "keysOnly": True, **options}]


def test_a_transaction_sends_strict_its_reads_and_every_ack_option(queen, sent):
    ids = {"transactionId": "id", "partitionId": "p", "leaseId": "lease"}
    message = Message(defaultdict(str, ids), Queue("q"))
    transaction = queen.transaction().strict().kv.get("n", "k").kv.get_many("n", ["a"])
    ack = {"type": "ack", "status": "dlq", "consumerGroup": "g", "error": "declined", **ids}
    assert sent(transaction.ack(message, "dlq", group="g", error="declined").commit) == {
        "strict": True,
        "operations": [ack],
        "requiredLeases": ["lease"],
        "kv": [{"op": "get", "ns": "n", "key": "k"}, {"op": "getMany", "ns": "n", "keys": ["a"]}],
        "timers": [],
    }
