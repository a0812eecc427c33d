"""queenctl changes only what it was asked to change, and says what it did."""

import fcntl
import json
import os
import pty
import struct
import subprocess
import termios
import time
from datetime import datetime
from urllib.parse import parse_qs, urlsplit

import pytest
from queen_testing import JWT_SECRET, Broker, eventually, token
from queen_testing.endpoints import FakeBroker


@pytest.fixture
def ctl(processes, broker):
    def run(*arguments, code=0, **options):
        result = processes.queenctl(broker, *arguments, **options)
        assert result.returncode == code, result.stdout + result.stderr
        return result

    return run


def data_of(lines):
    return [json.loads(line)["data"] for line in lines]


def test_the_context_flag_wins_over_the_server_and_token_of_the_environment(ctl, broker, queue):
    broker.push(queue, [1])
    with FakeBroker(lambda request: (200, {}, {})) as staging:
        staging.RequestHandlerClass.do_DELETE = staging.RequestHandlerClass.do_POST
        ctl("config", "set-context", "staging", "--server", staging.url, "--token", "own")
        result = ctl("--context", "staging", "queue", "delete", queue, "--yes", QUEEN_TOKEN="other")
    assert staging.requests[-1].command == "DELETE"
    assert {request.headers["Authorization"] for request in staging.requests} == {"Bearer own"}
    assert staging.url in result.stderr
    assert broker.payloads(queue, queue) == [1]


def test_destructive_commands_name_the_server(ctl, broker, queue):
    broker.push(queue, [1])
    broker.api("ack", {**broker.pop(queue)[0], "status": "dlq"})
    assert broker.url in ctl("queue", "delete", queue, code=1).stderr
    for command in (
        ["cg", "seek", "g", queue, "--to", "now"],
        ["cg", "delete", "g", "--queue", queue, "--yes"],
        ["dlq", "drain", "--queue", queue, "--yes"],
        ["queue", "delete", queue, "--yes"],
    ):
        assert broker.url in ctl(*command).stderr


def test_tail_needs_only_a_read_only_token_and_creates_no_group(processes):
    node = Broker(processes, JWT_SECRET=JWT_SECRET)
    node.push("orders", [1, 2], "a")
    node.push("orders", [3], "b")
    result = processes.queenctl(node, "tail", "orders", "--token", token("read-only"))
    assert (data_of(result.stdout.splitlines()), result.stderr) == ([1, 2, 3], "")
    assert node.groups("orders") == []
    assert len(node.pop("orders")) == 3


def test_tail_selects_by_partition_time_limit_and_conflation(ctl, broker, queue):
    broker.push(queue, [1, 2], "a")
    broker.push(queue, [3, 4], "ab")
    for flags, expected in (
        (["--partition", "a"], [1, 2]),
        (["--from", broker.records(queue, "ab")[0]["ts"]], [3, 4]),
        (["-n", "3"], [1, 2, 3]),
        (["--conflation"], [2, 4]),
    ):
        assert data_of(ctl("tail", queue, *flags).stdout.splitlines()) == expected
    ctl("tail", queue, "--from", "now", code=4)


@pytest.mark.parametrize("age, seconds", [("90s", 90), ("15m", 900), ("2h", 7200)])
def test_a_start_time_given_as_an_age_counts_back_from_now(processes, age, seconds):
    with FakeBroker(lambda request: (400, {}, {"error": "refused"})) as server:
        before = time.time()
        processes.queenctl(server, "pop", "orders", "--cg", "g", "--since", age)
        after = time.time()
    [start] = parse_qs(urlsplit(server.requests[-1].path).query)["subscriptionFrom"]
    assert before - 1 <= datetime.fromisoformat(start).timestamp() + seconds <= after + 1


def test_tail_follows_new_partitions_and_reads_more_than_one_page(processes, broker, queue):
    items = [{"queue": queue, "partition": str(i), "payload": i} for i in range(1100)]
    broker.api("push", {"items": items})
    command = [os.environ["QUEENCTL"], "tail", queue, "-f", "--from", "beginning", "-n", "1102"]
    tail = processes.start(*command, QUEEN_SERVER=broker.url)
    eventually(lambda: len(tail.lines()) == 1100)
    broker.push(queue, [1100], "0")
    broker.push(queue, [1101], "new")
    assert tail.exit_code() == 0
    assert sorted(data_of(tail.lines())) == list(range(1102))


@pytest.mark.parametrize("start", ["", "seek-to: now", "seek-to: beginning", "seek-to: 1h ago"])
@pytest.mark.parametrize("earlier", [[], [0]])
def test_applying_a_file_again_moves_no_group(ctl, broker, queue, start, earlier):
    broker.push(queue, earlier)
    group = f"kind: ConsumerGroup\nname: g\nqueue: {queue}\n{start}\n"
    file = f"{group}---\nkind: Queue\nname: {queue}\n"
    assert "created" in ctl("apply", "-f", "-", stdin=file).stdout.splitlines()[1]
    broker.push(queue, [1, 2])
    assert ctl("apply", "-f", "-", stdin=file).stdout.count("unchanged") == 2
    expected = ([] if start == "seek-to: now" else earlier) + [1, 2]
    assert [message["data"] for message in broker.pop(queue, consumerGroup="g")] == expected


def test_a_dry_run_prints_every_change_and_reset_that_apply_makes(processes):
    node = Broker(processes)
    node.configure("a.b.c")
    options = node.api("resources/queues/a.b.c")["options"]
    del options["encryptionEnabled"]
    changed = {
        name: not value if isinstance(value, bool) else value + (61 if value != "" else "x")
        for name, value in options.items()
    }
    changed["retryLimit"] = 64
    changed.update(retryBackoff=1.5, retryJitter=0.25, retryDelayMax=5000, maxStoredBytes=2**20)
    node.configure("a.b.c", namespace="other", task="other", **changed)
    file = "kind: Queue\nname: a.b.c\nconfig: {leaseTime: 45}\n"
    dry = processes.queenctl(node, "apply", "-f", "-", "--dry-run", stdin=file).stdout
    real = processes.queenctl(node, "apply", "-f", "-", stdin=file).stdout
    assert dry.replace("[dry-run]", "applied") == real
    assert "leaseTime 361 -> 45, retryLimit 64 -> 2147483647 (reset)" in real
    assert real.count("->") == len(changed) + 2


@pytest.mark.parametrize("form", ["yaml", "json"])
def test_a_description_can_be_applied(ctl, broker, queue, form):
    broker.configure(queue, retryLimit=9, task="007")
    broker.push(queue, [1])
    description = ctl("queue", "describe", queue, "-o", form).stdout
    assert "unchanged" in ctl("apply", "-f", "-", stdin=description).stdout
    broker.configure(queue, retryLimit=1)
    assert "retryLimit 1 -> 9" in ctl("apply", "-f", "-", stdin=description).stdout


@pytest.mark.parametrize(
    "second, complaint",
    [
        ("kind: Queue\nname: a\nkind: Queue\nname: b\n", "twice"),
        ('kind: Queue\nname: "a\nconfig:\n  leaseTime: 5\n', "closing quote"),
        ("kind: Queue\nname: 'a\n", "closing quote"),
        ("kind: Queue\nname: a\nconfig: {leaseTime: 30s}\n", "an integer"),
        ("kind: ConsumerGroup\nname: g\nqueue: absent\n", "neither in the file"),
    ],
)
def test_a_bad_document_stops_the_whole_file(ctl, broker, queue, second, complaint):
    file = f"kind: Queue\nname: {queue}\n---\n{second}"
    assert complaint in ctl("apply", "-f", "-", stdin=file, code=1).stderr
    assert broker.request("GET", f"/api/v1/resources/queues/{queue}")[0] == 404


def test_a_replay_refuses_to_skip_a_backlog_and_a_seek_warns(processes):
    broker = Broker(processes, QUEEN_CLOCK="manual")
    for queue in "ab":
        broker.push(queue, [1], "p")
    broker.pop("a", consumerGroup="g", subscriptionMode="all", autoAck="true")
    broker.api("consumer-groups/g/queues/b/seek", {"timestamp": "2000-01-01T00:00:00Z"})
    later = broker.api("admin/clock", {"advanceMs": 1000})["now"]
    for queues in [], ["b"]:
        refused = processes.queenctl(broker, "replay", *queues, "--cg", "g", "--to", later)
        assert refused.returncode == 1 and "skip 1 unfinished message of" in refused.stderr
        assert "moved g" not in refused.stdout
    for queue, is_refused in ("a", False), ("b", True):
        preview = processes.queenctl(broker, "replay", queue, "--cg=g", "--to", later, "--dry-run")
        assert (preview.returncode, "replay is refused" in preview.stderr) == (0, is_refused)
    assert processes.queenctl(broker, "replay", "b", "--to", later).returncode == 1
    replayed = processes.queenctl(broker, "replay", "a", "--cg", "g", "--to", later)
    assert replayed.returncode == 0 and "even those that were cancelled" in replayed.stderr
    sought = processes.queenctl(broker, "cg", "seek", "g", "b", "--to", later)
    assert sought.returncode == 0 and "skipped 1 unfinished message" in sought.stderr


@pytest.mark.parametrize(
    "change, second_answer, outcome",
    [
        ("nothing", None, 'purged "'),
        ("push", b"y\n", 'purged "'),
        ("push", b"n\n", "nothing was changed"),
        ("group", None, "have changed"),
    ],
)
def test_a_purge_stays_within_its_prompt(
    processes, ctl, broker, queue, change, second_answer, outcome
):
    is_refused = "purged" not in outcome
    broker.push(queue, [1], "p")
    ctl("cg", "seek", "g", queue, "--to", "beginning")
    controller, terminal = pty.openpty()
    command = [os.environ["QUEENCTL"], "queue", "purge", queue, "--server", broker.url]
    streams = {"stdin": terminal, "stdout": terminal, "stderr": terminal}
    with (
        subprocess.Popen(command, env=processes.environment({}), **streams) as purge,
        open(controller) as screen,
    ):
        os.close(terminal)
        assert any("Continue?" in line for line in screen)
        if change == "push":
            broker.push(queue, [2], "p")
        elif change == "group":
            ctl("cg", "seek", "h", queue, "--to", "beginning")
        os.write(controller, b"y\n")
        if second_answer:
            question = next(line for line in screen if "Continue?" in line)
            broker.push(queue, [3], "p")
            os.write(controller, second_answer)
            assert "skip 2 messages instead of 1" in question
        assert purge.wait() == (1 if is_refused else 0)
        assert any(outcome in line for line in screen)
    assert bool(broker.pop(queue, consumerGroup="g")) == is_refused


def test_a_seek_says_when_it_creates_a_group(ctl, broker, queue):
    broker.push(queue, [1])
    seek = ["cg", "seek", "biling", queue, "--to", "beginning"]
    assert "would create a new group" in ctl(*seek, "--dry-run").stderr
    assert "created a new group" in ctl(*seek, "--quiet").stderr
    assert "new group" not in ctl(*seek).stderr


@pytest.mark.parametrize(
    "lines, state, text",
    [
        ("JWT_ENABLED=true", "wrong", "needs a key"),
        ("QUEEN_TLS_CERT=/absent.crt\nQUEEN_TLS_KEY=/absent.key", "wrong", "absent"),
        ("QUEEN_ENCRYPTION_KEY=short", "wrong", "QUEEN_ENCRYPTION_KEY"),
        ("QUEEN_RAFT_NODE_ID=4\nQUEEN_RAFT_PEERS=1=127.0.0.1:1", "wrong", "QUEEN_RAFT_PEERS"),
        ("QUEEN_FORMAT_HOLD=10", "wrong", "QUEEN_FORMAT_HOLD"),
        ("export PORT=banana", "wrong", "PORT"),
        ("PORT = 7000", "warning", "spaces around"),
        ("\ufeffPORT=7000", "wrong", "byte-order mark"),
        ("PORT 7000", "wrong", "line 1"),
        ("JWT_SECRET=abc # new", "warning", "comment"),
        ("JWT_ENABLE=true", "warning", "JWT_ENABLE "),
        ("# a comment\nPORT='7000'", "ok", ""),
    ],
)
def test_settings_are_checked_as_the_broker_checks_them(
    processes, broker, tmp_path, lines, state, text
):
    file = f"{lines}\nQUEEN_RAFT_DIR={tmp_path}/data\n"
    command = ["server", "check", "--offline", "--settings", "-"]
    result = processes.queenctl(broker, *command, stdin=file)
    rows = json.loads(result.stdout)
    assert result.returncode == (state == "wrong")
    assert any(row["state"] == state and text in row["what"] for row in rows), rows
    assert all(row["state"] == "ok" for row in rows) == (state == "ok")
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_files_are_read_as_windows_saves_them(ctl, broker, queue, encoding):
    def saved(text):
        return ("\ufeff" + text.replace("\n", "\r\n")).encode(encoding)

    ctl("apply", "-f", "-", stdin=saved(f"kind: Queue\nname: {queue}\n"))
    ctl("push", queue, stdin=saved('"é😀"\n{\n  "a": "}"\n}\n3'))
    assert broker.payloads(queue, "Default") == ["é😀", {"a": "}"}, 3]
    ctl("kv", "put", "files", queue, stdin=saved("[1]\n"))
    assert broker.value("files", queue) == [1]


@pytest.mark.parametrize(
    "command, stdin, complaint",
    [
        ("queue configure q --dedup-window 500ms", "", "whole seconds"),
        ("queue configure q --retry-delay 0.5ms", "", "whole milliseconds"),
        ("kv put n k 1 --ttl 1500ms", "", "whole seconds"),
        ("locks acquire l --ttl 1.5s", "", "whole seconds"),
        ("push q --partition-key id", '{"id":""}', "empty"),
        ("push q", "[\n1,\n2\n]", "jq -c"),
        ("push q", "1\x002", "NUL"),
        ("dlq drain --yes --queue=", "", "empty"),
        ("cg delete g --yes --queue=", "", "empty"),
    ],
)
def test_a_value_that_would_be_changed_is_refused(ctl, command, stdin, complaint):
    assert complaint in ctl(*command.split(), stdin=stdin, code=1).stderr


@pytest.mark.parametrize(
    "command",
    [
        "queue delete absent",
        "cg delete absent",
        "replay --cg absent --to now",
        "push q",
        "ack --batch -",
        "apply -f -",
        "dlq retry absent",
        "messages delete 999999 absent --yes",
        "kv delete n absent",
        "timers cancel q absent",
        "locks get absent",
        "config delete-context absent",
        "logout",
    ],
)
def test_a_command_that_does_nothing_says_so(ctl, command):
    assert ctl(*command.split(), code=4).stderr.startswith("queenctl: ")


@pytest.fixture
def dead_letter(broker, queue):
    """Of the group billing; the group audit has processed the message."""
    broker.push(queue, [1])
    for group, status in ("billing", "dlq"), ("audit", "completed"):
        message = broker.pop(queue, consumerGroup=group, subscriptionMode="all")[0]
        broker.api("ack", {**message, "status": status, "error": "declined " * 20})
    return broker.dead_letters(queue)[0]


def test_a_group_that_waits_for_its_queue_is_listed_and_deleted(ctl, broker, queue):
    broker.pop(queue, consumerGroup=queue)
    assert queue in ctl("cg", "list").stdout
    ctl("cg", "delete", queue, "--queue", queue, "--yes")
    assert queue not in ctl("cg", "list").stdout


def test_a_narrow_terminal_shows_whole_ids(processes, broker, queue, dead_letter):
    controller, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 60, 0, 0))
    command = [os.environ["QUEENCTL"], "dlq", "list", "--queue", queue, "--server", broker.url]
    subprocess.run(command, stdout=terminal, env=processes.environment({}), check=True)
    with open(controller) as screen:
        assert screen.readline().startswith("ID")
        assert screen.readline().split()[0] == dead_letter["id"]
    os.close(terminal)


def test_a_replay_preview_names_the_other_groups(ctl, broker, queue, dead_letter):
    message = [dead_letter["partitionId"], dead_letter["transactionId"]]
    for command in ["redrive", "--queue", queue], ["retry", *message]:
        assert "again too: audit." in ctl("dlq", *command, "--dry-run", "--deliver-to=all").stderr
        assert "audit" not in ctl("dlq", *command, "--dry-run").stderr
    assert len(broker.dead_letters(queue)) == 1


def test_a_replay_to_one_group_does_not_reach_the_others(ctl, broker, queue, dead_letter):
    ctl("dlq", "retry", dead_letter["id"], "--yes")
    assert len(broker.pop(queue, consumerGroup="billing")) == 1
    assert broker.pop(queue, consumerGroup="audit") == []


def test_familiar_names_work(ctl, broker, queue):
    assert ctl("--version").stdout == "queenctl " + ctl("version", "--short").stdout
    ctl("queue", "create", queue)
    ctl("produce", queue, "--data", "1", "--header", "type=paid", "--header", "v:2")
    assert json.loads(ctl("consume", queue).stdout)["headers"] == {"type": "paid", "v": "2"}
    assert len(json.loads(ctl("messages", "list", "--queue", queue, "--from", "1h").stdout)) == 1


def test_a_message_list_can_be_pushed_and_keeps_its_order(ctl, broker, queue):
    ctl("push", queue, stdin='1\n[2]\n{"a": 3}')
    listed = ctl("messages", "list", "--queue", queue).stdout
    ctl("push", queue + ".copy", "--wrapped", stdin=listed)
    assert broker.payloads(queue + ".copy", "Default") == [1, [2], {"a": 3}]
    rejected = ctl("push", queue, "--wrapped", stdin='[{"data": 1}, {}]', code=1)
    assert "line 1, element 2" in rejected.stderr


def test_apply_reads_json_with_a_surrogate_pair(ctl, broker, queue):
    ctl("apply", "-f", "-", stdin=json.dumps({"kind": "Queue", "name": queue, "task": "😀"}))
    assert broker.api(f"resources/queues/{queue}")["task"] == "😀"


@pytest.mark.parametrize(
    "command, stdin, code, hint",
    [
        ("apply -f -", "kind: Queue\nconfig:\n\tleaseTime: 5\n", 1, "spaces, not tabs"),
        ("tx -f -", '{"operations": [\n{"type": "push",}\n]}', 1, "-, line 2: invalid"),
        ("tx -f -", '{"operations": [{"type": "PUSH"}]}', 1, "operations[0].type must be"),
        ("events --from 2026-07-30T09:00", "", 1, '"2026-07-30T09:00Z"'),
        ("events --kind sought", "", 0, 'unknown event kind "sought"'),
        ("cg lag", "", 0, "--min-seconds 0"),
    ],
)
def test_a_likely_mistake_gets_a_hint(ctl, command, stdin, code, hint):
    assert hint in ctl(*command.split(), stdin=stdin, code=code).stderr


def test_server_check_names_each_of_several_servers(processes, broker):
    other = Broker(processes)
    command = ["server", "check", "-o", "table", "--server", f"{broker.url},{other.url}"]
    lines = processes.queenctl(broker, *command).stdout.splitlines()
    assert [line for line in lines if line.startswith("http")] == [
        broker.url + ":",
        other.url + ":",
    ]


def test_recent_transactions_can_be_a_table(ctl, queue):
    check = {"op": "check", "ns": "tables", "key": queue, "expect": 1, "required": True}
    ctl("tx", "-f", "-", stdin=json.dumps({"kv": [check]}), code=2)
    table = ctl("actors", "transactions", "-o", "table").stdout
    assert table.split()[:3] == ["AT", "REQUEST", "VERDICT"] and "kv_precondition" in table
