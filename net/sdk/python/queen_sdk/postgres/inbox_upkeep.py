"""Paces an inbox's retries during an outage, and its deletions of expired rows."""

import logging
import random
import time
from collections.abc import Awaitable, Callable

from ..errors import RetryAfter
from .failures import DatabaseError, outage_delay_ms

_PRUNE_INTERVAL_SECONDS = 60
_PRUNE_ROWS = 1000


class InboxUpkeep:
    """Threads may race here, at the cost of a repeated warning or deletion."""

    def __init__(self, logger: logging.Logger | None) -> None:
        self.logger = logger or logging.getLogger("queen_sdk")
        self._outage_start: float | None = None
        self._next_prune = 0.0

    def retry_later(self, error: DatabaseError) -> RetryAfter:
        """The error that postpones the message."""
        if (start := self._outage_start) is None:
            start = self._outage_start = time.monotonic()
            self.logger.warning("the inbox is waiting for its database: %s", error)
        delay_ms = outage_delay_ms(time.monotonic() - start, random.random())
        return RetryAfter(f"{delay_ms}ms", str(error))

    async def after_success(self, prune: Callable[[int], Awaitable[int]]) -> None:
        """Ends an outage, and calls `prune` if it is due. After a full batch, it is due at once."""
        self._outage_start = None
        if time.monotonic() < self._next_prune:
            return
        self._next_prune = time.monotonic() + _PRUNE_INTERVAL_SECONDS
        if await prune(_PRUNE_ROWS) == _PRUNE_ROWS:
            self._next_prune = 0.0
