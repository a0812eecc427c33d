"""Commits the steps of one leased partition, and supervises its handler."""

import math
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any

from ..abort import AbortSignal
from ..errors import HttpError, QueenError, TransactionError
from ..keeper import Lease
from ..message import Message
from ..runtime.base import Event, HttpResponse
from ..tracing import NO_SPAN
from ..transport.retry import COMMIT, is_misconfiguration, is_refused
from ..transport.transport import Request
from .committer import QueuedCommit
from .contention import Contention
from .context import WorkerContext
from .effects import Effects, Key
from .ledger import Batch, FinishedStep, Row
from .outcomes import HANDED_BACK, NO_ROOM, Outcome, Reaction, react
from .plan import Committed, Plan, Rejection, plan_commit
from .read_ahead import MarkerHints
from .runner import Pass, Runner
from .services import Services
from .slots import Slot
from .stacks import record_stack
from .suspects import Suspect, suspect_gate

# A step that pushes to a full queue is tried again after the pause, as the broker's Retry-After
# asks. After the longer time its message is handed back, so that other partitions get the slot.
_FULL_QUEUE_PAUSE_SECONDS = 1.0
_FULL_QUEUE_WAIT_SECONDS = 300.0


class _LeaseLost(Exception):
    """The partition can commit nothing more."""


class _Next(Enum):
    """What follows a pass."""

    END = auto()
    CONTINUE = auto()
    RERUN = auto()


@dataclass(frozen=True, slots=True)
class _Compensate:
    """A pass has ended with a step whose dead letter needs `on_dead_letter`."""

    failure: FinishedStep
    rows: dict[Key, Row]


class PartitionRun:
    """Takes one partition's messages from their pop to their last commit.

    An ordinary run has one task, for its handler, and one commit. Its delivery drives it through
    `start` and `advance`, which never wait. Any other run continues in `run`, as a second task.
    """

    def __init__(
        self,
        context: WorkerContext,
        services: Services,
        lease: Lease,
        slot: Slot,
        hints: MarkerHints,
        messages: Sequence[Message[Any]],
    ) -> None:
        self._context = context
        self._services = services
        self._lease = lease
        self.lost = AbortSignal()
        self._slot = slot
        self._release_slot = slot.hold()
        self._hints = hints
        self._messages = messages
        # The keys that were loaded for the whole batch.
        self.rows: dict[Key, Row] = {}
        # The run whose slot this one takes over. It continues because its commit rolled back.
        self.predecessor: Event | None = None
        # Set if the messages are only handed back.
        self.refusal: Outcome | None = None
        self._contention = Contention(context, services.claims)
        self._wake = context.runtime.event()
        self.ended = context.runtime.event()
        # Set if the first message may have crashed a worker.
        self.suspect: Suspect | None = None
        self._may_pop_next = True
        self._runner: Runner | None = None
        self._queued: QueuedCommit | None = None
        self._committed = 0
        self._singly_until = 0

    def overdue(self, now: float) -> bool:
        """Whether a handler has passed its timeout and nothing has been able to fail it."""
        deadline = runner.deadline if (runner := self._runner) else None
        return deadline is not None and deadline < now

    def leave_gate(self) -> None:
        """Lets another suspect of the process run."""
        if self.suspect:
            self.suspect.leave()

    async def _pass_gate(self, message: Message[Any]) -> bool:
        """Whether a handler may start. If not, the message has been handed back."""
        if self.suspect is None:
            return True
        if self.suspect.admit():
            await self.suspect.await_isolation()
            return True
        await self._ack_alone(FinishedStep(message, self._committed, suspect_gate.refusal))
        return False

    def interrupt(self, reason: str) -> None:
        """Aborts the running handler. Any thread may call this."""
        if runner := self._runner:
            runner.interrupt(reason)

    def start(self, wake: Callable[[], None]) -> None:
        """Starts the handler if nothing must precede it. `wake` asks for a call of `advance`."""
        if not (self.refusal or self.predecessor or self.suspect) and self._has_lease():
            self._start_pass(Pass(self._messages, 0, len(self._messages), self.rows), wake)

    def advance(self, now: float) -> float | None:
        """Returns when to call it again, or None if the run has ended or must continue in `run`."""
        runner, committer = self._runner, self._services.committer
        if runner is None:
            return None
        if self._queued is None:
            if not self._has_lease():
                return None
            batch, wake_at = self._due(runner, now)
            if batch is None:
                return wake_at if wake_at > now else None
            if not self._is_ordinary(batch):
                return None
            try:
                plan = self._plan(runner, batch)
            except QueenError:
                return None  # `run` gets the same error, and reports it.
            self._may_pop_next = False
            self._queued = committer.enqueue(plan, self.ended, runner.wake_supervisor)
        if (result := committer.poll(self._queued)) is None:
            return math.inf
        steps = runner.ledger.batches[0].steps
        if isinstance(result, Committed) and not self._report_may_block(steps[0]):
            with runner.mutex:
                runner.ledger.committed(result.versions)
            runner.notify_progress()
            for step in steps:
                self._report_completed(step)
            self._end()
        return None

    def _is_ordinary(self, batch: Batch) -> bool:
        """Whether the batch completes the run, and no request or wait must precede its commit."""
        effects = batch.effects
        return self._completes_run(batch) and not (
            self._has_new_queues(effects) or self._contention.local_conflict(effects)
        )

    def _has_new_queues(self, effects: Effects) -> bool:
        return any(map(self._context.session.definitions.is_pending, effects.queues))

    def _completes_run(self, batch: Batch) -> bool:
        last = batch.steps[-1]
        return last.outcome.status == "completed" and last.position + 1 == len(self._messages)

    def _report_may_block(self, step: FinishedStep) -> bool:
        """With threads, a slow callback or span exporter must delay only its own partition."""
        observed = self._context.options.on_event is not None or step.span is not NO_SPAN
        return observed and not self._context.runtime.awaits

    async def run(self, decode_again: Callable[[], Sequence[Message[Any]]]) -> None:
        """`decode_again` gives fresh messages for a rerun, since handlers may modify theirs."""
        try:
            if self.refusal:
                await self._ack_alone(FinishedStep(self._messages[0], 0, self.refusal))
            else:
                await self._run_passes(decode_again)
            self._end()
        except (_LeaseLost, QueenError) as error:
            if isinstance(error, QueenError) and is_misconfiguration(error):
                self._context.fail(error)
            lost = self._messages[self._committed :]
            self._context.emit("lease_lost", lost[0], len(lost), error=str(error))
            self.abandon("lease_lost")
        except Exception as error:
            self._context.fail(error)
        finally:
            self.abandon("shutdown")

    async def _run_passes(self, decode_again: Callable[[], Sequence[Message[Any]]]) -> None:
        if self.predecessor:
            await self.predecessor.wait()
        messages, rows, started = self._messages, self.rows, self._runner
        while True:
            try:
                if self._contention.wanted:
                    self.leave_gate()
                await self._contention.enter(self.lost)
                start = self._committed
                end = start + 1 if self._contention.wanted else len(messages)
                work = Pass(messages, start, end, rows, self._singly_until)
                result = await (self._supervise(started) if started else self._run_pass(work))
                if isinstance(result, _Compensate):
                    result.failure.span.end("compensating", result.failure.outcome.error)
                    start = self._committed
                    work = Pass(decode_again(), start, start + 1, result.rows, 0, result.failure)
                    result = await self._run_pass(work)
            finally:
                await self._contention.leave()
            if result is _Next.END:
                return
            messages, rows, started = (
                decode_again() if result is _Next.RERUN else messages,
                {},
                None,
            )

    def abandon(self, reason: str) -> None:
        """Ends the run without another commit, unless it has ended."""
        if self.ended.is_set():
            return
        try:
            self.interrupt(reason)
            if self._queued:
                self._services.committer.withdraw(self._queued)
            if self._runner:
                self._discard(self._runner, reason)
        finally:
            self._end()

    def _end(self) -> None:
        self._runner = self._queued = None
        self.leave_gate()
        self._release_slot()
        self.ended.set()

    def _discard(self, runner: Runner, why: str) -> list[FinishedStep]:
        runner.close()
        with runner.mutex:
            steps = runner.ledger.discard()
        for step in steps:
            step.span.end(why)
        return steps

    def _has_lease(self) -> bool:
        return not self.lost.aborted and time.monotonic() < self._lease.expires_at

    def _check_lease(self) -> None:
        if not self._has_lease():
            raise _LeaseLost("the lease expired or could not be renewed")

    def _due(self, runner: Runner, now: float) -> tuple[Batch | None, float]:
        """The batch to commit now, and when a batch, the timeout or the lease is next due."""
        with runner.mutex:
            deadline = runner.deadline or now + self._context.options.timeout_seconds
            due_at = runner.ledger.batches[0].due_at if runner.ledger.batches else math.inf
            return runner.ledger.due(now), min(deadline, due_at, self._lease.expires_at)

    async def _wait(self, runner: Runner, until: float) -> None:
        await self._wake.wait(max(0, until - time.monotonic()))
        runner.interrupt("timeout")

    async def _run_pass(self, work: Pass) -> _Next | _Compensate:
        if not await self._pass_gate(work.messages[work.start]):
            return _Next.END
        self._check_lease()
        return await self._supervise(self._start_pass(work, self._wake.set))

    def _start_pass(self, work: Pass, wake: Callable[[], None]) -> Runner:
        runner = self._runner = Runner(
            self._context, self._services.reader, self._hints, work, wake
        )
        self._context.runtime.spawn(runner.run(self._slot.hold()), cancel_on=runner.signal)
        return runner

    async def _supervise(self, runner: Runner) -> _Next | _Compensate:
        work, runner.wake_supervisor = runner.work, self._wake.set
        while True:
            self._wake.clear()
            if not self._queued:  # A commit that was sent may be what ended the lease.
                self._check_lease()
            batch, wake_at = self._due(runner, time.monotonic())
            if batch is None:
                await self._wait(runner, wake_at)
                continue
            last = batch.steps[-1]
            if dead_letter := await self._dead_letter_to_compensate(last):
                with runner.mutex:
                    runner.ledger.discard()
                    return _Compensate(dead_letter, runner.ledger.rows())
            result = await self._commit(runner, batch)
            if isinstance(result, Rejection):
                if (recovery := await self._recover(runner, batch, result)) is not None:
                    return recovery
                continue
            with runner.mutex:
                runner.ledger.committed(result.versions)
            runner.notify_progress()
            await self._report(batch.steps, result)
            if last.outcome.status != "completed" or last.position + 1 == len(work.messages):
                return _Next.END
            self._committed = last.position + 1
            self._contention.committed(batch.effects)
            if self._committed == work.end:
                return _Next.CONTINUE

    async def _dead_letter_to_compensate(self, step: FinishedStep) -> FinishedStep | None:
        """The step as a dead letter, if it is one and `on_dead_letter` has yet to run for it."""
        if not step.outcome.needs_compensation:
            return None
        if step.outcome.status == "failed":
            if not await self._context.is_last_failure(step.message):
                return None
        return replace(step, outcome=replace(step.outcome, status="dlq", delay_ms=None))

    async def _commit(self, runner: Runner, batch: Batch) -> Committed | Rejection:
        """Repeats a commit for as long as the same steps can still succeed."""
        full_since: float | None = None
        while True:
            attempted_at = time.monotonic()
            result = await self._attempt(runner, batch, full_since is not None)
            if isinstance(result, Committed) or result.in_doubt:
                return result
            # Several steps are split first, so that only the one without room waits.
            if result.reason in NO_ROOM and len(batch.steps) == 1:
                if full_since is None:
                    full_since = attempted_at
                    self._context.emit("queue_full", batch.steps[0].message, error=result.error)
                if not await self._pause_for_room(runner, full_since, attempted_at):
                    return result
            elif not (
                (op := result.failed) and op.permit and await op.permit.superseded(op.fields)
            ):
                return result

    async def _attempt(
        self, runner: Runner, batch: Batch, waits_for_room: bool
    ) -> Committed | Rejection:
        effects = batch.effects
        if queued := self._queued:
            self._queued = None
            return await self._services.committer.resume(queued)
        if self._has_new_queues(effects) and (rejection := await self._create_queues(effects)):
            return rejection
        if rejection := self._contention.local_conflict(effects):
            return rejection
        plan = self._plan(runner, batch)
        # The slot can be promised to the next batch only once, even if the commit rolls back.
        offers_slot = self._completes_run(batch) and self._may_pop_next
        self._may_pop_next &= not offers_slot
        likely_rejected = waits_for_room or bool(self._contention.wanted)
        run_ended = self.ended if offers_slot else None
        return await self._services.committer.commit(plan, run_ended, likely_rejected)

    def _plan(self, runner: Runner, batch: Batch) -> Plan:
        unclaimed = self._contention.unclaimed(batch.effects)
        return plan_commit(batch.steps, batch.effects, runner.ledger.versions, unclaimed)

    async def _create_queues(self, effects: Effects) -> Rejection | None:
        context = self._context

        async def send(request: Request) -> HttpResponse:
            return await context.send(request, COMMIT, context.give_up)

        try:
            for queue in effects.queues:
                await context.session.ensure_queue(queue, send)
        except HttpError as error:
            if not is_refused(error, 400):
                raise
            return Rejection("bad_option", str(error))
        return None

    async def _pause_for_room(self, runner: Runner, full_since: float, attempted_at: float) -> bool:
        """Waits before the next attempt, under the lease. Returns False to give up instead."""
        # The full queue's consumer may need the gate or the same keys.
        self.leave_gate()
        await self._contention.leave()
        stopping, now = self._context.stopping, time.monotonic()
        if stopping.aborted or now - full_since >= _FULL_QUEUE_WAIT_SECONDS:
            return False
        pause = _FULL_QUEUE_PAUSE_SECONDS * (1 + random.random() / 5)
        runner.postpone_timeout(now - attempted_at + pause)
        await self._context.runtime.sleep(pause, stopping)
        self._check_lease()
        abandons_wait = self._context.abandons_wait
        return not (abandons_wait and abandons_wait(runner.work.messages[0].partition))

    async def _recover(
        self, runner: Runner, batch: Batch, rejection: Rejection
    ) -> _Next | _Compensate | None:
        """Reacts to a rejection. Returns None if the pass continues."""
        conflict = rejection.contended_key is not None
        reaction = react(rejection.reason, conflict, len(batch.steps), rejection.in_doubt)
        if reaction is Reaction.DROP_LEASE:
            raise _LeaseLost(rejection.describe())
        if reaction is Reaction.SPLIT:
            with runner.mutex:
                runner.ledger.split()
            return None
        discarded = self._discard(runner, "conflict" if conflict else "rejected")
        if rejection.in_doubt:
            runner.interrupt("lease_lost")  # The lease ends now, whatever a later handler does.
        await self._await_exit(runner)
        # An aborted handler may still be running, so nothing is rerun under this lease.
        if reaction is Reaction.RERUN and rejection.failed and not runner.signal.aborted:
            self._contention.lost(rejection.failed, runner.longest_handler_seconds)
            self._singly_until = max(self._singly_until, discarded[-1].position + 1)
            return _Next.RERUN
        message, position = discarded[0].message, discarded[0].position
        outcome = _outcome_of_rejection(reaction, rejection)
        if outcome.status != "retry":
            failure = runner.work.failure.outcome if runner.work.failure else None
            outcome = self._context.final_outcome(outcome, message, failure)
        step = FinishedStep(message, position, outcome)
        if dead_letter := await self._dead_letter_to_compensate(step):
            return _Compensate(dead_letter, {})
        await self._ack_alone(step)
        return _Next.END

    async def _ack_alone(self, step: FinishedStep) -> None:
        result = await self._services.committer.commit(plan_commit([step], Effects(), {}))
        if isinstance(result, Rejection):
            raise _LeaseLost(result.error)
        await self._report([step], result)

    async def _await_exit(self, runner: Runner) -> None:
        """Keeps a discarded handler from overlapping with its own rerun."""
        while True:
            self._wake.clear()
            self._check_lease()
            if runner.exited or runner.signal.aborted:
                return
            await self._wait(runner, self._due(runner, time.monotonic())[1])

    def _report_completed(self, step: FinishedStep) -> None:
        step.span.end("committed")
        self._context.emit("committed", step.message)

    async def _report(self, steps: Sequence[FinishedStep], result: Committed) -> None:
        for step in steps:
            outcome = step.outcome
            details: dict[str, Any] = {"error": outcome.error, "exception": outcome.exception}
            if outcome.status == "completed":
                self._report_completed(step)
            elif outcome.status == "retry" and outcome.error is None:
                step.span.end("handed_back")
            elif outcome.status == "dlq" or result.dead_lettered:
                step.span.end("dead_lettered", outcome.error, outcome.exception)
                self._context.emit("dead_lettered", step.message, **details)
                await record_stack(self._context, step.message, outcome.exception)
            else:
                step.span.end("retried", outcome.error, outcome.exception)
                self._context.emit("retried", step.message, delay_ms=outcome.delay_ms, **details)


def _outcome_of_rejection(reaction: Reaction, rejection: Rejection) -> Outcome:
    if reaction is Reaction.UNPROCESSABLE:
        return Outcome("dlq", rejection.describe())
    if reaction is Reaction.FAIL and rejection.reason == "duplicate":
        error = TransactionError({"reason": rejection.reason, "error": rejection.describe()})
        return Outcome("dlq", rejection.describe(), exception=error)
    if reaction is Reaction.FAIL:
        return Outcome("failed", rejection.describe())
    if rejection.reason in NO_ROOM:
        return Outcome("retry", rejection.describe(), round(_FULL_QUEUE_PAUSE_SECONDS * 1000))
    return HANDED_BACK
