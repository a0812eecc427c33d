"""Chooses what a turn does. tests/conformance/golden/workflows/turns.json pins every choice."""

from typing import Literal, TypeAlias

from ..codec import JsonObject
from .formats import ACCEPT_KEYS_SIGNAL, Record, awaits_retry, has_ended, is_open
from .stop import Stop

# The record's status, as far as it matters to a turn.
Phase: TypeAlias = Literal["unstarted", "queued", "timed", "open", "retryable", "retried", "ended"]
# An `event` is a timer, a result or a `continue`. A `stale` message is not meant for this run.
MessageKind: TypeAlias = Literal[
    "start",
    "signal",
    "request",
    "consent",
    "cancel",
    "terminate",
    "resume",
    "parent_resume",
    "event",
    "stale",
]
Action: TypeAlias = Literal[
    "ignore",
    "start",
    "start_if_due",
    "keep_for_start",
    "keep_for_retry",
    "refuse_request",
    "deliver_signal",
    "apply_event",
    "accept_keys",
    "resume",
    "reopen",
    "repeat_result",
    "cancel",
    "cancel_start",
    "cancel_retry",
    "terminate",
    "record_cancel",
    "record_terminate",
]
_Row: TypeAlias = dict[MessageKind, Action]

_BEFORE_START: _Row = {"signal": "keep_for_start", "request": "keep_for_start"}
_AFTER_FAILURE: _Row = {
    "signal": "keep_for_retry",
    "request": "refuse_request",
    "consent": "accept_keys",
}
# Without a termination. Any other message is ignored.
_ACTIONS: dict[Phase, _Row] = {
    "unstarted": {**_BEFORE_START, "start": "start"},
    "queued": {**_BEFORE_START, "start": "start", "cancel": "cancel_start"},
    "timed": {**_BEFORE_START, "resume": "start_if_due", "cancel": "cancel_start"},
    "open": {
        "signal": "deliver_signal",
        "request": "deliver_signal",
        "consent": "accept_keys",
        "cancel": "cancel",
        "resume": "resume",
        "event": "apply_event",
    },
    "retryable": {**_AFTER_FAILURE, "cancel": "record_cancel"},
    "retried": {**_AFTER_FAILURE, "resume": "reopen", "cancel": "cancel_retry"},
    "ended": {"parent_resume": "repeat_result"},
}


def choose_action(phase: Phase, kind: MessageKind, stop: Stop | None) -> Action:
    """A termination overtakes the run's messages. A cancellation takes effect at its own one."""
    action = _ACTIONS[phase].get(kind, "ignore")
    if phase == "ended":
        return "record_terminate" if kind == "terminate" else action
    terminates = "terminate" in (stop, kind)
    if phase == "retryable" and (terminates or stop):
        return "record_terminate" if terminates else "record_cancel"
    run_exists = phase != "unstarted" or kind == "start"
    return "terminate" if terminates and run_exists else action


def phase_of(record: Record) -> Phase:
    """The row of the table."""
    if is_open(record):
        return "open"
    if has_ended(record):
        return "retryable" if awaits_retry(record) else "ended"
    if record["status"] == "unstarted":
        return "unstarted"
    if not record["uid"]:
        return "queued"
    return "timed" if "input" in record else "retried"


def kind_of(message: JsonObject, record: Record) -> MessageKind:
    """The column of the table. Purges and schedules do not concern the state of a run."""
    match message["type"]:
        case "start":
            return "start" if record.get("startAt") in (None, message.get("at")) else "stale"
        case "signal" if message["name"] == ACCEPT_KEYS_SIGNAL:
            return "consent"
        case "signal":
            return "request" if message.get("replyTo") else "signal"
        case "cancel":
            return "cancel"
        case "terminate":
            return "terminate"
    resumes, parent = message["type"] == "retry" and not message.get("op"), record["parent"]
    if message["uid"] == record["uid"]:
        return "resume" if resumes else "event"
    return "parent_resume" if resumes and parent and message["uid"] == parent["uid"] else "stale"
