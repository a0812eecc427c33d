"""Notices that a node has frozen or lost power.

That closes no connection, so its requests would wait for their timeouts, long after the cluster has
elected another leader.
"""

import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress

from .. import forks
from ..abort import AbortSignal
from ..runtime.base import Runtime

_QUIET_SECONDS = 2


class SilenceWatch:
    """Watches one node while it has requests in flight. Any thread may use it."""

    def __init__(self, background: Runtime, is_silent: Callable[[], Awaitable[bool]]) -> None:
        self._background = background
        self._is_silent = is_silent
        # The latest response, or the start of the wait for one.
        self._quiet_since = 0.0
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child must not end its parent's requests."""
        self._mutex = threading.Lock()
        self._requests: set[AbortSignal] = set()
        self._watching = False

    @contextmanager
    def request(self, signal: AbortSignal) -> Iterator[None]:
        """Aborts `signal` if the node falls silent. The block raises if it gets no response."""
        with self._mutex:
            if not self._requests:
                self._quiet_since = time.monotonic()
            if not self._watching:
                # A new thread may be refused at exit, when buffers still need their requests.
                with suppress(RuntimeError):
                    self._background.spawn(self._watch())
                    self._watching = True
            self._requests.add(signal)
        try:
            yield
            self._quiet_since = time.monotonic()
        finally:
            self._requests.discard(signal)

    async def _watch(self) -> None:
        pause: float = _QUIET_SECONDS
        while True:
            await self._background.sleep(pause)
            with self._mutex:
                if not self._requests:
                    self._watching = False
                    return
            since = self._quiet_since
            if (pause := since + _QUIET_SECONDS - time.monotonic()) > 0:
                continue
            pause = _QUIET_SECONDS
            if await self._is_silent() and self._quiet_since == since:
                for signal in self._requests.copy():
                    signal.abort("silent")
