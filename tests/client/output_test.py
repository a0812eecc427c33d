"""The output formats of queenctl, and the fields that its tables show."""

import pytest

ROWS = [{"name": "a", "n": 2}, {"name": "b", "n": 10}, {"name": "no", "n": 30, "x": {"y": [1]}}]
PATHS = {
    "[0].name": "a",
    "$[-1]['name']": "no",
    "[1:].n": "10 30",
    "[:-1].n": "2 10",
    "[-4].n": "",
    "[-4:9].n": "2 10 30",
    "[?( @.name < 'b' )].n": "2",
    "[0].*": "a 2",
    "..y[*]": "1",
    "[?(@.x)].n": "30",
    "[?(@.name=='b')].n": "10",
    "[?(@.n!=10)].n": "2 30",
    "[?(@.n<10)].n": "2",
    "[?(@.n<=10)].n": "2 10",
    "[?(@.n>10)].n": "30",
    "[?(@.n>=10)].n": "10 30",
    "range [:2]}{.name}{'\\t'}{end": "a\tb\t",
}
# A suffix on a field selects its value in the response, and the text that the table must show.
UNITS = {"s": (3700, "1h1m"), "json": ([1], "[1]"), "bool": (True, "yes")}
# command: (the list in the response, or None for a single object; fields in the order shown)
TABLES = {
    "cg list": ("", "name queueName totalLag maxTimeLag:s conflation:bool partitionCursors"),
    "cg lag": ("", "consumer_group queue_name partition_name offset_lag time_lag_seconds:s state"),
    "queue list": (
        "queues",
        "name namespace task partitions messages.pending messages.processing messages.deadLetter "
        "messages.completed messages.total",
    ),
    "queue stats": ("queues", "name partitions pending processing completed deadLetter"),
    "queue depth q": (None, "queue group pending processing ready partitionsPending"),
    "partition list q": ("partitions", "partition id pending processing lagSeconds:s"),
    "namespace list": ("namespaces", "namespace queues partitions messages.total messages.pending"),
    "task list": ("tasks", "task queues partitions messages.total messages.pending"),
    "messages list": (
        "messages",
        "createdAt queue partition offset transactionId status partitionId payload:json",
    ),
    "dlq list": (
        "messages",
        "id queue partition offset consumerGroup retryCount failedAt errorMessage transactionId "
        "payload:json",
    ),
    "job list q": ("jobs", "name status attempts retryCount nextAttemptAt finishedAt worker error"),
    "timers list": ("rows", "deliverAt queue timerKey partition every cron attempts lastError"),
    "kv list n": ("rows", "key value:json version expiresAt updatedAt"),
    "traces by-message p t": ("traces", "createdAt consumerGroup eventType queue_name"),
    "events": ("events", "at kind who queue group node text"),
    "cluster members": ("membership.members", "nodeId voter:bool live lag raft http"),
    "metrics": (None, "uptime:s requests.total requests.rate messages.total messages.rate"),
}


def nest(target, path, value):
    *parents, name = path.split(".")
    for parent in parents:
        target = target.setdefault(parent, {})
    target[name] = value


@pytest.mark.parametrize("command", TABLES)
def test_a_table_shows_each_field_in_its_column(scripted, command):
    member, fields = TABLES[command]
    row, response, expected = {}, {}, []
    for field in fields.split():
        path, _, unit = field.partition(":")
        value, text = UNITS.get(unit, (path, path))
        nest(row, path, value)
        expected.append(text)
    if member:
        nest(response, member, [row])
    output = scripted(
        f"{command} -o wide --no-headers", row if member is None else response or [row]
    )
    if member is None:
        cells = [line.split()[-1] for line in output.stdout.splitlines()]
    else:
        cells = output.stdout.split()
    assert cells[: len(expected)] == expected


def test_jsonpath_selects_slices_and_filters(scripted):
    template = "|".join("{" + path + "}" for path in PATHS)
    output = scripted(f'cg list -o "jsonpath={template}"', ROWS).stdout
    assert dict(zip(PATHS, output.removesuffix("\n").split("|"))) == PATHS
    assert "without a matching" in scripted("cg list -o 'jsonpath={range .a}'", code=1).stderr


def test_yaml_quotes_reserved_words_and_raw_is_unchanged(scripted):
    expected = '- name: "no"\n  "n": 30\n  x:\n    "y":\n      - 1\n'
    assert scripted("cg list -o yaml", ROWS[2:]).stdout == expected
    assert scripted("cg list -o raw", b"[ 1.0 ]").stdout == "[ 1.0 ]\n"


def test_a_table_has_local_times_aligned_numbers_and_colored_states(scripted):
    job = {"name": "j", "status": "dead", "attempts": 2, "nextAttemptAt": "2020-01-01T00:00:00Z"}
    result = scripted("job list q -o table --color", {"jobs": [job]}, TZ="JST-9")
    assert result.stdout.splitlines() == [
        "NAME  STATUS  ATTEMPTS  RETRIES  NEXT ATTEMPT              ERROR",
        "j     \x1b[31mdead  \x1b[0m         2        -  2020-01-01T09:00:00+0900  -",
    ]


def test_quiet_hides_outcomes_and_notes_but_not_warnings(scripted):
    response = 200, {"warnings": ["careful"]}, {"Queen-Ignored": "ttl"}
    result = scripted("cluster format 3 --quiet", response)
    assert result.stdout == ""
    assert result.stderr == "queenctl: the broker ignored unknown fields: ttl\nqueenctl: careful\n"


@pytest.mark.parametrize(
    "command, names",
    [
        ("queue list --namespace n --task t", "a d e"),
        ("queue list --task t --offset 1 --limit 2", "b d"),
        ("lag --min-seconds 2", "e d c"),
    ],
)
def test_lists_are_filtered_and_sorted(scripted, command, names):
    rows = [
        {"name": name, "namespace": namespace, "task": task, "maxTimeLag": lag}
        for lag, (name, namespace, task) in enumerate(["ant", "bot", "cno", "dnt", "ent"])
    ]
    response = {"queues": rows} if command.startswith("queue") else rows
    assert scripted(f"{command} -o jsonpath=[*].name", response).stdout == names + "\n"
