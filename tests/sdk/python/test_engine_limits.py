"""The values that the workflow engine accepts and stores, at and beyond each limit."""

import json
import math
from datetime import timedelta

import pytest

from queen_sdk import Backoff, NonRetryable, PayloadError
from queen_sdk.workflows import formats
from queen_sdk.workflows.admission import admit
from queen_sdk.workflows.context import _to_delay_ms, _to_policy
from queen_sdk.workflows.define import declare_workflow, workflow
from queen_sdk.workflows.errors import Cancelled, StepFailed, detailed_error
from queen_sdk.workflows.messages import parse_message
from queen_sdk.workflows.operation import Call, Function, Receive, Sleep
from queen_sdk.workflows.outcomes import outcome_of_error
from queen_sdk.workflows.timeouts import to_timeout_ms

FUNCTION, CALL = Function(print, None, True), Call("c", None, True)
FAILED = {"status": "failed", "error": {"code": "step_failed", "message": ""}}
PARENT = {"workflow": "w", "id": "r", "uid": "u", "op": "o"}


@pytest.mark.parametrize(
    "create, valid, invalid",
    [
        (workflow, ["a" * 48, "0_-"], ["a" * 49, "_a", "a.b", "aB", "a\n", ""]),
        (lambda v: workflow("w", version=2, oldest_version=v), [1, 2], [0, 3, True]),
        (lambda v: workflow("w", previous_python=v), ["3.11", "3.20"], ["3.10", "3.12.1", 3.12]),
        (
            lambda name: workflow("w", signals={name: None}),
            ["é" * 50],
            ["é" * 50 + "a", "a|b", "a\0", "a\ud800", "queen:in-order"],
        ),
        (to_timeout_ms, ["24d"], ["2073600001ms"]),
        (lambda attempts: _to_policy(attempts, "1s", "1s"), [1, math.inf], [0, 1.5, True]),
        (lambda timeout: _to_policy(1, "1s", timeout), ["1ms"], ["0ms"]),
    ],
)
def test_a_workflow_option_is_valid_up_to_its_bounds(create, valid, invalid):
    assert all(map(create, valid))
    for value in invalid:
        with pytest.raises(ValueError):
            create(value)


def test_a_long_backoff_raises_its_ceiling_and_a_negative_delay_is_zero():
    backoffs = [_to_policy(1, delay, "1s").backoff for delay in ("9s", "1h")]
    assert backoffs == [Backoff("9s", "5m"), Backoff("1h", "1h")]
    assert [_to_delay_ms(each, "") for each in ("-15s", timedelta(-1), "15s")] == [0, 0, 15_000]


@pytest.mark.parametrize(
    "fields, limit",
    [({}, 2 << 20), ({"at": 0}, 1_000_000), ({"type": "schedule"}, 1_000_000)],
)
def test_an_input_may_reach_the_limit_of_its_kind_of_start(fields, limit):
    mailbox, start = declare_workflow("w")._mailbox, {"type": "start", **fields}
    assert len(mailbox.encode({**start, "input": "x" * (limit - 2)})) > limit
    with pytest.raises(PayloadError, match=f"limit is {limit}"):
        mailbox.encode({**start, "input": "x" * (limit - 1)})


def test_depth_counts_neither_siblings_nor_brackets_in_strings():
    deep = b'[{"a":' * 50 + json.dumps('"[\\"{\\').encode() + b"}]" * 50
    assert not formats.is_too_deep(deep) and not formats.is_too_deep(b"[" + b"{}," * 200 + b"1]")
    nested = b'["\\\\","\\"",%b]' % deep
    assert formats.is_too_deep(nested) and not formats.is_too_deep(nested, 1)
    assert formats.truncated("éé", 3) == "é" and formats.truncated("a\ud800", 9) == "a?"


@pytest.mark.parametrize(
    "kind, field, valid, invalid",
    [
        ("start", "at", 2**53 - 1, 2**53),
        ("start", "checkedAt", 0, -1),
        *(("start", "parent", PARENT, {**PARENT, name: 1}) for name in PARENT),
        *(("start", "parent", None, {**PARENT, n: 1}) for n in ("origin", "trail", "traceparent")),
        ("schedule", "name", "n" * 100, "n" * 101),
        ("signal", "replyTo", "k" * 220, "k" * 221),
        ("signal", "value", 1.5, math.inf),
        *((kind, "uid", "u" * 200, "") for kind in "continue retry timer result purge".split()),
        *((kind, "op", "o", 1) for kind in ("retry", "timer", "result")),
        *((kind, "task", None, 1) for kind in ("retry", "result")),
        *((kind, "remainingMs", 0, True) for kind in ("timer", "purge")),
        *(("result", name, 0, "0") for name in ("failures", "delayMs", "ms")),
        ("result", "error", {"code": "c", "message": ""}, {"code": "c"}),
        ("result", "error", None, {"code": "c", "message": "x" * (16 << 10)}),
        ("purge", "pages", 50_000, 50_001),
        ("purge", "values", "u", ""),
    ],
)
def test_each_field_of_a_message_is_validated(kind, field, valid, invalid):
    message = {"type": kind, "uid": "u", "op": "o", "name": "n", "pages": 0, field: valid}
    assert parse_message(message) == message
    with pytest.raises(NonRetryable, match=f'"{field}" of this {kind}'):
        parse_message({**message, field: invalid})


@pytest.mark.parametrize(
    "fields, expected",
    [
        ({"format": 3, "backlog": {"ranges": []}}, 1),
        ({"format": 2, "status": "queued"}, 2),
        ({"backlog": {"ranges": [{}]}}, 2),
        ({"extended": True}, 2),
        ({"cancelling": True, "pending": {"a": {"child": "c", "until": 1}}}, 2),
        ({"cancelling": True, "pending": {"a": {"child": "c"}}}, 3),
        ({"pending": {"a": {"child": "c", "cancelled": True}, "b": {"child": "c"}}}, 3),
        ({"pending": {"a": {"task": "t"}, "b": {}}}, 2),
        ({"pending": dict.fromkeys(range(128), {})}, 1),
        ({"pending": dict.fromkeys(range(129), {})}, 3),
        ({"ambiguousKeys": True}, 3),
        ({"cancelPending": True}, 3),
        ({"cancelPending": True, "status": "blocked"}, 1),
        (FAILED, 2),
        ({**FAILED, "minFormat": 3}, 3),
        ({**FAILED, "minFormat": 3, "noRetry": "reason"}, 1),
        ({**FAILED, "parent": PARENT}, 1),
    ],
)
def test_a_record_gets_the_lowest_format_that_handles_it(fields, expected):
    assert formats.required_format({**formats.new_record("running"), **fields}) == expected


def test_a_start_needs_format_2_if_it_is_large_timed_or_repeated():
    ended = {**formats.new_record("failed"), "generation": 2, "tail": [{}]}
    starts = (32_768, None, None), (32_769, None, None), (1, 0, None), (1, None, ended)
    records = [formats.queued_record(*start) for start in starts]
    assert [record["format"] for record in records] == [1, 2, 2, 2]
    assert (records[2]["startAt"], records[3]["generation"], records[3]["tail"]) == (0, 3, [])


def test_behind_128_operations_only_the_earliest_timer_and_some_work_are_admitted():
    first = {f"s{n}": Sleep(50, True) for n in range(128)}
    timers = {"a": Sleep(30, True), "b": Receive([], 20, True), "c": Sleep(20, True)}
    assert list(admit({**first, **timers, "d": Receive([], None, True)})) == [*first, "b"]
    assert list(admit({**first, "a": Sleep(60, True)})) == list(first)
    work = {f"{each.kind}{n}".ljust(28): each for each in (FUNCTION, CALL) for n in range(65)}
    assert [op.strip() for op in work if op not in admit(first | work)] == ["run64", "call64"]
    functions = dict.fromkeys(map(str, range(129)), FUNCTION)
    assert list(admit(functions)) == list(functions)[:128]


def test_a_stored_error_has_its_code_and_its_six_innermost_frames():
    def innermost():
        raise OSError(28, "full")

    def descend(depth):
        return descend(depth - 1) if depth else innermost()

    with pytest.raises(OSError) as raised:
        descend(9)
    error = detailed_error("error", raised.value)
    assert (error["name"], error["errorCode"]) == ("OSError", "28")
    frames = [line.split()[1] for line in error["stack"].splitlines()]
    assert frames == ["innermost", *["descend"] * 5]
    failure = StepFailed("run:f#1", error)
    stored = {**error, "code": "step_failed", "message": str(failure), "op": "run:f#1"}
    assert outcome_of_error(ExceptionGroup("", [failure, Cancelled()])).error == stored
    assert outcome_of_error(ExceptionGroup("", [failure, KeyError()])).error["name"] == "KeyError"
