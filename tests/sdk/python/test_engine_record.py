"""The transitions of a run's record, with the keys, timers and messages that they stage."""

from types import SimpleNamespace

import pytest
from test_engine_rules import reader, returning

from queen_sdk import NonRetryable
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.ledger import Row
from queen_sdk.workflows import backlog, children
from queen_sdk.workflows.define import declare_workflow
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.intake import Next, perform
from queen_sdk.workflows.operation import Call, Sleep
from queen_sdk.workflows.outcomes import Ending
from queen_sdk.workflows.purge import purge
from queen_sdk.workflows.requests import Requests
from queen_sdk.workflows.restore_guard import sleeps_beyond
from queen_sdk.workflows.run import Run
from queen_sdk.workflows.schedule import postpone_retry, start_scheduled

DAY_MS = 86_400_000
ERROR = {"code": "error", "message": "text"}


class RecordingStep:
    """Keeps what a run stages. A deleted key and a cancelled timer are None."""

    def __init__(self):
        self.keys, self.expiries, self.timers, self.pushes = {}, {}, {}, []
        self.kv, self.signal, self._staging = self, None, SimpleNamespace()
        self._message = SimpleNamespace(lease_id="lease")
        self._context = SimpleNamespace(options=SimpleNamespace(lease_seconds=30, grace_seconds=2))

    async def get(self, ns, key):
        return self.keys.get(f"{ns}:{key}")

    def put(self, ns, key, value, **expiry):
        self.keys[f"{ns}:{key}"], self.expiries[f"{ns}:{key}"] = value, expiry

    def _put_if_absent(self, ns, key, value):
        self.keys.setdefault(f"{ns}:{key}", value)

    def delete(self, ns, key):
        self.keys[f"{ns}:{key}"] = None

    def schedule(self, queue, key, payload, delay, headers):
        self.timers[key] = int(delay.removesuffix("ms")), payload

    def cancel(self, queue, key):
        self.timers[key] = None

    def push(self, queue, message, partition=None, headers=None):
        self.pushes.append((partition, message))


def new_run(at=1000, **fields):
    record = {**new_record("running"), "uid": "u", "version": 1, "startedAt": 1, **fields}
    return Run(declare_workflow("w"), "r", record, at, RecordingStep())


@pytest.mark.parametrize("op, due, sleeps", [("new", 51, True), ("new", 50, False), ("s", 9, True)])
def test_a_sleep_that_the_record_lacks_must_also_outlast_a_restore(op, due, sleeps):
    run = new_run(pending={"s": {"since": 1, "until": 60}})
    assert sleeps_beyond(run, {op: Sleep(due, True)}, 50) == sleeps


def test_a_function_keeps_its_latest_attempts_within_a_count_and_a_size():
    run, op = new_run(), "run:f#1"
    for at in range(12):
        run.settle(op, {"error": ERROR, "failures": at + 1, "delayMs": 2000, "ms": 3}, at)
    attempts = [{"at": at, "ms": 3, "error": ERROR} for at in range(2, 12)]
    retry = {"type": "retry", "uid": "u", "op": op}
    assert (run.failures(op), run.step.timers) == (12, {f"u:{op}": (1011, retry)})
    entry = run.settle(op, {"value": 0, "ms": 4}, 20)
    assert entry == {"at": 20, "ms": 4, "op": op, "value": 0, "attempts": attempts}
    large = {"code": "error", "message": "x" * 12_200}
    assert run.settle(op, {"error": large, "failures": 13, "delayMs": 0}, 1000) is None
    assert run.pending[op]["attempts"] == [{"at": 1000, "error": large}]
    assert (run.step.timers, run.step.pushes) == ({f"u:{op}": None}, [(None, retry)])


def test_a_large_record_drops_attempts_before_errors_and_only_as_many_as_needed():
    failing = {"since": 0, "failures": 1, "error": ERROR, "attempts": ["x" * 25_000]}
    run = new_run(pending={f"run:f#{n}": dict(failing) for n in range(4)})
    run.save()
    kept = [("attempts" in each, "error" in each) for each in run.pending.values()]
    assert kept == [(False, True)] * 2 + [(True, True)] * 2


@pytest.mark.parametrize("excess, rest", [(0, {}), (1, {"remainingMs": 1})])
def test_a_timer_beyond_90_days_carries_the_rest_of_its_delay(excess, rest):
    run, message = new_run(), {"type": "timer", "uid": "u", "op": "sleep:s#1"}
    run.schedule(message, 90 * DAY_MS + excess)
    assert run.step.timers == {"u:sleep:s#1": (90 * DAY_MS, {**message, **rest})}


@pytest.mark.parametrize("waited, delay", [(1, 1000), (5000, 5000), (30_001, 30_000)])
def test_the_timer_of_a_parked_run_grows_with_its_wait(waited, delay):
    run = new_run(at=waited)
    run.park()
    assert run.step.timers == {"u:continue": (delay, {"type": "continue", "uid": "u"})}
    assert run.end(Ending("completed")) and "parked" not in run.record
    assert run.step.timers == {"u:continue": None}


def test_only_a_retry_lengthens_the_delay_of_a_blocked_run():
    run, delays = new_run(blockedAt=0), []
    for was_retry in False, False, True, True:
        run.block(ERROR, was_retry)
        delays.append(run.step.timers.pop("u:retry", [None])[0])
    assert delays == [10_000, None, 20_000, 40_000]
    run.end(Ending("completed"))
    assert run.step.timers == {"u:retry": None} and not {"retries", "blockedAt"} & set(run.record)


def test_a_function_is_held_after_its_third_crash():
    run, op, held = new_run(), "run:f#1", []
    watchdog = {"type": "retry", "uid": "u", "op": op, "task": "t"}
    for _ in range(3):
        run.begin_task(op, "t")
        assert run.step.timers == {f"u:{op}": (30_000, watchdog)} and not run.is_ready(op)
        assert perform("apply_event", run, None, {**watchdog, "task": "old"}, None) is Next.NOTHING
        perform("apply_event", run, None, watchdog, None)
        held.append("held" in run.pending[op])
    assert held == [False, False, True] and run.step.keys == {f"wf.w.tasks:u:{op}": None}


@pytest.mark.parametrize(
    "verdict, fields, rest",
    [
        ({"discarded": "rejected"}, {}, {"held": True}),
        ({"discarded": "aborted"}, {}, {}),
        ({"discarded": "ambiguous_key"}, {}, {"key": "awaited"}),
        ({"discarded": "ambiguous_key"}, {"consented": True}, {}),
        ({"error": ERROR}, {"cancelling": True}, {}),
    ],
)
def test_a_task_whose_result_does_not_count_stays_pending(verdict, fields, rest):
    run = new_run(pending={"run:f#1": {"since": 0, "task": "t", "reported": True}}, **fields)
    message = {"type": "result", "op": "run:f#1", "task": "t", **verdict}
    assert perform("apply_event", run, None, message, None) is Next.REPLAY
    assert run.pending == {"run:f#1": {"since": 0, **rest}}


def test_a_restart_keeps_its_history_purges_its_pages_and_resets_its_patches():
    stale = dict.fromkeys(["patches", "patchVersion", "replied", "numbering"], 1)
    run = new_run(uid="u.11", pages=2, extended=True, cancelled=True, **stale)
    run.journal.length = 5
    run.restart(7, [{"at": 1, "signal": "s", "mark": "m", "shouldRestart": True}], [{"at": 1}])
    history = {"number": 12, "uid": "u.11", "omitted": 4, "entries": [{"at": 1}]}
    assert run.step.keys == {"wf.w.restarts:u/2": history}
    assert run.step.expiries == {"wf.w.restarts:u/2": {"ttl": "604800s"}}
    purged = {"type": "purge", "uid": "u.11", "pages": 2, "values": "u.11/"}
    assert run.step.pushes == [(None, purged)]
    tail = [
        {"at": 1000, "start": True, "value": 7, "carried": 1},
        {"at": 1000, "signal": "s", "arrivedAt": 1},
    ]
    assert run.record == new_run(uid="u.12", tail=tail, extended=True).record


def test_new_pages_follow_the_stored_ones_and_time_does_not_go_back():
    run = new_run(pages=2)
    for at in 5, 3, 7:
        run.append({"at": at, "value": "x" * 25_000})
    run.save()
    pages = {key: [entry["at"] for entry in page] for key, page in run.step.keys.items()}
    assert pages == {"wf.w.journal:u/2": [5, 5], "wf.w.journal:u/3": [7]}
    assert (run.record["pages"], run.record["tail"]) == (4, [])


def test_an_index_row_is_rewritten_only_if_its_message_changes():
    run = new_run(status="blocked", error=ERROR)
    run.save()
    assert run.step.keys == {}
    run.record["error"] = error = {**ERROR, "message": "new", "op": "o"}
    run.save()
    assert run.step.keys == {"wf.w.index:blocked/r": {"at": 1000, "error": error}}


@pytest.mark.parametrize("days, ttl, purge_days", [(2, "432000s", 5), (9, "1s", 2)])
def test_retention_counts_from_the_end_of_a_run(days, ttl, purge_days):
    run = new_run(at=1 + days * DAY_MS, uid="u.1", endedAt=1, pages=1, extended=True)
    run.record.update(status="failed", error=ERROR)
    run.save()
    assert run.step.expiries == {"wf.w.index:failed/r": {"ttl": ttl}}
    message = {"type": "purge", "uid": "u.1", "pages": 1, "values": "u"}
    assert run.step.timers == {"u.1:purge": (purge_days * DAY_MS, message)}


def test_a_child_gets_its_parents_origin_trail_and_trace_context():
    run = new_run(uid="u.2", origin="o", trail="a.b")
    run.headers = {"traceparent": "00"}
    assert run._begin("call:c#1", Call("c", 5, False))
    parent = {"workflow": "w", "id": "r", "uid": "u.2", "op": "call:c#1"}
    parent.update(origin="o.2", trail="a.b", traceparent="00")
    assert run.step.pushes == [("u.2:call:c#1", {"type": "start", "input": 5, "parent": parent})]
    assert run.pending == {"call:c#1": {"since": 0, "child": "c", "cancellable": False}}


@pytest.mark.parametrize(
    "ending, cancelled, stops",
    [
        (Ending("completed"), False, ["cancel", "cancel"]),
        (Ending("completed"), True, ["cancel"]),
        (Ending("failed", ERROR), True, ["terminate"] * 2),
        (Ending("cancelled", {**ERROR, "code": "terminated"}), True, ["terminate"] * 2),
    ],
)
def test_the_end_of_a_run_stops_its_children_timers_and_tasks(ending, cancelled, stops):
    pending = {"a": {"child": "c", "until": 9}, "b": {"child": "c", "cancellable": False}}
    run = new_run(cancelled=cancelled, pending={**pending, "t": {"task": "t"}})
    assert run.end(ending)
    assert [message["type"] for _, message in run.step.pushes] == stops
    assert list(run.step.keys.values()) == [*stops, None, True]
    assert run.step.timers == {"u:a": None, "u:t": None}


def test_a_turn_examines_only_new_replies_unless_the_previous_turn_was_rolled_back():
    requests, record = Requests(decimals=False), {"uid": "u"}
    requests.replies.append(("a", {}, 1))
    requests.mark_stored(record, [])
    committed = record.copy()
    requests.replies[:] = [None, ("b", {}, 9)]  # Examining the first one would raise.
    assert requests.find_unstored(record) == [("b", {}, 9)]
    requests.mark_stored(record, [])
    assert (record["repliedTo"]["bits"], requests.find_unstored(record)) == ("AgI=", [])
    requests.replies[0] = "a", {}, 1
    assert requests.find_unstored(committed) == [("b", {}, 9)]


def test_work_beyond_the_budget_waits_for_the_next_turn():
    run = new_run(replied=1)
    run.budget.kv, run.budget.timers = 2, 1
    requests = Requests(decimals=False)
    requests.replies += [(key, {}, position) for position, key in enumerate("abcd", 6)]
    assert not run.reply(requests)
    assert run.record["replied"] == 3
    assert run.record["repliedTo"] == {"uid": "u", "count": 3, "bits": "wAE="}
    assert run.step.expiries == {f"wf.w.replies:1/r/{key}": {"ttl": "1h"} for key in "bc"}
    assert [run._begin(op, Sleep(5000, True)) for op in "ab"] == [True, False]
    assert not run.end(Ending("completed")) and run.record["status"] == "running"


def test_a_resume_requests_every_awaited_message_again():
    pending = {"run:f#1": {"until": 9000}, "sleep:s#1": {"until": 1001}, "c": {"child": "c"}}
    run = new_run(pending=pending)
    perform("resume", run, None, {}, "cancel")
    timer = 1, {"type": "timer", "uid": "u", "op": "sleep:s#1"}
    assert run.step.timers == {"u:run:f#1": None, "u:sleep:s#1": timer}
    assert run.step.pushes == [(None, {"type": "cancel"}), ("u:c", {"type": "retry", "uid": "u"})]


@pytest.mark.parametrize(
    "child, is_awaited, is_terminated",
    [
        (b'{"status":"completed","cancelled":true}', True, True),
        (b'{"status":"running","cancelled":true}', False, False),
        (b'{"status":"running","cancelled":false}', False, True),
        (None, False, True),
    ],
)
def test_after_its_grace_period_a_childs_record_decides(child, is_awaited, is_terminated):
    rows = SimpleNamespace(read=returning({("wf.c", "u:c"): Row(child, 1)}))
    run = new_run(pending={"c": {"child": "c", "cancelled": True}})
    for _ in range(2):  # Under the same lease, the termination may be uncommitted.
        assert not run_to_end(children.drain_for_failure(run, rows, "lease"))
        assert (run.step.keys.get("wf.c.cancel:u:c") == "terminate") == is_terminated
    run = new_run(pending={"c": {"child": "c", "cancelled": True}, "d": {"child": "c"}})
    assert not run_to_end(children.drain_for_failure(run, rows, "lease"))
    run_to_end(children.drain_for_cancellation(run, rows))
    assert ("c" in run.pending, run.pending["d"]["until"]) == (is_awaited, 3000)


def test_a_purge_deletes_50_pages_a_turn_and_then_the_chunks():
    run, message = new_run(), {"type": "purge", "uid": "old", "pages": 51, "values": "old/"}
    send = returning({"results": [{"rows": [{"key": "a"}, {"key": "b"}], "truncated": True}]})
    for pages in 51, 1, 0:
        run_to_end(purge(run, {**message, "pages": pages}, send))
    assert run.step.pushes == [(None, {**message, "pages": pages}) for pages in (1, 0, 0)]
    pages = {f"wf.w.journal:old/{number}" for number in range(51)}
    assert run.step.keys.keys() == {*pages, "wf.w.values:a", "wf.w.values:b"}


@pytest.mark.parametrize(
    "fields, timers",
    [({"uid": "u.1"}, []), ({"values": "u"}, []), ({"remainingMs": 5}, ["old:purge"])],
)
def test_a_purge_spares_the_current_run_and_waits_out_its_delay(fields, timers):
    run = new_run(uid="u.1")
    run_to_end(purge(run, {"type": "purge", "uid": "old", "pages": 1, **fields}, None))
    assert (run.step.keys, run.step.pushes, list(run.step.timers)) == ({}, [], timers)


def test_the_backlog_yields_signals_in_arrival_order_and_refuses_ended_requests():
    async def read(ns, keys):
        return [run.step.keys.get(f"{ns}:{key}") for key in keys]

    def take():
        demand = backlog.Demand(list(run.backlog), False)
        head = run_to_end(backlog.read_head(run, demand, read))
        return run_to_end(backlog.take_from_backlog(run, head, read, False))

    run = new_run(uid="u.1")
    entries = [{"at": at, "signal": name, "replyTo": f"k{at}"} for at, name in enumerate("baba")]
    for entry in entries:
        backlog.add_to_backlog(run, entry)
        if entry["at"] == 0:
            run.reopen()
    assert run_to_end(backlog.is_in_backlog(run, "k3", read))
    assert [take() for _ in entries] == [None, *entries[1:]] and not run.backlog
    assert list(filter(None, run.step.keys.values())) == [{"ended": True}]


@pytest.mark.parametrize("names, count, second", [(49, 1, "b"), (3, 33_333, "a")])
def test_the_backlog_is_limited_in_names_and_signals(names, count, second):
    ranges = [{"name": str(n), "first": 5, "end": 5 + count} for n in range(names)]
    run = new_run(backlog={"arrivals": 0, "ranges": ranges})
    backlog.add_to_backlog(run, {"signal": "a"})
    with pytest.raises(NonRetryable, match="at most"):
        backlog.add_to_backlog(run, {"signal": second})


@pytest.mark.parametrize(
    "fields, unconsumed, waits",
    [
        ({}, [{}] * 99, False),
        ({}, [{}] * 100, True),
        ({}, ["x" * ((128 << 10) - 4)], False),
        ({}, ["x" * ((128 << 10) - 3)], True),
        ({"cancelled": True}, [], True),
        ({"backlog": {"ranges": [{"name": "b"}]}}, [], True),
    ],
)
def test_a_signal_that_nothing_awaits_enters_only_a_short_journal(fields, unconsumed, waits):
    operations = SimpleNamespace(signals=SimpleNamespace(awaited={"a"}, unconsumed=unconsumed))
    assert backlog.must_wait(new_run(**fields), "other", operations, True) == waits
    assert not backlog.must_wait(new_run(**fields), "a", operations, True)


@pytest.mark.parametrize("rival, extra", [("last", {}), ("retried", {"latest": "last"})])
def test_a_schedule_counts_its_skips_until_the_rival_ends(rival, extra):
    def fire(second):
        raw = {"transactionId": f"t@2030-01-01T00:00:0{second}.123000Z"}
        message = SimpleNamespace(data={"name": "s", "input": 1}, replay_of=None, raw=raw)
        return run_to_end(start_scheduled(run, message, reader(records), None))

    run, records, first_ms = new_run(), {rival: new_record("running")}, 1_893_456_000_123
    keys = run.step.keys = {"wf.w.schedules:s": "last", "wf.w.index:retried/s": "retried"}
    assert fire(0) and fire(1).endswith(f'"{rival}" is running')
    assert keys["wf.w.index:skipped/s"] == {"at": first_ms, "count": 2, "run": rival, **extra}
    records[rival]["status"], run_id = "failed", "s@2030-01-01T00:00:02.123Z"
    assert fire(2) is None and fire(2).endswith("it exists")
    assert keys == {
        "wf.w.schedules:s": run_id,
        "wf.w.index:latest/s": run_id,
        "wf.w.index:retried/s": None,
        "wf.w.index:skipped/s": None,
        f"wf.w:{run_id}": {**new_record("queued"), "format": 2, "schedule": "s"},
    }
    start = {"type": "start", "input": 1, "checkedAt": first_ms + 2000}
    assert run.step.pushes == [(run_id, start)]


@pytest.mark.parametrize(
    "status, fields, rival",
    [("running", {}, "last"), ("queued", {}, None), ("running", {"cancelling": True}, None)],
)
def test_a_retry_waits_for_the_latest_run_of_its_schedule(status, fields, rival):
    run, read = new_run(schedule="s", **fields), reader({"last": new_run(status=status).record})
    run.step.keys["wf.w.schedules:s"] = "last"
    assert run_to_end(postpone_retry(run, read)) == rival
    assert run.step.keys["wf.w.index:retried/s"] == "r"
    assert run.step.timers == {"start:r": rival and (10_000, {"type": "retry", "uid": "u"})}
