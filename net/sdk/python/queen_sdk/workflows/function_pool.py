"""Bounds the functions that one worker executes, in turns and as tasks."""

import asyncio
import math
from collections.abc import Sequence
from contextlib import suppress

from ..session import Session
from .attempt import Attempt
from .parked_runs import ParkedRuns

FUNCTIONS_PER_SLOT = 16
# After this, a turn gives up its slot, which the results of tasks need too.
_MAX_WAIT_SECONDS = 0.25


class FunctionPool:
    """Belongs to the worker's event loop."""

    def __init__(self, session: Session, concurrency: int, functions: int | None) -> None:
        self.parked = ParkedRuns(session, self.capacity)
        self.allows_tasks = functions != 0
        self.size = self._free = functions or FUNCTIONS_PER_SLOT * concurrency
        # The run and the supervisor of each attempt that has outlived its turn.
        self.tasks: dict[Attempt, tuple[str, asyncio.Task[None]]] = {}
        self._max_runs = math.inf if functions else concurrency
        self._by_run: dict[str, list[Attempt]] = {}
        self._released = asyncio.Event()

    def capacity(self, run_id: str) -> int:
        """How many more functions the run may start."""
        return self._free if len(self._by_run) < self._max_runs or run_id in self._by_run else 0

    def must_park(self, run_id: str) -> bool:
        """Tasks can take any time, so a run must not wait for their places in its slot."""
        return bool(self.tasks) and not self.capacity(run_id)

    async def await_capacity(self, run_id: str) -> bool:
        """Waits a short time for the functions of other turns. True if the run has capacity."""
        if not self.capacity(run_id):
            with suppress(TimeoutError):
                async with asyncio.timeout(_MAX_WAIT_SECONDS):
                    while not (self.capacity(run_id) or self.tasks):
                        self._released.clear()
                        await self._released.wait()
        return self.capacity(run_id) > 0

    def add(self, run_id: str, attempts: Sequence[Attempt]) -> None:
        """Each needs a `release`."""
        self.parked.discard(run_id)
        self._free -= len(attempts)
        self._by_run.setdefault(run_id, []).extend(attempts)

    def detach(self, run_id: str, attempt: Attempt, task: asyncio.Task[None]) -> None:
        """Keeps the attempt's place until `task` ends."""

        def on_done(_: object) -> None:
            del self.tasks[attempt]
            self.release(run_id, attempt, "shutdown" if task.cancelled() else "lease_lost")

        self.tasks[attempt] = run_id, task
        task.add_done_callback(on_done)

    def release(self, run_id: str, attempt: Attempt, reason: str) -> None:
        """Aborts the attempt and frees its place, unless it has become a task."""
        if attempt in self.tasks:
            return
        attempt.abort(reason)
        self._by_run[run_id].remove(attempt)
        if not self._by_run[run_id]:
            del self._by_run[run_id]
        self._free += 1
        self._released.set()
        self.parked.wake_next()

    def on_hint(self, run_id: str, hint: str) -> None:
        """Passes a hint on to the run's attempts."""
        for attempt in self._by_run.get(run_id, ()):
            attempt.on_hint(hint)
