"""Every option of a builder appears in the request that the builder sends."""

import json
import re
import time
from collections import defaultdict
from datetime import datetime, timezone
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import parse_qsl, urlsplit

import pytest
from queen_testing.endpoints import FakeBroker

from queen_sdk import Backoff, FlowPolicy, HttpError, Item, KeyPolicy, Limits, Message, Queen, Queue
from queen_sdk import Rate, WorkflowContext, declare_workflow
from queen_sdk.workflows.operation import AttemptPolicy

HEADERS = {"tenant": "acme"}
SUBSCRIPTION = "consumer-groups/{group}/queues/{queue}"


@pytest.fixture(scope="module")
def server():
    with FakeBroker(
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
        request = server.requests[-1]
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
    item = [envelope(data=5, transaction_id="id", **options)]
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
@pytest.mark.parametrize("required", [{}, {"required": True}, {"required": False}])
def test_every_kv_write_option_is_sent(queen, sent, method, op, options, required):
    options = {"ns": "n", "key": "k", **required, **options}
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
    transaction.ack(message, "dlq", group="g", error="declined", through=True)
    assert sent(transaction.commit) == {
        "strict": True,
        "operations": [{**ack, "through": True}],
        "requiredLeases": ["lease"],
        "kv": [{"op": "get", "ns": "n", "key": "k"}, {"op": "getMany", "ns": "n", "keys": ["a"]}],
        "timers": [],
    }


def test_every_admin_call_sends_the_request_in_the_table(queen, sent, server):
    def snake_case(name):
        return "from_" if name == "from" else re.sub("(?=[A-Z])", "_", name).lower()

    table = Path(__file__).parents[2] / "conformance/golden/admin_calls.json"
    for call, args, options, route, *added in json.loads(table.read_text()):
        keywords = {snake_case(name): value for name, value in options.items()}
        fields = sent(getattr(queen.admin, snake_case(call)), *args, **keywords)
        request, expected = server.requests[-1], dict(*added, **options)
        path = urlsplit(request.path).path
        assert f"{request.command} {path}" == route.replace(" ", " /api/v1/")
        query = {name: json.dumps(value).strip('"') for name, value in expected.items()}
        assert fields == (expected if request.json else {"path": path, **query})


def test_the_options_that_only_python_names_are_sent(queen, sent, server):
    admin = queen.admin
    assert "deliverTo" not in sent(admin.retry_message, "p", "t")
    assert sent(admin.retry_message, "p", "t", deliver_to="all")["deliverTo"] == "all"
    deletion = sent(admin.delete_consumer_group_for_queue, "g", "q", delete_metadata=False)
    assert deletion["deleteMetadata"] == "false"
    watch = {"ns": "n", "prefix": "k", "after": 3}
    assert sent(admin.watch_kv, timeout_ms=9, **watch) == {"timeoutMs": 9, **watch}
    assert sent(admin.seek_consumer_group, "g", "q", partition="p", offset=0) == {"offset": 0}
    assert server.requests[-1].path.endswith("/g/queues/q/partitions/p/seek")


def test_a_flow_policy_is_sent_whole(queen, sent, server):
    limits = {"concurrency": 3, "rate": Rate(5, "2s", 4)}
    keys = {"a": KeyPolicy(weight=2, priority=-1, **limits)}
    policy = FlowPolicy(key_separator="/", per_key=Limits(**limits), keys=keys, **limits)
    fields = {"concurrency": 3, "rate": {"messages": 5, "perMs": 2000, "burst": 4}}
    body = {**fields, "keySeparator": "/", "perKey": fields}
    body["keys"] = {"a": {**fields, "weight": 2, "priority": -1}}
    for call, query in (queen.admin.set_flow, ""), (queen.admin.ensure_flow, "?keepKeys=true"):
        assert sent(call, "g", "q", policy) == body
        assert server.requests[-1].path == f"/api/v1/consumer-groups/g/queues/q/flow{query}"


def test_every_filter_of_a_list_is_sent(queen, sent):
    queue = queen.queue("q").group("g").partition("p")
    selection = {"consumerGroup": "g", "partition": "p", "limit": "7"}
    jobs = sent(queue.jobs, status="dead", limit=7, after="a")
    assert jobs == {"path": "/api/v1/jobs/q", **selection, "status": "dead", "after": "a"}
    letters = sent(queue.dlq, limit=7, offset=3, from_="a", to="b")
    page = {"offset": "3", "from": "a", "to": "b"}
    assert letters == {"path": "/api/v1/dlq", "queue": "q", **selection, **page}
    assert sent(queue.dlq, "other")["consumerGroup"] == "other"
    [entry] = sent(queue.fetch, ["p"], offsets={"p": 3}, max_bytes=9)["entries"]
    assert entry == {"queue": "q", "partition": "p", "offset": 3, "maxBytes": 9}
    timers = sent(queen.timer("q").list, limit=7, after="a")
    assert timers == {"path": "/api/v1/timers/q", "limit": "7", "after": "a"}


def test_every_filter_of_a_job_action_is_sent(queen, sent):
    queue, group = queen.queue("q").group("g"), {"consumerGroup": "g"}
    assert sent(queue.retry_jobs) == {**group, "all": True}
    assert sent(queue.job("j").retry) == {**group, "names": ["j"]}
    assert sent(queue.job("j").replay) == {**group, "names": ["j"], "dead": True}
    cancellation = sent(queen.queue("q").partition("p").cancel_jobs, status="waiting")
    assert cancellation == {"all": True, "partition": "p", "status": "waiting"}


@pytest.mark.parametrize("name", ["x", 0, ""])
@pytest.mark.parametrize(
    "call, options, route",
    [
        ("delete_message", {}, "DELETE messages/{partition_id}/{transaction_id}"),
        ("retry_message", {}, "POST messages/{partition_id}/{transaction_id}/retry"),
        ("replay_dead_letter", {}, "POST dlq/{id}/replay"),
        ("seek_consumer_group", {"to_end": True}, f"POST {SUBSCRIPTION}/seek"),
        (
            "seek_consumer_group",
            {"to_end": True},
            f"POST {SUBSCRIPTION}/partitions/{{partition}}/seek",
        ),
        ("pause_consumer_group", {}, f"POST {SUBSCRIPTION}/pause"),
        ("resume_consumer_group", {}, f"POST {SUBSCRIPTION}/pause"),
        ("delete_consumer_group_for_queue", {}, f"DELETE {SUBSCRIPTION}"),
        ("set_flow", {"policy": {}}, f"PUT {SUBSCRIPTION}/flow"),
        ("clear_flow", {}, f"DELETE {SUBSCRIPTION}/flow"),
    ],
)
def test_a_destructive_call_keeps_every_name_in_its_path(
    queen, sent, server, call, options, route, name
):
    parameters = re.findall(r"{(\w+)}", route)
    for parameter in parameters:
        names = {other: other for other in parameters} | {parameter: name}
        sent(getattr(queen.admin, call), **names, **options)
        request = server.requests[-1]
        expected = route.replace(" ", " /api/v1/").format(**names)
        assert f"{request.command} {urlsplit(request.path).path}" == expected


def test_a_destructive_call_sends_every_filter_even_if_it_is_falsy(queen, sent):
    admin, queue = queen.admin, queen.queue("q")
    replay = partial(admin.replay_dead_letters, queue="q")
    seek = partial(admin.seek_consumer_group, "g", "q")
    change_filter = partial(admin.update_consumer_group_where, "g", queue="q", where="w")
    # test_jobs.py checks that a replay rejects empty filters.
    for call, parameter, field, values in [
        (replay, "queue", "queue", ["x", ""]),
        (replay, "consumer_group", "consumerGroup", ["x", 0]),
        (replay, "partition", "partition", ["x", 0]),
        (replay, "signature", "signature", ["x", 0]),
        (replay, "where", "where", ["x", False]),
        (replay, "from_", "from", ["2030-01-01", 0]),
        (replay, "to", "to", ["2030-01-01", 0]),
        (replay, "limit", "limit", [7, 0]),
        (seek, "timestamp", "timestamp", ["2030-01-01", 0, ""]),
        (partial(seek, partition="p"), "offset", "offset", [7, 0, ""]),
        (partial(seek, partition=0, to_end=True), "dry_run", "dryRun", [True]),
        (change_filter, "queue", "queue", ["x", ""]),
        (change_filter, "where", "where", ["x", ""]),
        (queue.cancel_jobs, "status", "status", ["waiting", ""]),
    ]:
        for value in values:
            assert sent(call, **{parameter: value}).get(field) == value, parameter
    for name in 0, "":
        assert sent(queen.queue("q").partition(name).cancel_jobs).get("partition") == str(name)
    without_name = queen.queue("q").group("")
    for call in without_name.job(0).retry, without_name.job(0).replay:
        assert sent(call).items() >= {"names": ["0"], "consumerGroup": ""}.items()
    with pytest.raises(ValueError, match="is empty"):
        without_name.retry_jobs()


def test_a_queue_is_created_with_its_labels_and_options(queen, sent):
    queue = queen.queue(Queue("q", lease_time="1m")).namespace("n").task("t")
    options = {"leaseTime": 60, "retryDelay": 2000}
    body = sent(queue.config(retry_delay="2s").create)
    assert body == {"queue": "q", "namespace": "n", "task": "t", "options": options}


def test_every_lock_option_is_sent(queen, sent):
    permit = {"name": "l", "token": 7, "slot": 2}
    for op, options in ("acquire", {"name": "l", "limit": 3}), ("renew", permit):
        body = sent(getattr(queen.locks, op), ttl="1100ms", owner="me", **options)
        assert body["operations"] == [{"op": op, "ttlSeconds": 2, "owner": "me", **options}]
    assert sent(queen.locks.release, **permit)["operations"] == [{"op": "release", **permit}]


@pytest.mark.parametrize("exemption", [{}, {"cancellable": False}])
def test_the_options_of_a_workflows_operations_reach_its_engine(exemption):
    cancellable, flow = not exemption, declare_workflow("w")
    engine = SimpleNamespace(workflow=flow, now_ms=5, decimals=False)
    engine.request = lambda name, request: request
    engine.operations = SimpleNamespace(race=lambda operations, cancellable: cancellable)
    ctx = WorkflowContext(engine, "r", 1)
    for options, policy in [
        ({}, (20, Backoff("1s", "5m"), 300_000)),
        ({"attempts": 2, "backoff": "1h", "timeout": "6s"}, (2, Backoff("1h", "1h"), 6000)),
    ]:
        mapped = ctx.map("a", [1], print, **options, **exemption)
        assert mapped.concurrency == 16
        for function in ctx.run("a", print, **options, **exemption), mapped.function:
            assert (function.policy, function.cancellable) == (AttemptPolicy(*policy), cancellable)
    for request, until in [
        (ctx.sleep("a", "2s", **exemption), 2005),
        (ctx.sleep_until("a", datetime.fromtimestamp(7, timezone.utc), **exemption), 7000),
        (ctx.receive("a", timeout="2s", **exemption), 2005),
    ]:
        assert (request.until, request.cancellable) == (until, cancellable)
    assert ctx.call("a", flow, 1, **exemption).cancellable == cancellable
    assert ctx.race([], **exemption) == cancellable


def test_a_client_sends_its_headers(server, sent):
    with Queen(server.url, headers=HEADERS, host_header="queen", handle_signals=False) as client:
        sent(client.admin.get_overview)
    assert [server.requests[-1].headers[name] for name in ("tenant", "Host")] == ["acme", "queen"]
