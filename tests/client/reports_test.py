"""Notes, warnings and tables that queenctl prints only for some responses."""

import pytest

GROUP = [{"name": "g", "queueName": "q"}]
STORED = {"partitions": [{"name": "p"}]}
NOT_FOUND = 404, {"error": "absent", "code": "not_found"}, {}
ENCRYPTED = {"all": True}
WAITING = {"groups": [{"consumerGroup": "g", "status": "waiting"}, {"status": "running"}]}
STATUS = {"format": 1, "updatedAt": "2100-01-01T00:00:00Z", "oldestAgeSeconds": 0}
SAMPLE = {"metrics": {"cpu": {"user_us": {"avg": 100}, "system_us": {"avg": 50}}}}
RATE = {"messages": 2, "perMs": 1500, "burst": 3}


def retention(enabled, seconds):
    return {"options": {"retentionEnabled": enabled, "completedRetentionSeconds": seconds}}


def result(**fields):
    return {"results": [fields]}


def finding(**fields):
    return {"needs": [{"level": "today", "title": "T", **fields}], "complete": True}


# The command, its responses, its exit code, and text that it prints. With "!", it must not.
CASES = [
    ("queue configure q", [retention(False, 1)], 0, "has no effect"),
    ("queue configure q", [retention(True, 1)], 0, "!has no effect"),
    ("queue configure q", [retention(False, 0)], 0, "!has no effect"),
    ("queue configure q", [retention(False, 1) | {"warnings": []}], 0, "!has no effect"),
    ("queue describe q", [{"options": {"leaseTime": 7}}], 0, "leaseTime 7"),
    ("queue delete q", [NOT_FOUND], 4, "not found"),
    ("queue delete q", [{}], 1, "pass --yes"),
    ("queue purge q", [{}], 0, "has no messages"),
    ("queue purge q", [STORED | retention(True, 0), [], {"skipped": 1}], 1, "for __QUEUE_MODE__."),
    ("queue purge q", [STORED | retention(False, 1), [], {}], 1, "pops without a group"),
    ("queue purge q --yes", [STORED, [], {}, {}], 0, "Workers will still receive"),
    ("queue purge q --yes", [STORED, [], {}, {}], 0, 'purged "q" only for pops without a group'),
    ("queue purge q", [STORED | retention(True, 1), GROUP, {}], 1, "pass --yes"),
    ("partition describe q p", [STORED, GROUP, {}], 0, "g up to date"),
    ("partition describe q x", [STORED, {}], 1, 'has no partition "x"'),
    ("status q --partitions", [STORED | {"partitionsTruncated": True}], 0, "more partitions"),
    ("status q --partitions", [STORED], 0, "!more partitions"),
    ("status q", [STORED], 0, "!LAST ACTIVITY"),
    (
        "analytics system",
        [{"replicas": [{"hostname": "h", "timeSeries": [{}, SAMPLE]}]}],
        0,
        "h - 1.5",
    ),
    ("cg describe g", [{}, GROUP], 0, "QUEUE PARTITION"),
    ("cg describe g", [{"q": {"partitions": [{"partition": "p", "offsetLag": 3}]}}], 0, "q p 3"),
    ("cg lag", [[]], 0, "use --min-seconds 0"),
    ("cg lag --min-seconds 5", [[]], 0, "!use --min-seconds 0"),
    ("cg lag", [[{"time_lag_seconds": 3605}]], 0, " 1h "),
    ("cg seek g q --to end --dry-run", [GROUP, {"again": 1, "skipped": 2}], 0, "1 message is"),
    ("cg seek g q --to beginning", [GROUP, {}], 0, "to the beginning"),
    ("cg delete x --yes", [GROUP], 4, "not found"),
    ("replay --to now", [], 1, "specify a queue"),
    ("replay --to now --cg x", [GROUP], 4, "not found"),
    ("cg flow g q", [{"flow": {"perKey": {"rate": RATE}}}], 0, "key 2 per 1500ms, burst 3"),
    ("cg flow g q", [{"flow": {}, "keys": [{"waiting": 9, "approximate": True}]}], 0, "~9"),
    ("messages delete p t --yes", [NOT_FOUND], 4, "has no dead letters"),
    ("messages list", [{"pagination": {"limit": 100}}], 0, "!at most"),
    ("messages list", [{}], 0, "!at most"),
    ("messages get p t", [{"consumerGroups": [{"name": "g", "consumed": True}]}], 0, "g yes"),
    ("job status q ''", [], 1, "must not be empty"),
    ("job status q j", [NOT_FOUND], 4, "absent"),
    ("job status q j", [(404, {"code": "no_such_route"}, {})], 2, "may be older"),
    ("job status q j", [{"error": "delivery limit"}], 0, "lease expired deliveryLimit times"),
    ("job status q j", [WAITING, {"partitions": [{"state": "ready"}]}], 0, "!held back"),
    ("job status q j", [WAITING, (403, {"error": "denied"}, {})], 0, "waits for g: denied"),
    ("job list q --limit 1", [{"jobs": [{}], "nextAfter": "j"}], 0, "--after=j"),
    ("job cancel q a b", [{"cancelled": 0}], 4, "no selected job is unfinished"),
    ("job retry q a", [{"retried": 0}], 4, "in a backoff"),
    ("job retry q a --dead", [{"retried": 0, "remaining": 0}], 4, "!some dead jobs remain"),
    ("timers schedule q k --data 1 --in 1s --at now", [result(ok=True)], 0, "--at is ignored"),
    ("timers schedule q k --data {", [], 1, "not valid JSON"),
    ("timers cancel q k", [{"status": "absent"}], 4, "has no timer"),
    ("timers get q k", [{"found": True, "payload": "NQ=="}], 0, "Message 5"),
    ("locks acquire a", [], 1, "--ttl is required"),
    ("locks get a", [result(held=True, holders=[{"slot": 1, "owner": "me"}])], 0, "1 me"),
    ("locks get a", [{}], 2, "no result"),
    ("kv get n k", [{}], 2, "no result"),
    ("encryption status", [ENCRYPTED, {}, NOT_FOUND], 0, "older than 0.11.0"),
    ("encryption status", [ENCRYPTED, {"unidentified": {"timers": 1}}], 1, "unidentified data"),
    (
        "encryption status",
        [ENCRYPTED, {"keys": [{"role": "own", "inUse": True}, {"id": "k"}], "plaintext": {}}, {}],
        0,
        "KEY ROLE",
    ),
    ("cluster members", [{"groups": [{"group": 7, "members": [{"id": 2}]}]}], 0, "7 2"),
    ("cluster promote 1x", [], 1, "positive integer"),
    (
        "cluster add 4 r h",
        [{"membership": {"members": [{"nodeId": 1, "raft": "o"}, {"nodeId": 4, "raft": "r"}]}}],
        0,
        "!overrides",
    ),
    ("actors list", [{"nextAfter": "a"}], 0, '--after "a"'),
    ("backup /backups/a", [{"warning": "same disk"}], 0, "same disk"),
    ("restore a", [], 1, "--dir is required"),
    ("needs", [finding(rule="unread", count=1)], 0, "T, 1 message "),
    ("needs", [finding(count=2)], 0, "!2 messages"),
    ("needs", [finding() | {"total": 2}], 0, "the 1 most severe of 2"),
    ("needs", [finding() | {"total": 1}], 0, "!most severe"),
    ("events --kind x", [{}], 0, "unknown event kind"),
    ("events --kind moved", [{}], 0, "!unknown event kind"),
    ("events --kind x", [{"events": [{}]}], 0, "!unknown event kind"),
    ("ping --timeout 1h", [{"status": "starting"}], 2, "is starting"),
    ("ping --timeout 1h", [b"ok"], 0, "healthy unknown"),
    ("completion csh", [], 1, "unsupported shell"),
    ("cg list", [(400, {"error": "e", "detail": "d", "code": "c"}, {})], 1, "queenctl: d (c)"),
    ("cg list", [(409, {}, {})], 2, "returned HTTP 409"),
    ("outbox status " + "a" * 65, [], 1, "1 to 64"),
    ("outbox status " + "a._-" * 16, [result()], 1, "has no status"),
    ("outbox status o", [{}], 2, "no result"),
    ("outbox status o", [result(value=STATUS | {"format": 2})], 2, "unknown format"),
    ("outbox status o", [result(value={"format": 1})], 2, "unknown format"),
    ("outbox status o --max-age 0", [result(value=STATUS), {}], 0, "!has waited"),
]


@pytest.mark.parametrize("command, responses, code, text", CASES, ids=[c[0] for c in CASES])
def test_a_report_follows_the_response(scripted, command, responses, code, text):
    printed = scripted(f"{command} -o table", *responses, code=code)
    output = " ".join((printed.stdout + printed.stderr).split()) + " "
    assert (text.removeprefix("!") in output) != text.startswith("!"), output


SUGGESTIONS = {
    "GET consumer-groups/lagging?minLagSeconds=5": "cg lag --min-seconds=5",
    "GET consumer-groups/a%20b": "cg describe 'a b'",
    "DELETE consumer-groups/g/queues/q": "cg delete g --queue=q",
    "GET consumer-groups/g/queues/q/flow": "cg flow g q",
    "GET resources/queues/q/depth?group=g": "queue depth q --group=g",
    "GET resources/partitions?queue=q": "partition list q",
    "GET dlq?queue=q&signature=s": "dlq list --queue=q --signature=s",
    "GET messages?partition=p&status=s": "messages list --partition=p --status=s",
    "GET jobs/q?status=dead&consumerGroup=g": "job list q --status=dead --cg=g",
    "POST timers/q/-k": "timers fire q -- -k",
    "DELETE timers/q/k": "timers cancel q k",
    "GET events?queue=q&kind=k": "events --queue=q --kind=k",
}


def test_each_route_of_an_alert_becomes_its_command(scripted):
    routes = map(str.split, SUGGESTIONS)
    actions = [{"method": method, "path": f"/api/v1/{path}"} for method, path in routes]
    lines = scripted("needs -o table", finding(actions=actions)).stdout.splitlines()
    assert [line.partition("queenctl ")[2] for line in lines[2:-1]] == [*SUGGESTIONS.values()]
