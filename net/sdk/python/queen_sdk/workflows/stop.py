"""What it means that a run is stopped. Only this file interprets the record's fields for that."""

from typing import Literal, TypeAlias

from .formats import Parent, PendingOperation, Record, first_uid_of, is_open

# What a client or an ancestor has asked of a run. It is stored as the run's hint.
Stop: TypeAlias = Literal["cancel", "terminate"]
# How far a cancellation has come. While it is `draining`, tasks and children come to their end. It
# is then in the journal, and `pending` until the code has `received` it.
Cancellation: TypeAlias = Literal["none", "draining", "pending", "received"]

# A worker only estimates the broker's time, and the child's result must not precede the deadline.
_DEADLINE_MARGIN_MS = 1000


def cancellation_of(record: Record) -> Cancellation:
    """Converts the stored fields."""
    if "cancelling" in record:
        return "draining"
    if "cancelPending" in record:
        return "pending"
    return "received" if record["cancelled"] else "none"


def set_cancellation(record: Record, state: Cancellation) -> None:
    """The reverse of `cancellation_of`."""
    record.pop("cancelling", None)
    record.pop("cancelPending", None)
    record["cancelled"] = state in ("pending", "received")
    if state == "draining":
        record["cancelling"] = True
    elif state == "pending":
        record["cancelPending"] = True


def stop_of(hint: object, cancellation: Cancellation) -> Stop | None:
    """The stop that a hint asks for. A repeated `cancel` must not interrupt a compensation."""
    if hint == "terminate":
        return "terminate"
    return "cancel" if hint == "cancel" and cancellation == "none" else None


def record_late_stop(record: Record, stop: Stop) -> None:
    """A stop after the end prevents a retry, and a termination also stops the descendants."""
    if stop == "terminate":
        record["terminated"] = True
    if record["status"] == "failed":
        verb = "cancelled" if stop == "cancel" else "terminated"
        record.setdefault("noRetry", f"it was {verb} after it failed")


def is_record_of(parent: Parent, record: Record | None) -> bool:
    """False if the parent's record has expired, or another run has taken its id."""
    uid = record["uid"] if record else None
    return uid is not None and first_uid_of(uid) == first_uid_of(parent["uid"])


def termination_key(uid: str) -> str:
    """The key in `seen` that keeps a termination for the descendants, once the record is gone."""
    return f"terminated/{first_uid_of(uid)}"


def stale_hint_key(run_id: str) -> str:
    """The key in `seen` that stands for `hadStaleHint` while an id has no run."""
    return f"stopped/{run_id}"


def pending_call(record: Record, call: Parent) -> PendingOperation | None:
    """None if the run no longer waits for that child."""
    is_current = is_open(record) and record["uid"] == call["uid"]
    return record["pending"].get(call["op"]) if is_current else None


def stop_for_child(record: Record, call: Parent, *hints: object, now: int = 0) -> Stop | None:
    """What a run passes to the child of `call`. `hints` are its own and the one it inherits.

    With `now`, that includes the cancellation of a child that has lost a race to its deadline.
    """
    code = record["error"] and record["error"]["code"]
    if "terminate" in hints or "terminated" in record or code == "terminated":
        return "terminate"
    operation = pending_call(record, call)
    if operation and now > operation.get("deadline", now) + _DEADLINE_MARGIN_MS:
        return "cancel"
    if not (operation and operation.get("cancellable", True)):
        return None
    cancellation = cancellation_of(record)
    cancels = cancellation == "draining" or any(stop_of(hint, cancellation) for hint in hints)
    return "cancel" if cancels else None
