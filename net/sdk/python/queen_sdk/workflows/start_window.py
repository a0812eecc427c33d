"""Keeps a function from starting after `terminate` has returned, whatever the hint watch has seen.

A turn may start functions for one window after a read that found no termination, and only while it
holds the lease. So `terminate` can return once a turn has ended the run, or else after one window.
A child reads the stops of its ancestors too, so a run with children takes the whole window.
"""

import asyncio
import itertools
import time
from contextlib import suppress
from dataclasses import dataclass, field, replace

from ..errors import QueenError
from ..session import Session
from ..transport.retry import SINGLE_ATTEMPT, backoff_ms
from ..worker.reader import Reader
from .broker_clock import BrokerClock
from .formats import has_ended
from .reads import Send, get_request, kv_request
from .run import Run
from .stop_reader import read_inherited_stop

WINDOW_SECONDS = 1
# Leaves the turn time to start its functions.
_MAX_AGE_SECONDS = 0.7
# Then the turn ends, so that the run's other messages are not held up.
_MAX_READS = 3
_MAX_LISTED_HINTS = 100
_MAX_LISTINGS = 100


def _window_from(moment: float) -> float | None:
    """The window's end, unless too little of it is left. All times are `time.monotonic()`."""
    return moment + WINDOW_SECONDS if time.monotonic() - moment < _MAX_AGE_SECONDS else None


@dataclass(slots=True)
class _Listing:
    """The hints of the runs whose ids begin with one character. A scan needs a prefix."""

    sent_at: float
    # None until the response, and if there are too many.
    ids: set[str] | None = None
    settled: asyncio.Event = field(default_factory=asyncio.Event)


class StartWindow:
    """Lets the turns of one worker share lists of the hints, so that most need no read."""

    def __init__(self, clock: BrokerClock) -> None:
        self._clock = clock
        self._listings: dict[str, _Listing] = {}

    def current(self, run: Run) -> float | None:
        """The end of the window, unless the turn must call `renew`."""
        listing = self._listings.get(run.id[0])
        if not listing or listing.ids is None or run.id in listing.ids or self._may_lose_lease(run):
            return None
        return _window_from(min(listing.sent_at, run.ancestors_read_at))

    async def renew(self, run: Run, reader: Reader, send: Send) -> float | None:
        """The end of a new window, 0 if no function may start, or None if all checks were slow."""
        if not self._may_lose_lease(run):
            await self._list(run.resources.hints, run.id[0], send)
        if end := self.current(run):
            return end
        hint, signal = (run.resources.hints, run.id), run.step.signal
        keys = [hint]
        for _ in range(_MAX_READS):
            sent_at = time.monotonic()
            rows, holds_lease = await asyncio.gather(
                reader.read(keys, signal), self._holds_lease(run, send)
            )
            if not holds_lease or rows[hint].value == b'"terminate"':
                return 0
            if await read_inherited_stop(reader, signal, run.record["parent"], rows) == "terminate":
                return 0
            if end := _window_from(sent_at):
                return end
            # The first check finds the ancestors one by one. The later ones read them all at once.
            keys = list(rows)
        end = sent_at + WINDOW_SECONDS
        return end if time.monotonic() < end else None

    async def _holds_lease(self, run: Run, send: Send) -> bool:
        lease = run.step._message.lease_id or "", run.step._context.options.lease_seconds
        return not self._may_lose_lease(run) or bool(await self._clock.read(send, *lease))

    def _may_lose_lease(self, run: Run) -> bool:
        """A lease begins after its message was created."""
        age = time.monotonic() - max(run.extended_at, self._clock.to_local(run.at))
        return age + WINDOW_SECONDS > run.step._context.options.lease_seconds

    async def _list(self, ns: str, prefix: str, send: Send) -> None:
        if (latest := self._listings.get(prefix)) and _window_from(latest.sent_at):
            await latest.settled.wait()
            return
        if len(self._listings) >= _MAX_LISTINGS:
            self._listings.clear()
        listing = self._listings[prefix] = _Listing(time.monotonic())
        scan = {"op": "getPrefix", "ns": ns, "prefix": prefix, "keysOnly": True}
        try:
            [page] = (await send(kv_request({**scan, "limit": _MAX_LISTED_HINTS})))["results"]
            listing.ids = None if page["truncated"] else {row["key"] for row in page["rows"]}
        finally:
            listing.settled.set()


async def await_termination(session: Session, ns: str, run_id: str) -> None:
    """Call it after a termination has committed. If the reads fail, the window passes instead."""
    deadline, polls = time.monotonic() + WINDOW_SECONDS, itertools.count(1)
    while (seconds := deadline - time.monotonic()) > 0:
        with suppress(QueenError):
            request = replace(get_request(ns, run_id), timeout_seconds=WINDOW_SECONDS)
            [row] = (await session.request(request, SINGLE_ATTEMPT))["results"]
            if row["found"] and has_ended(row["value"]) and "hasChildren" not in row["value"]:
                return
        await session.runtime.sleep(min(seconds, backoff_ms(4, 250, next(polls), 0) / 1000))
