"""What a message does to a run before any workflow code is called. No I/O."""

from enum import Enum, auto
from typing import Any, TypeAlias, cast

from .. import codec
from ..codec import JsonObject
from ..errors import NonRetryable, PayloadError
from ..message import Message
from ..worker.identity import digest, origin_of
from .backlog import add_to_backlog
from .errors import Cancelled, run_error
from .formats import MAX_INLINE_BYTES, MAX_TIMED_INPUT_BYTES, MAX_VALUE_BYTES, Entry, Verdict
from .formats import ACCEPT_KEYS_SIGNAL, awaits_retry, byte_size, check_value, has_ended, is_open
from .outcomes import Ending
from .restore_guard import assign_uid
from .run import Run


class Next(Enum):
    """What the turn does with the record."""

    NOTHING = auto()
    SAVE = auto()
    REPLAY = auto()


# An entry means: replay, and then journal and deliver this.
Intake: TypeAlias = Next | Entry


def take_in(run: Run, message: JsonObject, envelope: Message[Any], hint: object) -> Intake:
    """Applies a validated message. `hint` is the run's stored hint, if the turn has read it."""
    kind, record = message["type"], run.record
    if has_ended(record):
        return _take_while_failed(run, message, hint) if awaits_retry(record) else Next.NOTHING
    if kind == "start":
        if record["uid"] or record.get("startAt") not in (None, message.get("at")):
            return Next.NOTHING
        # Signals before this message were sent to the run that it replaces.
        if "again" in record and not envelope.replay_of:
            record["tail"] = []
        record.update({"status": "queued", "parent": message.get("parent")})
        if parent := record["parent"]:
            record["origin"] = digest(parent.get("origin") or parent["uid"], parent["op"])
        elif origin := origin_of(envelope):
            record.setdefault("origin", origin)
    if hint == "terminate" and record["status"] != "unstarted":
        return _terminate(run)
    if kind == "start":
        return _start(run, message, assign_uid(run, message.get("checkedAt"), envelope))
    if kind == "signal":
        return _accept_keys(run) if message["name"] == ACCEPT_KEYS_SIGNAL else _signal(run, message)
    if kind in ("cancel", "terminate"):
        # The hint of a message from before the client's start has been deleted.
        is_stale = not hint and ("again" in record or "hadStaleHint" in record)
        if is_stale or record["status"] == "unstarted":
            return Next.NOTHING
        return _cancel(run) if kind == "cancel" else _terminate(run)
    if message["uid"] != record["uid"]:
        return Next.NOTHING
    return _start_if_due(run) if "input" in record else _take_internal(run, message, hint)


def _take_while_failed(run: Run, message: JsonObject, hint: object) -> Intake:
    """A retry must neither miss a signal nor undo a cancellation. A request has got `RunEnded`."""
    if "terminate" in (message["type"], hint):
        run.record["noRetry"] = "it was terminated after it failed"
    elif "cancel" in (message["type"], hint) and not run.record["cancelled"]:
        run.record["noRetry"] = "it was cancelled after it failed"
    elif message["type"] == "signal" and not message.get("replyTo"):
        add_to_backlog(run, Entry(at=run.at, signal=message["name"], value=message.get("value")))
    else:
        return Next.NOTHING
    return Next.SAVE


def _start(run: Run, message: JsonObject, uid: str) -> Intake:
    at = message.get("at") or 0
    try:
        max_bytes = MAX_TIMED_INPUT_BYTES if at else MAX_VALUE_BYTES
        check_value(codec.encode(message.get("input")), "the input", max_bytes)
    except PayloadError as error:
        run.start(uid, Entry(value=None), run.record["tail"])
        run.end(Ending("failed", run_error("invalid_input", error)))
        return Next.SAVE
    if at > run.now():
        run.postpone_start(uid, message.get("input"), at)
        return Next.SAVE
    run.start(uid, Entry(value=message.get("input")), run.record["tail"])
    return Next.REPLAY


def _start_if_due(run: Run) -> Intake:
    if run.record["startAt"] > run.now():
        run.set_start_timer()
        return Next.NOTHING
    run.start(run.uid, run.record["input"], run.record["tail"])
    return Next.REPLAY


def _accept_keys(run: Run) -> Intake:
    if not (error := run.record["error"]) or error["code"] != "ambiguous_key":
        return Next.NOTHING
    run.record["checkedAt"] = run.at
    return Next.REPLAY


def _signal(run: Run, message: JsonObject) -> Intake:
    entry = Entry(at=run.at, signal=message["name"], value=message.get("value"))
    if message.get("replyTo"):
        entry["replyTo"], run.record["extended"] = message["replyTo"], True
    if is_open(run.record):
        return entry
    run.record["tail"].append(entry)
    if byte_size(run.record["tail"]) > MAX_INLINE_BYTES:
        raise NonRetryable(
            f"a run that has not started holds at most {MAX_INLINE_BYTES} bytes of signals; "
            "start it, then resume it"
        )
    return Next.SAVE


def _cancel(run: Run) -> Intake:
    if not is_open(run.record):
        run.end(Ending("cancelled", run_error("cancelled", Cancelled())))
        return Next.SAVE
    if not (run.record["cancelled"] or "cancelling" in run.record):
        run.begin_cancelling()
    return Next.REPLAY


def _terminate(run: Run) -> Intake:
    ending = Ending("cancelled", run_error("terminated", "the run was terminated"))
    run.step._staging.redeliver = not run.end(ending)
    return Next.SAVE


def _take_internal(run: Run, message: JsonObject, hint: object) -> Intake:
    kind, op = message["type"], message.get("op")
    if kind == "continue":
        return Next.REPLAY
    if not op:
        return _resume(run, hint)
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
    elif "child" in run.pending[op] and "cancelling" in run.record:
        run.release_child(op)
    else:
        return _complete(run, op, message)
    return Next.REPLAY


def _resume(run: Run, hint: object) -> Intake:
    """Requests every message again that the run waits for, since any may have been purged."""
    if hint == "cancel":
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
    # During a cancellation only a success counts, because its effects have committed.
    if verdict.get("discarded") or (verdict.get("error") and "cancelling" in run.record):
        return Next.REPLAY
    return run.settle(op, verdict, run.at) or Next.REPLAY


def _complete(run: Run, op: str, message: JsonObject) -> Intake:
    if message["type"] == "result":
        if message.get("error"):
            return Entry(at=run.at, op=op, error=message["error"])
        return Entry(at=run.at, op=op, value=message.get("value"))
    if not message.get("remainingMs"):
        return Entry(at=run.at, op=op)
    run.restore_timer(op)
    return Next.NOTHING
