"""The rules of docs/access.md, as tables."""

import json
import os
import re
import subprocess
import time
from contextlib import closing
from pathlib import Path

import pytest
from queen_testing import JWT_SECRET, Broker, Connection, Processes, token
from queen_testing.credentials import hs256_token
from queen_testing.releases import broker_at_level_10

CLAIMS = {"iss": "issuer", "aud": "queen"}
PREVIOUS_SECRET = "p" * 32
SETTINGS = {
    "JWT_ISSUER": "issuer",
    "JWT_AUDIENCE": "queen",
    "JWT_CLOCK_SKEW": "3600",
    "JWT_SECRET_ACCEPTED": PREVIOUS_SECRET,
    "QUEEN_ENCRYPTION_KEY": "e" * 64,
    "QUEEN_CORS_ORIGINS": "https://listed.test",
}


@pytest.fixture(scope="module")
def status():
    """Sends a request with a token, and returns the status of its response."""
    with Processes(in_memory=True) as processes:
        node = Broker(processes, secure=True, **SETTINGS)
        connection = processes.enter_context(closing(Connection(node.port, tls=node.tls)))

        def send(bearer, path="resources/queues", body=None, method="", headers=()):
            connection.headers = {"Authorization": f"Bearer {bearer}", **dict(headers)}
            return connection.request(path, body, method)[0]

        yield send


@pytest.mark.parametrize("role", ["read-only", "write-only", "read-write"])
def test_each_route_admits_the_roles_that_the_reference_names(status, role):
    paths = json.loads((Path(__file__).parents[2] / "docs/openapi.json").read_text())["paths"]
    for path in filter(re.compile("/api/").match, paths):
        for method, operation in paths[path].items():
            target = re.sub("{.*?}", "1", path)
            is_denied = status(token(role, **CLAIMS), target, method=method.upper()) == 403
            assert is_denied == ({"token": [role]} not in operation["security"]), (method, path)


def test_a_token_needs_its_issuer_audience_lifetime_and_secret(status):
    now = int(time.time())
    for claim, valid, invalid in [
        ("iss", "issuer", "issuer2"),
        ("aud", "queen", "other"),
        ("aud", ["other", "queen"], ["other"]),
        ("exp", now - 1800, now - 5400),
        ("exp", now + 1800, None),
        ("exp", now + 1800, now * 1000),
        ("nbf", now + 1800, now + 5400),
        ("queen", {"queues": ["q"] * 256}, {"queues": ["q"] * 257}),
        ("queen", {}, {"queue": []}),
    ]:
        tokens = [token("admin", **CLAIMS | {claim: value}) for value in (valid, invalid)]
        assert list(map(status, tokens)) == [200, 401], claim
    for secret, expected in (PREVIOUS_SECRET, 200), ("x" * 32, 401):
        assert status(hs256_token(secret, role="admin", **CLAIMS)) == expected


EVERYWHERE, KEY_SET = {"QUEEN_BIND_ADDR": "0.0.0.0"}, {"JWT_JWKS_URL": "http://127.0.0.1:1/keys"}
SECRET = {"JWT_SECRET": JWT_SECRET}


@pytest.mark.parametrize(
    "settings, remedy",
    [
        ({}, ""),
        (EVERYWHERE, "QUEEN_ALLOW_ANONYMOUS=true"),
        (EVERYWHERE | {"QUEEN_ALLOW_ANONYMOUS": "true"}, ""),
        (EVERYWHERE | SECRET, ""),
        (EVERYWHERE | KEY_SET | {"JWT_AUDIENCE": "any"}, ""),
        (KEY_SET, "JWT_AUDIENCE"),
        (SECRET | {"QUEEN_ALLOW_ANONYMOUS": "true"}, "remove one"),
        (SECRET | {"JWT_ENABLED": "true"}, ""),
        (SECRET | {"JWT_ENABLED": "false"}, "remove one"),
        ({"JWT_ENABLED": "true"}, "needs a key"),
        (SECRET | {"JWT_REQUIRE_SCOPE": "true"}, "JWT_SCOPE_CLAIM=queen"),
        (SECRET | {"JWT_REQUIRE_SCOPE": "true", "JWT_SCOPE_CLAIM": "queen"}, ""),
        (SECRET | {"JWT_SKIP_PATHS": "/metrics"}, "read-only token"),
    ],
)
def test_settings_that_would_open_a_node_by_mistake_are_refused(tmp_path, settings, remedy):
    """`--check` opens no port."""
    command = [os.environ["QUEEND"], "--check"]
    check = subprocess.run(command, env=settings, cwd=tmp_path, capture_output=True, text=True)
    assert (check.returncode != 0) == bool(remedy) and remedy in check.stdout + check.stderr


def test_only_the_probes_and_the_console_page_are_public(status):
    paths = json.loads((Path(__file__).parents[2] / "docs/openapi.json").read_text())["paths"]
    public = {
        path
        for path in paths
        for method in paths[path].keys() - {"head"}
        if status("", re.sub("{.*?}", "1", path), method=method.upper()) != 401
    }
    assert public == {"/", "/health", "/livez"}


def test_prometheus_metrics_need_an_unscoped_token_of_the_default_tenant(processes):
    node = Broker(processes, JWT_TENANT_CLAIM="tenant", **SECRET)
    default, other = "00000000-0000-0000-0000-000000000001", "0190aaaa-0000-7000-8000-000000000002"
    for claims, expected in [
        ({"tenant": default}, 200),
        ({"tenant": other}, 403),
        ({"tenant": default, "queen": {"queues": ["*"]}}, 403),
    ]:
        with closing(Connection(node.port, token("read-only", **claims))) as scraper:
            assert scraper.request("/metrics/prometheus")[0] == expected, claims


def configure(queue, mode="merge", **options):
    return "configure", {"queue": queue, "mode": mode, "options": options}


RETAINED = {"retentionEnabled": True, "retentionSeconds": 600, "completedRetentionSeconds": 600}


@pytest.mark.parametrize(
    "stored, mode, change, is_allowed",
    [
        (None, "merge", RETAINED, True),
        ({}, "merge", RETAINED, False),
        ({}, "merge", {"maxWaitTimeSeconds": 600}, False),
        ({}, "merge", {"encryptionEnabled": True}, True),
        (RETAINED, "merge", RETAINED | {"leaseTime": 5}, True),
        (RETAINED, "merge", {"retentionSeconds": 601}, True),
        (RETAINED, "merge", {"retentionSeconds": 0}, True),
        (RETAINED, "merge", {"retentionSeconds": 599}, False),
        (RETAINED, "merge", {"completedRetentionSeconds": 599}, False),
        (RETAINED, "create", {"retentionEnabled": True, "retentionSeconds": 1}, True),
        ({"encryptionEnabled": True}, "merge", {"encryptionEnabled": False}, False),
        ({"encryptionEnabled": True}, "replace", {}, False),
    ],
)
def test_only_an_admin_weakens_the_options_of_a_queue(status, stored, mode, change, is_allowed):
    admin, worker = token("admin", **CLAIMS), token("read-write", **CLAIMS)
    queue = f"options.{time.monotonic_ns()}"
    if stored is not None:
        assert status(admin, *configure(queue, **stored)) == 200
    request = configure(queue, mode, **change)
    for bearer, expected in (worker, 200 if is_allowed else 403), (admin, 200), (worker, 200):
        assert status(bearer, *request) == expected


def test_a_repeated_definition_does_not_shorten_an_operators_retention(status):
    definition = configure("defined", "define", **RETAINED)
    assert status(token("read-write", **CLAIMS), *definition) == 200
    assert status(token("admin", **CLAIMS), *configure("defined", retentionSeconds=900)) == 200
    assert status(token("read-write", **CLAIMS), *definition) == 200


def test_the_rules_for_requests_start_at_level_11(processes):
    node = broker_at_level_10(processes, **SECRET)
    node.push("q", [1])
    node.pop("q", consumerGroup="g", subscriptionMode="all")
    writer = token("read-write")

    def statuses(seconds):
        for bearer, request in [
            (token("read-only", exp=None), ["resources/queues"]),
            (token("read-only", queen={"queues": ["q"]}), ["kv/payroll/ada"]),
            (writer, ["consumer-groups/g/queues/q/seek", {"toEnd": True}]),
            (writer, ["consumer-groups/g/queues/q/partitions/q/seek", {"toEnd": True}]),
            (
                writer,
                ["consumer-groups/g/subscription", {"subscriptionTimestamp": 1_700_000_000_000}],
            ),
            (writer, configure("q", retentionEnabled=True, retentionSeconds=seconds)),
        ]:
            with closing(Connection(node.port, bearer)) as connection:
                yield connection.request(*request)[0]

    assert list(statuses(600)) == [200] * 6
    node.api("admin/format", {"level": 11})
    assert list(statuses(60)) == [401] + [403] * 5


def test_markers_need_their_namespace_below_level_11(processes):
    node = broker_at_level_10(processes, **SECRET)
    worker = token("read-write", queen={"queues": ["a"], "groups": ["g"], "kv": ["x"]})
    read = {"operations": [{"op": "get", "ns": "queen-once", "key": "g/key"}]}
    with closing(Connection(node.port, worker)) as connection:
        assert connection.request("kv", read)[0] == 403
        node.api("admin/format", {"level": 11})
        assert connection.request("kv", read)[0] == 200


def test_markers_follow_their_group_and_claims_their_namespace(status):
    worker = token("read-write", queen={"groups": ["a/b", "g"], "kv": ["own"]}, **CLAIMS)
    for ns, allowed, denied in [
        ("queen-once", "g/key", "other/key"),
        ("queen-once", "a%2Fb/key", "a/b/key"),
        ("queen-once", "g/", "g"),
        ("queen-claims", "own/key", "foreign/key"),
    ]:
        for key, expected in (allowed, 200), (denied, 403):
            for operation in [
                {"op": "put", "key": key, "value": True, "ttlSeconds": 60},
                {"op": "getMany", "keys": [allowed, key]},
                {"op": "getPrefix", "prefix": key},
            ]:
                body = {"operations": [operation | {"ns": ns}]}
                assert status(worker, "kv", body) == expected, body


def requests_naming(name):
    """Each names one queue, group or namespace `name`, and otherwise only `in.a`."""
    item = {"queue": name, "payload": 1}
    put = {"op": "put", "ns": name, "key": "k", "value": 1, "forever": True}
    timer = {"op": "schedule", "queue": name, "timerKey": "k", "delayMs": 60_000, "data": 1}
    return [
        ("configure", {"queue": name, "options": {}}),
        ("push", {"items": [{**item, "queue": "in.a"}, item]}),
        ("kv", {"operations": [put]}),
        ("timers", {"operations": [timer]}),
        ("transaction", {"operations": [{"type": "push", "items": [item]}]}),
        ("transaction", {"kv": [put]}),
        ("transaction", {"timers": [timer]}),
        ("fetch", {"entries": [{"queue": name, "partition": "Default", "offset": 0}]}),
        ("resources/kv/list", {"namespace": name}),
        ("kv/watch", {"ns": name, "key": "k", "timeoutMs": 0}),
        (f"pop/queue/{name}?consumerGroup=in.a", None),
        (f"pop/queue/in.a?consumerGroup={name}", None),
        (f"consumer-groups/{name}/queues/in.a/seek", {"toEnd": True}),
        (f"consumer-groups/in.a/queues/{name}/pause", {"paused": False}),
        ("dlq/replay", {"queue": "in.a", "consumerGroup": name}),
        (f"dlq?queue={name}", None),
        (f"messages?queue={name}", None),
        (f"resources/queues/{name}", None),
        (f"timers/{name}", None),
        (f"kv/{name}/k", None),
    ]


def test_a_scope_admits_only_the_names_that_match(status):
    scope = dict.fromkeys(["queues", "groups", "kv"], ["in.*", "exact"])
    scoped = token("admin", queen=scope, **CLAIMS)
    for request in requests_naming("in.a") + requests_naming("exact"):
        assert status(scoped, *request) < 300, request
    for request in requests_naming("bin.a") + requests_naming("exactly"):
        assert status(scoped, *request) == 403, request
    for path in "pop/queue/in.a", "pop?namespace=in&consumerGroup=in.a", "status", "events":
        assert status(scoped, path) == 403, path
    assert status(scoped, "locks", {"operations": [{"op": "get", "name": "in.a"}]}) == 403


@pytest.fixture(scope="module")
def scoped():
    """A scoped connection, and a leased message of each queue and group. Each has a dead letter."""
    with Processes(in_memory=True) as processes:
        node, leased = Broker(processes, JWT_SECRET=JWT_SECRET), {}
        for queue in "visible", "hidden":
            node.push(queue, [1, 2])
            node.kv("put", queue, "visible", value=1, forever=True)
            timer = {"op": "schedule", "queue": queue, "timerKey": "visible", "delayMs": 10**9}
            node.api("timers", {"operations": [timer | {"payload": 1}]})
            for group in "visible", "hidden":
                query = {"consumerGroup": group, "subscriptionMode": "all", "batch": 1}
                node.api("ack", node.pop(queue, **query)[0] | {"status": "dlq"})
                leased[queue, group] = node.pop(queue, **query, leaseSeconds=3600)[0]
        scope = dict.fromkeys(["queues", "groups", "kv"], ["visible"])
        with closing(Connection(node.port, token("admin", queen=scope))) as connection:
            yield node, connection, leased


def test_lists_leave_out_names_outside_the_scope(scoped):
    node, connection, leased = scoped
    message = "messages/{partitionId}/{transactionId}".format(**leased["visible", "visible"])
    for path in [
        "resources/queues",
        "resources/queues?stats=cached",
        "resources/queues?limit=10",
        "resources/partitions",
        "resources/namespaces",
        "resources/kv/namespaces",
        "consumer-groups",
        "consumer-groups?limit=10",
        "consumer-groups/visible",
        "consumer-groups/lagging?minLagSeconds=0",
        "dlq",
        "messages",
        "timers",
        "entities/visible",
        message,
    ]:
        unscoped, listed = str(node.request("GET", path)), str(connection.request(path))
        assert "hidden" in unscoped and "visible" in listed and "hidden" not in listed, path


def test_an_id_is_checked_against_its_queue_and_group(scoped):
    node, connection, leased = scoped
    letters = {(row["queue"], row["consumerGroup"]): row for row in node.api("dlq")["messages"]}
    for names, message in leased.items():
        requests = [
            (f"lease/{message['leaseId']}/extend", {"seconds": 3600}),
            (f"dlq/{letters[names]['id']}/replay", {}),
            ("ack", message | {"status": "completed"}),
        ]
        if names[0] == "hidden":
            requests += [
                ("messages/{partitionId}/{transactionId}".format(**message), None),
                ("traces/{partitionId}/{transactionId}".format(**message), None),
                ("traces", {key: message[key] for key in ("transactionId", "partitionId", "data")}),
                ("transaction", {"operations": [message | {"type": "ack"}]}),
            ]
        for request in requests:
            assert connection.request(*request)[0] == (403 if "hidden" in names else 200), request
    for path in "consumer-groups/visible", "dlq?queue=visible":
        assert connection.request(path, method="DELETE")[0] == 403, path


def test_a_browser_passes_only_from_its_own_or_a_listed_origin(status):
    for header, allowed, denied in [
        ("Origin", "https://listed.test", "https://other.test"),
        ("Sec-Fetch-Site", "same-origin", "same-site"),
    ]:
        for value, expected in (allowed, 200), (denied, 403):
            assert status(token("admin", **CLAIMS), headers={header: value}) == expected, value
