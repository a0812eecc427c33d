"""The runs whose functions wait for this worker's pool.

They hold no slot, and get a `continue` when it has capacity. Each also has a timer, so a wake-up
may be lost.
"""

import asyncio
import contextvars
from collections.abc import Callable
from contextlib import suppress

from .. import codec, wire
from ..errors import QueenError
from ..session import Session
from ..transport.transport import Request
from .run import Run

_MAX_RUNS = 10_000
# A run that was woken may leave the capacity unused, for example on another worker.
_NEXT_WAKE_SECONDS = 0.25


class ParkedRuns:
    """Belongs to the worker's event loop."""

    def __init__(self, session: Session, capacity: Callable[[str], int]) -> None:
        self._session = session
        self._capacity = capacity
        # The message that wakes each run, by its id, oldest first.
        self._messages: dict[str, codec.JsonObject] = {}
        self._sending: dict[asyncio.Task[None], str] = {}
        self._timer: asyncio.TimerHandle | None = None

    @property
    def ids(self) -> list[str]:
        """Also of the runs that are being woken. Any thread may read it."""
        return [*self._messages.copy(), *self._sending.copy().values()]

    def add(self, run: Run) -> None:
        """A run that is parked keeps its place."""
        if len(self._messages) < _MAX_RUNS:
            item = run.step._destination(run.resources.queue, run.id, run.headers)
            item["payload"] = {"type": "continue", "uid": run.uid}
            self._messages[run.id] = codec.present({**item, "traceId": run.step._message.trace_id})

    def discard(self, run_id: str) -> None:
        """For a run that has got capacity."""
        self._messages.pop(run_id, None)

    def wake_next(self) -> None:
        """Does nothing without capacity."""
        if not self._messages or not self._capacity(run_id := next(iter(self._messages))):
            return
        loop = asyncio.get_running_loop()
        task = loop.create_task(self._push(self._messages[run_id]), context=contextvars.Context())
        self._sending[task] = run_id
        task.add_done_callback(self._sending.pop)
        del self._messages[run_id]
        if self._timer:
            self._timer.cancel()
        self._timer = loop.call_later(_NEXT_WAKE_SECONDS, self.wake_next)

    def close(self) -> None:
        """Leaves the runs to their timers."""
        self._messages.clear()
        for task in self._sending:
            task.cancel()

    async def _push(self, item: codec.JsonObject) -> None:
        with suppress(QueenError):
            body = codec.encode({"items": [item]})
            await self._session.request(Request("POST", wire.path("push"), body))
