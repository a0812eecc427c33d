"""A turn's decisions about starts, hints, functions and the code's results, without a broker."""

import asyncio
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from test_engine_record import DAY_MS, ERROR, RecordingStep, new_run
from test_engine_rules import returning

from queen_sdk import NonRetryable, RetryAfter
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.ledger import Row
from queen_sdk.workflows.define import declare_workflow, workflow
from queen_sdk.workflows.formats import new_record
from queen_sdk.workflows.function_step import FunctionStep
from queen_sdk.workflows.intake import Next, perform
from queen_sdk.workflows.progression import Progression, TurnPlan
from queen_sdk.workflows.replay_cache import ReplayCache
from queen_sdk.workflows.reporter import Reporter
from queen_sdk.workflows.run import Run
from queen_sdk.workflows.stop_reader import StopReader
from queen_sdk.workflows.turn import Turn


def take_turn(code, run, entry=None, action="apply_event"):
    """Runs the code for one more entry, and executes no function."""
    definition = workflow("w", distinct_names=True)(code)
    engine = Mock(workflow=definition, replays=ReplayCache(0))
    engine.context.session.decimals = False
    run = Run(definition, run.id, run.record, run.at, RecordingStep())
    progression = Progression(engine, run, Mock(), None, None)
    asyncio.run(progression.advance(TurnPlan(action, "leave"), entry))
    return run


def test_overdue_timers_reach_the_code_in_order_before_a_later_signal():
    async def code(ctx, _):
        for seconds in 2, 1, 3:
            ctx.sleep(str(seconds), f"{seconds}s")
        await ctx.receive("other")

    run = new_run(at=3000, tail=[{"at": 0, "start": True}])
    run = take_turn(code, run, {"at": 3000, "signal": "s"})
    events = [(entry["at"], entry.get("op")) for entry in run.record["tail"][1:]]
    assert events == [(1000, "sleep:1#1"), (2000, "sleep:2#1"), (3000, None)]
    assert list(run.pending) == ["sleep:3#1", "receive:other#1"]


def test_a_deadline_that_has_not_begun_keeps_a_child_from_starting():
    async def code(ctx, _):
        sleeps = [ctx.sleep("long", "30d") for _ in range(128)]
        race = ctx.race([ctx.call("c", declare_workflow("c"), None), ctx.sleep("deadline", "2s")])
        await ctx.receive("s")
        await asyncio.gather(race, ctx.sleep("earlier", "1s"), *sleeps)

    pending = {f"sleep:long#{n}": {"since": 0, "until": 30 * DAY_MS} for n in range(1, 129)}
    tail = [{"at": 0, "start": True}, {"at": 0, "signal": "s"}]
    run = take_turn(code, new_run(at=3000, tail=tail, pending=pending))
    assert list(run.pending)[128:] == ["sleep:earlier#1"]


def test_a_run_that_has_terminated_its_children_adopts_no_patch():
    async def code(ctx, _):
        if ctx.patched("new"):
            await ctx.sleep("new", "1d")
        ctx.call("c", declare_workflow("c"), None)
        await ctx.receive("s")
        raise NonRetryable("failed")

    tail = [{"at": 0, "start": True}, {"at": 0, "signal": "s"}]
    run = take_turn(code, new_run(tail=tail, terminationLease="lease"))
    assert (run.pending, run.record.get("patches")) == ({}, None)


@pytest.mark.parametrize("count", [20, 21])
def test_a_failed_run_can_be_retried_with_up_to_20_unanswered_requests(count):
    async def code(ctx, _):
        for _ in keys:
            await ctx.receive("s")
        await ctx.run("f", print)

    keys = list(map(str, range(count)))
    tail = [{"at": 0, "start": True}, *({"at": 0, "signal": "s", "replyTo": key} for key in keys)]
    record = take_turn(code, new_run(tail=tail), {"at": 0, "op": "run:f#1", "error": ERROR}).record
    expected = (keys, False) if count == 20 else (None, True)
    assert (record.get("heldRequests"), "noRetry" in record) == expected
    entry = {"retry": ["run:f#1"], "retryFrom": count + 1}
    assert record["nextRetry"] == {"uid": "u", "position": count + 2, "entry": entry}


@pytest.mark.parametrize(
    "fields, started_at, first_at",
    [({}, 1000, 1000), ({"at": 1500}, 1000, 1500), ({"at": 2000}, 1000, 2000)]
    + [({"checkedAt": 400}, 400, 400), ({"checkedAt": 1500}, 1000, 1000)],
)
def test_a_late_start_begins_at_its_due_time(fields, started_at, first_at):
    run = new_run(**new_record("unstarted"))
    run.clock = lambda: 2000
    envelope = Mock(id="m", replay_of=None, raw={"transactionId": "t"}, queue="q", partition="r")
    assert perform("start", run, envelope, {"type": "start", **fields}, None) is Next.REPLAY
    assert (run.record["startedAt"], run.record["tail"][0]["at"]) == (started_at, first_at)


def test_a_run_keeps_each_early_request_once_and_32_kib_of_signals():
    def keep(**fields):
        perform("keep_for_start", run, None, {"name": "s", **fields}, None)

    run = new_run(**new_record("unstarted"))
    run.step._message = SimpleNamespace(data={})
    for key in "a", "b", "b", None, None:
        keep(replyTo=key)
    assert [entry.get("replyTo") for entry in run.record["tail"]] == ["a", "b", None, None]
    keep(value="x" * 32_000)
    with pytest.raises(NonRetryable, match="32768 bytes"):
        keep(value="x" * 768)


@pytest.mark.parametrize("version, stop", [(4, None), (5, "cancel")])
def test_a_hint_from_before_the_start_is_deleted(version, stop):
    rows = {("wf.w.cancel", "r"): Row(b"", version), ("wf.w", "r"): Row(b"", 5)}
    run = new_run(**new_record("queued"))
    run.step.keys["wf.w.cancel:r"] = "cancel"
    stops = StopReader(run, {"type": "cancel"}, SimpleNamespace(read=returning(rows)))
    assert run_to_end(stops.read(True, None)) == stop
    assert (run.step.keys["wf.w.cancel:r"], stops.is_message_stale) == (stop, not stop)


@pytest.mark.parametrize(
    "fields, payload, action, stop, plan",
    [
        ({}, {}, "cancel", "cancel", "execute"),
        ({}, {}, "apply_event", "cancel", "leave"),
        ({}, {"task": "t"}, "apply_event", None, "leave"),
        ({"resultLease": "l"}, {}, "apply_event", None, "leave"),
        ({"resultLease": "l"}, {}, "cancel", None, "request_turn"),
        *(
            ({"resultLease": "l", **fields}, {}, "apply_event", None, "request_turn")
            for fields in ({"cancelling": 1}, {"parked": 1}, {"status": "blocked"}, {"pending": {}})
        ),
    ],
)
def test_functions_wait_for_the_commit_of_earlier_results(fields, payload, action, stop, plan):
    turn = SimpleNamespace(_payload=payload, _has_added_defaults=False)
    turn._run = new_run(**{"pending": {"run:f#1": {}}, **fields})
    turn._follows_results = turn._run.record["resultLease"] == "l"
    assert Turn._plan_functions(turn, action, stop) == plan


def test_only_a_termination_applies_to_a_run_that_a_newer_version_has_patched():
    turn = SimpleNamespace(_run=new_run(patchVersion=2), _payload={"type": "cancel"})
    turn._engine = SimpleNamespace(workflow=SimpleNamespace(version=1))
    assert Turn._choose(turn, "terminate") == "terminate"
    with pytest.raises(RetryAfter, match="version 2"):
        Turn._choose(turn, None)


@pytest.mark.parametrize("key, stable", [("uid.12:run:a.b#1", "o.12:run:a.b#1"), ("uid:f", "o:f")])
def test_the_stable_key_replaces_only_the_first_uid(key, stable):
    assert FunctionStep._stable_key.fget(SimpleNamespace(_run_origin="o", _key=key)) == stable


def test_a_span_is_named_after_its_function_and_a_log_line_lists_128_operations():
    session = Mock()
    reporter = Reporter(session, "w", "r")
    reporter.start_attempt("run:run:a#b#12", 2)
    assert session.tracing.workflow_span.call_args.args[0] == "run run:a#b"
    for count in 0, 128, 129:
        reporter.report_unfinished(["op#1"] * count)
    lines = [call.args[2] for call in session.logger.warning.call_args_list]
    assert [(line.count("#"), "others" in line) for line in lines] == [(128, False), (128, True)]


def test_a_turn_that_requests_a_function_does_not_rely_on_a_later_message_of_its_lease():
    async def code(ctx, _):
        await ctx.receive("go")
        await ctx.run("f", print)

    run = new_run(at=3000, tail=[{"at": 0, "start": True}])
    run = take_turn(code, run, {"at": 3000, "signal": "go"})
    assert run.record["resultLease"] == "lease"
    assert [message["type"] for _, message in run.step.pushes] == ["continue"]
