"""The output formats of queenctl, and the fields that its tables show."""

import json
import re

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
COUNTS = """Messages={0}total, Pending={0}pending, Processing={0}processing,
    Completed={0}completed, Dead letters={0}deadLetter""".format
LABELS = """QUEUES=queues:n, PARTITIONS=partitions:n, MESSAGES=messages.total:n,
    PENDING=messages.pending:n"""
GROUPS = """[]: CG=name, QUEUE=queueName, MESSAGES=totalLag:n, LAG=maxTimeLag:s,
    CONFLATION=conflation:y, +PARTITIONS=partitionCursors:n, +SUBSCRIBED=subscriptionCreatedAt:t"""
ATTEMPTS = """STATUS=status:c, ATTEMPTS=attempts:n, RETRIES=retryCount:n,
    NEXT ATTEMPT=nextAttemptAt:t, +FINISHED=finishedAt:t, +WORKER=worker, ERROR=error"""
RATES = "PUSHED/S=pushPerSecond:n, POPPED/S=popPerSecond:n, ACKED/S=ackPerSecond:n"
LAGS = "AVG LAG MS=avgLagMs:n, MAX LAG MS=maxLagMs:n"
# command | route: its sections, separated by ";". A section has its location in the response, a
# heading if it prints one, and its columns as TITLE=field:type (see `sample`). Lists have their
# titles in capitals. "+" marks a column of `-o wide`, and (text) a cell that is not a field.
TABLES = {
    "queue list | resources/queues": """queues[]: NAME=name, NAMESPACE=namespace, TASK=task,
        PARTITIONS=partitions:n, PENDING=messages.pending:n, PROCESSING=messages.processing:n,
        DEAD=messages.deadLetter:n, +COMPLETED=messages.completed:n, +TOTAL=messages.total:n,
        +BYTES=retainedBytes:b, +STORED=storedBytes:b, +CREATED=createdAt:t""",
    "queue describe q | resources/queues/q": """: Name=name, Namespace=namespace, Task=task,
        Created=createdAt:t, Partitions=partitionCount, Pending=totals.pending,
        Processing=totals.processing, Completed=totals.completed, Dead letters=totals.deadLetter,
        Kept=retainedBytes:b, Stored=storedBytes:b; : OPTION=(ttl), VALUE=options.ttl""",
    "queue stats | status/queues": """queues[]: NAME=name, PARTITIONS=partitions:n,
        PENDING=pending:n, PROCESSING=processing:n, COMPLETED=completed:n, DEAD=deadLetter:n""",
    "queue depth q | resources/queues/q/depth": """: Queue=queue, Group=group, Pending=pending,
        Processing=processing, Ready=ready, Partitions pending=partitionsPending,
        Partitions ready=partitionsReady, Unread=unread, Conflation=conflation:y""",
    "partition list q | resources/partitions": """partitions[]: PARTITION=partition, ID=id,
        PENDING=pending:n, PROCESSING=processing:n, LAG=lagSeconds:s""",
    "namespace list | resources/namespaces": f"namespaces[]: NAMESPACE=namespace, {LABELS}",
    "task list | resources/tasks": f"tasks[]: TASK=task, {LABELS}",
    "cg list | consumer-groups": GROUPS,
    "cg lag | consumer-groups/lagging": """[]: CG=consumer_group, QUEUE=queue_name,
        PARTITION=partition_name, MESSAGES=offset_lag:n, LAG=time_lag_seconds:s, STATE=state:c,
        WORKER=worker, +OLDEST=oldest_unconsumed_at:t""",
    "cg describe g | consumer-groups/g": """q.partitions[]: QUEUE=(q), PARTITION=partition,
        MESSAGES=offsetLag:n, LAG=timeLagSeconds:s, STATE=state:c, UNTIL=until:t, WORKER=worker,
        +ATTEMPTS=attempts:n, +LEASE=workerId, +LAST ERROR=lastError""",
    "cg flow g q | consumer-groups/g/queues/q/flow": """: Group=consumerGroup, Queue=queueName,
        Concurrency=flow.concurrency, Rate=(-), Key separator=flow.keySeparator,
        Concurrency per key=flow.perKey.concurrency, Rate per key=(-), Leased=leased,
        Held by=heldBy:c, Until=until:t;
        keys[]: KEY=key, LEASED=leased:n, WAITING=waiting:n, HELD BY=heldBy:c, UNTIL=until:t""",
    "messages list | messages": """messages[]: CREATED=createdAt:t, QUEUE=queue,
        PARTITION=partition, OFFSET=offset:n, TRANSACTION=transactionId, STATUS=status:c,
        +PARTITION ID=partitionId, PAYLOAD=payload:j""",
    "messages get p t | messages/p/t": """: Id=id, Transaction=transactionId, Queue=queue,
        Partition=partition, Created=createdAt:t, Status=status:c, Lease ends=leaseExpiresAt:t,
        Retries=retryCount, Error=errorMessage, Pushed by=producerSub, Headers=headers:j,
        Payload=payload:j;
        consumerGroups[]: CG=name, DONE=consumed:y, LEASE ENDS=leaseExpiresAt:t""",
    "traces by-message p t | traces/p/t": """traces[]: AT=createdAt:t, CG=consumerGroup,
        EVENT=eventType, QUEUE=queue_name, PARTITION=partition_name, TRANSACTION=transactionId,
        DATA=data:j""",
    "traces names | traces/names": """trace_names[]: NAME=trace_name, TRACES=trace_count:n,
        MESSAGES=message_count:n, LAST SEEN=last_seen:t""",
    "dlq list | dlq": """messages[]: ID=id, QUEUE=queue, PARTITION=partition, OFFSET=offset:n,
        CG=consumerGroup, RETRIES=retryCount:n, FAILED=failedAt:t, ERROR=errorMessage,
        +TRANSACTION=transactionId, +PAYLOAD=payload:j""",
    "dlq kinds | analytics/dlq-signatures": """signatures[]: LETTERS=n:n, QUEUE=queue,
        CG=group, NEWEST=newest:t, ERROR=text""",
    "job list q | jobs/q": f"jobs[]: NAME=name, {ATTEMPTS}",
    "job status q j | jobs/q/j": f""": Name=name, Status=status:c, Created=createdAt:t,
        Next attempt=nextAttemptAt:t, Error=error, +Headers=headers:j, Payload=data:j;
        groups[]: CG=consumerGroup, {ATTEMPTS}""",
    "job count q | jobs/q": """counts: Scheduled=scheduled, Waiting=waiting, Running=running,
        Retrying=retrying, Completed=completed, Dead=dead, Cancelled=cancelled, Skipped=skipped""",
    "timers list q | timers/q": """rows[]: DUE=deliverAt:t, QUEUE=queue, KEY=timerKey,
        PARTITION=partition, +EVERY=every:n, CRON=cron, ATTEMPTS=attempts:n,
        LAST ERROR=lastError""",
    "timers get q k | timers/q/k": """: Queue=queue, Key=timerKey, Partition=partition,
        Delivery=deliverAt:t, Transaction=txn, Every ms=every, Cron=cron, Time zone=timeZone,
        Run=run, Attempts=attempts, Last error=lastError, Message=payload:j""",
    "timers schedule q k --data 1 | timers": """results[]: Status=status,
        Delivery=deliverAt:t, Transaction=txn""",
    "timers count q | timers/q": ": Timers=count",
    "kv list n | resources/kv/list": """rows[]: KEY=key, VALUE=value:j, VERSION=version:n,
        EXPIRES=expiresAt:t, +UPDATED=updatedAt:t""",
    "kv get n k | kv": """results[]: Value=value:j, Version=version, Expires=expiresAt:t,
        Updated=updatedAt:t""",
    "kv put n k 1 | kv": """results[]: Applied=applied:y, Reason=reason, Value=value:j,
        Version=version, Expires=expiresAt:t""",
    "kv namespaces | resources/kv/namespaces": "namespaces[]: NAMESPACE=namespace, KEYS=keys:n",
    "locks acquire a --ttl 1 | locks": """results[]: Granted=acquired:y, Slot=slot,
        Token=token, Owner=owner, Guard=guard:j""",
    "locks get a | locks": """results[].holders[]: SLOT=slot:n, OWNER=owner, TOKEN=token:n,
        SINCE=since:t, EXPIRES=expiresAt:t""",
    "tx -f - | transaction": """results[]: INDEX=index:n, TYPE=type, QUEUE=queueName,
        TRANSACTION=transactionId, OFFSET=offset:n, KEY=key, VERSION=version:n, TIMER=timerKey""",
    "tx -f - --dry-run | transaction": """votes[]: VOTE=vote:c, KIND=kind, ACTOR=actor,
        REASON=reason""",
    "events | events": """events[]: AT=at:t, KIND=kind, WHO=who, QUEUE=queue, CG=group,
        NODE=node, WHAT=text""",
    "topology | topology": """groups[]: QUEUE=queue, CG=group, ACKED/S=ackedPerSecond:n,
        LAG=lag:n, WORKERS=workers:n, DEAD=deadLetters:n, WRITES TO=("")""",
    "workers | workers": """workers[]: QUEUE=queue, CG=group, WORKER=name, ADDRESS=address,
        LEASES=leases:n, ACKED/S=ackedPerSecond:n, FAILED=failed:n, OLDER SDK=olderSdk,
        LAST SEEN=lastSeenAt:t, +LAST ERROR=lastError""",
    "status | status": f""": Queues=queues, {COUNTS("messages.")}, Leases=leases.active,
        Failed acks=errors.ackFailed""",
    "status q --partitions | status/queues/q": f""": Queue=queue.name,
        Partitions=totals.partitions, Consumed=totals.consumed, {COUNTS("totals.messages.")};
        partitions[]: PARTITION=name, PENDING=messages.pending:n, PROCESSING=messages.processing:n,
        COMPLETED=messages.completed:n, KEPT=retainedBytes:b, LAST ACTIVITY=lastActivity:t""",
    "an overview | resources/overview": f""": Queues=queues, Partitions=partitions,
        Namespaces=namespaces, Tasks=tasks, {COUNTS("messages.")},
        In/s=throughput.ingestedPerSecond, Out/s=throughput.processedPerSecond,
        Oldest=lag.seconds:s""",
    "an queue-lag | analytics/queue-lag": """[]: TIME=bucketTime:t, QUEUE=queueName,
        POPS=popCount:n, AVG MS=avgLagMs:n, MAX MS=maxLagMs:n""",
    "an queue-ops | analytics/queue-ops": f"""series[]: TIME=bucket:t, QUEUE=queueName, {RATES},
        FAILED=ackFailed:n, {LAGS}, +EMPTY/S=emptyPerSecond:n, +WAITING=parkedCount:n""",
    "an queue-parked | analytics/queue-parked-replicas": """series[]: TIME=bucket:t,
        QUEUE=queueName, NODE=hostname, WAITING=parkedCount:n""",
    "an retention | analytics/retention": """series[]: TIME=bucket:t, RETENTION=retentionMsgs:n,
        COMPLETED=completedRetentionMsgs:n, EVICTED=evictionMsgs:n, TOTAL=totalMsgs:n""",
    "an worker | analytics/worker-metrics": f"""timeSeries[]: TIME=timestamp:t, {RATES},
        DEAD=dlqCount:n, {LAGS}""",
    "an system | analytics/system-metrics": """replicas[].timeSeries[]: NODE=(""),
        TIME=timestamp:t, CPU %=(0.0):n, MEMORY=metrics.memory.rss_bytes.last:b,
        DISK USED=metrics.disk.used_bytes.last:b, DISK=metrics.disk.total_bytes.last:b""",
    "cluster members | system/raft/membership": """membership.members[]: NODE=nodeId:n,
        VOTES=voter:y, LIVE=live, BEHIND=lag:n, RAFT=raft, HTTP=http""",
    "cluster status | raft/members": """members[]: NODE=nodeId:n, HOST=hostname, STATE=state:c,
        ROLE=role, ANSWERS=reachable:c, BEHIND=lagEntries:n, CPU %=host.cpuPct:n,
        MEMORY=host.rssBytes:b, DISK %=host.disk.usedPct:n, VERSION=version, +UP=uptimeSeconds:s,
        +HTTP=httpAddr""",
    "actors list | admin/actors": """actors[]: ID=id, KIND=kind, NAME=name, GROUP=group:n,
        MAILBOX=mailbox:n, STATE=state:c, ACTIVE=lastActiveAt:t""",
    "actors transactions | admin/transactions/recent": """transactions[]: AT=at:t,
        REQUEST=requestId, VERDICT=verdict, REASON=reason, TOOK US=tookUs:n,
        PARTICIPANTS=participants:n, +VOTES=votes:j""",
    "backup /b | admin/backups": ": Folder=to, Node=node, Size=bytes:b, Took ms=tookMs",
    "backup list | admin/backups/schedule": """backups[]: NAME=name, COMPLETE=complete:y,
        CREATED=at:t, NODE=node, SIZE=bytes:b, +VERSION=version, +CLUSTER=cluster, FOREIGN=foreign,
        ERROR=error""",
    "metrics | /metrics": """: Up for=uptime:s, Requests=requests.total,
        Requests/s=requests.rate, Messages=messages.total, Messages/s=messages.rate,
        Memory=memory.rss:b, CPU user %=cpu.user, CPU system %=cpu.system, Role=raft.role,
        Entries behind=raft.lag""",
    "entity e | entities/e": """: Entity=name;
        deadLetters[] Dead letters: FAILED=failedAt:t, QUEUE=queue, PARTITION=partition,
        GROUP=consumerGroup, RETRIES=retryCount:n, ERROR=errorMessage, +ID=id;
        backlog[] Backlog: QUEUE=queue, PARTITION=partition, GROUP=consumerGroup,
        PENDING=pending:n, STATE=state:c, UNTIL=until:t, DELIVERIES=deliveries:n, +WORKER=worker,
        LAST ERROR=lastError;
        keys[] Keys: NAMESPACE=namespace, KEY=key, UPDATED=updatedAt:t, VALUE=value:j;
        timers[] Timers: DUE=deliverAt:t, QUEUE=queue, KEY=timerKey, DATA=data:j,
        LAST ERROR=lastError;
        messages[] Messages: PUSHED=createdAt:t, QUEUE=queue, PARTITION=partition, STATUS=status:c,
        +TRANSACTION ID=transactionId, +TRACE ID=traceId, DATA=data:j""",
}
# Without these, some commands would report a failure instead of their table.
SUCCESS = {"success": True, "found": True, "ok": True, "held": True, "directory": "d"}


def sample(field, kind, number, is_wide):
    """A value that no other column has, and its text in a table five hours west of UTC."""
    time = f"2020-01-01T05:{number:02}:00.5Z"
    return {
        "": (field, field),
        "n": (number, str(number)),
        "s": (3600 + 60 * number, f"1h{number}m"),
        "b": (1500 * number, f"{1.5 * number}KB"),
        "t": (time, time if is_wide else f"2020-01-01T00:{number:02}:00-0500"),
        "j": ([field], f'["{field}"]'),
        "y": (True, "yes"),
        "c": (f"ok {field}", f"ok {field}"),
    }[kind]


def nest(target, path, value):
    """Sets a dotted path, in which "name[]" is a list of one object."""
    *parents, name = filter(None, path.split("."))
    for parent in parents:
        if parent.endswith("[]"):
            [target] = target.setdefault(parent[:-2], [dict(SUCCESS)])
        else:
            target = target.setdefault(parent, {})
    target[name] = value


def render(columns):
    """The lines of a section. Quantities are right-aligned, and states are colored."""

    def colored(text, kind):
        return f"\x1b[32m{text}\x1b[0m" if kind == "c" else text

    if not columns[0][0].isupper():
        width = max(len(title) for title, _, _ in columns)
        return [f"{title:{width}}  {colored(text, kind)}" for title, text, kind in columns]
    titles, cells = [], []
    for number, (title, text, kind) in enumerate(columns, 1):
        is_quantity = kind in ("n", "s", "b")
        width = max(len(title), len(text)) if is_quantity or number < len(columns) else 0
        align = str.rjust if is_quantity else str.ljust
        titles.append(align(title, width))
        cells.append(colored(align(text, width), kind))
    return ["  ".join(titles), "  ".join(cells)]


def response_and_table(layout, is_wide):
    response, sections = dict(SUCCESS), []
    for section in layout.split(";"):
        location, heading, fields = re.fullmatch(
            r"\s*(\S*) ?([\w ]*): (.*)", section, re.S
        ).groups()
        columns = []
        for number, column in enumerate(fields.split(","), 1):
            mark, title, field, kind = re.fullmatch(r"\s*(\+?)(.+)=([^:]+):?(.?)", column).groups()
            value, text = sample(field, kind, number, is_wide)
            if field.startswith("("):
                text = field[1:-1]
            else:
                nest(response, f"{location}.{field}", value)
            if is_wide or not mark:
                columns.append((title, text, kind))
        sections.append("\n".join([heading] * bool(heading) + render(columns)) + "\n")
    return response.get("", response), "\n".join(sections)


@pytest.mark.parametrize("case", TABLES)
def test_a_table_shows_each_field_in_its_column(scripted, case):
    (command, route), layout = case.split(" | "), TABLES[case]
    for form in ("table", "wide") if "+" in layout else ("table",):
        response, table = response_and_table(layout, form == "wide")
        result = scripted(f"{command} -o {form} --color", response, stdin="{}", TZ="EST5")
        assert (result.calls[0].split()[1], result.stdout) == (route, table)
    if ";" in layout:  # No section may follow the JSON document.
        assert json.loads(scripted(command, response).stdout).items() >= response.items()


def cells(scripted, field, values, flags=""):
    """What `cluster status` prints for each value, in rows that have only this field."""
    rows = [{} for _ in values]
    for row, value in zip(rows, values):
        nest(row, field, value)
    output = scripted(f"cluster status -o wide --no-headers {flags}", {"members": rows}).stdout
    return [line.strip("- ") for line in output.splitlines()]


@pytest.mark.parametrize(
    "field, texts",
    [
        ("uptimeSeconds", {-1: "0s", 0.0016: "2ms", 1: "1s", 60: "1m", 86460: "1d"}),
        ("host.rssBytes", {999: "999B", 1e3: "1.0KB", 1e8: "100MB", 2e9: "2.0GB", 3e12: "3.0TB"}),
        ("role", {False: "no", "": '""', ("a", "b"): "a,b", (1, 2): "[1,2]", "\t\r": r"\t\r"}),
        ("role", {"\x1f ~\x9f\xa0\xad": "\\x1f ~\\x9f\xa0\\xad", "\U000e007f": r"\U000e007f"}),
    ],
)
def test_a_cell_is_formatted_for_its_type(scripted, field, texts):
    assert cells(scripted, field, texts) == [*texts.values()]


def test_invisible_characters_are_escaped(scripted):
    codes = 0x61C, 0x200B, 0x200F, 0x2028, 0x202E, 0x2060, 0x206F, 0xFEFF, 0xFFF9, 0xFFFB
    assert cells(scripted, "role", [*map(chr, codes)]) == [f"\\u{code:04x}" for code in codes]


def test_a_state_has_the_color_of_its_severity(scripted):
    words = {
        "31": "now unhealthy Dead dead dead_letter no failed down wrong",
        "32": "healthy Stable ready completed yes leader ok up",
        "33": "today Lagging processing paused leased candidate learner warning rate retrying",
        "": "follower",
    }
    colors = {word: color for color, text in words.items() for word in text.split()}
    lines = cells(scripted, "state", colors, "--color")
    assert ["".join(re.findall(r"\x1b\[(3.)m", line)) for line in lines] == [*colors.values()]


def test_a_terminal_has_color_unless_it_is_disabled(scripted):
    def is_colored(flags, **variables):
        result = scripted(f"job status q j {flags}", {"status": "dead"}, columns=80, **variables)
        return "\x1b[31m" in result.stdout

    assert is_colored("") and is_colored("--color", NO_COLOR="1")
    assert not (is_colored("--no-color") or is_colored("", NO_COLOR="1"))


def test_a_terminal_shortens_only_payloads_and_says_so(scripted):
    def screen(columns, flags=""):
        response = {"rows": [{"key": "顧" * 10, "value": "a" * 20 + "z" * 20}]}
        return scripted(f"kv list n {flags}", response, columns=columns).stdout.splitlines()

    note = "queenctl: some values were truncated; use -o wide to show them in full"
    row = "顧" * 10 + '  "{}"        -  -'
    assert screen(62)[1:] == [row.format("a" * 13 + "…" + "z" * 6), note]
    assert screen(30)[1:] == [row.format("a" * 9 + "…" + "z" * 4), note]
    assert screen(82)[1:] == [row.format("a" * 20 + "z" * 20)]
    assert "…" not in screen(30, "-o wide")[1]


def test_a_terminal_gets_progress_hints_and_previews(scripted):
    def screen(command, *responses, code=0):
        return scripted(command, *responses, code=code, columns=80).stdout

    push = "push q --data 1", [{"status": "queued"}]
    assert re.match(r"\r\x1b\[K1 messages? pushed", screen(*push))
    assert screen(push[0] + " --quiet", push[1]) == ""
    pop = "pop q --wait=false --cg g"
    assert screen(pop, {}, code=4) == "queenctl: no messages\n"
    seek = screen("cg seek g q --to end", [], {"again": 2, "skipped": 3}, {})
    assert 'queenctl: g on "q": 2 messages are redelivered, 3 skipped\n' in seek
    assert screen("actors transactions", {"a": 1}) == '{\n  "a": 1\n}\n'


def test_line_formats_print_a_row_or_an_object_on_each_line(scripted):
    assert scripted("cg list -o jsonl", [{"a": 1}, {"a": 2}]).stdout == '{"a":1}\n{"a":2}\n'
    assert scripted("needs -o ndjson", {"needs": [{"a": 1}], "checks": 2}).stdout == '{"a":1}\n'
    assert scripted("cg pause g q -o raw", {"a": 1}).stdout == '{"a":1}\n'
    assert scripted("metrics --prometheus", b"\x1b").stdout == "\x1b\n"
    assert scripted("metrics --prometheus", b"\x1b", columns=80).stdout == "\\x1b\n"


def test_jsonpath_selects_slices_and_filters(scripted):
    template = "|".join("{" + path + "}" for path in PATHS)
    output = scripted(f'cg list -o "jsonpath={template}"', ROWS).stdout
    assert dict(zip(PATHS, output.removesuffix("\n").split("|"))) == PATHS
    assert "without a matching" in scripted("cg list -o 'jsonpath={range .a}'", code=1).stderr


def test_yaml_quotes_reserved_words_and_raw_is_unchanged(scripted):
    expected = '- name: "no"\n  "n": 30\n  x:\n    "y":\n      - 1\n'
    assert scripted("cg list -o yaml", ROWS[2:]).stdout == expected
    assert scripted("cg list -o raw", b"[ 1.0 ]").stdout == "[ 1.0 ]\n"


@pytest.mark.parametrize(
    "zone, time",
    [("JST-9", "21:00:00+0900"), ("UTC0", "12:00:00Z"), ("NST3:30", "08:30:00-0330")],
)
def test_a_table_has_local_times_with_their_offset(scripted, zone, time):
    response = {"events": [{"at": "2020-01-01T12:00:00Z"}, {"at": "unknown"}]}
    lines = scripted("events -o table --no-headers", response, TZ=zone).stdout.splitlines()
    assert [line.split()[0] for line in lines] == [f"2020-01-01T{time}", "unknown"]


def test_quiet_hides_outcomes_and_notes_but_not_warnings(scripted):
    response = 200, {"warnings": ["careful"]}, {}
    result = scripted("encryption enable --quiet", response)
    assert result.stdout == ""
    assert result.stderr == "queenctl: careful\n"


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
