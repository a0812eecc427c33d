"""Administrative commands send the right requests, and report what the responses say."""

import json
import shlex

import pytest

MEMBERSHIP = "system/raft/membership"
SEEK = "POST consumer-groups/{}/queues/{}/seek".format
GROUPS = [{"name": group, "queueName": queue} for group, queue in ("gq", "gr", "hq")]
NOT_FOUND = 404, {"error": "not found"}, {}
STORED = {"partitions": [{"name": "p"}]}


@pytest.mark.parametrize(
    "command, call, body",
    [
        ("cluster add 4 r h", f"POST {MEMBERSHIP}/learners", {"id": 4, "raft": "r", "http": "h"}),
        ("cluster promote 4 5", f"POST {MEMBERSHIP}/promote", {"ids": [4, 5]}),
        ("cluster voters 1 2 --yes", f"PUT {MEMBERSHIP}/voters", {"voters": [1, 2]}),
        ("cluster remove 4 --yes", f"DELETE {MEMBERSHIP}/members/4", None),
        ("actors transfer 0 2", "POST admin/groups/0/transfer", {"to": 2}),
        ("archive base", "POST admin/archive/base", {}),
        ("encryption enable", "POST admin/encryption", {"all": True}),
        ("traces by-name a/b", "GET traces/by-name/a%2Fb", None),
        ("queue configure q", "POST configure", {"queue": "q", "options": {}}),
        ("cg pause g q", "POST consumer-groups/g/queues/q/pause", {"paused": True}),
        ("cg resume g q", "POST consumer-groups/g/queues/q/pause", {"paused": False}),
        ("messages delete p t --yes", "DELETE messages/p/t", None),
    ],
)
def test_a_command_sends_its_request(scripted, command, call, body):
    result = scripted(command, {})
    assert (result.calls, result.bodies) == ([call], [body])


@pytest.mark.parametrize(
    "command, error",
    [
        ("cluster voters 1", "pass --yes"),
        ("cluster remove 1", "pass --yes"),
        ("messages delete p t", "pass --yes"),
        ("messages delete p t", "every message with the transaction id"),
        ("job cancel q --all", "pass --yes"),
        ("job retry q --all --dead", "pass --yes"),
        ("job cancel q a --all", "either job names or --all"),
        ("job cancel q a --status waiting", "need --all"),
        ("cluster promote 0", "positive integer"),
        ("partition seek q ''", "must not be empty"),
        ("replay '' --cg g --to now", "must not be empty"),
        ("cg delete g --queue '' --yes", "must not be empty"),
        ("dlq drain --cg '' --yes", "must not be empty"),
        ("cg seek g q", "--to is required"),
        ("timers list q --failed", "cannot be combined"),
        ("kv incr n k true", "must be a number"),
        ("events --from 2020-01-01T00:00:00", "needs a time zone"),
        ("server check --offline", "requires --settings"),
        ("login --method google", "is not supported"),
        ("config use-context absent", "has no context"),
    ],
)
def test_an_invalid_or_unconfirmed_command_sends_nothing(scripted, command, error):
    assert error in scripted(command, code=1).stderr


RETAINED = {"options": {"retentionEnabled": True, "completedRetentionSeconds": 5}}
OVERRIDDEN = {"membership": {"members": [{"nodeId": 4, "raft": "other"}]}}
OLD_KEY = {"keys": [{"id": "k", "role": "old", "inUse": True}]}
ENCRYPTED = {"all": True}


@pytest.mark.parametrize(
    "command, responses, code, message",
    [
        ("cluster members", [{"membership": {"changeInFlight": True}}], 0, "not committed"),
        ("cluster add 4 r h", [OVERRIDDEN], 0, "lists node 4 at other"),
        ("encryption status", [{}, {}], 1, "new values are stored in plaintext"),
        ("encryption status", [ENCRYPTED, OLD_KEY], 1, "the old key k is in use"),
        ("encryption status", [ENCRYPTED, {"plaintext": {"traces": 1}}], 1, "data remains"),
        ("encryption status", [ENCRYPTED, {}, {"remaining": ["log"]}, {}], 0, '"all": true'),
        (
            "ping --timeout 1h",
            [(503, {"status": "down", "reason": "no leader"}, {})],
            2,
            "down: no leader",
        ),
        ("ping --timeout 1h", [{"raft": {"storageReady": False}}], 0, '"database": "full"'),
        ("metrics --prometheus", [b"queen_up 1\n"], 0, "queen_up 1\n"),
        ("metrics --prometheus", [(403, {"error": "denied"}, {})], 3, "denied"),
        ("cg list", [b"<html>"], 2, "invalid JSON"),
        ("cg describe g", [{}, []], 1, "not found"),
        ("cg delete h --queue r --yes", [GROUPS], 4, "not found"),
        ("cg delete g", [GROUPS], 1, "on q, r."),
        ("queue delete q --dry-run --yes", [{"totals": {"total": 2}}], 0, "with 2 messages"),
        ("queue purge q --dry-run --yes", [STORED, GROUPS[:2], {"skipped": 3}], 0, "3 for g."),
        ("queue purge q --yes", [STORED | RETAINED, []], 1, "nothing was purged"),
        ("lease extend l", [{"error": "expired"}], 2, "expired"),
        ("timers schedule q k --data 1", [{"results": [{"ok": False}]}], 2, "rejected the timer"),
        ("timers fire q k", [{"status": "duplicate"}], 4, "not delivered: duplicate"),
        ("timers get q k", [{"found": False}], 4, "has no timer"),
        ("timers list", [{"nextAfter": "k"}], 0, '--after "k"'),
        ("kv list n", [{"nextAfter": "k"}], 0, '--after "k"'),
        ("kv get n a b", [{"results": [{"rows": [], "missing": ["b"]}]}], 0, '"b" not found'),
        ("locks renew a --ttl 5s", [{"results": [{"renewed": False}]}], 4, "is not renewed"),
        ("locks release a", [{"results": [{"released": False}]}], 4, "is not released"),
        ("analytics retention", [{"nodesMissing": [3]}], 0, "node 3 did not respond"),
        ("workers", [{"truncated": True}], 0, "a limit was reached"),
        ("job count q", [{"counts": {}, "approximate": True}], 0, "approximate"),
        ("job cancel q a", [{}, {"status": "completed"}], 4, "already completed"),
        ("job retry q a --dead", [{"retried": 1, "remaining": 1}], 0, "some dead jobs remain"),
    ],
)
def test_the_response_determines_the_exit_code_and_message(
    scripted, command, responses, code, message
):
    result = scripted(command, *responses, code=code)
    assert message in result.stdout + result.stderr


def test_a_replay_without_a_queue_rewinds_every_queue_of_the_group(scripted):
    result = scripted("replay --cg g --to beginning", GROUPS, GROUPS, {}, GROUPS, {})
    assert result.calls[2::2] == [SEEK("g", "q"), SEEK("g", "r")]


def test_paged_commands_continue_from_the_cursor(scripted):
    pages = {"cancelled": 2, "nextAfter": "j"}, {"cancelled": 1}
    result = scripted("job cancel q a b", {}, {}, *pages)
    assert result.bodies[2:] == [{"names": ["a", "b"]}, {"names": ["a", "b"], "after": "j"}]
    assert result.stdout == "cancelled 3 jobs\n"
    result = scripted(
        "kv watch n k -n 2", {"rows": [1], "next": 7}, {"rows": [2, 3], "reset": True}
    )
    assert result.bodies == [{"ns": "n", "key": "k", "after": version} for version in (0, 7)]
    assert result.stdout == "1\n2\n" and "no longer available" in result.stderr
    pages = {"partitions": [{"partition": "pp"}], "nextAfter": "pp"}, {
        "partitions": [{"partition": "p"}]
    }
    result = scripted("partition describe q p", {}, *pages, [])
    assert result.queries[2]["after"] == "pp"
    assert json.loads(result.stdout) == {"partition": "p", "groups": []}


def test_ping_fails_if_any_server_is_unhealthy(scripted):
    healthy, unhealthy = {"status": "healthy"}, (503, {"status": "unhealthy"}, {})
    command = f"ping --timeout 1h --server {scripted.url},{scripted.url}"
    scripted(command, healthy, healthy)
    scripted(command, unhealthy, healthy, code=2)
    scripted(command, healthy, unhealthy, code=2)


def test_contexts_are_created_switched_and_deleted(scripted, tmp_path):
    def config(command, code=0):
        file = shlex.quote(str(tmp_path / "config"))
        return scripted(f"config {command} --config {file}", code=code).stdout

    config("set-context a --insecure --token-ref env")
    config("set-context b")
    [first, second] = json.loads(config("get-contexts"))
    assert (first["current"], first["insecure"], first["tokenRef"]) == ("*", True, "env")
    assert (second["current"], second["insecure"]) == (" ", False)
    config("use-context b")
    assert config("current-context") == "b\n"
    config("delete-context b")
    config("current-context", code=4)
    config("delete-context b", code=4)


def test_bench_applies_its_flags_and_deletes_its_queue_after_an_error(scripted):
    command = "bench --duration 1h --connections 1 --batch 2 --size 3"
    result = scripted(command, [], (403, {}, {}), {}, code=3)
    items = result.bodies[0]["items"]
    assert [item["payload"] for item in items] == ["xxx"] * 2
    assert result.calls[2] == "DELETE resources/queues/" + items[0]["queue"]


def test_outbox_status_warns_about_each_problem(scripted):
    def status(flags, code, unseen=None, **fields):
        value = {"format": 1, "updatedAt": "2100-01-01T00:00:00Z", **fields}
        responses = ({"results": [{"value": value}]} for value in (value, unseen))
        return scripted(f"outbox status o {flags}", *responses, code=code).stderr

    assert status("--max-age 2m", 0, oldestAgeSeconds=119) == ""
    assert "has waited 1m" in status("", 1, oldestAgeSeconds=60)
    warnings = status(
        "",
        1,
        {"host": "h", "database": "d"},
        updatedAt="2020-01-01T00:00:00Z",
        rejectedRows=1,
        lastError={"message": "down"},
    )
    for text in "a relay is running", "database: down", "rejected 1 row;", "on h has rows in d":
        assert text in warnings


def test_a_job_list_asks_only_for_the_rest_of_its_limit(scripted):
    result = scripted("job list q --limit 3", {"jobs": [1], "nextAfter": "j"}, {"jobs": [2]})
    assert result.queries == [{"limit": "3"}, {"limit": "2", "after": "j"}]
    assert (json.loads(result.stdout), result.stderr) == ([1, 2], "")


def test_a_partition_has_its_state_and_attempts_in_each_group_of_its_queue(scripted):
    counts = {"offsets": {"start": 1, "next": 2}, "pending": 3, "processing": 4, "completed": 5}
    partition = {
        "name": "p",
        "partition": "p",
        "id": "i",
        "oldestMessage": "o",
        "newestMessage": "n",
    }
    state = {"state": "leased", "pending": 6, "until": "u", "leaseId": "l"}
    attempts = {"partition": "p", "worker": "w", "attempts": 7, "retryCount": 8, "lastError": "e"}
    queues = {
        "q": {"partitions": [attempts]},
        "r": {"partitions": [attempts | {"worker": 0}]},
    }
    responses = {"partitions": [partition | counts]}, GROUPS[:2], {"partitions": [state]}, queues
    result = scripted("partition describe q p -o wide", *responses)
    assert result.queries[2:] == [{"consumerGroup": "g", "explain": "true"}, {"partition": "p"}]
    assert " ".join(result.stdout.split()) == (
        "Partition p Id i First offset 1 Next offset 2 Pending 3 Processing 4 Completed 5 "
        "Oldest message o Newest message n "
        "CG STATE PENDING UNTIL LEASE WORKER ATTEMPTS RETRIES LAST ERROR g leased 6 u l w 7 8 e"
    )


@pytest.mark.parametrize(
    "command, responses, current",
    [
        ("queue purge q --yes", [STORED, GROUPS[:1], {}, {}], 2),
        ("cg delete g --yes", [GROUPS, {}], 1),
        ("cg seek g q --to end", [GROUPS, {}], 1),
        ("cg flow g q --clear", [{}, {}], 1),
    ],
)
def test_a_change_depends_only_on_current_reads(scripted, command, responses, current):
    headers = scripted(command, *responses).headers
    assert [each["Queen-Require-Current"] for each in headers[:current]] == ["true"] * current


def test_ping_reports_the_health_response(scripted):
    health = {"status": "healthy", "version": "9.9.9"}
    row = json.loads(scripted("ping --timeout 1h", health).stdout)
    assert row.pop("latency") == f"{row.pop('latencyMs'):.1f}ms"
    assert row == health | {"database": "connected", "server": scripted.url}
