"""The pushes that are in progress, for which `close()` waits."""

import threading
from collections.abc import Iterator

from .runtime.base import Event, Loop, Runtime
from .scopes import scope


class StartedPushes:
    """Any thread or event loop may use it."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        # The thread and the event loop of each push, by the event that marks its end.
        self._pending: dict[Event, tuple[int, Loop | None]] = {}

    @scope
    def started(self) -> Iterator[None]:
        """Marks a push until it has its results or its error."""
        ended = self._runtime.event()
        self._pending[ended] = threading.get_ident(), self._runtime.current_loop()
        try:
            yield
        finally:
            del self._pending[ended]
            ended.set()

    async def wait(self) -> None:
        """Waits for the pushes that have begun, or that a task is about to begin."""
        await self._runtime.sleep(0)
        for ended, (thread, loop) in self._pending.copy().items():
            # A signal handler may have interrupted a push of its own thread.
            can_end = thread != threading.get_ident() if loop is None else not loop.is_closed()
            if can_end:
                await ended.wait()
