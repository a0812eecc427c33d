"""What a message does to a run before any workflow code is called. No I/O."""

from enum import Enum, auto
from typing import TypeAlias

from .. import codec
from ..codec import JsonObject
from ..errors import NonRetryable, PayloadError
from .errors import Cancelled, run_error
from .formats import MAX_VALUE_BYTES, Entry, RunError, byte_size, check_value, has_ended, is_open
from .outcomes import Ending
from .run import Run


class Next(Enum):
    """What the turn does with the record."""

    NOTHING = auto()
    SAVE = auto()
    REPLAY = auto()


# An entry means: replay, and then journal and deliver this.
Intake: TypeAlias = Next | Entry


def take_in(run: Run, message: JsonObject, message_id: str) -> Intake:
    """Applies a validated message."""
    kind, record = message["type"], run.record
    if kind == "purge":
        return _purge(run, message)
    if has_ended(record):
        return Next.NOTHING
    if kind == "start":
        return Next.NOTHING if is_open(record) else _start(run, message, message_id)
    if kind == "signal":
        return _signal(run, Entry(at=run.at, signal=message["name"], value=message.get("value")))
    if kind == "cancel" and is_open(record):
        return Next.REPLAY if record["cancelled"] else Entry(at=run.at, cancel=True)
    if kind == "cancel":
        return _stop(run, run_error("cancelled", Cancelled()))
    if kind == "terminate":
        return _stop(run, run_error("terminated", "the run was terminated"))
    if message["uid"] != record["uid"]:
        return Next.NOTHING
    if kind == "retry":
        return _retry(run, message.get("op"))
    return Next.REPLAY if kind == "continue" else _complete(run, message)


def _purge(run: Run, message: JsonObject) -> Intake:
    # A run's pages stay for as long as it is open, whoever sent this.
    if is_open(run.record) and message["uid"] == run.uid:
        return Next.NOTHING
    if message.get("remainingMs"):
        run.schedule(message, message["remainingMs"])
    else:
        run.purge(message["uid"], message["pages"])
    return Next.NOTHING


def _start(run: Run, message: JsonObject, uid: str) -> Intake:
    run.record["parent"] = message.get("parent")
    try:
        check_value(codec.encode(message.get("input")), "the input")
    except PayloadError as error:
        run.start(uid, None, run.record["tail"])
        run.end(Ending("failed", run_error("invalid_input", error)))
        return Next.SAVE
    run.start(uid, message.get("input"), run.record["tail"])
    return Next.REPLAY


def _signal(run: Run, entry: Entry) -> Intake:
    if is_open(run.record):
        return entry
    run.record["tail"].append(entry)
    if byte_size(run.record["tail"]) > MAX_VALUE_BYTES:
        raise NonRetryable(
            f"a run that has not started holds at most {MAX_VALUE_BYTES} bytes of signals; "
            "start it, then resume it"
        )
    return Next.SAVE


def _stop(run: Run, error: RunError) -> Intake:
    if run.record["status"] == "unstarted":
        return Next.NOTHING
    run.end(Ending("cancelled", error))
    return Next.SAVE


def _retry(run: Run, op: str | None) -> Intake:
    if op:
        run.end_backoff(op)
    elif run.record["status"] == "running":
        for each in run.pending:
            run.end_backoff(each)
    return Next.REPLAY


def _complete(run: Run, message: JsonObject) -> Intake:
    op = message["op"]
    if op not in run.pending or op.startswith("run:"):
        return Next.NOTHING
    if message["type"] == "result":
        if message.get("error"):
            return Entry(at=run.at, op=op, error=message["error"])
        return Entry(at=run.at, op=op, value=message.get("value"))
    if not message.get("remainingMs"):
        return Entry(at=run.at, op=op)
    run.schedule(message, message["remainingMs"])
    return Next.NOTHING
