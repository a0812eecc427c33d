"""Keeps a function from starting after `terminate` has returned, whatever the hint watch has seen.

`terminate` returns one window after its commit, so a turn may start functions for one window after
any moment at which the run was not terminated. The creation of its message is such a moment, since
an earlier `terminate` would precede it in the partition. Only an older message costs a read.
"""

import math
import time

from .. import codec
from ..worker.reader import Reader
from .run import Run

START_WINDOW_SECONDS = 1
# Leaves the turn time to start its functions.
_MAX_AGE_SECONDS = 0.7
# A broker that always responds more slowly must not stall the run.
_MAX_READS = 3


def window_from(moment: float) -> float | None:
    """The window's end, unless too little of it is left. All times are `time.monotonic()`."""
    return moment + START_WINDOW_SECONDS if time.monotonic() - moment < _MAX_AGE_SECONDS else None


def _may_have_lost_lease(run: Run, message_time: float) -> bool:
    """Another worker may then have ended the run, and deleted its hint."""
    lease_seconds = run.step._context.options.lease_seconds
    return time.monotonic() + _MAX_AGE_SECONDS - message_time > lease_seconds


async def renew_window(run: Run, reader: Reader, message_time: float) -> float | None:
    """The end of a new window, or None if the run is terminated."""
    hint, record = (run.resources.hints, run.id), (run.resources.records, run.id)
    for _ in range(_MAX_READS):
        sent_at = time.monotonic()
        may_have_lost_lease = _may_have_lost_lease(run, message_time)
        rows = await reader.read([hint, record] if may_have_lost_lease else [hint], run.step.signal)
        if rows[hint].value == b'"terminate"':
            return None
        if may_have_lost_lease and _is_over(run, rows[record].value):
            return None
        if end := window_from(sent_at):
            return end
    return math.inf


def _is_over(run: Run, record: bytes | None) -> bool:
    stored = codec.decode(record or b"{}")
    is_replaced = not (stored.get("uid") or run.uid).startswith(run.first_uid)
    return is_replaced or stored.get("status") == "cancelled"
