"""Collects pushes and sends them in batches, in order."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from .. import codec
from ..errors import QueenError
from ..runtime.base import Event
from ..session import Session
from ..transport.retry import is_queue_full
from .push import EncodedItem, send_items

_ATTEMPTS = 5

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
    """The buffered pushes of one queue. One task sends them while there are any."""

    def __init__(self, session: Session, queue: str, options: BufferOptions) -> None:
        self.options = options
        self.flushes = 0
        self._session = session
        self._queue = queue
        self._mutex = threading.Lock()
        self._items: list[tuple[float, EncodedItem]] = []
        self._removed = 0
        self._flush_through = 0
        self._unreported: QueenError | None = None
        self._wake = session.runtime.event()
        self._batch_done: Event = session.runtime.event()

    def __len__(self) -> int:
        return len(self._items)

    async def add(self, item: EncodedItem) -> None:
        """Appends an item, waiting while the buffer is full."""
        while True:
            with self._mutex:
                if len(self._items) < self.options.max_size:
                    self._items.append((time.monotonic(), item))
                    if len(self._items) == 1:
                        self._session.runtime.spawn(self._send_all())
                    if len(self._items) >= self.options.message_count:
                        self._wake.set()
                    return
                batch_done = self._batch_done
            await batch_done.wait()

    def begin_close(self) -> None:
        """Makes everything that is buffered now due."""
        with self._mutex:
            self._flush_through = self._removed + len(self._items)
        self._wake.set()

    async def finish_close(self) -> None:
        """Sends what is buffered now. Raises if a batch was dropped and no callback saw it."""
        self.begin_close()
        target = self._flush_through
        while True:
            with self._mutex:
                if self._removed >= target:
                    error, self._unreported = self._unreported, None
                    break
                batch_done = self._batch_done
            await batch_done.wait()
        if error:
            raise error

    async def _send_all(self) -> None:
        while True:
            self._wake.clear()
            with self._mutex:
                count = min(len(self._items), self.options.message_count)
                remaining = self._items[0][0] + self.options.time_millis / 1000 - time.monotonic()
                due = count == self.options.message_count or self._flush_through > self._removed
                batch = [item for _, item in self._items[:count]]
            if not due and remaining > 0:
                await self._wake.wait(remaining)
                continue
            await self._send(batch)
            with self._mutex:
                del self._items[:count]
                self._removed += count
                self._batch_done.set()
                self._batch_done = self._session.runtime.event()
                if not self._items:
                    return

    async def _send(self, batch: list[EncodedItem]) -> None:
        failures = 0
        while True:
            try:
                await send_items(self._session, self._queue, batch)
                self.flushes += 1
                return
            except QueenError as error:
                # A full queue is backpressure, but a flush or a close must come to an end.
                if not is_queue_full(error) or self._flush_through > self._removed:
                    failures += 1
                if failures == _ATTEMPTS:
                    return await self._report(error, batch)
            await self._session.runtime.sleep(self.options.retry_delay_millis / 1000)

    async def _report(self, error: QueenError, batch: list[EncodedItem]) -> None:
        if self.options.on_buffer_error is not None:
            items = [self._session.decode(item.body) for item in batch]
            try:
                await self._session.runtime.call(self.options.on_buffer_error, error, items)
                return
            except Exception:
                self._session.logger.exception("on_buffer_error failed")
        self._session.logger.error("dropped %d pushes to %s: %s", len(batch), self._queue, error)
        self._unreported = error
