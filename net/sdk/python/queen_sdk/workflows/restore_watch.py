"""Tells a worker's turns about the last restore. That is None if there was none, and in a fork."""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime

from ..errors import HttpError, NetworkError
from ..session import Session
from ..transport.transport import Request
from .formats import Resources, to_epoch_ms
from .hints import HintWatcher
from .reads import Send, kv_request, watch_request

_MAX_AGE_SECONDS = 0.7
# A restore raises key versions to its time in microseconds. Writes alone never get this far.
_MIN_RESTORED_VERSION = 10**15
# Beyond this, the cluster clock counts as ahead of the wall clock.
_CLOCK_TOLERANCE_MS = 5000
# Between two restores, versions grow by more than this.
_MIN_VERSION_JUMP = 500_000


@dataclass(frozen=True, slots=True)
class Restore:
    """The broker's last restore or forced recovery."""

    at: int
    # Keys with a lower version were written before it. None if `at` is only an upper bound.
    version: int | None = None


async def _write_version(resources: Resources, send: Send) -> int:
    """For a watch that has no index yet, or a tenant that has never written a key."""
    put = {"op": "put", "ns": resources.probe, "key": "version", "value": 0, "ttlSeconds": 1}
    return int((await send(kv_request(put)))["results"][0]["version"])


@dataclass(slots=True)
class _Sample:
    sent_at: float
    interruptions: int
    has_response: bool = False
    restore: Restore | None = None
    settled: asyncio.Event = field(default_factory=asyncio.Event)


class RestoreWatch:
    """Belongs to the worker's event loop."""

    def __init__(self, session: Session, resources: Resources, hints: HintWatcher) -> None:
        self._session = session
        self._resources = resources
        self._hints = hints
        self._sample: _Sample | None = None
        self._noticed_version = self._noticed_at = 0

    async def read(self, send: Send, broker_now: Callable[[], int]) -> Restore | None:
        """Turns share a recent response. If its request fails, each sends its own."""
        shared, now, interruptions = self._sample, time.monotonic(), self._hints.interruptions
        if (
            shared
            and shared.interruptions == interruptions
            and now - shared.sent_at < _MAX_AGE_SECONDS
        ):
            if not shared.has_response:
                await shared.settled.wait()
            if shared.has_response:
                return shared.restore
        sample = self._sample = _Sample(now, interruptions)
        try:
            sample.restore = await self._query(send, broker_now())
            sample.has_response = True
            return sample.restore
        finally:
            sample.settled.set()

    async def _query(self, send: Send, now: int) -> Restore | None:
        response = await send(watch_request(self._resources.probe, 0, 0, key="absent"))
        if first_version := response.get("restoredVersion"):
            at = response["restoredAt"]
            return Restore(to_epoch_ms(datetime.fromisoformat(at)), first_version) if at else None
        version = response["next"] or await _write_version(self._resources, send)
        if version < _MIN_RESTORED_VERSION or await self._is_fork():
            return None
        return Restore(self._find_upper_bound(version, now))

    def _find_upper_bound(self, version: int, now: int) -> int:
        """For a restore below format level 10, which records no time.

        The latest version is an upper bound on the wall clock. If the cluster clock is ahead of
        that, only the time of noticing it is one.
        """
        if abs(version - self._noticed_version) > _MIN_VERSION_JUMP:
            is_ahead = now - time.time() * 1000 > _CLOCK_TOLERANCE_MS
            self._noticed_version, self._noticed_at = version, now if is_ahead else 0
        return max(version // 1000, self._noticed_at)

    async def _is_fork(self) -> bool:
        try:
            health = await self._session.request(Request("GET", "/health", expects=b'"raft"'))
        except (HttpError, NetworkError):
            return False
        return "fork" in health
