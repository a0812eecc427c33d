"""Calls the handler for a partition's messages, one at a time."""

import threading
import time
from asyncio import CancelledError
from collections.abc import Callable, Sequence
from typing import Any

from .. import codec
from ..abort import AbortSignal
from ..errors import PayloadError, QueenError
from ..message import Message
from ..runtime.base import Event
from ..session import handler_running
from ..tracing import NO_SPAN, Span
from ..transport.retry import has_status, is_misconfiguration
from .context import WorkerContext
from .effects import MAX_KV_OPERATIONS, Delete, Effects, Key, Put, Write, exceeded_limit
from .ledger import FinishedStep, Ledger, Row
from .outcomes import COMPLETED, HANDED_BACK, Outcome, outcome_of
from .step import Staging, StepContext


class Runner:
    """One pass over the uncommitted messages of a partition.

    It records finished steps in its ledger, and a separate task commits them, so commits and
    timeouts happen even while a handler hangs. `mutex` guards the ledger and the position.
    """

    def __init__(
        self,
        context: WorkerContext,
        messages: Sequence[Message[Any]],
        start: int,
        singly_until: int,
        rows: dict[Key, Row],
        wake_committer: Event,
    ) -> None:
        self.mutex = threading.Lock()
        self.ledger = Ledger(rows)
        self.signal = AbortSignal()
        # When the running handler times out, or None between handlers.
        self.deadline: float | None = None
        self.exited = False
        self._context = context
        self._messages = messages
        self._start = self._position = start
        self._singly_until = singly_until
        self._wake_committer = wake_committer
        self._progress = context.runtime.event()
        self._closed = False
        self._span = NO_SPAN

    def notify_progress(self) -> None:
        """Wakes the runner after the ledger has shrunk."""
        self._progress.set()

    def postpone_timeout(self, seconds: float) -> None:
        """Gives the running handler more time, since it may be waiting for an earlier commit."""
        with self.mutex:
            if self.deadline is not None:
                self.deadline += seconds

    def close(self) -> None:
        """Starts no further handler, and ignores the result of the running one."""
        with self.mutex:
            self._closed = True
        self._progress.set()

    def interrupt(self, reason: str) -> None:
        """Aborts the running handler. Its message fails on `timeout`, else it is handed back."""
        with self.mutex:
            if reason == "timeout":
                if self.deadline is None or time.monotonic() < self.deadline:
                    return
            if not self._closed and reason != "lease_lost":
                self._record(self._timed_out() if reason == "timeout" else HANDED_BACK, Effects())
            self._closed, self.deadline = True, None
        self.signal.abort(reason)
        self._progress.set()
        self._wake_committer.set()

    async def run(self, on_exit: Callable[[], None]) -> None:
        """Runs until the messages end, one does not complete, or the runner is closed."""
        position = self._start
        try:
            while staging := await self._begin_step():
                self._end_step(await self._execute(position, staging), staging)
                position += 1
        except Exception as error:
            self._context.fail(error)
            self.interrupt("shutdown")
        finally:
            self.exited, self.deadline = True, None
            self._wake_committer.set()
            on_exit()

    def _timed_out(self) -> Outcome:
        delay_ms = self._context.backoff_ms(self._messages[self._position], self._position)
        seconds = self._context.options.timeout_seconds
        return Outcome("failed", f"timeout: the handler ran for over {seconds:g}s", delay_ms)

    def _record(self, outcome: Outcome, effects: Effects) -> None:
        message = self._messages[self._position]
        step = FinishedStep(message, self._position, outcome, effects, self._span)
        self._span = NO_SPAN
        self._position += 1
        self._closed = outcome.status != "completed" or self._position == len(self._messages)
        was_empty = not self.ledger.batches
        seal = self._closed or self._position <= self._singly_until
        self.ledger.add(step, time.monotonic(), seal)
        if was_empty or self.ledger.batches[0].sealed:
            self._wake_committer.set()

    async def _begin_step(self) -> Staging | None:
        while True:
            with self.mutex:
                if self._closed:
                    return None
                if self._context.stopping.aborted:
                    self._record(HANDED_BACK, Effects())
                    return None
                now = time.monotonic()
                if not self.ledger.due(now):
                    self.deadline = now + self._context.options.timeout_seconds
                    return Staging(self.signal, self._read)
                self._progress.clear()
            # Waiting also lets the commit run when an async handler never suspends.
            self._wake_committer.set()
            await self._progress.wait()

    def _end_step(self, outcome: Outcome, staging: Staging) -> None:
        self.interrupt("timeout")  # Takes effect only if the handler blocked past its deadline.
        effects = staging.effects
        if staging.duplicate:
            outcome, effects = COMPLETED, Effects()
        elif outcome is not COMPLETED:
            # A failure that was decided on stale values must be rerun like a success.
            effects = Effects(reads=effects.reads)
            if len(effects.reads) > MAX_KV_OPERATIONS:
                effects = Effects()
        elif limit := exceeded_limit(
            effects.kv_operations(), len(effects.timers), effects.size_bytes()
        ):
            outcome, effects = Outcome("dlq", f"the step has {limit}"), Effects()
        with self.mutex:
            self.deadline = None
            if not self._closed:
                self._record(outcome, effects)
            unrecorded, self._span = self._span, NO_SPAN
        unrecorded.end("discarded")

    async def _execute(self, position: int, staging: Staging) -> Outcome:
        message = self._messages[position]
        span = self._span = self._context.session.tracing.consumer_span(message)
        try:
            return await self._call_handler(message, staging, span)
        except (Exception, CancelledError, SystemExit) as error:
            return outcome_of(error, self._context.backoff_ms(message, position))
        finally:
            staging.running = False

    async def _call_handler(self, message: Message[Any], staging: Staging, span: Span) -> Outcome:
        context, state = self._context, self._context.options.state
        step: StepContext[Any, Any] = StepContext(context, staging, message)
        try:
            message.data
            if state:
                loaded = await staging.read((state.ns, message.partition)) or state.initial
                step.state = context.session.decode(loaded)
        except QueenError as error:
            if isinstance(error, PayloadError) or has_status(error, 400, 413):
                return Outcome("dlq", str(error), None, error)
            return Outcome("retry", f"could not load the state: {error}", 1000, error)
        token = handler_running.set(lambda: staging.running)
        try:
            with span.activate():
                await context.runtime.call(context.handler, message, step)
        finally:
            handler_running.reset(token)
        if state and (changed := codec.encode(step.state)) != loaded:
            write: Write = Delete() if step.state is None else Put(changed, state.expiry)
            staging.write((state.ns, message.partition), write)
        elif not state and hasattr(step, "state"):
            raise TypeError("step.state was assigned, but the worker has no state=State(...)")
        return COMPLETED

    async def _read(self, key: Key, staging: Staging) -> bytes | None:
        while True:
            with self.mutex:
                if key in self.ledger.values:
                    return self.ledger.values[key]
                if self._closed or not self.ledger.has_uncommitted_write(key):
                    break
                # An earlier step incremented the key, so its value is known only after a commit.
                self.ledger.seal()
                self._progress.clear()
            self._wake_committer.set()
            await self._progress.wait()
        try:
            rows = await self._context.read_rows(key[0], [key[1]], self.signal)
        except QueenError as error:
            if is_misconfiguration(error):
                self._context.fail(error)
            raise
        with self.mutex:
            staging.check_running()
            self.ledger.remember(key, rows[key])
            return self.ledger.values[key]
