"""A bulk write changes only what was selected, and a repeated request adds nothing."""

import json
import shlex
import uuid

import pytest
from queen_testing import SOURCE, Broker, Processes, eventually
from queen_testing.endpoints import Endpoint, forward

REFUSED = 1, 4  # queenctl: a usage error, or nothing to do
GROUP = "consumer-groups/g/queues/q"
ALL, DEAD = {"all": True}, {"all": True, "dead": True}
# By operation id: a request that would change `q`, and the filters that its route takes.
BULK_WRITES = [
    ("retryJobs", "POST", "jobs/q/retry", ALL, "consumerGroup"),
    ("retryJobs", "POST", "jobs/q/retry", DEAD, "consumerGroup"),
    ("cancelJobs", "POST", "jobs/q/cancel", ALL, "partition"),
    ("cancelJob", "DELETE", "jobs/q/p/waiting", None, ""),
    (
        "replayDeadLetters",
        "POST",
        "dlq/replay",
        {"queue": "q"},
        "queue consumerGroup partition signature",
    ),
    ("purgeDeadLetters", "DELETE", "dlq?queue=q", None, "consumerGroup signature"),
    ("removeDeadLetters", "DELETE", "messages/{dead}/dead", None, ""),
    ("seek", "POST", f"{GROUP}/seek", {"toEnd": True}, ""),
    ("seekPartition", "POST", f"{GROUP}/partitions/p%2Fwaiting/seek", {"toEnd": True}, ""),
    ("pauseGroup", "POST", f"{GROUP}/pause", {"paused": True}, ""),
    (
        "subscribeGroup",
        "POST",
        "consumer-groups/g/subscription",
        {"subscriptionTimestamp": "2100-01-01T00:00:00Z"},
        "",
    ),
    ("deleteGroup", "DELETE", "consumer-groups/g", None, ""),
    ("deleteGroupInQueue", "DELETE", GROUP, None, ""),
    ("deleteQueue", "DELETE", "resources/queues/q", None, ""),
]
FILTERS = "queue consumerGroup partition status signature names where from to dryrun".split()
# These name each thing that they change, or only read.
OTHER_PATHS = """transaction steps push ack lease fetch traces configure kv resources/kv locks
    timers admin system dlq/{id} messages/{partitionId}/{transactionId}/retry
    consumer-groups/{group}/queues/{queue}/flow""".split()
# A command that would change `q`, and its filters.
COMMANDS = {
    "job cancel q --all --yes": "partition status",
    "job retry q --all": "cg",
    "job retry q --all --dead --yes": "cg partition",
    "dlq redrive --yes": "queue cg partition signature from to",
    "dlq drain --yes": "queue cg partition signature from to",
    "dlq retry --yes": "queue cg",
    "dlq retry {dead} dead --yes": "queue cg",
    "cg delete g --yes": "queue",
    "queue purge q --yes": "partition",
}
EMPTY_ARGUMENTS = [
    "replay '' --cg g --to end",
    "cg seek g '' --to end",
    "partition seek q '' --cg g --to end",
    "job cancel q '' --yes",
    "job retry q '' --dead --yes",
    "dlq retry '' --yes",
]


@pytest.fixture(scope="module")
def started():
    with Processes(in_memory=True) as processes:
        yield processes


@pytest.fixture(scope="module")
def node(started):
    broker = Broker(started, secure=True, QUEEN_CLOCK="manual")
    # The node writes this event in the background, and `state` compares the events.
    eventually(lambda: broker.api("events", kind="booted")["events"])
    return broker


@pytest.fixture
def ctl(started, node):
    """Returns the exit code."""
    trust = f"--ca-cert={started.certificate[0]}"
    return lambda *words: started.queenctl(node, *words, trust, QUEEN_TOKEN=node.token).returncode


def settle(node, queue, status, group="g"):
    """Ends every deliverable job with this status, and returns their payloads."""
    jobs = node.pop(queue, consumerGroup=group, subscriptionMode="all", batch=64)
    for job in jobs:
        ids = {name: job[name] for name in ("transactionId", "partitionId", "leaseId")}
        node.api("ack", {**ids, "consumerGroup": group, "status": status, "error": "refused"})
    return sorted(job["data"] for job in jobs)


@pytest.fixture
def dead(node):
    """Gives `q` a dead, a retrying and a waiting job, and returns the first's partition id."""
    node.configure("q", unordered=True, retryDelay=3_600_000)
    for name, status in ("dead", "dlq"), ("retrying", "failed"):
        node.push("q", [name], "p", transactionId=name)
        settle(node, "q", status)
    node.push("q", ["waiting"], "p", transactionId="waiting")
    yield node.dead_letters("q")[0]["partitionId"]
    node.request("DELETE", "resources/queues/q")
    node.request("DELETE", "consumer-groups/g")


def state(node):
    return [node.request("GET", path) for path in ("jobs/q", "dlq?queue=q", "events?limit=99")]


def test_every_route_that_writes_is_classified():
    paths = json.loads((SOURCE / "docs/openapi.json").read_text())["paths"]
    writes = {
        operation["operationId"]
        for path, methods in paths.items()
        for method, operation in methods.items()
        if method not in ("get", "head")
        and not path.removeprefix("/api/v1/").startswith(tuple(OTHER_PATHS))
    }
    assert writes == {row[0] for row in BULK_WRITES}


@pytest.mark.parametrize("row", BULK_WRITES, ids=lambda row: row[0])
def test_no_empty_null_or_unknown_filter_widens_a_request(node, dead, row):
    _, method, path, body, taken = row
    path, before = path.format(dead=dead), state(node)
    for name in FILTERS:
        query = f"{path}{'&' if '?' in path else '?'}{name}="
        requests = [(query + value, body) for value in ("", "other")]
        values = ["", [], "other", None]
        requests += [(path, {**(body or {}), name: value}) for value in values]
        for target, sent in requests:
            status, _ = node.request(method, target, sent)
            assert status == 400 or name in taken.split(), (target, sent)
        assert state(node) == before, name
    assert node.request(method, path, body)[0] == 200
    assert state(node) != before


@pytest.mark.parametrize(
    "path, body, names",
    [
        ("dlq/replay", {"queue": "q"}, "consumerGroup partition where from to"),
        ("jobs/q/cancel", ALL, "partition status names"),
        ("jobs/q/retry", ALL, "consumerGroup names"),
        (f"{GROUP}/seek", {"toEnd": True}, "timestamp"),
        (f"{GROUP}/partitions/p%2Fwaiting/seek", {}, "offset timestamp toEnd"),
    ],
)
def test_a_null_or_empty_filter_or_position_is_refused(node, dead, path, body, names):
    before = state(node)
    for name in names.split():
        for value in None, "", {}:
            status, response = node.request("POST", path, {**body, name: value})
            assert status == 400 and name in response["error"], (name, value)
    assert state(node) == before


@pytest.mark.parametrize(
    "path, body",
    [
        ("jobs/q/cancel", {"names": ["p/waiting"], "status": "scheduled"}),
        ("dlq/replay", {"queue": "q", "where": []}),
    ],
)
def test_a_filter_that_would_exclude_nothing_is_refused(node, dead, path, body):
    assert node.request("POST", path, body)[0] == 400


def test_the_empty_signature_selects_only_dead_letters_without_an_error(node, dead):
    assert node.api("dlq/replay", {"queue": "q", "signature": ""})["matched"] == 0
    assert node.request("POST", "dlq/replay", {"queue": "q", "signature": None})[0] == 400


@pytest.mark.parametrize(
    "body", [{}, {"toEnd": False}, {"toEnd": True, "timestamp": "2020-01-01T00:00:00Z"}]
)
def test_a_seek_needs_exactly_one_position(node, dead, body):
    status, response = node.request("POST", f"{GROUP}/partitions/p%2Fwaiting/seek", body)
    assert status == 400 and "toEnd" in response["error"]


def test_a_purge_keeps_what_failed_after_its_preview(started, node, dead):
    def fail_before_purge(request):
        if request.command == "DELETE":
            node.advance(1)
            settle(node, "q", "dlq")
        return forward(node, request)

    with Endpoint(fail_before_purge) as proxy:
        result = started.queenctl(
            proxy, *"dlq drain --queue q --yes".split(), QUEEN_TOKEN=node.token
        )
    assert [letter["data"] for letter in node.dead_letters("q")] == ["waiting"]
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("command", COMMANDS)
def test_no_empty_or_unknown_flag_widens_a_command(ctl, node, dead, command):
    words, before = command.format(dead=dead).split(), state(node)
    for flag in COMMANDS[command].split():
        for value in "", "other":
            assert ctl(*words, f"--{flag}={value}") in REFUSED, flag
    assert state(node) == before
    assert ctl(*words) == 0
    assert state(node) != before


def test_no_empty_argument_widens_a_command(ctl, node, dead):
    before = state(node)
    for command in EMPTY_ARGUMENTS:
        assert ctl(*shlex.split(command)) in REFUSED, command
        assert state(node) == before, command


@pytest.mark.parametrize("selection", [ALL, {"names": ["p/7"]}], ids=["all", "named"])
@pytest.mark.parametrize("outcome", ["completed", "failed", "dlq"])
def test_a_retry_runs_the_dead_jobs_that_the_list_shows(node, selection, outcome):
    queue = str(uuid.uuid4())
    node.configure(queue, unordered=True, dedupWindowSeconds=0, retryDelay=3_600_000)
    for payload, status in ("old", "dlq"), ("new", outcome):
        node.push(queue, [payload], "p", transactionId="7")
        assert settle(node, queue, status) == [payload]
    listed = [job["data"] for job in node.api(f"jobs/{queue}", status="dead")["jobs"]]
    assert listed == (["new"] if outcome == "dlq" else [])
    assert node.api(f"jobs/{queue}/retry", {**selection, "dead": True})["retried"] == len(listed)
    assert settle(node, queue, "completed") == listed


def test_a_job_that_is_dead_in_two_groups_is_retried_for_one_after_the_other(node):
    node.configure("two", unordered=True)
    node.push("two", [1], "p", transactionId="7")
    assert [settle(node, "two", "dlq", group) for group in "ab"] == [[1], [1]]
    for group in "ab":
        node.api("jobs/two/retry", {"names": ["p/7"], "dead": True, "consumerGroup": group})
        assert settle(node, "two", "completed", group) == [1]


@pytest.mark.parametrize("limit, moved", [(2, 2), (9, 5)])
def test_a_repeated_replay_stays_within_its_limit_and_replays_nothing_twice(node, limit, moved):
    queue = f"limit-{limit}"
    node.configure(queue, unordered=True)
    node.push(queue, range(5))
    settle(node, queue, "dlq")
    client = node.connect()
    client.headers = {**client.headers, "Idempotency-Key": "replay"}
    body = {"queue": queue, "limit": limit, "where": [{"field": "data", "op": ">=", "value": 0}]}
    first = client.call("dlq/replay", body)
    assert first["moved"] == len(settle(node, queue, "dlq")) == moved
    assert client.call("dlq/replay", body) == first
    assert settle(node, queue, "dlq") == []
    assert node.api("dlq/replay", body)["moved"] == len(settle(node, queue, "dlq")) == moved


def test_queenctl_runs_a_dead_job_once_although_it_repeats_the_request(started, node, dead):
    runs = []

    def lose_first_response(request):
        response = forward(node, request)
        if request.path.endswith("/retry"):
            runs.append(settle(node, "q", "dlq").count("dead"))
            return response if len(runs) > 1 else None
        return response

    with Endpoint(lose_first_response) as proxy:
        command = "job retry q p/dead --dead".split()
        result = started.queenctl(proxy, *command, QUEEN_TOKEN=node.token)
    assert (result.returncode, runs) == (0, [1, 0]), result.stderr


def test_a_repeated_schedule_neither_revives_nor_overwrites_a_job(node):
    def ensure(number):
        names = {"queue": "later", "partition": "p", "txn": "7", "timerKey": "p/7"}
        timer = {**names, "op": "ensure", "delayMs": 3_600_000, "data": number}
        node.api("timers", {"operations": [{**timer, "dedupId": str(uuid.UUID(int=number))}]})
        return node.request("GET", "jobs/later/p/7")[1].get("data")

    node.configure("later", unordered=True, dedupWindowSeconds=60)
    assert [ensure(1), ensure(2), ensure(1)] == [1, 1, 1]
    node.request("DELETE", "jobs/later/p/7")
    assert [ensure(1), ensure(2), ensure(3)] == [None, None, 3]
    node.advance(61_000)
    node.request("DELETE", "jobs/later/p/7")
    assert ensure(1) == 1


def test_a_producer_can_choose_the_id_of_a_named_message(node):
    chosen = "01900000-0000-7000-8000-000000000001"
    item = {"queue": "ids", "payload": 1}
    timer = {**item, "op": "schedule", "timerKey": "k", "delayMs": 1}
    for path, member, base, name in ("push", "items", item, "transactionId"), (
        "timers",
        "operations",
        timer,
        "txn",
    ):
        for wrong in {"messageUuid": chosen}, {"messageUuid": str(uuid.uuid4()), name: "a"}:
            assert node.request("POST", path, {member: [{**base, **wrong}]})[0] == 400
        node.api(path, {member: [{**base, "messageUuid": chosen, name: path}]})
    node.advance(1000)
    assert [message["id"] for message in node.pop("ids", batch=2)] == [chosen, chosen]
