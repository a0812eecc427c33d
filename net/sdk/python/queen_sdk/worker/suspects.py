"""Runs messages that may have crashed a worker one at a time in the whole process.

A crash expires every lease of the process, and counts towards the `delivery_limit` of each message.
The broker delivers such suspects singly, which clears the harmless ones only if no two share a
process. A suspect must not even wait here, so any but the first is handed back.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .. import forks
from ..runtime.base import Runtime
from .outcomes import Outcome

# How long pops pause for a suspect that has not started, and for one that is running.
_START_SECONDS = 2.0
_RUN_SECONDS = 1.0
# A pop that has been open for longer is waiting on an empty queue.
_POP_SECONDS = 0.1


class SuspectGate:
    """Any thread or event loop may use it."""

    def __init__(self) -> None:
        # Test brokers of this process, on whose manual clocks a delay would never pass.
        self.manual_clocks: set[object] = set()
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child runs none of its parent's messages."""
        self._mutex = threading.Lock()
        self._holder: object | None = None
        self._paused_until = 0.0
        self._refused: set[object] = set()
        self._pops: dict[object, float] = {}
        self._listeners: list[Callable[[], None]] = []

    @property
    def refusal(self) -> Outcome:
        """The ack of a suspect that was not admitted."""
        return Outcome("retry", None, None if self.manual_clocks else 1000)

    def admit(self, run: object) -> bool:
        """Lets a run take the gate. Whatever the answer, it must call `leave` when it ends."""
        with self._mutex:
            if self._holder is not None:
                self._refused.add(run)
                return False
            self._holder, self._paused_until = run, time.monotonic() + _START_SECONDS
            return True

    def start_delay(self) -> float:
        """How long the holder should wait, at most, for other suspects to leave the process."""
        with self._mutex:
            now = time.monotonic()
            youngest_pop = max(self._pops.values(), default=0.0)
            until = self._paused_until if self._refused else youngest_pop + _POP_SECONDS
            delay = min(until, self._paused_until) - now
            if delay <= 0:
                self._paused_until = now + _RUN_SECONDS
            return delay

    def leave(self, run: object) -> None:
        """Ends a run that called `admit`."""
        with self._mutex:
            self._refused.discard(run)
            if self._holder is run:
                self._holder, self._paused_until = None, 0.0
        self._notify()

    def pause_seconds(self) -> float:
        """How long no pop should start, unless a listener is called earlier."""
        return max(0, self._paused_until - time.monotonic())

    @contextmanager
    def popping(self) -> Iterator[None]:
        """Marks an open pop, until its batch has been admitted."""
        pop = object()
        with self._mutex:
            self._pops[pop] = time.monotonic()
        try:
            yield
        finally:
            with self._mutex:
                self._pops.pop(pop, None)
            if self._holder is not None:
                self._notify()

    @contextmanager
    def listening(self, listener: Callable[[], None]) -> Iterator[None]:
        """Calls `listener` whenever a delay or a pause may have become shorter."""
        listeners = self._listeners
        listeners.append(listener)
        try:
            yield
        finally:
            listeners.remove(listener)

    def _notify(self) -> None:
        for listener in list(self._listeners):
            listener()


suspect_gate = SuspectGate()


class Suspect:
    """One run's use of the gate, which it gives up while it waits for other handlers."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._admitted = False

    def admit(self) -> bool:
        """Takes the gate unless another run has it. Either way, `leave` must follow."""
        self._admitted = self._admitted or suspect_gate.admit(self)
        return self._admitted

    async def await_isolation(self) -> None:
        """Waits until the other suspects have left the process."""
        changed = self._runtime.event()
        with suspect_gate.listening(changed.set):
            while (delay := suspect_gate.start_delay()) > 0:
                await changed.wait(delay)
                changed.clear()

    def leave(self) -> None:
        """Gives the gate up. The run needs `admit` again before it calls a handler."""
        self._admitted = False
        suspect_gate.leave(self)
