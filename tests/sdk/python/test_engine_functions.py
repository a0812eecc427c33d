"""What the arguments, errors and rejected commits of a workflow's function lead to."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from test_engine_rules import returning

from queen_sdk import Backoff, NonRetryable, RetryAfter
from queen_sdk.runtime.blocking import run_to_end
from queen_sdk.worker.effects import Delete, Effects, Incr, Put, TimerOp
from queen_sdk.workflows.arguments import have_changed, sample_contents
from queen_sdk.workflows.attempt import AttemptResult
from queen_sdk.workflows.branch import Branch
from queen_sdk.workflows.operation import AttemptPolicy
from queen_sdk.workflows.task import Task, _Next
from queen_sdk.workflows.verdicts import combine, find_violation, is_empty, judge_error

DEEPEST = b"[" * 100 + b"]" * 100


@pytest.mark.parametrize(
    "error, earlier, code, retry",
    [
        (OSError(), 2, "error", {"failures": 3, "delayMs": 4000}),
        (OSError(), 3, "error", {}),
        (RetryAfter("7s"), 3, "retry_after", {"failures": 3, "delayMs": 7000}),
        (ExceptionGroup("", [NonRetryable("no")]), 0, "non_retryable", {}),
    ],
)
def test_only_an_ordinary_error_spends_an_attempt(error, earlier, code, retry):
    verdict = judge_error(error, earlier, AttemptPolicy(4, Backoff(), 1))
    assert (verdict.pop("error")["code"], verdict) == (code, retry)


@pytest.mark.parametrize("field", ["pushes", "reads", "writes", "timers", "guards"])
def test_each_kind_of_effect_counts(field):
    assert is_empty(Effects()) and not is_empty(Effects(**{field: [1]}))


def test_only_a_pushs_envelope_is_exempt_from_the_depth_limit():
    deeper = b"[%b]" % DEEPEST
    timers = {("q", "a"): TimerOp("cancel", {}), ("q", "b"): TimerOp("schedule", {}, deeper)}
    cases = Effects([deeper]), Effects([b"1", b"[%b]" % deeper]), Effects(timers=timers)
    assert [bool(find_violation(each, ("n", "r"))) for each in cases] == [False, True, True]


def test_writes_that_cannot_collapse_take_separate_turns():
    writes = Put(b'"text"', {}), Incr(1, {})
    assert combine(*(Effects(writes={("n", "k"): write}) for write in writes)) is None


@pytest.mark.parametrize(
    "before, after, has_changed",
    [
        ([1], [True], True),
        ([[1.5, "ab"]], [[float("1.5"), "".join("ab")]], False),
        ({"a": 1}, {"b": 1}, True),
        ({1}, {2}, True),
        (([1],), ([2],), True),
        ([0] * 200, [0] * 201, True),
    ],
)
def test_a_change_of_type_key_member_or_size_of_an_argument_is_detected(before, after, has_changed):
    assert have_changed((after,), sample_contents((before,))) == has_changed


def test_a_branch_contains_its_grandchildren_but_not_its_parent():
    root = Branch(None)
    leaf = Branch(Branch(root))
    assert root.contains(leaf) and not leaf.contains(root) and not root.contains(Branch(None))


@pytest.mark.parametrize(
    "rejection, is_stopped, action, discarded",
    [
        ({"in_doubt": True}, False, _Next.AGAIN, None),
        ({"contended_key": "permit"}, False, _Next.AGAIN, None),
        ({"contended_key": "other"}, False, _Next.AGAIN, "rejected"),
        ({"reason": "queue_full"}, False, _Next.WAIT, None),
        ({"reason": "queue_full"}, True, _Next.AGAIN, "aborted"),
    ],
)
def test_a_task_keeps_its_result_while_its_commit_may_still_succeed(
    rejection, is_stopped, action, discarded
):
    engine, run, attempt = Mock(), Mock(uid="u", id="r"), Mock(op="o")
    engine.context.options.lease_seconds, engine.context.grace_over.aborted = 30, False
    run.step._destination.return_value, run.step._message.trace_id = {}, None
    attempt.is_stopped_by.return_value = is_stopped
    task = Task(engine, run, attempt)
    task._result, task._fences = AttemptResult({"value": 1}), {"permit": None}
    report = task._with_report(task._result)
    assert report.reads == {(run.resources.tasks, "u:o"), (run.resources.hints, "r")}
    assert report.writes == {(run.resources.tasks, "u:o"): Delete()}
    assert [timer.op for timer in report.timers.values()] == ["cancel"]
    fields = dict.fromkeys(["in_doubt", "contended_key", "reason", "failed", "error"])
    task._commit = returning(SimpleNamespace(**fields | rejection))
    assert run_to_end(task._report(None)) is action
    assert task._result.verdict.get("discarded") == discarded
