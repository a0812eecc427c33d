"""Follows the broker's clock.

Timers take a delay while sleeps have a deadline, and the worker's own clock may be wrong. Extending
a lease reveals the time to a token of any scope.
"""

import math
import time
from collections.abc import Callable
from datetime import datetime
from typing import TypeAlias

from .. import codec, wire
from ..errors import HttpError, NetworkError
from ..session import Session
from ..transport.transport import Request
from .formats import to_epoch_ms
from .reads import Send

# Returns the broker's time in milliseconds since 1970.
Now: TypeAlias = Callable[[], int]

# Then one turn takes a new sample, while the others keep the old one.
_REFRESH_SECONDS = 10
_MAX_SAMPLE_AGE_SECONDS = 60


class BrokerClock:
    """A manual clock can jump, so it is read in every turn."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._is_manual: bool | None = None
        self._sample_ms = 0
        self._sampled_at = self._refresh_at = -math.inf
        self._max_offset_seconds = math.inf

    def to_local(self, time_ms: int) -> float:
        """The earliest `time.monotonic()` at which the broker's clock can have shown this time."""
        return time_ms / 1000 - self._max_offset_seconds

    @property
    def recent(self) -> Now | None:
        """None if the turn must call `read`."""
        valid_until = min(self._refresh_at, self._sampled_at + _MAX_SAMPLE_AGE_SECONDS)
        return self._extrapolate if time.monotonic() < valid_until else None

    async def read(self, send: Send, lease_id: str, seconds: int) -> Now | None:
        """Returns None if the lease is lost, so that the turn cannot commit."""
        self._refresh_at = time.monotonic() + _REFRESH_SECONDS
        if self._is_manual is None:
            self._is_manual = await self._check_manual()
        path, body = wire.path("lease", lease_id, "extend"), codec.encode({"seconds": seconds})
        sent_at = time.monotonic()
        response = await send(Request("POST", path, body, expects=b'"success"'))
        if not response["success"]:
            return None
        now_ms = to_epoch_ms(datetime.fromisoformat(response["newExpiresAt"])) - seconds * 1000
        if self._is_manual:
            return lambda: now_ms
        self._sample_ms, self._sampled_at = now_ms, time.monotonic()
        self._max_offset_seconds = now_ms / 1000 - sent_at
        return self._extrapolate

    def _extrapolate(self) -> int:
        return self._sample_ms + int((time.monotonic() - self._sampled_at) * 1000)

    async def _check_manual(self) -> bool:
        try:
            health = await self._session.request(Request("GET", "/health", expects=b'"raft"'))
        except (HttpError, NetworkError):
            # A gateway may hide the route, but the manual clock needs a single node on loopback.
            return False
        return bool(health.get("clock") == "manual")
