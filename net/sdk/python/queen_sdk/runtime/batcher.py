"""Merges concurrent calls into shared requests."""

import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Generic, TypeVar

from ..abort import AbortSignal
from ..errors import QueenError
from .base import Runtime

Item = TypeVar("Item")
Result = TypeVar("Result")

_MAX_QUIET_PERIODS = 10


@dataclass(frozen=True)
class Pacing:
    """When a request leaves."""

    # Calls queue up while this many requests are in flight, but no longer than `patience_seconds`.
    in_flight: int
    patience_seconds: float
    # A request also waits for expected calls, until none has arrived for this long. With 0, a call
    # that need not queue is sent by its own caller.
    quiet_seconds: float = 0


@dataclass(eq=False)
class Call(Generic[Item, Result]):
    """A queued item. `wake` asks its caller to poll it."""

    item: Item
    wake: Callable[[], None]
    outcome: tuple[Result | Exception] | None = None


class Batcher(Generic[Item, Result]):
    """Any thread may use it. Shared requests run in tasks, so no caller's abort affects another.

    `count` says how many of the queued items the next request takes, at least one. `send` returns
    a result or an exception for each. `expected` is the number of callers worth waiting for.
    """

    def __init__(
        self,
        runtime: Runtime,
        pacing: Pacing,
        count: Callable[[Sequence[Item]], int],
        send: Callable[[Sequence[Item]], Awaitable[Sequence[Result | Exception]]],
        expected: Callable[[], int] = lambda: 0,
    ) -> None:
        self._runtime = runtime
        self._pacing = pacing
        self._count = count
        self._send = send
        self._expected = expected
        self._mutex = threading.Lock()
        self._queued: list[Call[Item, Result]] = []
        self._in_flight = 0
        self._dispatching = False
        self._changed = runtime.event()

    async def submit(self, item: Item, signal: AbortSignal | None = None) -> Result:
        """Returns the item's result. An item never joins a request that has been sent."""
        with self._mutex:
            direct = not (self._pacing.quiet_seconds or self._queued or self._saturated())
            self._in_flight += direct
        [outcome] = await self._send_counted([item]) if direct else await self._queue(item, signal)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    def _saturated(self) -> bool:
        return self._in_flight >= self._pacing.in_flight

    def enqueue(self, item: Item, wake: Callable[[], None]) -> Call[Item, Result]:
        """Like `submit`, without waiting. The caller must `poll` now and after each `wake`."""
        call: Call[Item, Result] = Call(item, wake)
        with self._mutex:
            self._queued.append(call)
        if len(self._queued) == self._expected():
            self._changed.set()
        return call

    def poll(self, call: Call[Item, Result]) -> tuple[Result | Exception] | None:
        """Returns the call's outcome, or else ensures that a task will send it."""
        if call.outcome is None:
            self._start_dispatcher()
        return call.outcome

    def withdraw(self, call: Call[Item, Result]) -> None:
        """Removes a call unless it has been sent."""
        with self._mutex:
            if call.outcome is None and call in self._queued:
                self._queued.remove(call)

    async def _queue(self, item: Item, signal: AbortSignal | None) -> tuple[Result | Exception]:
        woken = self._runtime.event()
        call = self.enqueue(item, woken.set)
        try:
            with signal.listening(woken.set) if signal else nullcontext():
                while not (signal and signal.aborted) and not self.poll(call):
                    await woken.wait()
                    woken.clear()
        finally:
            self.withdraw(call)
        if call.outcome is None and signal:
            signal.raise_if_aborted()
        assert call.outcome is not None
        return call.outcome

    def _start_dispatcher(self) -> None:
        with self._mutex:
            if self._dispatching or not self._queued:
                return
            try:
                self._runtime.spawn(self._dispatch())
                self._dispatching = True
            except RuntimeError as error:
                unsent, self._queued = self._queued, []
                for call in unsent:
                    call.outcome = (error,)
                    call.wake()

    async def _gather(self) -> None:
        deadline = time.monotonic() + self._pacing.patience_seconds
        while True:
            self._changed.clear()
            if not self._saturated() or (remaining := deadline - time.monotonic()) <= 0:
                break
            await self._changed.wait(remaining)
        seen = 0
        for _ in range(_MAX_QUIET_PERIODS):
            self._changed.clear()
            if not seen < (queued := len(self._queued)) < self._expected():
                break
            seen = queued
            await self._changed.wait(self._pacing.quiet_seconds)

    async def _dispatch(self) -> None:
        try:
            await self._runtime.checkpoint()
            await self._gather()
        except BaseException:
            # The callers that were not cancelled too start another dispatcher.
            with self._mutex:
                self._dispatching = False
                for call in self._queued:
                    call.wake()
            raise
        with self._mutex:
            count = self._count([call.item for call in self._queued]) if self._queued else 0
            calls, self._queued = self._queued[:count], self._queued[count:]
            self._in_flight += bool(calls)
            self._dispatching = False
        self._start_dispatcher()
        try:
            outcomes = await self._send_counted([call.item for call in calls]) if calls else []
            for call, outcome in zip(calls, outcomes):
                call.outcome = (outcome,)
        finally:
            for call in calls:
                call.outcome = call.outcome or (QueenError("the shared request was interrupted"),)
                call.wake()

    async def _send_counted(self, items: Sequence[Item]) -> Sequence[Result | Exception]:
        try:
            return await self._send(items)
        except Exception as error:
            return [error] * len(items)
        finally:
            with self._mutex:
                self._in_flight -= 1
            self._changed.set()
