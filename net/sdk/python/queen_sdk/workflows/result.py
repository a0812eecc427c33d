"""Waits for the end of a run."""

import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

from ..errors import HttpError, NetworkError
from ..session import Session
from ..transport.retry import SINGLE_ATTEMPT, is_outage, is_queue_full
from ..transport.transport import Request
from .errors import Cancelled, ResultTimeout, RunFailed
from .formats import Record, has_ended, quoted
from .reads import LONG_POLL_SECONDS, get_request, watch_request
from .shared_polls import MIN_SECONDS_LEFT, SharedPolls

# How long a request may outlast the timeout, so that even a timeout of 0 reads the record.
_GRACE_SECONDS = 2
_MAX_PAUSE_SECONDS = 0.25
_OUTAGE_PAUSE_SECONDS = 0.5
# A run whose record stays the same in so many shared polls is watched instead.
_QUIET_POLLS = 8


def _describe(record: Record | None) -> str:
    if record is None:
        return "it has no record"
    if record["error"]:
        return f"it is {record['status']}: {record['error']['message']}"
    op = next(iter(record["pending"]), None)
    return f"it waits for {op}" if op else f"it is {record['status']}"


def _completed(run_id: str, record: Record) -> Record:
    if record["error"] is None:
        return record
    if record["status"] == "cancelled":
        raise Cancelled(record["error"]["message"])
    raise RunFailed(run_id, record["error"])


async def despite_outage(
    session: Session, start: Callable[[], Awaitable[bool]], timeout_ms: int
) -> bool:
    """An election can outlast the retries of one request. Its id makes a start safe to repeat."""
    last_failure_at = time.monotonic() + timeout_ms / 1000 - _OUTAGE_PAUSE_SECONDS
    while True:
        try:
            return await start()
        except (HttpError, NetworkError) as error:
            is_refused = (
                is_queue_full(error) or isinstance(error, HttpError) and error.status == 429
            )
            if is_refused or not is_outage(error) or time.monotonic() > last_failure_at:
                raise
        await session.runtime.sleep(_OUTAGE_PAUSE_SECONDS)


class ResultWaiter:
    """Follows one record, and outlasts outages until the timeout."""

    def __init__(self, session: Session, polls: SharedPolls, run_id: str, timeout_ms: int) -> None:
        self._session = session
        self._polls = polls
        self._ns = polls.ns
        self._run_id = run_id
        self._timeout_ms = timeout_ms
        self._started_at = time.monotonic()
        self._record: Record | None = None
        self._after = 0
        self._unchanged_polls = 0
        self._watches = False

    @property
    def _seconds_left(self) -> float:
        return max(0, self._started_at + self._timeout_ms / 1000 - time.monotonic())

    @property
    def _shares_polls(self) -> bool:
        has_time = self._seconds_left > MIN_SECONDS_LEFT
        return not self._watches and self._polls.is_worthwhile and has_time

    async def wait(self) -> Record:
        """Returns the completed record, or raises `RunFailed`, `Cancelled` or `ResultTimeout`."""
        with self._polls.waiting():
            return await self._follow()

    async def _follow(self) -> Record:
        while True:
            try:
                await self._refresh()
                state, pause = _describe(self._record), self._pause_seconds()
            except (HttpError, NetworkError) as error:
                if not is_outage(error):
                    raise
                self._watches = False
                state, pause = f"the broker did not respond: {error}", _OUTAGE_PAUSE_SECONDS
            if self._record and has_ended(self._record):
                return _completed(self._run_id, self._record)
            if not self._seconds_left:
                raise ResultTimeout(
                    f"run {quoted(self._run_id)} has no result after {self._timeout_ms} ms: {state}"
                )
            if pause:
                await self._session.runtime.sleep(min(pause, self._seconds_left))

    def _pause_seconds(self) -> float:
        """Every turn changes the record, so a busy run would otherwise cost a request per turn."""
        now = time.monotonic()
        pause = min(_MAX_PAUSE_SECONDS, 0.005 + (now - self._started_at) / 2)
        if self._shares_polls:
            # Callers that wake at the same moment share a request.
            pause = min(_MAX_PAUSE_SECONDS, max(pause, len(self._polls.waiters) / 1000))
            period = 2.0 ** math.ceil(math.log2(pause))
            return period - now % period
        return 0 if self._record and self._record["status"] == "queued" else pause

    async def _refresh(self) -> None:
        if self._shares_polls and (row := await self._polls.read(self._run_id, self._seconds_left)):
            version = row.get("version", 0)
            self._unchanged_polls = self._unchanged_polls + 1 if version == self._after else 0
            self._record, self._after = row.get("value"), version
            is_quiet = self._record is not None and self._unchanged_polls >= _QUIET_POLLS
            self._watches = is_quiet and self._polls.admit_watch()
            return
        # A watch on an absent key would scan the changes of the whole namespace.
        if self._record is None:
            [row] = (await self._send(get_request(self._ns, self._run_id)))["results"]
            if row["found"]:
                self._record, self._after = row["value"], row["version"]
            return
        seconds = min(LONG_POLL_SECONDS, self._seconds_left)
        changes = await self._send(watch_request(self._ns, self._after, seconds, key=self._run_id))
        if changes["rows"] or changes.get("reset"):
            self._record = changes["rows"][-1].get("value") if changes["rows"] else None
            self._unchanged_polls, self._watches = 0, False
        self._after = changes["next"]

    async def _send(self, request: Request) -> Any:
        allowed = max(0, self._seconds_left - request.long_poll_seconds) + _GRACE_SECONDS
        bounded = replace(
            request, timeout_seconds=min(allowed, self._session.transport.timeout_seconds)
        )
        return await self._session.request(bounded, SINGLE_ATTEMPT)
