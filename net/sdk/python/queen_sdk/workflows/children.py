"""How a run's children end after its cancellation, its failure, or the deadline of their race."""

import asyncio
import math
from typing import cast

from .. import codec
from ..worker.reader import Reader
from .formats import Entry, PendingOperation, Record, Resources, has_ended, is_open
from .run import Run
from .start_window import WINDOW_SECONDS
from .stop import cancellation_of

_EXPIRED = "the child was cancelled after the deadline of its ctx.race, which the code has changed"


def _children_of(run: Run) -> dict[str, PendingOperation]:
    return {op: each for op, each in run.pending.items() if "child" in each}


def _is_past_grace(operation: PendingOperation) -> bool:
    return "cancelled" in operation and "until" not in operation


async def _read_child(run: Run, reader: Reader, op: str) -> Record | None:
    key = Resources(run.pending[op]["child"]).records, f"{run.uid}:{op}"
    row = (await reader.read([key], run.step.signal))[key]
    return cast(Record, codec.decode(row.value)) if row.value else None


def _cancel_children(run: Run) -> None:
    """Requests another turn for the children that do not fit this one."""
    for op, each in _children_of(run).items():
        if each.get("cancellable", True) and "cancelled" not in each and "until" not in each:
            if not run.budget.try_spend(1, timers=1):
                return run.request_turn()
            run.begin_grace(op)


def is_cancelled_after_deadline(run: Run, entry: Entry) -> bool:
    """Such a child has lost its race, so the code must get the timer instead of this error."""
    operation = run.pending.get(entry.get("op", ""))
    is_late = operation is not None and operation.get("deadline", math.inf) <= entry["at"]
    return is_late and "error" in entry and entry["error"]["code"] == "cancelled"


def passed_deadlines(run: Run) -> dict[str, int]:
    """Of the children that may have cancelled themselves."""
    return {
        op: each["deadline"]
        for op, each in run.pending.items()
        if "deadline" in each and ("cancelled" in each or each["deadline"] <= run.now())
    }


def release_from_deadlines(run: Run, passed: dict[str, int]) -> list[str]:
    """Returns the children whose deadline new code has lifted, and resends their held errors."""
    kept = passed.keys() & run.pending.keys()
    lifted = sorted(op for op in kept if run.pending[op].get("deadline", math.inf) > passed[op])
    for op in lifted:
        if _is_past_grace(run.pending[op]):
            error = {"code": "cancelled", "message": _EXPIRED}
            run.send({"type": "result", "uid": run.uid, "op": op, "error": error})
    return lifted


async def drain_for_cancellation(run: Run, reader: Reader, has_failed: bool = False) -> list[str]:
    """Gives a child up after its grace period, unless it has completed and its result follows.

    Returns the operations of those that have not ended. If the code has failed, they stay pending
    for `drain_for_failure`.
    """
    _cancel_children(run)
    unfinished = []
    for op, operation in _children_of(run).items():
        if _is_past_grace(operation) and operation.get("cancellable", True):
            child = await _read_child(run, reader, op)
            if not (child and has_ended(child)):
                unfinished.append(op)
                if not has_failed:
                    del run.pending[op]
            elif child["status"] != "completed":
                del run.pending[op]
    return unfinished


async def drain_for_failure(run: Run, reader: Reader, lease_id: str) -> bool:
    """Returns True once the run may fail.

    It waits beyond the grace period for a child that is not cancellable, or that is compensating.
    It then terminates the others, and like a client's `terminate` lets their start windows pass
    after that has committed.
    """
    _cancel_children(run)
    if not all(map(_is_past_grace, (children := _children_of(run)).values())):
        return False
    for op in children:
        child = await _read_child(run, reader, op)
        if child and is_open(child) and cancellation_of(child) != "none":
            return False
    # The worker batches a lease's steps, so an earlier turn may be uncommitted.
    if children or run.record.get("terminationLease") == lease_id:
        for op in children:
            if run.budget.try_spend(1, timers=1):
                run.terminate_child(op)
        run.record["terminationLease"] = lease_id
        run.request_turn()
        return False
    if run.record.pop("terminationLease", None):
        await asyncio.sleep(WINDOW_SECONDS)
    return True
