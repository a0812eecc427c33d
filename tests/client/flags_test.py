"""The flags of queenctl's commands appear in its help, and in the requests that it sends."""

import base64
import hmac
import json
import os
import re
import shlex
import time
from datetime import datetime
from urllib.parse import parse_qsl, urlsplit

import pytest
from queen_testing import eventually
from queen_testing.endpoints import FakeBroker
from queen_testing.jobs import ack

TRACE_ID = "4bf92f35-77b3-4da6-a3ce-929d0e0e4736"
OWNER = {"--ttl 2m": {"ttlSeconds": 120}, "--owner me": {"owner": "me"}}
PERMIT = {"--lock-token 7": {"token": 7}, "--slot 2": {"slot": 2}}
MESSAGE = {
    "--data 5": {"payload": 5},
    "--partition p": {"partition": "p"},
    "--header a=b": {"headers": {"a": "b"}},
}
GROUP = {"--cg g": {"consumerGroup": "g"}}
PERIOD = {
    "--from 2020-01-01T00:00:00Z": {"from": "2020-01-01T00:00:00.000000Z"},
    "--to 2020-01-02T00:00:00Z": {"to": "2020-01-02T00:00:00.000000Z"},
}


def same(**values):
    """Flags that are sent under their own names."""
    return {f"--{name} {value}": {name: value} for name, value in values.items()}


PAGE = same(limit="7", offset="3")
LABELS = same(namespace="n", task="t")
DEAD_LETTERS = same(queue="q", partition="p", signature="s") | GROUP | PERIOD

# Each command runs once with all of its flags, and must send the fields beside them.
COMMANDS = {
    "timers schedule q daily": {
        "--data 5": {"payload": "NQ=="},
        "--partition p": {"partition": "p"},
        "--transaction-id id": {"txn": "id"},
        "--cron '0 9 * * *'": {"cron": "0 9 * * *"},
        "--time-zone Asia/Tokyo": {"timeZone": "Asia/Tokyo"},
        "--until 2100-01-01T00:00:00Z": {"until": "2100-01-01T00:00:00.000000Z"},
        "--count 3": {"count": 3},
        "--catch-up all": {"catchUp": "all"},
    },
    "timers schedule q k --data 5": {"--in 2s": {"delayMs": 2000}, "--every 3s": {"every": 3000}},
    "push q": {
        **MESSAGE,
        "--transaction-id id": {"transactionId": "id"},
        f"--trace-id {TRACE_ID}": {"traceId": TRACE_ID},
    },
    "push delayed": {
        **MESSAGE,
        "--transaction-id id": {"txn": "id"},
        "--delay 2s": {"delayMs": 2000},
        "--data 5": {"payload": "NQ=="},
    },
    """push q --data '{"user":"u"}'""": {"--partition-key user": {"partition": "u"}},
    "pop q": {
        "--partition p": {"path": "/api/v1/pop/queue/q/partition/p"},
        "--cg g": {"consumerGroup": "g"},
        "--limit 9 --batch 7": {"batch": "7"},
        "--commit-on-delivery": {"autoAck": "true"},
        "--conflation": {"conflation": "true"},
        "--from-mode all": {"subscriptionMode": "all"},
    },
    "pop": {
        "--namespace n": {"namespace": "n"},
        "--task t": {"task": "t"},
        "--limit 9": {"batch": "9"},
        "--max-partitions 3": {"partitions": "3"},
    },
    "ack id": {
        "--partition-id p": {"partitionId": "p"},
        "--lease-id lease": {"leaseId": "lease"},
        "--cg g": {"consumerGroup": "g"},
        "--error declined": {"status": "failed", "error": "declined"},
    },
    "ack id --partition-id p": {
        "--failed": {"status": "failed"},
        "--through": {"through": True},
    },
    "ack poison --partition-id p": {"--dlq": {"status": "dlq"}},
    "lease extend lease": {"--seconds 7": {"seconds": 7}},
    "kv put n k 5": {"--ttl 2m": {"ttlSeconds": 120}, "--expect 0": {"expect": 0}},
    "kv put n new 5": {"--if-absent": {"op": "putIfAbsent"}},
    "kv delete n k": {"--expect 3": {"expect": 3}},
    "kv incr n k": {"--min 0": {"min": 0}, "--max 8": {"max": 8}, "--ttl 2m": {"ttlSeconds": 120}},
    "locks acquire report": {**OWNER, "--limit 3": {"limit": 3}},
    "locks renew report": {**OWNER, **PERMIT},
    "locks release report": PERMIT,
    "job cancel q --yes": {
        "--all": {"all": True},
        "--status waiting": {"status": "waiting"},
        "--partition p": {"partition": "p"},
    },
    "job retry q --yes": {
        "--all": {"all": True},
        "--dead": {"dead": True},
        "--cg g": {"consumerGroup": "g"},
    },
    "queue configure q": {
        "--namespace n": {"namespace": "n"},
        "--task t": {"task": "t"},
        "--unordered": {"unordered": True},
        "--lease-time 11s": {"leaseTime": 11},
        "--retry-limit 4": {"retryLimit": 4},
        "--retry-delay 2s": {"retryDelay": 2000},
        "--retry-backoff 1.5": {"retryBackoff": 1.5},
        "--retry-delay-max 9s": {"retryDelayMax": 9000},
        "--retry-jitter 0.25": {"retryJitter": 0.25},
        "--delivery-limit 6": {"deliveryLimit": 6},
        "--delayed-processing 12s": {"delayedProcessing": 12},
        "--window-buffer 13s": {"windowBuffer": 13},
        "--dedup-window 14s": {"dedupWindowSeconds": 14},
        "--retention 15s": {"retentionSeconds": 15},
        "--completed-retention 16s": {"completedRetentionSeconds": 16},
        "--retention-enabled=false": {"retentionEnabled": False},
        "--idle-partition-time 2m": {"idlePartitionSeconds": 120},
        "--max-stored-bytes 10MiB": {"maxStoredBytes": 10 << 20},
        "--encrypt": {"encryptionEnabled": True},
        "--dlq=false": {"deadLetterQueue": False, "dlqAfterMaxRetries": False},
    },
    "queue depth q": same(group="g"),
    "queue configure r": {"--retention 0": {"retentionSeconds": 0, "retentionEnabled": None}},
    "queue stats": LABELS,
    "status": LABELS,
    "status q": {"--partitions": {"includePartitions": "true"}},
    "partition list": {"q": {"queue": "q"}, **same(limit="7")},
    "partition seek q p --cg g": {"--to end --dry-run": {"toEnd": True, "dryRun": True}},
    "cg seek g q": {"--to beginning": {"timestamp": "1970-01-01T00:00:00.000000Z", "dryRun": None}},
    "cg lag": {"--min-seconds 7": {"minLagSeconds": "7"}},
    "cg delete g --yes": {
        "--queue q": {"path": "/api/v1/consumer-groups/g/queues/q"},
        "--metadata=false": {"deleteMetadata": "false"},
    },
    "dlq list": DEAD_LETTERS | PAGE,
    "dlq retry --yes": DEAD_LETTERS,
    "dlq redrive --yes": DEAD_LETTERS,
    "dlq drain --yes": DEAD_LETTERS,
    "dlq kinds": same(queue="q", limit="7"),
    "messages list": same(queue="q", partition="p", status="pending", where="w") | GROUP,
    "messages list --queue q": PERIOD | PAGE,
    "traces names": PAGE,
    "traces by-name n": PAGE,
    "job list q": same(status="dead", partition="p", limit="7", after="a") | GROUP,
    "job count q": same(partition="p") | GROUP,
    "timers list": {"--failed": {"failed": "true"}, **same(limit="7", after="a")},
    "timers count q": same(prefix="p"),
    "kv list n": {"p --keys-only": {"prefix": "p", "keysOnly": True}, **same(limit=7, after="a")},
    "kv check n k": same(expect=3),
    "kv watch n k": {"--prefix": {"prefix": "k", "key": None}, **same(after=3)},
    "events": same(queue="q", kind="moved", limit="7") | PERIOD,
    "analytics queue-ops": {"q": {"queue": "q"}, **PERIOD},
    "topology": same(namespace="n"),
    "workers": {"q --cg g": {"queue": "q", "group": "g"}, **same(limit="7")},
    "actors list": same(kind="partition", tenant="t", queue="q", state="s", limit="7", after="a"),
    "actors transactions": same(verdict="committed"),
}


def respond(request):
    # Some commands look the group up first.
    if urlsplit(request.path).path == "/api/v1/consumer-groups":
        return 200, [{"name": "g", "queueName": "q"}], {}
    return 400, {"error": "recorded", "code": "bad_request"}, {}


def sent(processes, command):
    """The fields of a command's last request, without the envelope of its body."""
    with FakeBroker(respond) as server:
        assert "recorded" in processes.queenctl(server, *shlex.split(command)).stderr
    request = server.requests[-1]
    url = urlsplit(request.path)
    body = request.json or {"path": url.path, **dict(parse_qsl(url.query))}
    batch = body.get("operations") or body.get("items") or body.get("acknowledgments")
    [fields] = batch or [body.get("options", body)]
    return fields


@pytest.mark.parametrize("command", COMMANDS)
def test_flags_are_sent(processes, command):
    fields = sent(processes, " ".join([command, *COMMANDS[command]]))
    for flag, expected in COMMANDS[command].items():
        assert {name: fields.get(name) for name in expected} == expected, (flag, fields)


def test_a_delivery_time_is_sent_as_a_delay(processes):
    before = time.time()
    fields = sent(processes, "timers schedule q k --data 5 --at 2100-01-01T00:00:00Z")
    assert before - 1 <= 4_102_444_800 - fields["delayMs"] / 1000 <= time.time() + 1


def test_an_age_is_sent_as_a_time(processes):
    for command, field in ("tail q --cg g --since 2h", "subscriptionFrom"), (
        "events --from '2h ago'",
        "from",
    ):
        before = time.time()
        start = datetime.fromisoformat(sent(processes, command)[field])
        assert before - 1 <= start.timestamp() + 7200 <= time.time() + 1


@pytest.mark.parametrize("bits", [256, 384, 512])
def test_a_token_has_its_claims_lifetime_and_algorithm(processes, broker, bits):
    flags = f"--sub s --role admin --claim a=b=c --expires 2h --cg g --kv n --algorithm HS{bits}"
    result = processes.queenctl(broker, "token", "create", *flags.split(), JWT_SECRET="secret")
    parts = result.stdout.strip().split(".")
    _, payload, signature = (base64.urlsafe_b64decode(part + "==") for part in parts)
    assert signature == hmac.digest(b"secret", ".".join(parts[:2]).encode(), f"sha{bits}")
    claims = json.loads(payload)
    assert claims.pop("exp") - claims.pop("iat") == 7200
    assert claims.pop("queen") == {"queues": [], "groups": ["g"], "kv": ["n"]}
    assert claims == {"sub": "s", "role": "admin", "a": "b=c"}


@pytest.mark.parametrize(
    "command, remaining",
    [
        ("redrive --without-error", [0, 2, 3]),
        ("redrive --max 2", [2, 3]),
        ("drain --offset 1 --limit 2", [0, 3]),
        ("drain --signature declined", [1]),
    ],
)
def test_only_the_selected_dead_letters_are_changed(processes, broker, queue, command, remaining):
    broker.push(queue, range(4))
    for error in "declined", None, "declined", "declined":
        [message] = broker.pop(queue, batch=1)
        broker.api("transaction", {"operations": [ack(message, "dlq", error=error)]})
    result = processes.queenctl(broker, "dlq", *command.split(), "--queue", queue, "--yes")
    assert result.returncode == 0, result.stderr
    assert sorted(letter["data"] for letter in broker.dead_letters(queue)) == remaining


KEY = {"ns": "n", "key": "k"}
# The command, and the whole body or query of its request, without the envelope.
REQUESTS = {
    "kv incr n k": {"op": "incr", **KEY, "delta": 1, "forever": True},
    "kv put n k text": {"op": "put", **KEY, "value": "text", "forever": True},
    "kv check n k": {"op": "check", **KEY, "expect": 0},
    "kv get n a b": {"op": "getMany", "ns": "n", "keys": ["a", "b"]},
    "kv watch n": {"ns": "n", "prefix": "", "after": 0},
    "locks release a": {"op": "release", "name": "a"},
    "timers fire q k": {"fire": True},
    "timers count q": {"mode": "count"},
    "dlq kinds": {"queue": "*"},
    "entity e --limit 7 --scan-limit 8": {"limit": "7", "scanLimit": "8"},
    "queue stats q": {"includePartitions": "false"},
    "pop q --wait=false --since now": {"batch": "1", "partitions": "1", "subscriptionFrom": "now"},
    "backup a/../b": {"to": os.path.abspath("b")},
}


@pytest.mark.parametrize("command", REQUESTS)
def test_omitted_flags_add_only_their_defaults(scripted, command):
    result = scripted(command, (400, {}, {}), code=1)
    fields = result.bodies[0] or result.queries[0]
    assert fields.get("operations", [fields]) == [REQUESTS[command]]


def test_restore_passes_its_flags_to_queend(scripted, fake_queend):
    assert "requires queend" in scripted("restore a --dir d", code=2, PATH="/absent").stderr
    fake_queend('echo "$QUEEN_RAFT_DIR $*"; exit 7')
    flags = "--until=2020-01-01 --before-entry=0:5 --cluster=c --versions-above=9"
    assert scripted(f"restore a --dir d {flags}", code=7).stdout == f"d --restore a {flags}\n"


TAIL_HELP = """\
queenctl tail <queue> [flags]

Stream messages, one JSON object per line.
Aliases: consume

Without --cg, tail is read-only: it creates no group, moves no cursor and needs only a read-only \
token.
--auto-ack, --batch, --concurrency, --max-partitions and --timeout apply only with --cg.

Flags:
  --cg group               Consume as this group and ack each printed message
  --partition text         Read only this partition
  -f, --follow             Keep waiting for new messages until interrupted
  -n, --limit number       Exit after this many messages; 0 means no limit
  --batch number           Messages per request (default 100)
  --max-partitions number  Maximum number of partitions per request (default 64)
  --auto-ack               Ack messages on delivery instead of after printing
  --from time              Start position (default beginning, or now with
                           --follow)
"""
LEASE_HELP = """\
queenctl lease <command>

Manage message leases.

Commands:
  extend  Extend a lease

Run 'queenctl --help' for global flags.
"""


def test_help_has_the_usage_aliases_description_and_flags(scripted):
    assert scripted("tail --help").stdout.startswith(TAIL_HELP)
    long_flag = f"\n  --commit-on-delivery, --auto-ack\n{'':34}Ack messages on delivery"
    assert long_flag in scripted("pop -h").stdout
    assert scripted("lease --help").stdout == LEASE_HELP
    incomplete = scripted("lease", code=1)
    assert (incomplete.stdout, incomplete.stderr) == ("", LEASE_HELP)


def test_the_overview_and_the_man_page_list_commands_global_flags_and_exit_codes(scripted):
    commands, _, flags = scripted("").stdout.partition("\nGlobal flags:\n")
    documented = re.findall(r"^### (.+)", scripted("docs").stdout, re.M)
    assert re.findall(r"^  (\S+)", commands, re.M) == documented != []
    names = "server token context config output no-headers quiet color no-color ca-cert insecure"
    assert re.findall(r"^  (?:-., )?--(\S+)", flags, re.M) == [*names.split(), "version", "help"]

    page = scripted("docs --man").stdout.replace("\\-", "-")
    sections = dict(re.findall(r"^\.SH ([A-Z ]+)\n(.*?)(?=^\.SH|\Z)", page, re.M | re.S))
    assert [*sections] == ["NAME", "SYNOPSIS", "COMMANDS", "OPTIONS", "EXIT STATUS", "FILES"]
    assert re.findall(r"\\fB(\d+)", sections["EXIT STATUS"]) == ["0", "1", "2", "3", "4", "130"]
    assert all(f"--{name}" in sections["OPTIONS"] for name in names.split())
    description = TAIL_HELP.split("\n\n")[2].replace("\n", "\n.br\n")
    assert f"per line.\n.PP\n{description}\n.TP\n\\fB--cg group\\fR\nConsume as" in page


COMPLETIONS = {
    "pop q --cg b": "ba bb",
    "pop q --cg=b": "--cg=ba --cg=bb",
    "pop q --cg =": "ba bb c",
    "pop q -o ''": "table wide json ndjson yaml raw",
    "pop --wait q --no": "--no-headers --no-color",
    "pop -n 5 q ''": "",
    "backup verify ''": ":folders",
    "archive history ''": ":files",
}


def test_completion_offers_what_fits_the_position(processes):
    def offers(words):
        lines = processes.queenctl(server, "__complete", *shlex.split(words)).stdout.splitlines()
        return " ".join(line.split("\t")[0] for line in lines)

    with FakeBroker(lambda _: (200, [{"name": n} for n in ("bb", "ba", "bb", "c")], {})) as server:
        for words, expected in COMPLETIONS.items():
            # Completion offers no names if the broker takes more than a second.
            assert (eventually(lambda: offers(words)) if expected else offers(words)) == expected
    assert {request.path for request in server.requests} == {"/api/v1/consumer-groups"}


@pytest.mark.parametrize("flag", ["--server {}", "--server={}", "--server = {}"])
def test_completion_sends_a_token_only_to_the_broker_on_its_line(processes, flag):
    def respond(_):
        return 200, [{"name": "g"}], {}

    with FakeBroker(respond) as default, FakeBroker(respond) as named:
        url = named.url.replace(":", " : ") if " = " in flag else named.url
        words = shlex.split(f"pop q {flag.format(url)} --token t --cg ''")
        eventually(lambda: processes.queenctl(default, "__complete", *words).stdout)
    assert named.requests[0].headers["Authorization"] == "Bearer t" and not default.requests


def test_only_a_flag_that_loses_a_value_gets_a_warning(scripted):
    flags = "--data 1 --data 2 --header a=1 --header b=2 --batch 1 --batch 1 --dry-run=yes -q"
    result = scripted(f"push q {flags} --wrapped=0")
    assert json.loads(result.stdout) == {
        "queue": "q",
        "headers": {"a": "1", "b": "2"},
        "payload": 2,
    }
    assert result.stderr == "queenctl: --data was set more than once; using the last value\n"
