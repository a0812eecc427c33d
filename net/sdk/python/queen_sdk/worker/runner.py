"""Calls the handler for a partition's messages, one at a time."""

import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..abort import AbortSignal
from ..codec import encode
from ..errors import PayloadError, QueenError, is_invalid_payload
from ..inbox_scope import dead_letter_steps
from ..long_fractions import refuse_long_fractions, restore_fractions
from ..message import Message
from ..overdue_handlers import overdue_handlers
from ..queues import Queue
from ..round_trip import encode_state
from ..runtime.contexts import in_empty_context
from ..session import handler_running
from ..tracing import NO_SPAN
from ..transport.retry import is_misconfiguration, is_refused
from .context import WorkerContext
from .effects import MAX_KV_OPERATIONS, ONCE_NAMESPACE, Delete, Effects, Key, Put, Write
from .effects import exceeded_limit
from .ledger import FinishedStep, Ledger, Row
from .outcomes import COMPLETED, HANDED_BACK, Outcome, outcome_of
from .read_ahead import MarkerHints, ReadAhead
from .reader import Reader
from .state_migration import hint_at_old_state, migrate_state
from .step import Staging, StepContext


@dataclass(frozen=True, slots=True)
class Pass:
    """The messages from `start` to before `end`, and the rows that are known already."""

    messages: Sequence[Message[Any]]
    start: int
    end: int
    rows: dict[Key, Row]
    # Steps before this position commit one by one.
    singly_until: int = 0
    # Makes the pass call `on_dead_letter` for this step's message, in place of the handler.
    failure: FinishedStep | None = None


class Runner:
    """One pass over the uncommitted messages of a partition.

    It records finished steps in its ledger, and its supervisor commits them, so commits and
    timeouts happen even while a handler hangs. `mutex` guards the ledger and the position.
    """

    def __init__(
        self,
        context: WorkerContext,
        reader: Reader,
        hints: MarkerHints,
        work: Pass,
        wake_supervisor: Callable[[], None],
    ) -> None:
        self.mutex = threading.Lock()
        self.work = work
        self.ledger = Ledger(work.rows)
        self.signal = AbortSignal()
        # When the running handler times out, or None between handlers.
        self.deadline: float | None = None
        self.longest_handler_seconds = 0.0
        self.exited = False
        self._context = context
        self._reader = reader
        self._position = work.start
        self.wake_supervisor = wake_supervisor
        self._progress = context.runtime.event()
        self._closed = False
        self._span = NO_SPAN
        self._hints = hints
        self._read_ahead = ReadAhead()
        self._reads_in_flight = 0
        self._stored_state: bytes | None = None
        self._is_in_handler = False
        self._release_partition: Callable[[], None] = lambda: None

    def notify_progress(self) -> None:
        """Wakes the runner after the ledger has shrunk."""
        self._progress.set()

    def postpone_timeout(self, seconds: float) -> None:
        """Gives the running handler more time, since it may be waiting for an earlier commit."""
        with self.mutex:
            if self.deadline is not None:
                self.deadline += seconds

    def extend_timeout(self, seconds: float) -> None:
        """See `StepHost`."""
        self.postpone_timeout(seconds)
        self._context.vitals.allow(self, seconds)

    def adopt(self, key: Key, row: Row) -> bool:
        """See `StepHost`."""
        with self.mutex:
            if self.ledger.has_uncommitted_write(key):
                return False
            self.ledger.remember(key, row)
            return self.ledger.versions.get(key) == row.version

    def is_settled(self) -> bool:
        """See `StepHost`."""
        with self.mutex:
            return self._closed and not self.ledger.batches

    def waits_out_outage(self) -> bool:
        """Whether a read is in progress while the broker is unreachable."""
        return self._reads_in_flight > 0 and not self._context.vitals.connected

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
                self._block_partition()
            if not self._closed and reason != "lease_lost":
                self._record(self._timed_out() if reason == "timeout" else HANDED_BACK, Effects())
            self._closed, self.deadline = True, None
        self.signal.abort(reason)
        self._progress.set()
        self.wake_supervisor()

    async def run(self, on_exit: Callable[[], None]) -> None:
        """Runs until the messages end, one does not complete, or the runner is closed."""
        position = self.work.start
        try:
            while staging := await self._begin_step():
                execution = self._execute(self.work.messages[position], staging)
                self._end_step(await in_empty_context(execution), staging)
                position += 1
        except Exception as error:
            self._context.fail(error)
        finally:
            if not self._closed:
                self.interrupt("shutdown")  # Every way out must give the supervisor an outcome.
            self.exited, self.deadline = True, None
            self.wake_supervisor()
            on_exit()

    def _block_partition(self) -> None:
        """Keeps this process from running the partition until the handler has returned."""
        if self._is_in_handler and not self._context.runs_workflow:
            messages = self.work.messages[:1]
            self._release_partition = overdue_handlers.watch(self._context.session, messages, 0)

    def _timed_out(self) -> Outcome:
        if self.waits_out_outage():
            return HANDED_BACK
        text = f"timeout: the handler ran for over {self._context.options.timeout_seconds:g}s"
        return Outcome("failed", text, None, QueenError(text, "timeout"))

    def _record(self, outcome: Outcome, effects: Effects) -> None:
        work, position = self.work, self._position
        message, failure = work.messages[position], work.failure.outcome if work.failure else None
        outcome = self._context.final_outcome(outcome, message, failure)
        step = FinishedStep(message, position, outcome, effects, self._span)
        self._span = NO_SPAN
        self._position += 1
        self._closed = outcome.status != "completed" or self._position == work.end
        was_empty = not self.ledger.batches
        seal = self._closed or self._position <= work.singly_until
        self.ledger.add(step, time.monotonic(), seal)
        if was_empty or self.ledger.batches[0].sealed:
            self.wake_supervisor()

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
                    self._is_in_handler = True
                    return Staging(self.signal, self)
                self._progress.clear()
            # Waiting also lets the commit run when an async handler never suspends.
            self.wake_supervisor()
            await self._progress.wait()

    def _end_step(self, outcome: Outcome, staging: Staging) -> None:
        self.interrupt("timeout")  # Takes effect only if the handler blocked past its deadline.
        effects = staging.effects
        if outcome is not COMPLETED:
            # A failure that was decided on stale values must be rerun like a success.
            effects = _with_reads(Effects(), effects.reads)
        elif staging.duplicate:
            effects = Effects()
        elif limit := exceeded_limit(
            effects.kv_operations(), len(effects.timers), effects.size_bytes()
        ):
            outcome, effects = Outcome("dlq", f"the step has {limit}"), Effects()
        elif staging.redeliver:
            outcome = HANDED_BACK
        if self.work.failure:
            effects = _with_reads(effects, self.work.failure.effects.reads & self.work.rows.keys())
        with self.mutex:
            self.deadline = None
            if not self._closed:
                self._record(outcome, effects)
            unrecorded, self._span = self._span, NO_SPAN
        unrecorded.end("discarded")

    async def _execute(self, message: Message[Any], staging: Staging) -> Outcome:
        started = time.monotonic()
        try:
            self._context.vitals.begin(self, started)
            return await self._call_handler(message, staging)
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and self._context.runtime.interrupts(error):
                raise
            inbox_error = staging.inbox_conflict or staging.inbox_retried_error
            if inbox_error and isinstance(error, Exception):
                return outcome_of(inbox_error)
            state = self._context.options.state
            return hint_at_old_state(outcome_of(error), state, self._stored_state)
        finally:
            with self.mutex:
                staging.running = self._is_in_handler = False
                self._release_partition()
            self._context.vitals.end(self)
            elapsed = time.monotonic() - started
            self.longest_handler_seconds = max(self.longest_handler_seconds, elapsed)

    def _callee(self, message: Message[Any]) -> tuple[Callable[..., Any], tuple[Any, ...]]:
        """The function of this pass, and its arguments before `step`."""
        failure, hook = self.work.failure, self._context.options.on_dead_letter
        if failure is None or hook is None:
            message.data  # Raises if the payload does not match the schema.
            return self._context.handler, (message,)
        if (error := failure.outcome.exception) is None:
            error = QueenError(failure.outcome.error or "", "rejected")
        plain: Message[Any] = Message(message.raw, Queue(message.queue))
        plain._parsed = (message.raw["data"],)  # Whatever has made the payload invalid.
        return hook, (plain, error)

    def _encode_state(self, value: Any, loaded: bytes, staging: Staging) -> bytes:
        decimals = self._context.session.decimals
        encoded = encode_state(value, decimals) if staging.checks_state else encode(value)
        return encoded if decimals else restore_fractions(loaded, encoded)

    async def _call_handler(self, message: Message[Any], staging: Staging) -> Outcome:
        context, state = self._context, self._context.options.state
        span = self._span = context.session.tracing.consumer_span(message)
        step: StepContext[Any, Any] = StepContext(context, staging, message)
        if self.work.failure:
            dead_letter_steps.add(step)
            staging.dead_letter_error = self.work.failure.outcome.error or ""
        try:
            function, arguments = self._callee(message)
            if state:
                self._stored_state = await staging.read((state.ns, message.partition))
                loaded = self._stored_state or state.initial
                step.state = refuse_long_fractions(context.decode(loaded), "the state")
        except QueenError as error:
            if is_invalid_payload(error) or is_refused(error, 400, 413):
                return Outcome("dlq", str(error), None, error)
            if isinstance(error, PayloadError):
                return outcome_of(error)
            return Outcome("retry", f"could not load the state: {error}", 1000, error)
        token = handler_running.set(lambda: staging.running)
        try:
            with span.activate():
                if state and state.migrate and self._stored_state:
                    step.state = migrate_state(state.migrate, step.state)
                await context.session.callbacks.call(context, function, *arguments, step)
        finally:
            handler_running.reset(token)
        staging.check_awaited()
        while keys := list(staging.inbox_checks):  # Another task may add one meanwhile.
            await staging.inbox_checks.pop(keys[0])()
        staging.finish_outputs()
        if state and (changed := self._encode_state(step.state, loaded, staging)) != loaded:
            expiry = staging.state_expiry or state.expiry
            write: Write = Delete() if step.state is None else Put(changed, expiry)
            staging.write((state.ns, message.partition), write)
        elif not state and hasattr(step, "state"):
            raise TypeError("step.state was assigned, but the worker has no state=State(...)")
        return COMPLETED

    async def read(self, key: Key, staging: Staging) -> bytes | None:
        """See `StepHost`."""
        while True:
            with self.mutex:
                now = time.monotonic()
                if row := self._read_ahead.take(key, now) or self._hints.take(key, now):
                    self.ledger.remember(key, row)
                if key in self.ledger.values:
                    return self.ledger.values[key]
                if self._closed or not self.ledger.has_uncommitted_write(key):
                    guessed = self._guess(key)
                    self._reads_in_flight += 1
                    break
                # An earlier step incremented the key, so its value is known only after a commit.
                self.ledger.seal()
                self._progress.clear()
            self.wake_supervisor()
            await self._progress.wait()
        try:
            rows = await self._reader.read([key], self.signal, guessed)
        except QueenError as error:
            if is_misconfiguration(error):
                self._context.fail(error)
            raise
        finally:
            with self.mutex:
                self._reads_in_flight -= 1
        with self.mutex:
            staging.check_running()
            self.ledger.remember(key, rows.pop(key))
            self._read_ahead.store(rows, time.monotonic())
            return self.ledger.values[key]

    def _guess(self, key: Key) -> list[Key]:
        if key[0] != ONCE_NAMESPACE or self._closed:
            return []
        current, *later = (each.raw for each in self.work.messages[self._position : self.work.end])
        return self._read_ahead.guess(key, current, later)


def _with_reads(effects: Effects, reads: set[Key]) -> Effects:
    """Adds version checks, if the transaction can hold them."""
    checked = replace(effects, reads=effects.reads | reads)
    return checked if checked.kv_operations() <= MAX_KV_OPERATIONS else effects
