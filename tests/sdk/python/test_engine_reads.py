"""How the workflow engine reads pages, stops, restores and results from scripted responses."""

import json
from datetime import datetime, timezone
from types import SimpleNamespace

import pytest
from test_engine_rules import RESOURCES, reader, returning

from queen_sdk import HttpError, NetworkError, NonRetryable
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.effects import Delete, Effects, Incr, Put
from queen_sdk.worker.ledger import Row
from queen_sdk.workflows.broker_clock import BrokerClock
from queen_sdk.workflows.check import Check
from queen_sdk.workflows.dead_start import find_dead_starts
from queen_sdk.workflows.define import workflow
from queen_sdk.workflows.dry_run import find_rejection
from queen_sdk.workflows.errors import ResultTimeout
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.hints import HintWatcher
from queen_sdk.workflows.journal import load_latest
from queen_sdk.workflows.reads import value_reader
from queen_sdk.workflows.repair import RefusedRun, Repairer, RepairReport
from queen_sdk.workflows.requests import _exclude_older_workers, epoch_of
from queen_sdk.workflows.requests import may_predate_end, reply_key
from queen_sdk.workflows.restore_watch import Restore, RestoreWatch
from queen_sdk.workflows.result import ResultWaiter, despite_outage
from queen_sdk.workflows.stop_reader import read_inherited_stop
from queen_sdk.workflows.values import ValueWriter


class Script:
    """Returns or raises the responses in order, and keeps the requests."""

    def __init__(self, *responses):
        self.responses, self.requests = list(responses), []

    async def __call__(self, request=None, *options):
        self.requests.append(request)
        if isinstance(response := self.responses.pop(0), Exception):
            raise response
        return response

    @property
    def operations(self):
        return [json.loads(request.body)["operations"] for request in self.requests]


def result(**fields):
    return {"results": [fields]}


def test_the_oldest_valid_start_is_found_on_a_later_page_of_dead_letters():
    starts = [{"type": "start", "input": n} for n in range(3)]
    pages = (
        [starts[0], 1],
        [starts[1], starts[2]],
        [{"type": "cancel"}, {"type": "start", "at": ""}],
    )
    letters = [[{"messageId": "m", "data": data} for data in page] for page in pages]
    send = Script(*({"messages": page, "total": 6} for page in letters))
    assert run_to_end(find_dead_starts(send, "wf.w", "a b"))[0] == ("m", starts[2])
    queries = [request.target.partition("?")[2] for request in send.requests]
    prefix = "queue=wf.w&partition=a%20b&consumerGroup=workflow"
    assert queries == [f"{prefix}&offset={offset}" for offset in (0, 2, 4)]


def test_the_keys_that_a_truncated_response_omits_are_read_again():
    first = result(rows=[{"key": "c", "value": 3}], missing=["a"])
    send = Script(first, result(rows=[{"key": "b", "value": 2}], missing=[]))
    assert run_to_end(value_reader(send)("ns", ["a", "b", "c"])) == [None, 2, 3]
    assert send.operations[1] == [{"op": "getMany", "ns": "ns", "keys": ["b"]}]


def test_chunks_are_written_once_and_48_at_a_time():
    writer, send = ValueWriter("ns"), Script({}, {})
    for number in range(49):
        writer.store_encoded("u", b"%d" % number)
    for _ in range(2):
        run_to_end(writer.flush(send))
    assert list(map(len, send.operations)) == [48, 1]


def test_a_restart_keeps_the_latest_entries_that_fit_a_page():
    entries = [{"at": at, "value": "x" * 25_000} for at in range(3)]
    record = {"uid": "u", "pages": 1, "tail": entries[2:]}
    assert run_to_end(load_latest(reader({"u/0": entries[:2]}), RESOURCES, record)) == entries[1:]


def test_check_reads_every_page_counts_a_run_once_and_sorts_its_report():
    def page(*keys, after=None):
        return {"rows": [{"key": k} for k in keys], "truncated": bool(after), "nextAfter": after}

    check = Check(
        SimpleNamespace(request=None, runtime=None, decimals=False), workflow("w")(returning(0))
    )
    open_pages = page("open/2/z/1", after="z"), page("open/2/b")
    scans = Script(page(), *open_pages, page("failed/b", "failed/a/1"))
    running = {**new_record("running"), "uid": "u", "version": 2}
    failed = {**running, "status": "failed", "version": 3, "error": {"code": "step_failed"}}
    check._kv._read, check._read = scans, reader({"z/1": running, "b": running, "a/1": failed})
    report = run_to_end(check.run())
    assert [scan.get("after") for scan in scans.requests] == [None, None, "z", None]
    assert (report.checked, report.by_version) == (3, {2: 2, 3: 1})
    assert [run.id for run in report.incompatible] == ["a/1", "b", "z/1"]


STARTED = {"at": 0, "start": True}
RAISED = {"at": 1, "op": "run:f#1", "error": {"code": "error", "message": "why"}}
RETURNED = {"at": 1, "op": "run:f#1", "value": 1}


@pytest.mark.parametrize(
    "fields, checked, codes",
    [
        ({"tail": [STARTED, RAISED]}, 1, []),
        ({"tail": [STARTED, RETURNED]}, 1, ["mismatch"]),
        ({}, 1, ["mismatch"]),
        ({"nextRetry": {"uid": "u", "position": 1, "entry": RETURNED}}, 1, []),
        ({"nextRetry": {"uid": "u", "position": 2, "entry": RETURNED}}, 1, ["mismatch"]),
        ({"status": "running", "error": None}, 1, []),
        ({"version": 1}, 1, ["version_too_old"]),
        ({"version": 3}, 1, ["version_too_new"]),
        ({"pages": 1}, 1, ["error"]),
        ({"noRetry": "why"}, 0, []),
    ],
)
def test_check_accepts_a_failed_run_only_if_it_fails_again_or_has_a_recorded_retry(
    fields, checked, codes
):
    @workflow("w", version=2, oldest_version=2)
    async def flow(ctx, _):
        await ctx.run("f", print)
        raise NonRetryable("outside a function")

    failed = {**new_record("failed"), "uid": "u", "version": 2, "error": {"code": "step_failed"}}
    check = Check(SimpleNamespace(request=None, runtime=None, decimals=False), flow)
    check._kv._read = Script(
        *({"rows": rows, "truncated": False} for rows in ([], [], [{"key": "failed/r"}]))
    )
    check._read = reader({"r": {**failed, "tail": [STARTED], **fields}})
    report = run_to_end(check.run())
    assert (report.checked, [run.error["code"] for run in report.incompatible]) == (checked, codes)


def test_a_bulk_retry_selects_by_code_or_text_and_reports_refusals_and_the_next_page():
    errors = {"a/1": ("full", ""), "b": ("fuller", ""), "c": ("error", "a full disk")}
    rows = [
        {"key": f"failed/{run_id}", "value": {"error": {"code": code, "message": text}}}
        for run_id, (code, text) in errors.items()
    ]
    failed = {**new_record("failed"), "format": 3, "error": {"code": "step_failed"}}
    send = Script(
        result(rows=rows, truncated=True, nextAfter="next"),
        *(result(found=True, value=value) for value in (failed, None, failed, "cancel")),
    )
    repairer = Repairer(SimpleNamespace(request=send), RESOURCES)
    report = run_to_end(repairer.repair_all("failed", "full", True, 1000, "previous"))
    refused = RefusedRun("c", "a request to cancel it is pending")
    assert report == RepairReport(["a/1"], [refused], "next")
    assert (send.operations[0][0]["limit"], send.operations[0][0]["after"]) == (1000, "previous")
    assert send.requests[1].decimals


@pytest.mark.parametrize(
    "response, code",
    [
        (HttpError(413, "<html>"), "too_large"),
        (HttpError(400, {"code": "name_too_long"}), "too_large"),
        (HttpError(400, {"code": "bad_request"}), "non_retryable"),
        (HttpError(403, {"code": "forbidden"}), None),
        (HttpError(404, {"code": "not_found"}), None),
        ({"reason": "timer_horizon_exceeded"}, "too_large"),
        ({"reason": "payload_too_large"}, "too_large"),
        ({"reason": "queue_full"}, None),
    ],
)
def test_only_a_permanent_rejection_of_its_effects_fails_a_function(response, code):
    writes = {"a": Put(b"1", {"ttlSeconds": 5}), "b": Incr(2, {"forever": True}), "c": Delete()}
    send, effects = Script(response), Effects(writes={("n", k): w for k, w in writes.items()})
    assert (run_to_end(find_rejection(send, effects)) or {}).get("code") == code
    assert json.loads(send.requests[0].body)["kv"] == [
        {"op": "put", "ns": "n", "key": "a", "ttlSeconds": 5, "value": 1},
        {"op": "incr", "ns": "n", "key": "b", "forever": True, "delta": 2},
        {"op": "delete", "ns": "n", "key": "c"},
    ]


def test_the_hint_watch_forgets_deleted_hints_and_is_not_current_after_a_full_response():
    def poll(rows, **fields):
        response = SimpleNamespace(body=json.dumps({"next": 1, "rows": rows, **fields}).encode())
        run_to_end(watcher._poll(SimpleNamespace(send=returning(response)), None, 0))
        return [run_id for run_id in "abc" if watcher.may_have(run_id)]

    seen = {}
    watcher = HintWatcher("ns", seen.__setitem__)
    assert poll([], next=0) == ["a", "b", "c"]
    assert poll([{"key": "a", "value": "cancel"}, {"key": "b", "value": "terminate"}]) == ["a", "b"]
    assert poll([{"key": "a"}] * 1000) == ["a", "b", "c"] and poll([{"key": "a"}] * 999) == ["b"]
    assert poll([], reset=True) == [] and watcher.interruptions == 1
    assert seen == {"a": "cancel", "b": "terminate"}


@pytest.mark.parametrize(
    "hint, fields, stop",
    [
        ("cancel", {}, "cancel"),
        (None, {"cancelling": True}, "cancel"),
        ("cancel", {"cancelled": True}, None),
        ("cancel", {"pending": {"o": {"cancellable": False}}}, None),
        ("cancel", {"uid": "top.1"}, None),
        ("terminate", {"uid": "top.1"}, "terminate"),
        ("terminate", {"uid": "other"}, None),
        (None, {"terminated": True}, "terminate"),
        (None, {"error": {"code": "terminated"}}, "terminate"),
    ],
)
def test_a_run_inherits_the_stop_of_its_grandparent(hint, fields, stop):
    async def read(keys, signal):
        return {key: Row(stored.get(key) and json.dumps(stored[key]).encode(), 1) for key in keys}

    top, middle = ({"workflow": "w", "id": n, "uid": n, "op": "o"} for n in ("top", "middle"))
    record = {**new_record("running"), "pending": {"o": {"child": "w"}}}
    stored = {
        ("wf.w", "middle"): {**record, "uid": "middle", "parent": top},
        ("wf.w", "top"): {**record, "uid": "top", **fields},
        ("wf.w.cancel", "top"): hint,
    }
    assert run_to_end(read_inherited_stop(SimpleNamespace(read=read), None, middle, {})) == stop


@pytest.mark.parametrize(
    "response, health, restore",
    [
        ({"restoredVersion": 7, "restoredAt": "1970-01-01T00:00:02Z"}, {}, Restore(2000, 7)),
        ({"restoredVersion": 7, "restoredAt": None}, {}, None),
        ({"next": 10**15 - 1}, {}, None),
        ({"next": 10**15}, {}, Restore(10**12)),
        ({"next": 0}, NetworkError("reset"), Restore(2 * 10**12)),
        ({"next": 10**15}, {"fork": {}}, None),
    ],
)
def test_a_restore_is_read_from_the_watch_or_inferred_from_versions(response, health, restore):
    session, hints = SimpleNamespace(request=Script(health)), SimpleNamespace(interruptions=0)
    watch, send = RestoreWatch(session, RESOURCES, hints), Script(response)
    send.responses.append(result(version=2 * 10**15))
    assert run_to_end(watch.read(send, lambda: 0)) == restore
    hints.interruptions += 1
    assert run_to_end(watch.read(Script({"next": 1}), lambda: 0)) is None


def test_the_brokers_clock_is_sampled_from_a_lease_and_extrapolated(monkeypatch):
    local = SimpleNamespace(monotonic=lambda: 5)
    monkeypatch.setattr("queen_sdk.workflows.broker_clock.time", local)
    clock = BrokerClock(SimpleNamespace(request=Script(HttpError(404, ""))))
    expiry = datetime.fromtimestamp(130, timezone.utc).isoformat()
    send = Script({"success": False}, {"success": True, "newExpiresAt": expiry})
    assert run_to_end(clock.read(send, "lease", 30)) is None and clock.recent is None
    assert run_to_end(clock.read(send, "lease", 30))() == 100_000
    local.monotonic = lambda: 14.5
    assert (clock.recent(), clock.to_local(101_000)) == (109_500, 6)
    local.monotonic = lambda: 15
    assert clock.recent is None


@pytest.mark.parametrize("status, code", [(429, "rate_limited"), (400, "bad_request")])
def test_a_start_is_repeated_during_an_outage_but_not_after_a_refusal(status, code):
    session = SimpleNamespace(runtime=SimpleNamespace(sleep=returning(None)))
    outage = NetworkError("reset"), HttpError(503, {"code": "timeout"})
    assert run_to_end(despite_outage(session, Script(*outage, True), 10**9))
    with pytest.raises(HttpError):
        run_to_end(despite_outage(session, Script(HttpError(status, {"code": code})), 10**9))


@pytest.mark.parametrize(
    "epoch, created_at, replay_of, predates",
    [("2.1", "4", None, False), ("2.0", "5", None, True), (None, "6", None, False)]
    + [(None, "6", {"messageId": "m"}, True)],
)
def test_a_request_from_before_a_retry_may_have_got_run_ended(
    epoch, created_at, replay_of, predates
):
    record = {**new_record("running"), "uid": "u", "generation": 2, "reopened": 1, "retriedAt": "5"}
    raw = {"createdAt": created_at}
    message = SimpleNamespace(data={"epoch": epoch}, raw=raw, replay_of=replay_of)
    assert may_predate_end(message, record) == predates
    assert epoch_of({**record, "status": "queued"}) == "2.2" and reply_key("é", "k") == "2/é/k"


def waiter_for(send, timeout_ms):
    runtime, transport = SimpleNamespace(sleep=returning(None)), SimpleNamespace(timeout_seconds=9)
    session = SimpleNamespace(request=send, runtime=runtime, transport=transport)
    return ResultWaiter(session, SimpleNamespace(ns="ns", is_worthwhile=False), "r", timeout_ms)


def test_a_result_is_followed_through_an_outage_and_a_reset_of_the_watch():
    running, completed = new_record("running"), new_record("completed")
    send = Script(
        result(found=True, value=running, version=3),
        {"rows": [], "next": 5},
        NetworkError("reset"),
        {"rows": [], "next": 6, "reset": True},
        result(found=True, value=running, version=7),
        {"rows": [{"value": running}, {"value": completed}], "next": 8},
    )
    assert run_to_end(waiter_for(send, 10**9)._follow()) == completed
    assert [json.loads(each.body).get("after") for each in send.requests] == [
        None,
        3,
        5,
        5,
        None,
        7,
    ]


@pytest.mark.parametrize(
    "fields, state",
    [
        ({"pending": {"a": {}, "b": {}}}, "it waits for a"),
        ({"pending": {"a": {}}, "error": {"message": "bug"}}, "it is blocked: bug"),
    ],
)
def test_a_timeout_says_what_the_run_waits_for(fields, state):
    send = Script(result(found=True, value={**new_record("blocked"), **fields}, version=1))
    with pytest.raises(ResultTimeout, match=f"{state}$"):
        run_to_end(waiter_for(send, 0)._follow())


@pytest.mark.parametrize(
    "expires_at, expiry",
    [("2030-01-01T00:00:10.5Z", {"ttlSeconds": 11}), (None, {"forever": True})],
)
def test_raising_the_format_of_a_failed_run_keeps_its_expiry(expires_at, expiry):
    record, times = new_record("failed"), {
        "updatedAt": "2030-01-01T00:00:00Z",
        "expiresAt": expires_at,
    }
    row = result(found=True, value=record, version=4, **times)
    send, value = Script(row, result(applied=True), row), {**record, "format": 3, "minFormat": 3}
    assert run_to_end(_exclude_older_workers(send, "ns", "r", record)) == value
    put = {"op": "put", "ns": "ns", "key": "r", "value": value, "expect": 4, **expiry}
    assert send.operations[1] == [put]
    assert run_to_end(_exclude_older_workers(send, "ns", "r", {**record, "endedAt": 1})) is None
