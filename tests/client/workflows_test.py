"""`queenctl workflow` and `queenctl entity` with TLS and tokens, on the SDKs' golden records."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from queen_testing import Broker, Processes, eventually, token

GOLDEN = Path(__file__).parents[1] / "conformance/golden/workflows"
RECORDS, MESSAGES = (
    json.loads((GOLDEN / f"{name}.json").read_text()) for name in ("records", "messages")
)
UID = RECORDS["blocked"]["uid"]
RUN = "eu/order 7#ü"


@pytest.fixture(scope="module")
def started():
    with Processes(in_memory=True) as processes:
        yield processes


@pytest.fixture(scope="module")
def broker(started):
    return Broker(started, secure=True, QUEEN_CLOCK="manual", QUEEN_ENCRYPTION_KEY="ab" * 32)


@pytest.fixture
def ctl(started, broker):
    def run(*arguments, code=0, role="read-write", **claims):
        trust = ["--ca-cert", started.certificate[0]]
        result = started.queenctl(broker, *arguments, *trust, QUEEN_TOKEN=token(role, **claims))
        assert result.returncode == code, result.stderr
        return result

    return run


@pytest.fixture
def read(ctl):
    def run(*arguments, **claims):
        return json.loads(ctl(*arguments, role="read-only", **claims).stdout)

    return run


@pytest.fixture
def name(broker, queue):
    broker.configure(f"wf.{queue}", idlePartitionSeconds=3600)
    return queue


def put(broker, ns, key, value):
    broker.kv("put", ns, key, value=value, forever=True)


def schedule(broker, queue, key, partition):
    timer = {"op": "schedule", "queue": queue, "timerKey": key, "partition": partition}
    broker.api("timers", {"operations": [{**timer, "delaySeconds": 900, "data": key}]})


def fail(broker, queue, partition, payload, status="dlq"):
    broker.push(queue, [payload], partition)
    (message,) = broker.pop(queue, consumerGroup="workflow", subscriptionMode="all")
    ack = {field: message[field] for field in ("transactionId", "partitionId", "leaseId")}
    broker.api("ack", {**ack, "consumerGroup": "workflow", "status": status, "error": "declined"})


def column(rows, field):
    return [row.get(field) for row in rows]


def queued_record(broker, name):
    """Without its `startId`, which must name the message in the run's partition."""
    record = broker.value(f"wf.{name}", RUN)
    [message] = broker.api("messages", queue=f"wf.{name}", partition=RUN)["messages"]
    assert record.pop("startId") == message["transactionId"]
    return record


def test_start_writes_the_sdk_formats_once(ctl, broker, name):
    ctl("workflow", "start", name, RUN, "--data", '{"cents":500}')
    assert "already exists" in ctl("workflow", "start", name, RUN, code=4).stderr
    assert queued_record(broker, name) == RECORDS["queued"]
    assert broker.payloads(f"wf.{name}", RUN) == [MESSAGES["start"]]


def test_start_keeps_early_signals(ctl, broker, name):
    put(broker, f"wf.{name}", RUN, RECORDS["unstarted"])
    ctl("workflow", "start", name, RUN)
    assert queued_record(broker, name) == {**RECORDS["unstarted"], "status": "queued"}


def test_wait_reports_the_result_the_failure_or_the_timeout(ctl, broker, name):
    start = ["workflow", "start", name, RUN, "--wait", "--timeout"]
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(ctl, *start, "2m")
        eventually(lambda: broker.value(f"wf.{name}", RUN))
        assert "is queued, and continues" in ctl(*start, "1ms", code=2).stderr
        put(broker, f"wf.{name}", RUN, RECORDS["completed"])
        assert json.loads(waiting.result().stdout) == "parcel-1"
    put(broker, f"wf.{name}", RUN, RECORDS["failed"])
    assert "card declined" in ctl(*start, "2m", code=2).stderr


def test_show_reads_the_timeline_before_a_restart(ctl, read, broker, name):
    put(broker, f"wf.{name}", RUN, {**RECORDS["blocked"], "uid": f"{UID}.12", "pages": 0})
    entries = [{"at": 1, "start": True, "value": "December"}]
    kept = {"number": 12, "uid": f"{UID}.11", "omitted": 0, "entries": entries}
    put(broker, f"wf.{name}.restarts", f"{UID}/2", kept)
    command = "workflow", "show", name, RUN, "--before-restart"
    shown = read(*command, "12")
    assert (shown["restarts"], [each["value"] for each in shown["timeline"]]) == (12, ["December"])
    for number in "2", "13":
        assert "last ten restarts" in ctl(*command, number, code=2).stderr


def test_signal_cancel_and_terminate_write_the_sdk_formats(ctl, broker, name):
    put(broker, f"wf.{name}", RUN, RECORDS["waiting"])
    signal = ["workflow", "signal", name, RUN, "approve", "--data", '{"by":"anna"}', "--key", "k"]
    ctl(*signal)
    assert "duplicate" in ctl(*signal).stdout
    ctl("workflow", "cancel", name, RUN)
    ctl("workflow", "terminate", name, RUN, code=1)
    assert broker.value(f"wf.{name}.cancel", RUN) == "cancel"
    ctl("workflow", "terminate", name, RUN, "--yes")
    assert broker.value(f"wf.{name}.cancel", RUN) == "terminate"
    expected = [MESSAGES[kind] for kind in ("signal", "cancel", "terminate")]
    assert broker.payloads(f"wf.{name}", RUN) == expected


@pytest.mark.parametrize("stop", [["cancel"], ["terminate", "--yes"]])
def test_a_start_that_was_only_pushed_can_be_stopped(ctl, broker, name, stop):
    start = {"queue": f"wf.{name}", "partition": RUN, "payload": {"type": "start"}}
    broker.api("push", {"items": [start]})
    assert "no worker has started" in ctl("workflow", stop[0], name, RUN, *stop[1:]).stderr
    assert broker.value(f"wf.{name}.cancel", RUN) == stop[0]
    assert broker.payloads(f"wf.{name}", RUN) == [start["payload"], MESSAGES[stop[0]]]


def test_a_termination_outlasts_a_cancellation_and_an_outage(ctl, broker, name):
    put(broker, f"wf.{name}", RUN, {**RECORDS["waiting"], "format": 2})
    ctl("workflow", "terminate", name, RUN, "--yes")
    ctl("workflow", "cancel", name, RUN)
    row = broker.kv("get", f"wf.{name}.cancel", RUN)
    assert (row["value"], row["expiresAt"]) == ("terminate", None)


def test_a_run_that_could_be_retried_can_be_cancelled(ctl, broker, name):
    put(broker, f"wf.{name}", RUN, RECORDS["failed"])
    ctl("workflow", "cancel", name, RUN)
    assert broker.payloads(f"wf.{name}", RUN) == [MESSAGES["cancel"]]


def put_indexed(broker, name, run, record):
    put(broker, f"wf.{name}", run, record)
    put(broker, f"wf.{name}.index", f"{record['status']}/{run}", {"error": record["error"]})


def test_retry_queues_a_failed_run_again(ctl, broker, name):
    put_indexed(broker, name, RUN, RECORDS["failed"])
    shown = ctl("workflow", "show", name, RUN, "-o", "table")
    assert "Failed attempts" in shown.stdout and "workflow retry" in shown.stdout + shown.stderr
    ctl("workflow", "retry", name, RUN)
    changes = {"format": 2, "status": "queued", "error": None, "endedAt": None}
    assert broker.value(f"wf.{name}", RUN) == {**RECORDS["failed"], **changes}
    assert broker.payloads(f"wf.{name}", RUN) == [MESSAGES["retryRun"]]
    assert broker.value(f"wf.{name}.index", f"failed/{RUN}") is None


def test_all_selects_by_error_after_a_preview_and_a_confirmation(ctl, read, broker, name):
    def woken():
        return sorted(column(broker.api("messages", queue=f"wf.{name}")["messages"], "partition"))

    failed = RECORDS["failed"]
    put_indexed(broker, name, "compensated", {**failed, "noRetry": "it has compensated"})
    put_indexed(broker, name, "declined", failed)
    put_indexed(broker, name, "other", {**failed, "error": {**failed["error"], "message": "x"}})
    put_indexed(broker, name, "blocked", RECORDS["blocked"])
    retry = "workflow", "retry", name, "--all", "--error", "card declined", "--limit", "1"
    assert column(read(*retry, "--dry-run"), "id") == ["declined"]
    ctl(*retry, code=1)
    assert woken() == []
    assert "it has compensated" in ctl(*retry, "--yes").stderr
    ctl("workflow", "resume", name, "--all", "--yes")
    assert woken() == ["blocked", "declined"]


def test_a_pending_cancellation_prevents_a_retry(ctl, broker, name):
    put_indexed(broker, name, RUN, RECORDS["failed"])
    ctl("workflow", "cancel", name, RUN)
    assert "cancel it is pending" in ctl("workflow", "retry", name, RUN, code=4).stderr
    assert broker.value(f"wf.{name}", RUN)["status"] == "failed"


def test_a_retry_keeps_older_workers_away_from_a_record_of_format_3(ctl, broker, name):
    put_indexed(broker, name, RUN, {**RECORDS["failed"], "format": 3})
    ctl("workflow", "retry", name, RUN)
    assert broker.value(f"wf.{name}", RUN)["format"] == 3


def test_a_dismissed_run_is_not_listed_as_failed_but_can_be_retried(ctl, read, broker, name):
    for run_id in RUN, "other":
        put_indexed(broker, name, run_id, RECORDS["failed"])
    ctl("workflow", "dismiss", name, RUN)
    assert column(read("workflow", "runs", name, "--status", "failed"), "id") == ["other"]
    ctl("workflow", "dismiss", name, "--all", "--error", "declined", "--yes")
    assert broker.value(f"wf.{name}.index", "failed/other") is None
    ctl("workflow", "retry", name, RUN)
    ctl("workflow", "dismiss", name, RUN, code=4)


@pytest.mark.parametrize("scope", ["run", "workflow", "everything"])
def test_accept_keys_signals_only_the_runs_that_wait_for_it(ctl, broker, name, scope):
    error = {"code": "ambiguous_key", "message": "the broker was restored"}
    put_indexed(broker, name, RUN, {**RECORDS["blocked"], "error": error})
    put_indexed(broker, name, "other", RECORDS["blocked"])
    for incomplete in [], [name], [name, "--all"], ["", "--all", "--yes"]:
        ctl("workflow", "accept-keys", *incomplete, code=1)
    arguments = {"run": [name, RUN], "workflow": [name, "--all"], "everything": ["--all"]}
    ctl("workflow", "accept-keys", *arguments[scope], "--yes")
    assert broker.payloads(f"wf.{name}", RUN) == [{"type": "signal", "name": "queen:accept-keys"}]
    assert broker.payloads(f"wf.{name}", "other") == []
    assert bool(broker.value(f"wf.{name}.probe", "accepted")) == (scope != "run")


def test_again_replaces_only_a_run_that_has_ended(ctl, broker, name):
    put_indexed(broker, name, RUN, {**RECORDS["failed"], "schedule": "daily"})
    for code in 0, 4:
        ctl("workflow", "start", name, RUN, "--again", code=code)
    replacement = {**RECORDS["queued"], "format": 2, "again": True, "generation": 1}
    assert queued_record(broker, name) == {**replacement, "schedule": "daily"}
    assert broker.value(f"wf.{name}.index", f"failed/{RUN}") is None


def test_again_keeps_a_pending_termination_for_the_descendants(ctl, broker, name):
    put(broker, f"wf.{name}", RUN, {**RECORDS["completed"], "uid": "u.2", "hasChildren": True})
    put(broker, f"wf.{name}.cancel", RUN, "terminate")
    ctl("workflow", "start", name, RUN, "--again")
    assert broker.value(f"wf.{name}.seen", "terminated/u") is True


def test_values_are_read_from_their_chunks(ctl, read, broker, name):
    stored = {"stored": {"ref": "f0", "chunks": 2, "bytes": 4}}
    record = {**RECORDS["completed"], **stored, "tail": [{"at": 0, "start": True, **stored}]}
    put(broker, f"wf.{name}", RUN, {**record, "progress": 7})
    assert "is incomplete" in ctl("workflow", "show", name, RUN, code=2).stderr
    for index, chunk in enumerate([b'"\xc3', b'\xa9"']):
        put(broker, f"wf.{name}.values", f"{UID}/f0/{index}", base64.b64encode(chunk).decode())
    shown = read("workflow", "show", name, RUN)
    assert (shown["value"], shown["timeline"][0]["value"], shown["progress"]) == ("é", "é", 7)
    assert json.loads(ctl("workflow", "start", name, RUN, "--wait").stdout) == "é"


def test_newest_sorts_before_it_applies_the_limit(read, broker, name):
    for run, started_at in {"a": 2, "b": 1, "c": 3}.items():
        put(broker, f"wf.{name}", run, {**RECORDS["completed"], "startedAt": started_at})
    assert column(read("workflow", "runs", name, "--newest", "--limit", "2"), "id") == ["c", "a"]


def test_resume_replays_only_the_dead_letters_of_its_run(ctl, read, broker, name):
    put(broker, f"wf.{name}", RUN, RECORDS["blocked"])
    for run in (RUN, f"{RUN}/other"):
        fail(broker, f"wf.{name}", run, MESSAGES["continue"])
    shown = read("workflow", "show", name, RUN)
    assert shown["stalled"]
    assert column(shown["deadLetters"], "errorMessage") == ["declined"]
    ctl("workflow", "resume", name, RUN)
    assert broker.payloads(f"wf.{name}", RUN)[1:] == [MESSAGES["continue"], MESSAGES["retryRun"]]
    assert column(broker.dead_letters(f"wf.{name}"), "partition") == [f"{RUN}/other"]


def test_resume_creates_a_deleted_queue_again_with_its_options(ctl, broker, name):
    queue = f"resources/queues/wf.{name}"
    put(broker, f"wf.{name}", RUN, RECORDS["blocked"])
    broker.api(queue, method="DELETE")
    ctl("workflow", "runs", name)
    assert broker.request("GET", queue)[0] == 404
    ctl("workflow", "resume", name, RUN)
    assert broker.payloads(f"wf.{name}", RUN) == [MESSAGES["retryRun"]]
    assert broker.api(queue)["options"]["deliveryLimit"] == 5


def test_bad_input_is_explained_and_writes_nothing(ctl, broker, name, tmp_path):
    (large := tmp_path / "large.json").write_text(json.dumps("x" * (2 << 20)))
    put(broker, f"wf.{name}", "done", RECORDS["completed"])
    put(broker, f"wf.{name}", "newer", {**RECORDS["waiting"], "format": 4})
    for arguments, code, text in [
        (["start", "Order", RUN], 1, "invalid workflow name"),
        (["start", "typo", RUN], 1, "unknown workflow"),
        (["signal", "typo", RUN, "approve"], 1, "unknown workflow"),
        (["start", name, ""], 1, "1 to 200 bytes"),
        (["start", name, ".."], 1, "cannot be"),
        (["start", name, "ü" * 101], 1, "1 to 200 bytes"),
        (["start", name, RUN, "--data", "{"], 1, "not JSON"),
        (["start", name, RUN, "--file", large], 1, "the limit is 2097152"),
        (["retry", name, "done"], 4, "it is completed"),
        (["retry", name, RUN], 1, "has no run"),
        (["retry", name], 1, "either a run id or --all"),
        (["retry", name, "done", "--dry-run"], 1, "requires --all"),
        (["retry", name, "--all", "--error", ""], 1, "empty"),
        (["resume", name, "--all"], 4, "no run matches"),
        (["signal", name, RUN, "a|b"], 1, "signal name"),
        (["signal", name, "done", "approve"], 4, "already ended"),
        (["cancel", name, "done"], 4, "already ended"),
        (["resume", name, "done"], 4, "already ended"),
        (["resume", name, RUN], 4, "has not started"),
        (["cancel", name, RUN], 1, "has no run"),
        (["show", name, RUN], 1, "has no run"),
        (["resume", name, "newer"], 2, "format 1"),
    ]:
        assert text in ctl("workflow", *arguments, code=code).stderr
    ctl("workflow", "start", name, RUN, role="read-only", code=3)
    for queue in (f"wf.{name}", "wf.typo"):
        assert broker.api("messages", queue=queue)["messages"] == []


def test_show_joins_the_pages_and_says_what_the_run_waits_for(ctl, read, broker, name):
    record = RECORDS["retrying"]
    put(broker, f"wf.{name}", RUN, {**record, "pages": 2, "tail": record["tail"][2:]})
    assert "is missing" in ctl("workflow", "show", name, RUN, code=2).stderr
    for page in (0, 1):
        put(broker, f"wf.{name}.journal", f"{UID}/{page}", [record["tail"][page]])
    shown = read("workflow", "show", name, RUN)
    assert column(shown["timeline"], "event") == ["started", "completed", "signal"]
    (pending,) = shown["pending"]
    assert (pending["waitsFor"], pending["until"][:19]) == ("retry", "2027-01-15T08:00:01")
    assert shown["error"]["message"] == "gateway unavailable"


def test_show_prints_every_kind_of_record(ctl, broker, name):
    schedule(broker, f"wf.{name}", f"{UID}:retry", "blocked")
    tables = {}
    for run, record in RECORDS.items():
        put(broker, f"wf.{name}", run, record)
        tables[run] = ctl("workflow", "show", name, run, "-o", "table").stdout
        assert record["status"] in tables[run]
    assert "Next retry" in tables["blocked"]
    assert f"workflow show shipping '{UID}:call:ship#1'" in tables["calling"]
    assert "order-7" in tables["child"]


def test_lists_count_and_filter_runs(ctl, read, broker, name):
    for run in ("blocked", "completed", "failed", "waiting"):
        put(broker, f"wf.{name}", run, RECORDS[run])
    for key in ("open/1/blocked", "open/2/waiting", "blocked/blocked", "failed/failed"):
        put(broker, f"wf.{name}.index", key, {})
    for run in ("waiting", "waiting", "completed"):
        fail(broker, f"wf.{name}", run, 1)
    counts = {"open": 2, "blocked": 1, "stalled": 1, "failed": 1, "byVersion": {"1": 1, "2": 1}}
    assert {"name": name, **counts} in read("workflow", "list")
    for status, runs in {
        "open": ["blocked", "waiting"],
        "running": ["waiting"],
        "stalled": ["waiting"],
        "blocked": ["blocked"],
        "failed": ["failed"],
        "completed": ["completed"],
    }.items():
        assert column(read("workflow", "runs", name, "--status", status), "id") == runs
    assert "more runs" in ctl("workflow", "runs", name, "--limit", "3").stderr


def test_entity_shows_everything_with_the_name_and_nothing_else(ctl, read, broker, name):
    broker.configure("charges", unordered=True, encryptionEnabled=True)
    broker.configure("events", retryDelay=60000)
    for order in ("order-7", "order-70"):
        put(broker, f"wf.{name}", order, RECORDS["retrying"])
        put(broker, "state", order, "charging")
        put(broker, "state", f"{order}:address", "Berlin")
        fail(broker, "charges", order, {"cents": 5})
        fail(broker, "events", order, "placed", "failed")
        schedule(broker, "no-such-queue", f"{order}/late", "Default")
        schedule(broker, "events", f"timeout:{order}", order)
    broker.kv("put", "state", "order-7/expired", value=1, ttlSeconds=1)
    broker.advance(1000)
    entity = read("entity", "order-7")
    assert column(entity["runs"], "waitingFor") == [["run:charge#1"]]
    assert column(entity["keys"], "value") == ["charging", "Berlin"]
    assert sorted(column(entity["timers"], "data")) == ["order-7/late", "timeout:order-7"]
    assert sorted(column(entity["messages"], "status")) == ["dead_letter", "pending"]
    assert column(entity["deadLetters"], "data") == [{"cents": 5}]
    (backlog,) = entity["backlog"]
    assert backlog == {**backlog, "state": "retry delay", "deliveries": 1, "lastError": "declined"}
    assert entity["incomplete"] == []
    assert ctl("entity", "order-7", "-o", "table").stdout.count("declined") == 2

    scoped = read("entity", "order-7", queen={"queues": ["events"], "groups": [], "kv": []})
    assert column(scoped["messages"] + scoped["timers"], "queue") == ["events", "events"]
    assert scoped["runs"] == scoped["keys"] == scoped["backlog"] == scoped["deadLetters"] == []
    assert "are not searched" in ctl("entity", "order", code=4).stderr


def test_entity_says_what_it_left_out(ctl, broker, queue):
    for partition in ("cart-1", "cart-2"):
        fail(broker, queue, partition, 1)
    broker.push(queue, [2, "x" * 70000], "cart-1")
    result = ctl("entity", "cart-1", "--limit", "2", "--scan-limit", "1")
    assert f'not all messages of "{queue}" fit' in result.stderr
    assert f'not all dead letters of "{queue}" were searched' in result.stderr
    assert column(json.loads(result.stdout)["messages"], "data") == [None, 2]


def test_a_healthy_job_is_exact_among_the_dead_letters_of_others(read, broker, queue):
    broker.configure(queue, unordered=True)
    for partition, status in [("user-1", "completed"), ("user-2", "dlq"), ("user-3", "dlq")]:
        fail(broker, queue, partition, 1, status)
    entity = read("entity", "user-1", "--scan-limit", "1")
    assert (column(entity["messages"], "status"), entity["incomplete"]) == (["completed"], [])
