"""Keeps a restore from giving a `step.key` to another call.

The key is a position in the run. A restore loses history, so that position may have been used for
another call. A function that reads the key then waits for the operator's consent.
"""

import hashlib
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Any

from ..message import Message
from .errors import run_error
from .formats import Record, RunError, to_epoch_ms
from .operation import OperationRequest
from .reads import Send, get_request
from .restore_watch import Restore
from .run import Run

# The restore has also lost any record of which code was deployed.
KEPT_KEYS = (
    "it slept through a restore and uses step.key without consent, because the deployed code has "
    "no compensation for its sleep; if the code had one in the lost history, check its keys in the "
    "other system"
)


def assign_uid(run: Run, checked_at: int | None, envelope: Message[Any]) -> str:
    """A schedule repeats its start after a restore, under a new message id.

    Its run gets a uid that the repeat reproduces, and so the same keys. Any other start can also be
    delivered to an SDK of format 1, which executes the first function under the message id.
    """
    record = run.record
    origin = record.get("origin")
    if not (checked_at and origin) or "again" in record:
        return str(envelope.replay_of["messageId"]) if envelope.replay_of else envelope.id
    record["checkedAt"] = checked_at
    digits = hashlib.sha256(f"{envelope.queue}\0{run.id}\0{origin}".encode()).hexdigest()
    return f"{digits[:8]}-{digits[8:12]}-8{digits[12:15]}-8{digits[15:18]}-{digits[18:30]}"


def sleeps_beyond(run: Run, operations: dict[str, OperationRequest], restored_at: int) -> bool:
    """Only a cancellation can have woken such a run in the lost history."""
    return all(
        request.kind == "sleep" and run.due_time(op, request) > restored_at
        for op, request in operations.items()
    )


def _may_sleep_through(record: Record, restored_at: int) -> bool:
    """The record can lack open operations, so only a replay can confirm this."""
    return bool(record["pending"]) and all(
        op.startswith("sleep:") and each["since"] < restored_at < each["until"]
        for op, each in record["pending"].items()
    )


def _require_consent(record: Record, restored_at: int) -> None:
    """Call it before the turn changes the pending operations."""
    record["ambiguousKeys"] = True
    for op, operation in record["pending"].items():
        # An older worker may have taken turns since the restore.
        if op.startswith("run:") and operation["since"] < restored_at:
            operation["key"] = "kept"


def accept_keys(record: Record, at: int) -> None:
    """Applies a consent that was given at that time."""
    record.pop("ambiguousKeys", None)
    record["consented"] = True
    record["checkedAt"] = max(at, record.get("checkedAt", 0))
    for operation in record["pending"].values():
        operation.pop("key", None)


def _follows_restore(row: dict[str, Any], restore: Restore) -> bool:
    version: int = row["version"]
    if restore.version:
        return version >= restore.version
    # After a forced recovery, versions can be ahead of the clock.
    return max(to_epoch_ms(datetime.fromisoformat(row["updatedAt"])), version // 1000) >= restore.at


async def guard_keys(
    run: Run, restore: Restore, send: Send, may_have_acted: Callable[[], Awaitable[bool]]
) -> None:
    """Decides whether the run's keys need consent. The whole workflow may have got it already."""
    record = run.record
    checked_at = record.get("checkedAt") or record["startedAt"] or 0
    if "ambiguousKeys" not in record and restore.at > checked_at:
        if not _may_sleep_through(record, restore.at) or await may_have_acted():
            _require_consent(record, restore.at)
    record["checkedAt"] = max(restore.at, run.now())
    if "ambiguousKeys" in record:
        [row] = (await send(get_request(run.resources.probe, "accepted")))["results"]
        if row["found"] and _follows_restore(row, restore):
            accept_keys(record, record["checkedAt"])


def find_awaited_key(record: Record, workflow: str) -> RunError | None:
    """Why the run is shown as blocked, if one of its functions waits for consent."""
    for op, operation in record["pending"].items():
        if operation.get("key") == "awaited":
            return run_error(
                "ambiguous_key",
                f"the broker was restored, and the key of {op} may have been used for another "
                'call; check that in the other system, then run "queenctl workflow accept-keys '
                f'{workflow} <id>" or terminate the run',
            )
    return None
