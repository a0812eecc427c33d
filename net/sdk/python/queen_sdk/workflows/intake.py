"""What each action does to a run before any workflow code is called. No I/O."""

import math
from enum import Enum, auto
from typing import Any, TypeAlias, cast

from .. import codec
from ..codec import JsonObject
from ..errors import NonRetryable, PayloadError
from ..message import Message
from ..worker.identity import digest, lineage_of, origin_of
from .backlog import add_to_backlog
from .errors import Cancelled, run_error
from .formats import MAX_INLINE_BYTES, MAX_TIMED_INPUT_BYTES, MAX_VALUE_BYTES, Entry, Verdict
from .formats import Record, awaits_retry, byte_size, check_value, early_signals_key, is_open
from .outcomes import Ending
from .requests import may_predate_end
from .restore_guard import accept_keys, assign_uid
from .run import Run
from .stop import Stop, record_late_stop, stale_hint_key, termination_key
from .turn_table import Action

_LATE_START = "the child did not start, because the deadline of its ctx.race had passed"


class Next(Enum):
    """What the turn does with the record."""

    NOTHING = auto()
    SAVE = auto()
    REPLAY = auto()


# An entry means: replay, and then journal and deliver this.
Intake: TypeAlias = Next | Entry


def perform(
    action: Action, run: Run, envelope: Message[Any], message: JsonObject, stop: Stop | None
) -> Intake:
    """`action` must be the one that the table has chosen for the message."""
    record = run.record
    match action:
        case "apply_event":
            return _apply_event(run, message, stop)
        # Its code could otherwise start operations that are not cancellable.
        case "start" if stop == "cancel" and (message.get("deadline") or math.inf) <= run.now():
            record["parent"] = message.get("parent")
            run.end(Ending("cancelled", run_error("cancelled", _LATE_START)))
        case "start":
            return _start(run, message, envelope)
        case "start_if_due":
            return _start_if_due(run)
        case "keep_for_start":
            if message.get("replyTo") and may_predate_end(run.step._message, record):
                run.store_reply(message["replyTo"], {"ended": True})
                return Next.NOTHING
            _keep_for_start(run, _signal_entry(run, message))
        case "keep_for_retry":
            add_to_backlog(run, _signal_entry(run, message))
        case "refuse_request":
            run.store_reply(message["replyTo"], {"ended": True})
            return Next.NOTHING
        case "deliver_signal":
            return _signal_entry(run, message)
        case "accept_keys":
            accept_keys(record, run.at)
            return Next.REPLAY if is_open(record) else Next.SAVE
        case "resume":
            return _resume(run, stop)
        case "reopen":
            run.reopen()
            return Next.REPLAY
        case "cancel":
            if run.cancellation == "none":
                run.begin_cancelling()
            return Next.REPLAY
        case "cancel_start":
            run.end(Ending("cancelled", run_error("cancelled", Cancelled())))
        case "cancel_retry":
            if run.cancellation == "none":
                run.begin_cancelling()
            # The client's own message may be a dead letter.
            run.send({"type": "retry", "uid": run.uid})
        case "terminate":
            _terminate(run, message)
        # A compensation that has failed can still be retried.
        case "record_cancel" if run.cancellation == "none":
            record_late_stop(record, "cancel")
        case "record_terminate" if awaits_retry(record) or "hasChildren" in record:
            record_late_stop(record, "terminate")
            _keep_termination(run)
        case _:
            return Next.NOTHING
    return Next.SAVE


def needs_start_timer(record: Record) -> bool:
    """The timer's message queues behind any later stop that has shared the deleted hint.

    Its turn also lets a run that is started again wait for the other runs of its schedule.
    """
    return "hadStaleHint" in record or ("again" in record and "schedule" in record)


def _start(run: Run, message: JsonObject, envelope: Message[Any]) -> Intake:
    record, due_at = run.record, message.get("checkedAt")
    if record["tail"]:
        run.step.kv.delete(run.resources.seen, early_signals_key(run.id))
        run.budget.spend(1)
    # Signals before this message were sent to the run that it replaces.
    if "again" in record and not envelope.replay_of:
        record["tail"] = []
    record.pop("retriedAt", None)
    record.update({"status": "queued", "parent": message.get("parent")})
    if parent := record["parent"]:
        record["origin"] = digest(parent.get("origin") or parent["uid"], parent["op"])
    elif origin := origin_of(envelope):
        record.setdefault("origin", origin)
    # A schedule sends its start from the workflow's own queue, which is no return.
    if not due_at and (trail := lineage_of(envelope).trail):
        record["trail"] = ".".join(trail)
    uid = assign_uid(run, due_at, envelope)
    at = message.get("at") or 0
    try:
        max_bytes = MAX_TIMED_INPUT_BYTES if at else MAX_VALUE_BYTES
        check_value(codec.encode(message.get("input")), "the input", max_bytes)
    except PayloadError as error:
        run.start(uid, Entry(value=None), run.record["tail"])
        run.end(Ending("failed", run_error("invalid_input", error)))
        return Next.SAVE
    start_at = max(at, min(run.at, due_at or run.at))
    if "hadStaleHint" in record:
        run.step.kv.delete(run.resources.seen, stale_hint_key(run.id))
        run.budget.spend(1)
    is_due = start_at <= run.now()
    if not is_due or needs_start_timer(record):
        run.postpone_start(uid, message.get("input"), start_at)
        if is_due:
            record["backdated"] = True
        return Next.SAVE
    if at:  # The messages between this one and `at` are meant for the run, and are still to come.
        record["startedAt"] = run.at
    run.start(uid, Entry(value=message.get("input")), record["tail"], start_at)
    return Next.REPLAY


def _start_if_due(run: Run) -> Intake:
    if run.record["startAt"] > run.now():
        run.set_start_timer()
        return Next.NOTHING
    record = run.record
    record["checkedAt"] = record["startAt"]
    begins_at = record["startAt"] if "backdated" in record else max(run.at, record["startAt"])
    # A `resume` that waited for a worker can be older than the start's time.
    record["startedAt"] = record["startedAt"] or min(run.at, begins_at)
    run.start(run.uid, record["input"], record["tail"], begins_at)
    return Next.REPLAY


def _signal_entry(run: Run, message: JsonObject) -> Entry:
    entry = Entry(at=run.at, signal=message["name"], value=message.get("value"))
    if message.get("replyTo"):
        entry["replyTo"], run.record["extended"] = message["replyTo"], True
    return entry


def _keep_for_start(run: Run, entry: Entry) -> None:
    reply_to = entry.get("replyTo")
    if reply_to and any(each.get("replyTo") == reply_to for each in run.record["tail"]):
        return
    # A signal in the backlog keeps its time, so the timers that were due before it end first.
    is_early = "backdated" not in run.record or entry["at"] <= run.record["startAt"]
    fits = byte_size([*run.record["tail"], entry]) <= MAX_INLINE_BYTES
    if is_early and fits and "backlog" not in run.record:
        run.record["tail"].append(entry)
    elif run.record["uid"]:
        add_to_backlog(run, entry)
    else:
        raise NonRetryable(
            f"a run that has not started holds at most {MAX_INLINE_BYTES} bytes of signals; "
            "start it, then resume it"
        )


def _terminate(run: Run, message: JsonObject) -> None:
    if message["type"] == "start" and not run.record["uid"]:
        run.record["parent"] = message.get("parent")
    ending = Ending("cancelled", run_error("terminated", "the run was terminated"))
    _keep_termination(run)
    run.step._staging.redeliver = not run.end(ending)


def _keep_termination(run: Run) -> None:
    if "hasChildren" in run.record:
        run.step.kv.put(run.resources.seen, termination_key(run.uid), True, forever=True)
        run.budget.spend(1)


def _apply_event(run: Run, message: JsonObject, stop: Stop | None) -> Intake:
    if (kind := message["type"]) == "continue":
        return Next.REPLAY
    op = message["op"]
    if kind != "timer" and message.get("task"):
        if op not in run.pending or message["task"] != run.pending[op].get("task"):
            return Next.NOTHING
        if kind == "result":
            return _end_task(run, op, cast(Verdict, message))
        run.recover_task(op)
    elif kind == "retry":
        run.end_backoff(op)
    elif op not in run.pending or op.startswith("run:"):
        return Next.NOTHING
    elif kind == "result":
        return _end_call(run, op, message, stop)
    elif "child" not in run.pending[op]:
        return _end_timer(run, op, message)
    elif "until" in run.pending[op]:
        run.end_grace(op)
    return Next.REPLAY


def _resume(run: Run, stop: Stop | None) -> Intake:
    """Requests every message again that the run waits for, since any may have been purged."""
    if stop == "cancel":
        run.send({"type": "cancel"})
    for op, operation in run.pending.items():
        if run.record["status"] == "running":
            run.end_backoff(op)
        run.restore_timer(op)
        if "child" in operation:
            run.send_to_child(op, operation["child"], {"type": "retry", "uid": run.uid})
    run.budget.spend(timers=len(run.pending))
    return Next.REPLAY


def _end_task(run: Run, op: str, verdict: Verdict) -> Intake:
    del run.pending[op]["task"]
    run.pending[op].pop("reported", None)
    if verdict.get("discarded") == "rejected":
        run.pending[op]["held"] = True
    elif verdict.get("discarded") == "ambiguous_key":
        run.await_consent(op)
    # During a cancellation only a success counts, because its effects have committed.
    if verdict.get("discarded") or (verdict.get("error") and run.cancellation == "draining"):
        return Next.REPLAY
    return run.settle(op, verdict, run.at) or Next.REPLAY


def _end_call(run: Run, op: str, message: JsonObject, stop: Stop | None) -> Intake:
    """A success always reaches the code. During a cancellation, `Cancelled` replaces an error."""
    operation, error = run.pending[op], message.get("error")
    cancels = error and (run.cancellation == "draining" or (stop and error["code"] == "cancelled"))
    is_replaced = cancels and "child" in operation and operation.get("cancellable", True)
    if is_replaced or "until" in operation:
        run.end_grace(op)
    if error:
        return Next.REPLAY if is_replaced else Entry(at=run.at, op=op, error=error)
    return Entry(at=run.at, op=op, value=message.get("value"))


def _end_timer(run: Run, op: str, message: JsonObject) -> Intake:
    if message.get("remainingMs"):
        run.restore_timer(op)
        return Next.NOTHING
    operation = run.pending[op]
    if "overdue" not in operation or "postponed" in operation:
        return Entry(at=run.at, op=op)
    # Even a timer without a length advances the time, so that a loop which waits for a date ends.
    return Entry(at=min(run.at, max(operation["until"], operation["since"] + 1)), op=op)
