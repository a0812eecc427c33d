"""Signals that the code is not ready for.

They wait as keys outside the journal, so that no sender can fill it, and enter it when a `receive`
waits for their name.

The code can poll an abandoned `receive` at any time, so its signal enters the journal early. The
key stays as a placeholder, because for any other `receive` the signal must not overtake older ones.
"""

from collections.abc import AsyncIterator
from typing import Any, NamedTuple, cast

from ..errors import NonRetryable, QueenError
from ..names import text_of
from .formats import IN_ORDER_SIGNAL, BacklogRange, Entry, Record, Resources, byte_size
from .formats import MAX_INLINE_BYTES, first_uid_of
from .operations import OperationTable
from .reads import ReadValues
from .run import Run
from .values import load_value

# What the journal holds before signals go to the backlog.
_MAX_UNCONSUMED_SIGNALS = 100
_MAX_UNCONSUMED_BYTES = 128 << 10
_MAX_SIGNALS = 100_000
_MAX_NAMES = 50
# Keeps a response below the broker's 4 MiB.
_ROWS_PER_READ = 64


def _row_key(first_uid: str, name: str, number: int) -> str:
    """The first uid is part of the keys, because the backlog outlasts restarts."""
    return f"{first_uid}|{text_of(name)}|{number}"


def _pointer_key(run: Run, reply_to: str) -> str:
    """It holds the row key of a waiting request."""
    return f"{run.first_uid}?{reply_to}"


def _chunk_owner(first_uid: str, arrival: int) -> str:
    return f"{first_uid}+{arrival}"


class Demand(NamedTuple):
    """The ranges that hold the next signal for the journal."""

    ranges: list[BacklogRange]
    is_early: bool


class Head(NamedTuple):
    """A waiting signal that has been read, and not taken yet."""

    row: Any
    key: str
    range: BacklogRange
    is_early: bool


def _first_unseen(signals: BacklogRange) -> int:
    return signals["first"] + signals.get("early", 0)


def find_demand(run: Run, operations: OperationTable) -> Demand | None:
    """None if the code has no use for a waiting signal."""
    if ranges := _awaited_ranges(run, operations):
        return Demand(ranges, is_early=False)
    pollable = operations.signals.pollable
    unseen = (each for each in run.backlog if _first_unseen(each) < each["end"])
    ranges = [each for each in unseen if each["name"] in pollable]
    return Demand(ranges, is_early=True) if ranges else None


def _awaited_ranges(run: Run, operations: OperationTable) -> list[BacklogRange]:
    """The waiting signals that a `receive` would take."""
    awaited = operations.signals.awaited if run.backlog else set()
    return [each for each in run.backlog if each["name"] in awaited]


def must_wait(run: Run, name: str, operations: OperationTable, is_running: bool) -> bool:
    """Whether a new signal would overtake a cancellation or the backlog, or fill the journal."""
    if run.journal.is_full or run.cancellation == "draining":
        return True
    if is_running and name in operations.signals.awaited:
        return bool(_awaited_ranges(run, operations))
    signals = operations.signals.unconsumed
    return (
        bool(run.backlog)
        or run.cancellation != "none"
        or len(signals) >= _MAX_UNCONSUMED_SIGNALS
        or byte_size(signals) > _MAX_UNCONSUMED_BYTES
    )


def add_to_backlog(run: Run, entry: Entry) -> None:
    """Raises `NonRetryable` beyond the backlog's limits."""
    backlog, name = run.record.setdefault("backlog", {"arrivals": 0, "ranges": []}), entry["signal"]
    ranges, arrival = backlog["ranges"], backlog["arrivals"]
    own = next((each for each in ranges if each["name"] == name), None)
    has_name = own is not None
    if own is None:
        ranges.append(own := BacklogRange(name=name, first=0, end=0))
    count = sum(each["end"] - each["first"] for each in ranges)
    # After a backdated start, the backlog also holds the signals that the journal would have taken.
    if "backdated" in run.record:
        backlog["backdated"] = True
    unsealed = run.record["tail"] if "startAt" in run.record else []
    has_room = len(ranges) <= _MAX_NAMES or (
        "backdated" in backlog and byte_size([*unsealed, *ranges]) <= MAX_INLINE_BYTES
    )
    if count >= _MAX_SIGNALS or not (has_name or has_room):
        raise NonRetryable(
            f"a run holds at most {_MAX_SIGNALS} waiting signals with {_MAX_NAMES} names; "
            "resume it once it has caught up"
        )
    owner = _chunk_owner(run.first_uid, arrival)
    row: dict[str, object] = {**run.store(entry, owner), "arrival": arrival}
    key = _row_key(run.first_uid, name, own["end"])
    run.step.kv.put(run.resources.values, key, row, forever=True)
    own["end"] += 1
    backlog["arrivals"] += 1
    run.budget.spend(1)
    if reply_to := entry.get("replyTo"):
        run.step.kv.put(run.resources.values, _pointer_key(run, reply_to), key, forever=True)
        run.budget.spend(1)


async def is_in_backlog(run: Run, reply_to: str, read: ReadValues) -> bool:
    """Checks the request's row too, because an older worker leaves the pointer behind."""
    if not run.backlog:
        return False
    [key] = await read(run.resources.values, [_pointer_key(run, reply_to)])
    [row] = await read(run.resources.values, [key]) if key else [None]
    return bool(row and row.get("replyTo") == reply_to)


async def read_backlog(
    read: ReadValues, resources: Resources, record: Record, decimals: bool
) -> AsyncIterator[Entry]:
    """The waiting signals that the code can still get, without those that leave meanwhile."""
    backlog, uid = record["backlog"], first_uid_of(record["uid"] or "")
    has_failed = record["status"] == "failed"
    ended_below = backlog["arrivals"] if has_failed else backlog.get("endedBelow", 0)
    keys = [
        _row_key(uid, each["name"], number)
        for each in backlog["ranges"]
        for number in range(each["first"], each["end"])
    ]
    for first in range(0, len(keys), _ROWS_PER_READ):
        for row in await read(resources.values, keys[first : first + _ROWS_PER_READ]):
            if not row or ("replyTo" in row and row["arrival"] < ended_below):
                continue
            owner = _chunk_owner(uid, row["arrival"])
            try:
                row["value"] = await load_value(read, resources, owner, row, decimals)
            except QueenError as error:
                if error.code != "journal_missing":
                    raise
            else:
                yield row


async def read_head(run: Run, demand: Demand, read: ReadValues) -> Head:
    """The oldest signal in demand. It must have been added in an earlier turn."""
    ranges, is_early = demand
    keys = [
        _row_key(run.first_uid, each["name"], _first_unseen(each) if is_early else each["first"])
        for each in ranges
    ]
    if None in (rows := await read(run.resources.values, keys)):
        raise QueenError(f"waiting signal {keys[rows.index(None)]!r} is missing", "journal_missing")
    row, key, own = min(zip(rows, keys, ranges), key=lambda head: int(head[0]["arrival"]))
    return Head(row, key, own, is_early)


async def take_from_backlog(run: Run, head: Head, read: ReadValues, decimals: bool) -> Entry | None:
    """The signal's entry. A request whose caller got `RunEnded` has none."""
    row, key, own, is_early = head
    if is_early:
        own["early"] = own.get("early", 0) + 1
        row["early"], run.record["extended"] = row["arrival"], True
    else:
        run.step.kv.delete(run.resources.values, key)
        own["first"] += 1
        if own["first"] == own["end"]:
            run.backlog.remove(own)
        if own.get("early"):
            own["early"] -= 1
            return Entry(at=row["at"], signal=IN_ORDER_SIGNAL, value=row["arrival"])
    if "replyTo" in row:
        run.step.kv.delete(run.resources.values, _pointer_key(run, row["replyTo"]))
        run.budget.spend(1)
    owner = _chunk_owner(run.first_uid, arrival := row.pop("arrival"))
    if "stored" in row:
        run.send({"type": "purge", "uid": owner, "pages": 0, "values": f"{owner}/"})
        row["value"] = await load_value(read, run.resources, owner, row, decimals)
        del row["stored"]
    if "replyTo" in row and arrival < run.record["backlog"].get("endedBelow", 0):
        run.store_reply(row["replyTo"], {"ended": True})
        return None
    return cast(Entry, row)
