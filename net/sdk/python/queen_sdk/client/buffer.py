"""Collects pushes and sends them in batches, in order."""

import logging
import os
import random
import threading
import time
import weakref
from collections.abc import Callable
from contextvars import Context, copy_context
from dataclasses import dataclass, replace
from typing import Any

from .. import codec, forks
from ..abort import AbortSignal
from ..errors import HttpError, PushError, QueenError
from ..queues import Queue
from ..runtime.base import Event, Loop
from ..session import Session
from ..transport.attempts import unknown_outcome
from ..transport.retry import SINGLE_ATTEMPT, backoff_ms, is_refused, is_transient
from ..transport.tokens import on_behalf_of
from ..transport.transport import Request
from .push import EncodedItem, PushResult, push_request, send_push

# For a batch that is refused as a whole, and for any batch while the client closes.
_ATTEMPTS = 5
_MAX_RETRY_DELAY_MS = 2000
# The broker recognizes a repeated batch by its idempotency key, and then by its items' ids.
_IDEMPOTENCY_WINDOW_SECONDS = 600
_DEFAULT_DEDUP_WINDOW_SECONDS = 3600
_WINDOW_MARGIN_SECONDS = 60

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


@dataclass(frozen=True, slots=True)
class _Entry:
    item: EncodedItem
    added_at: float
    # Present if the token may depend on the caller's context variables.
    caller: Context | None


@dataclass(frozen=True, slots=True)
class _Sender:
    loop: Loop | None
    cancel: AbortSignal
    ended: Event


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
        self._items: list[_Entry] = []
        self._sender: _Sender | None = None
        if self._session.runtime.awaits:
            logger = self._session.logger
            weakref.finalize(self, _log_unsent, logger, self.queue.name, self._items, os.getpid())
        # The first items and their request, which keeps its key if the task is cancelled.
        self._unsettled: tuple[list[EncodedItem], Request] | None = None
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

    async def add(self, items: list[EncodedItem]) -> None:
        """Appends items, waiting while the buffer is full."""
        caller = None if self._session.transport.tokens.shared else copy_context()
        for item in items:
            await self._add(item, caller)

    async def _add(self, item: EncodedItem, caller: Context | None) -> None:
        while True:
            with self._mutex:
                self._ensure_sender()
                if len(self._items) < self.options.max_size or self._in_own_callback():
                    self._items.append(_Entry(item, time.monotonic(), caller))
                    if len(self._items) >= self.options.message_count:
                        self._wake.set()
                    return
                batch_done = self._batch_done
            await batch_done.wait()

    def _ensure_sender(self) -> None:
        """The caller holds the mutex."""
        runtime, sender = self._session.runtime, self._sender
        loop = runtime.current_loop()
        if sender is None or (sender.loop is not None and sender.loop.is_closed()):
            sender = _Sender(loop, AbortSignal(), runtime.event())
            runtime.spawn(self._send_all(sender), sender.cancel)
            self._sender = sender

    async def _resume(self) -> None:
        with self._mutex:
            if self._items:
                self._ensure_sender()

    async def leave_loop(self, seconds: float) -> None:
        """See `Flushable`."""
        target = self.begin_flush()
        await self.flush(seconds)
        if (sender := self._sender) and sender.loop is self._session.runtime.current_loop():
            sender.cancel.abort("shutdown")
            await sender.ended.wait(seconds)
        if (left := target - self._removed) > 0:
            text = "the event loop ends with %d buffered pushes to %r, which wait for another loop"
            self._session.logger.warning(text, left, self.queue.name)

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
                self._ensure_sender()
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

    async def _send_all(self, sender: _Sender) -> None:
        try:
            if self._unsettled:
                with on_behalf_of(self._items[0].caller):
                    await self._deliver(self._unsettled[0])
            await self._send_batches()
        except BaseException as error:
            if self._session.runtime.interrupts(error):
                with self._mutex:
                    self._sender = None
                    self._wake_waiters()
                self._session.runtime.restart(self._resume)
            raise
        finally:
            sender.ended.set()

    async def _send_batches(self) -> None:
        while True:
            self._wake.clear()
            with self._mutex:
                if not self._items:
                    self._sender = None
                    return
                count = min(len(self._items), self.options.message_count)
                waited = time.monotonic() - self._items[0].added_at
                remaining = self.options.time_millis / 1000 - waited
                due = count == self.options.message_count or self._flush_through > self._removed
                entries = self._items[:count]
            if not (due or self._closing.aborted) and remaining > 0:
                await self._wake.wait(remaining)
                continue
            count = await self._count_with_same_token(entries)
            with on_behalf_of(entries[0].caller):
                await self._deliver([entry.item for entry in entries[:count]])

    async def _count_with_same_token(self, entries: list[_Entry]) -> int:
        """How many of the first entries can share a request."""
        transport = self._session.transport

        async def identity(entry: _Entry) -> object:
            with on_behalf_of(entry.caller):
                return await transport.tokens.identity(transport.runtime, transport.timeout_seconds)

        first = None
        for index in range(1, len(entries)):
            if entries[index].caller is not entries[index - 1].caller:
                first = first or await identity(entries[0])
                if await identity(entries[index]) != first:
                    return index
        return len(entries)

    def _remove(self, count: int) -> None:
        with self._mutex:
            del self._items[:count]
            self._unsettled = None
            self._removed += count
            self._wake_waiters()

    def _wake_waiters(self) -> None:
        self._batch_done.set()
        self._batch_done = self._session.runtime.event()

    async def _deliver(self, batch: list[EncodedItem]) -> None:
        """Halves a refused batch, in order, until only the items at fault are left."""
        if self._abandoned:
            await self._report(self._abandoned, batch)
            return self._remove(len(batch))
        try:
            results = await self._send(batch)
        except QueenError as error:
            if is_refused(error, 400, 413) and len(batch) > 1:
                await self._deliver(batch[: len(batch) // 2])
                return await self._deliver(batch[len(batch) // 2 :])
            if is_transient(error) and error.code != "outcome_unknown":
                self._abandoned = error
            await self._report(error, batch)
            return self._remove(len(batch))
        self.flushes += 1
        for item, result in zip(batch, results):
            if result.status == "error":
                await self._report(PushError(f"item rejected: {result.error}", [result]), [item])
        self._remove(len(batch))

    async def _send(self, batch: list[EncodedItem]) -> list[PushResult]:
        if self._unsettled is None or self._unsettled[0] is not batch:
            self._unsettled = batch, push_request(self.queue, batch)
        session, request = self._session, self._unsettled[1]
        attempts = failures = 0
        while True:
            if request.attempts.in_doubt and request.attempts.doubt_ms() >= self._repeat_ms():
                raise unknown_outcome("the queue would no longer recognize a repeat")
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
                session.logger.warning("buffered pushes to %r wait: %s", self.queue.name, error)
            if closing:
                await session.runtime.sleep(self.options.retry_delay_millis / 1000)
            else:
                await session.runtime.sleep(self._delay_seconds(error, attempts), self._closing)

    def _repeat_ms(self) -> float:
        """For how long a batch can be sent again without being stored twice."""
        dedup: int = self.queue.options.get("dedupWindowSeconds", _DEFAULT_DEDUP_WINDOW_SECONDS)
        return (max(_IDEMPOTENCY_WINDOW_SECONDS, dedup) - _WINDOW_MARGIN_SECONDS) * 1000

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
        session.logger.error("dropped %d pushes to %r: %s", len(batch), self.queue.name, error)
        self._unreported = error


def _log_unsent(logger: logging.Logger, queue: str, items: list[_Entry], pid: int) -> None:
    if items and pid == os.getpid():
        text = "dropped %d buffered pushes to %r; await close() before the event loop ends"
        logger.error(text, len(items), queue)


def _unreadable(cause: Exception) -> QueenError:
    return QueenError(f"the response to a push is not the broker's: {cause!r}")
