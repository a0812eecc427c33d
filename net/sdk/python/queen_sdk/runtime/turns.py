"""Mutual exclusion by name among the threads or tasks of one client."""

import threading
from collections import deque
from collections.abc import Hashable, Iterable
from contextlib import nullcontext
from dataclasses import dataclass

from .. import forks
from ..abort import AbortSignal
from .base import Event, Runtime


@dataclass(eq=False)
class Turn:
    """A place in the queue of each of its names."""

    names: frozenset[Hashable]
    wake: Event


class Turns:
    """Grants turns in order of arrival. A turn queues for all names at once, so none deadlocks."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """The holders of turns do not exist in a forked child."""
        self._mutex = threading.Lock()
        self._queues: dict[Hashable, deque[Turn]] = {}

    def _is_first(self, turn: Turn) -> bool:
        return all(self._queues[name][0] is turn for name in turn.names)

    async def take(
        self,
        names: Iterable[Hashable],
        signal: AbortSignal | None = None,
        seconds: float | None = None,
    ) -> Turn | None:
        """Waits for a turn. Returns None if the signal aborts or the time passes first."""
        turn = Turn(frozenset(names), self._runtime.event())
        with self._mutex:
            for name in turn.names:
                self._queues.setdefault(name, deque()).append(turn)
            granted = self._is_first(turn)
        try:
            if not granted:
                with signal.listening(turn.wake.set) if signal else nullcontext():
                    await turn.wake.wait(seconds)
                with self._mutex:
                    granted = self._is_first(turn)
        finally:
            if not granted:
                self.release(turn)
        return turn if granted else None

    def release(self, turn: Turn | None) -> None:
        """Ends a turn, and wakes those that were waiting only for it."""
        if turn is None:
            return
        with self._mutex:
            queues = {name: self._queues.get(name, deque()) for name in turn.names}
            for name, queue in queues.items():
                if turn in queue:
                    queue.remove(turn)
                if not queue:
                    self._queues.pop(name, None)
            for queue in queues.values():
                if queue and self._is_first(queue[0]):
                    queue[0].wake.set()

    def taken_by_other(self, name: Hashable, own: Turn | None) -> bool:
        """Whether another turn is first in the name's queue."""
        with self._mutex:
            return name in self._queues and self._queues[name][0] is not own
