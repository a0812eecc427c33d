"""Collects pushes and sends them in batches, in order."""

import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from .. import codec, forks
from ..abort import AbortSignal
from ..errors import HttpError, PushError, QueenError
from ..queues import Queue
from ..runtime.base import Event
from ..session import Session
from ..transport.retry import SINGLE_ATTEMPT, backoff_ms, is_refused, is_transient
from .push import EncodedItem, PushResult, push_request, send_push

# For a batch that is refused as a whole, and for any batch while the client closes.
_ATTEMPTS = 5
_MAX_RETRY_DELAY_MS = 2000

BufferErrorHandler = Callable[[QueenError, list[codec.JsonObject]], object]


@dataclass(frozen=True)
class BufferOptions:
    """See `QueueBuilder.buffer`."""

    message_count: int
    time_millis: int
    max_size: int
    retry_delay_millis: int
    on_buffer_error: BufferErrorHandler | None


@dataclass(frozen=True)
class BufferStats:
    """Totals over a client's buffers."""

    active_buffers: int
    total_buffered_messages: int
    flushes_performed: int


class Buffer:
    """The buffered pushes of one queue. One task sends them while there are any.

    It waits out outages and a full queue, and drops only what the broker refuses.
    """

    def __init__(self, session: Session, queue: Queue[Any], options: BufferOptions) -> None:
        self.queue = queue
        self.options = options
        self._session = session
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """The parent sends what it has buffered, so a forked child starts empty."""
        self.flushes = 0
        self._mutex = threading.Lock()
        self._items: list[tuple[float, EncodedItem]] = []
        self._sending = False
        self._removed = 0
        self._flush_through = 0
        self._closing = AbortSignal()
        # The outage that ended the attempts at closing. Sending later items would leave a gap.
        self._abandoned: QueenError | None = None
        self._unreported: QueenError | None = None
        self._wake = self._session.runtime.event()
        self._batch_done: Event = self._session.runtime.event()

    def __len__(self) -> int:
        return len(self._items)

    def _in_own_callback(self) -> bool:
        return self._session.callbacks.caller is self

    async def add(self, item: EncodedItem) -> None:
        """Appends an item, waiting while the buffer is full."""
        while True:
            with self._mutex:
                if len(self._items) < self.options.max_size or self._in_own_callback():
                    self._items.append((time.monotonic(), item))
                    if not self._sending:
                        self._sending = True
                        self._session.runtime.spawn(self._send_all())
                    if len(self._items) >= self.options.message_count:
                        self._wake.set()
                    return
                batch_done = self._batch_done
            await batch_done.wait()

    def begin_flush(self) -> int:
        """Makes everything that is buffered now due, and returns the position of its end."""
        with self._mutex:
            self._flush_through = target = self._removed + len(self._items)
        self._wake.set()
        return target

    async def flush(self, seconds: float | None = None) -> None:
        """See `Flushable`."""
        target, started = self.begin_flush(), time.monotonic()
        while not self._in_own_callback():
            with self._mutex:
                if self._removed >= target:
                    return
                batch_done = self._batch_done
            remaining = None if seconds is None else max(0, started + seconds - time.monotonic())
            if not await batch_done.wait(remaining):
                return

    def raise_unreported(self) -> None:
        """Raises if an item was dropped since the last call and no callback saw it."""
        error, self._unreported = self._unreported, None
        if error:
            raise error

    def begin_close(self) -> None:
        """See `Resource`. From now on the buffer does not wait for ever."""
        self._closing.abort("shutdown")
        self.begin_flush()

    async def finish_close(self) -> None:
        """See `Resource`."""
        await self.flush()
        # A push that was waiting for room has been accepted meanwhile, unless producers never stop.
        await self.flush()
        self.raise_unreported()

    async def _send_all(self) -> None:
        while True:
            self._wake.clear()
            with self._mutex:
                count = min(len(self._items), self.options.message_count)
                remaining = self._items[0][0] + self.options.time_millis / 1000 - time.monotonic()
                due = count == self.options.message_count or self._flush_through > self._removed
                batch = [item for _, item in self._items[:count]]
            if not (due or self._closing.aborted) and remaining > 0:
                await self._wake.wait(remaining)
                continue
            await self._deliver(batch)
            with self._mutex:
                del self._items[:count]
                self._removed += count
                self._batch_done.set()
                self._batch_done = self._session.runtime.event()
                if not self._items:
                    self._sending = False
                    return

    async def _deliver(self, batch: list[EncodedItem]) -> None:
        """Halves a refused batch, in order, until only the items at fault are left."""
        if self._abandoned:
            return await self._report(self._abandoned, batch)
        try:
            results = await self._send(batch)
        except QueenError as error:
            if is_refused(error, 400, 413) and len(batch) > 1:
                await self._deliver(batch[: len(batch) // 2])
                return await self._deliver(batch[len(batch) // 2 :])
            if is_transient(error):
                self._abandoned = error
            return await self._report(error, batch)
        self.flushes += 1
        for item, result in zip(batch, results):
            if result.status == "error":
                await self._report(PushError(f"item rejected: {result.error}", [result]), [item])

    async def _send(self, batch: list[EncodedItem]) -> list[PushResult]:
        session, request = self._session, push_request(self.queue.name, batch)
        attempts = failures = 0
        while True:
            closing = self._closing.aborted
            policy = SINGLE_ATTEMPT
            if closing:
                policy = replace(session.transport.policy, overloaded=None, waits_for_room=False)
            try:
                await session.ensure_queue(self.queue)
                return await send_push(session, request, batch, policy)
            except (QueenError, ValueError, LookupError, TypeError) as cause:
                error = cause if isinstance(cause, QueenError) else _unreadable(cause)
            attempts += 1
            failures += closing or not is_transient(error)
            if failures == _ATTEMPTS or is_refused(error, 400, 413):
                raise error
            if attempts == 1:
                session.logger.warning("buffered pushes to %s wait: %s", self.queue.name, error)
            if closing:
                await session.runtime.sleep(self.options.retry_delay_millis / 1000)
            else:
                await session.runtime.sleep(self._delay_seconds(error, attempts), self._closing)

    def _delay_seconds(self, error: QueenError, attempts: int) -> float:
        base_ms = max(1, self.options.retry_delay_millis)
        delay_ms = backoff_ms(base_ms, max(base_ms, _MAX_RETRY_DELAY_MS), attempts, random.random())
        asked = error.retry_after_seconds if isinstance(error, HttpError) else None
        return max(delay_ms / 1000, asked or 0)

    async def _report(self, error: QueenError, batch: list[EncodedItem]) -> None:
        session, callback = self._session, self.options.on_buffer_error
        if callback is not None:
            items = [session.decode(item.body) for item in batch]
            if await session.callbacks.call_logged("on_buffer_error", self, callback, error, items):
                return
        session.logger.error("dropped %d pushes to %s: %s", len(batch), self.queue.name, error)
        self._unreported = error


def _unreadable(cause: Exception) -> QueenError:
    return QueenError(f"the response to a push is not the broker's: {cause!r}")
