"""Waits for the end of a run."""

import time
from dataclasses import replace
from typing import Any

from ..errors import HttpError, NetworkError
from ..session import Session
from ..transport.retry import SINGLE_ATTEMPT, is_transient
from ..transport.transport import Request
from .errors import Cancelled, ResultTimeout, RunFailed
from .formats import Record, has_ended, quoted
from .reads import LONG_POLL_SECONDS, get_request, watch_request

# How long a request may outlast the timeout, so that even a timeout of 0 reads the record.
_GRACE_SECONDS = 2
_MAX_PAUSE_SECONDS = 0.25
_OUTAGE_PAUSE_SECONDS = 0.5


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


class ResultWaiter:
    """Follows one record, and outlasts outages until the timeout."""

    def __init__(self, session: Session, ns: str, run_id: str, timeout_ms: int) -> None:
        self._session = session
        self._ns = ns
        self._run_id = run_id
        self._timeout_ms = timeout_ms
        self._started_at = time.monotonic()
        self._record: Record | None = None
        self._after = 0

    @property
    def _seconds_left(self) -> float:
        return max(0, self._started_at + self._timeout_ms / 1000 - time.monotonic())

    async def wait(self) -> Record:
        """Returns the completed record, or raises `RunFailed`, `Cancelled` or `ResultTimeout`."""
        while True:
            try:
                await self._refresh()
                state, pause = _describe(self._record), self._pause_seconds()
            except (HttpError, NetworkError) as error:
                if not is_transient(error):
                    raise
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
        if self._record and self._record["status"] == "queued":
            return 0
        return min(_MAX_PAUSE_SECONDS, 0.005 + (time.monotonic() - self._started_at) / 2)

    async def _refresh(self) -> None:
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
        self._after = changes["next"]

    async def _send(self, request: Request) -> Any:
        allowed = max(0, self._seconds_left - request.long_poll_seconds) + _GRACE_SECONDS
        bounded = replace(
            request, timeout_seconds=min(allowed, self._session.transport.timeout_seconds)
        )
        return await self._session.request(bounded, SINGLE_ATTEMPT)
