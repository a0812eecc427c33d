"""Notes, warnings and tables that queenctl prints only for some responses."""

import pytest

GROUP = [{"name": "g", "queueName": "q"}]
STORED = {"partitions": [{"name": "p"}]}
NOT_FOUND = 404, {"error": "absent", "code": "not_found"}, {}
ENCRYPTED = {"all": True}
WAITING = {"groups": [{"consumerGroup": "g", "status": "waiting"}, {"status": "running"}]}
STATUS = {"format": 1, "updatedAt": "2100-01-01T00:00:00Z", "oldestAgeSeconds": 0}
SAMPLE = {"metrics": {"cpu": {"user_us": {"avg": 100}, "system_us": {"avg": 50}}}}
LETTER = {"id": "d", "queue": "q", "partition": "p", "offset": 1, "consumerGroup": "g"}
LETTERS = {"messages": [LETTER | {"transactionId": "t"}], "total": 1}
TOTALS = {"totals": {"total": 3, "deadLetter": 1}, "partitionCount": 2}
RUN = {"value": {"format": 1, "uid": "u", "status": "running"}}
FAILED_RUNS = {"rows": [{"key": "failed/r", "value": {"error": {"message": "no"}}}]}
RATE = {"messages": 2, "perMs": 1500, "burst": 3}


def retention(enabled, seconds):
    return {"options": {"retentionEnabled": enabled, "completedRetentionSeconds": seconds}}


def result(**fields):
    return {"results": [fields]}


def finding(**fields):
    return {"needs": [{"level": "today", "title": "T", **fields}], "complete": True}


# The command, its responses, its exit code, and text that it prints. With "!", it must not.
CASES = [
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
    ("messages list", [{}], 0, "!at most"),
    ("messages get p t", [{"consumerGroups": [{"name": "g", "consumed": True}]}], 0, "g yes"),
    ("job status q ''", [], 1, "must not be empty"),
    ("job status q j", [NOT_FOUND], 4, "absent"),
    ("job status q j", [(404, {"code": "no_such_route"}, {})], 2, "may be older"),
    ("job status q j", [{"error": "delivery limit"}], 0, "lease expired deliveryLimit times"),
    ("job status q j", [WAITING, {"partitions": [{"state": "ready"}]}], 0, "!held back"),
    ("job status q j", [WAITING, (403, {"error": "denied"}, {})], 0, "waits for g: denied"),
    ("job list q --limit 1", [{"jobs": [{}], "nextAfter": "j"}], 0, "--after=j"),
    ("job cancel q a b", [{}, {}, {"cancelled": 0}], 4, "no selected job is unfinished"),
    ("job cancel q a", [{"every": 1000}, {"status": "cancelled"}], 0, "is a recurring timer"),
    ("job cancel q a b", [{}, {"cron": "@daily"}, {"cancelled": 2}], 0, '"b" is a recurring'),
    ("job cancel q a", [{"every": None, "cron": None}, {"status": "cancelled"}], 0, "!recurring"),
    ("job retry q a", [{"retried": 0}], 4, "in a backoff"),
    ("job retry q a --dead", [{"retried": 0, "remaining": 0}], 4, "!some dead jobs remain"),
    ("timers schedule q k --data {", [], 1, "not valid JSON"),
    ("timers cancel q k", [{"status": "absent"}], 4, "has no timer"),
    ("timers get q k", [{"found": True, "payload": "NQ=="}], 0, "Message 5"),
    ("locks acquire a", [], 1, "--ttl is required"),
    ("locks get a", [result(held=True, holders=[{"slot": 1, "owner": "me"}])], 0, "1 me"),
    ("locks get a", [{}], 2, "no result"),
    ("kv get n k", [{}], 2, "no result"),
    ("encryption status", [ENCRYPTED, {"unidentified": {"timers": 1}}], 1, "unidentified data"),
    (
        "encryption status",
        [ENCRYPTED, {"keys": [{"role": "own", "inUse": True}, {"id": "k"}], "plaintext": {}}, {}],
        0,
        "KEY ROLE",
    ),
    ("cluster members", [{"membership": {"members": [{"nodeId": 7, "voter": True}]}}], 0, "7 yes"),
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
    ("pop q --wait=maybe", [], 1, "--wait must be true or false"),
    ("pop q -n -1", [], 1, "--limit must be a non-negative integer"),
    ("pop q --zzzzzz", [], 1, "unknown flag --zzzzzz. Run 'queenctl pop --help' for usage."),
    ("queue remove", [], 1, 'unknown command "queue remove". Did you mean "delete"?'),
    ("pop \udcff", [], 1, "must be valid UTF-8"),
    ("pop q --server ftp://127.0.0.1", [], 1, "(from --server, $QUEEN_SERVER or the context)"),
    ("ack t --partition-id p --failed", [[{"success": True}]], 0, "marked 1 message as failed "),
    ("ack t --partition-id p", [[{"success": True, "dlq": True}]], 0, "message, 1 dead-lettered"),
    ("push q --data 1 --dry-run", [], 0, 'would push 1 message to "q"'),
    ("queue delete q --dry-run", [TOTALS], 0, "2 partitions, 1 dead letter "),
    (
        "dlq retry t --limit 1 --dry-run --deliver-to all",
        [LETTERS, GROUP],
        0,
        "No other group reads",
    ),
    ("job cancel q --all --status running --partition p", [], 1, '"running" and partition "p".'),
    ("workflow dismiss w --all", [{}, FAILED_RUNS], 1, "this dismisses 1 run of w."),
    ("ack t", [], 1, "with --partition-id"),
    ("tx", [], 1, "-f is required"),
    ("apply", [], 1, "-f is required"),
    ("apply -f /absent", [], 1, "cannot read /absent"),
    ("token create --sub s --role admin --claim =a", [], 1, "--claim must be name=value"),
    ("work q --token t --token-file f", [], 1, "exclude each other"),
    ("cg list", [(404, {}, {})], 2, "may be older"),
    ("dlq list", [{"messages": [{}], "total": 2}], 0, "showing 1 of 2"),
    ("dlq describe x --limit 1", [{}], 1, 'dead letter "x" not found'),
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


SERVER = "! server: URL\n"
PREVIEW = "q/p offset 1 cg g transaction t\nrows=1 partitions=1"
INDEX = ["open/5/a"] * 3 + ["blocked/a"] * 2 + ["failed/a"]
STORED_KINDS = dict(messages=1, deadLetters=2, timers=3, values=4, replies=5, traces=6, texts=7)
ABSENT_KEY = result(applied=False, reason="absent")
# The command, its responses, its exit code, and all of its lines. "!" marks those on stderr.
TRANSCRIPTS = [
    ("cg pause g q", [{}], 0, 'paused "g" on "q"'),
    ("cg resume g q", [{}], 0, 'resumed "g" on "q"'),
    ("cg delete g --yes", [GROUP, {}], 0, SERVER + 'deleted "g"'),
    ("cg seek g q --to end", [GROUP, {}], 0, SERVER + 'moved g on "q" to the end'),
    (
        "partition seek q p --cg g --to 2020-01-01",
        [GROUP, {"skipped": 0}, {}],
        0,
        SERVER + 'moved g on "q", partition "p" to 2020-01-01T00:00:00.000000Z',
    ),
    (
        "cg list --no-headers",
        [[{"queueMissing": True}, {}]],
        0,
        "- - - - -\n- - - - -\n! the list includes 1 subscription whose queue does not exist; "
        "-o json marks each with queueMissing",
    ),
    ("cg flow g q --clear", [{}, {}], 0, SERVER + '"g" on "q" has no flow policy'),
    ("queue delete q --yes", [TOTALS, {}], 0, SERVER + 'deleted "q"'),
    ("queue purge q --yes", [STORED, GROUP, {}, {}], 0, SERVER + 'purged "q"'),
    ("messages delete p t --yes", [{}], 0, SERVER + 'deleted "t"'),
    ("dlq list", [{}], 4, ""),
    ("dlq kinds", [{}], 4, ""),
    ("dlq drain --limit 1 --dry-run", [LETTERS], 0, f"{SERVER}[dry-run] delete {PREVIEW}"),
    ("job cancel q j", [{}, {"status": "cancelled"}], 0, SERVER + 'job "j" is cancelled'),
    ("timers fire q k", [{"ok": True, "status": "fired"}], 0, 'fired "k" of "q"'),
    ("kv get n k -o jsonpath=found", [result(found=False)], 4, 'false\n! key "k" not found'),
    ("kv delete n k -o jsonpath=reason", [ABSENT_KEY], 4, SERVER + "absent\n! not applied: absent"),
    ("lease extend l", [{"success": True, "expiresAt": "T"}], 0, "extended until T"),
    ("actors passivate a", [{}], 0, "passivated a"),
    ("archive base", [{"node": 2}], 0, "node 2 takes a base"),
    (
        "encryption enable",
        [{}],
        0,
        SERVER + "encryption enabled for all data\n! names, ids and the "
        "filters of consumer groups are never encrypted (docs/encryption.md)",
    ),
    (
        "encryption status",
        [
            ENCRYPTED | {"rewrite": {"done": False, "rewritten": 7}},
            {"node": 9, "plaintext": STORED_KINDS},
        ],
        1,
        "Node 9\nAll data yes\nRewrite done no\nRewritten 7\n\n"
        "KEY ROLE MESSAGES DEAD TIMERS VALUES REPLIES TRACES TEXTS\n- plaintext 1 2 3 4 5 6 7\n"
        "! plaintext data remains",
    ),
    ("whoami", [{"user": "u", "role": "r"}], 0, "Server URL\nUser u\nRole r\nScope -\nExpires -"),
    (
        "needs",
        [{"checks": 3, "complete": True}],
        0,
        "No problems found.\nRan 3 checks on all nodes.",
    ),
    ("status", [(400, {"error": "a bad_option", "code": "bad_option"}, {})], 1, "! a bad_option"),
    ("workflow cancel w r", [RUN, {"success": True}], 0, SERVER + 'run "r": cancel requested'),
    ("workflow start w r", [{}, {"success": True}], 0, 'run "r": started'),
    ("workflow dismiss w --all --dry-run", [{}, FAILED_RUNS], 0, "RUN RESULT ERROR\nr selected no"),
    (
        "workflow list",
        [
            {"queues": [{"name": "wf.w"}]},
            {"rows": [{"key": key, "value": {}} for key in INDEX]},
            {},
        ],
        0,
        'WORKFLOW OPEN BLOCKED STALLED FAILED OPEN BY VERSION\nw 3 2 0 1 {"5":3}',
    ),
]


@pytest.mark.parametrize(
    "command, responses, code, text", TRANSCRIPTS, ids=[c[0] for c in TRANSCRIPTS]
)
def test_a_command_prints_its_outcome_and_nothing_else(scripted, command, responses, code, text):
    printed = scripted(
        command if " -o " in command else f"{command} -o table", *responses, code=code
    )
    lines = text.replace("URL", scripted.url).splitlines()
    notes = ["queenctl:" + line[1:] for line in lines if line.startswith("!")]
    output = [" ".join(line.split()) for line in printed.stdout.splitlines()]
    assert output == [line for line in lines if not line.startswith("!")]
    assert printed.stderr.splitlines() == notes


def test_an_alert_has_its_cause_and_commands_that_reach_the_same_broker(scripted, tmp_path):
    (tmp_path / "config").write_text("contexts: [{name: c}]")
    flags = f"--context=c --config={tmp_path}/config --insecure"
    replay = {"method": "POST", "path": "/api/v1/dlq/replay", "body": {"dryRun": True}}
    actions = [{"text": "A", "command": ["a", "b c"], "flag": "--all"}, {"text": "B", **replay}]
    alert = finding(why="W", group="g", count=2, since="2020-01-01T00:00:00Z", actions=actions)
    alert |= {"checkedAt": "2020-01-01T00:01:05Z", "checks": 3, "nodesMissing": [1, 2]}
    assert scripted(f"needs -o table --token secret {flags}", alert).stdout.splitlines() == [
        "TODAY  T, for 1m5s, 2 messages",
        "       W",
        f"       A:  queenctl a 'b c' --all {flags}",
        f"       B:  queenctl dlq redrive --dry-run {flags}",
        f"       Once the cause is fixed:  queenctl dlq redrive {flags}",
        "Ran 3 checks; results are incomplete: 1, 2 did not respond.",
    ]


def test_diagrams_escape_the_characters_of_their_syntax(scripted):
    topology = {"queues": [{"name": "\\#<&`"}]}
    assert r'label="\\#<&`"' in scripted("topology --diagram dot", topology).stdout
    assert r'("\#35;#60;#38;#96;")' in scripted("topology --diagram mermaid", topology).stdout


SUGGESTIONS = {
    "GET consumer-groups": "lag",
    "DELETE consumer-groups/g": "cg delete g",
    "GET resources/queues": "queue list",
    "GET resources/queues/q": "queue describe q",
    "GET analytics/dlq-signatures?queue=q": "dlq kinds --queue=q",
    "GET timers": "timers list",
    "GET timers/q": "timers list q",
    "GET raft/members": "cluster status",
    "GET system/raft/membership": "cluster members",
    "GET admin/groups": "actors groups",
    "GET admin/tree": "actors tree",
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
    "GET workers": "workers",
    "GET workers?queue=q&group=g": "workers q --cg=g",
    "GET events?queue=q&kind=k": "events --queue=q --kind=k",
}


def test_each_route_of_an_alert_becomes_its_command(scripted):
    routes = map(str.split, SUGGESTIONS)
    actions = [{"method": method, "path": f"/api/v1/{path}"} for method, path in routes]
    lines = scripted("needs -o table", finding(actions=actions)).stdout.splitlines()
    assert [line.partition("queenctl ")[2] for line in lines[2:-1]] == [*SUGGESTIONS.values()]
