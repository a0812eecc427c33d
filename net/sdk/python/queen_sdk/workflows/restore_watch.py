"""Tells a worker's turns when the broker was last restored. That is 0 for never, and in a fork."""

import asyncio
import time
from dataclasses import dataclass, field

from ..errors import HttpError, NetworkError
from ..session import Session
from ..transport.transport import Request
from .formats import Resources
from .hints import HintWatcher
from .reads import Send, kv_request, watch_request

_MAX_AGE_SECONDS = 0.7
# A restore raises key versions to its time in microseconds. Writes alone never get this far.
_MIN_RESTORED_VERSION = 10**15


async def _read_latest_version(resources: Resources, send: Send) -> int:
    """A watch that matches no key returns it."""
    changes = await send(watch_request(resources.probe, 0, 0, key="absent"))
    if changes["next"]:
        return int(changes["next"])
    # The watch has no index yet, or no key has ever been written.
    put = {"op": "put", "ns": resources.probe, "key": "version", "value": 0, "ttlSeconds": 1}
    return int((await send(kv_request(put)))["results"][0]["version"])


@dataclass(slots=True)
class _Sample:
    sent_at: float
    interruptions: int
    # None until the response.
    restored_at: int | None = None
    settled: asyncio.Event = field(default_factory=asyncio.Event)


class RestoreWatch:
    """Belongs to the worker's event loop."""

    def __init__(self, session: Session, resources: Resources, hints: HintWatcher) -> None:
        self._session = session
        self._resources = resources
        self._hints = hints
        self._sample: _Sample | None = None

    async def read(self, send: Send) -> int:
        """Turns share a recent response. If its request fails, each sends its own."""
        shared, now, interruptions = self._sample, time.monotonic(), self._hints.interruptions
        if (
            shared
            and shared.interruptions == interruptions
            and now - shared.sent_at < _MAX_AGE_SECONDS
        ):
            await shared.settled.wait()
            if shared.restored_at is not None:
                return shared.restored_at
        sample = self._sample = _Sample(now, interruptions)
        try:
            sample.restored_at = await self._query(send)
            return sample.restored_at
        finally:
            sample.settled.set()

    async def _query(self, send: Send) -> int:
        if (version := await _read_latest_version(self._resources, send)) < _MIN_RESTORED_VERSION:
            return 0
        # Each later write adds a microsecond, which can only make more runs wait for consent.
        upper_bound = version // 1000
        try:
            health = await self._session.request(Request("GET", "/health", expects=b'"raft"'))
        except (HttpError, NetworkError):
            return upper_bound
        return 0 if "fork" in health else upper_bound
