"""Commits the steps of one leased partition, and supervises its handler."""

import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any

from ..abort import AbortSignal
from ..errors import HttpError, QueenError
from ..keeper import Lease
from ..message import Message
from ..runtime.base import HttpResponse
from ..transport.retry import COMMIT, is_misconfiguration, is_refused
from ..transport.transport import Request
from .committer import CLAIMS_DENIED
from .contention import Contention
from .context import WorkerContext
from .effects import Effects, Key
from .ledger import Batch, FinishedStep, Row
from .outcomes import HANDED_BACK, NO_ROOM, Outcome, Reaction, react
from .plan import Committed, Rejection, plan_commit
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
    """Takes one partition's messages from their pop to their last commit."""

    def __init__(
        self,
        context: WorkerContext,
        services: Services,
        lease: Lease,
        slot: Slot,
        hints: MarkerHints,
    ) -> None:
        self._context = context
        self._services = services
        self._lease = lease
        self.lost = AbortSignal()
        self._slot = slot
        self._hints = hints
        self._contention = Contention(context, services.claims)
        self._wake = context.runtime.event()
        self.ended = context.runtime.event()
        # Set if the first message may have crashed a worker.
        self.suspect: Suspect | None = None
        self._may_pop_next = True
        self._runner: Runner | None = None
        self._committed = 0
        self._singly_until = 0

    def overdue(self, now: float) -> bool:
        """Whether a handler has passed its timeout and nothing has been able to fail it."""
        deadline = self._runner.deadline if self._runner else None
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

    def _interrupt(self, reason: str) -> None:
        if self._runner:
            self._runner.interrupt(reason)

    async def run(
        self,
        messages: Sequence[Message[Any]],
        rows: dict[Key, Row],
        decode_again: Callable[[], Sequence[Message[Any]]],
        refusal: Outcome | None,
    ) -> None:
        """Runs the messages, or with `refusal` only hands them back.

        `decode_again` gives fresh messages for a rerun, since handlers may modify theirs.
        """
        lease_lost = self.lost.listening(lambda: self._interrupt("lease_lost"))
        grace_over = self._context.grace_over.listening(lambda: self._interrupt("shutdown"))
        try:
            with lease_lost, grace_over:
                if refusal is None:
                    await self._run_passes(messages, rows, decode_again)
                else:
                    await self._ack_alone(FinishedStep(messages[0], 0, refusal))
        except (_LeaseLost, QueenError) as error:
            if isinstance(error, QueenError) and is_misconfiguration(error):
                self._context.fail(error)
            lost = messages[self._committed :]
            self._context.emit("lease_lost", lost[0], len(lost), error=str(error))
            self._abandon("lease_lost")
        except BaseException:
            self._abandon("shutdown")
            raise

    async def _run_passes(
        self,
        messages: Sequence[Message[Any]],
        rows: dict[Key, Row],
        decode_again: Callable[[], Sequence[Message[Any]]],
    ) -> None:
        while True:
            try:
                if self._contention.wanted:
                    self.leave_gate()
                await self._contention.enter(self.lost)
                start = self._committed
                end = start + 1 if self._contention.wanted else len(messages)
                result = await self._run_pass(Pass(messages, start, end, rows, self._singly_until))
                if isinstance(result, _Compensate):
                    result.failure.span.end("compensating", result.failure.outcome.error)
                    start = self._committed
                    work = Pass(decode_again(), start, start + 1, result.rows, 0, result.failure)
                    result = await self._run_pass(work)
            finally:
                await self._contention.leave()
            if result is _Next.END:
                return
            messages, rows = decode_again() if result is _Next.RERUN else messages, {}

    def _abandon(self, reason: str) -> None:
        self._interrupt(reason)
        if self._runner:
            self._discard(self._runner, reason)

    def _discard(self, runner: Runner, why: str) -> list[FinishedStep]:
        runner.close()
        with runner.mutex:
            steps = runner.ledger.discard()
        for step in steps:
            step.span.end(why)
        return steps

    def _check_lease(self) -> None:
        if self.lost.aborted or time.monotonic() >= self._lease.expires_at:
            raise _LeaseLost("the lease expired or could not be renewed")

    async def _wait(self, runner: Runner, *times: float) -> None:
        now = time.monotonic()
        deadline = runner.deadline or now + self._context.options.timeout_seconds
        await self._wake.wait(max(0, min(deadline, self._lease.expires_at, *times) - now))
        runner.interrupt("timeout")

    async def _run_pass(self, work: Pass) -> _Next | _Compensate:
        if not await self._pass_gate(work.messages[work.start]):
            return _Next.END
        self._check_lease()
        runner = self._runner = Runner(
            self._context, self._services.reader, self._hints, work, self._wake
        )
        self._context.runtime.spawn(runner.run(self._slot.hold()), cancel_on=runner.signal)
        while True:
            self._wake.clear()
            self._check_lease()
            with runner.mutex:
                batch = runner.ledger.due(time.monotonic())
                due_times = [each.due_at for each in runner.ledger.batches]
            if batch is None:
                await self._wait(runner, *due_times)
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
            if not await self._context.is_last_failure(step.message, step.position):
                return None
        return replace(step, outcome=replace(step.outcome, status="dlq", delay_ms=None))

    async def _commit(self, runner: Runner, batch: Batch) -> Committed | Rejection:
        """Repeats a commit for as long as the same steps can still succeed."""
        full_since: float | None = None
        while True:
            attempted_at = time.monotonic()
            effects = await self._services.ensure.apply(batch.effects)
            result = await self._attempt(runner, batch, effects, full_since is not None)
            if isinstance(result, Committed) or result.in_doubt:
                return result
            # Several steps are split first, so that only the one without room waits.
            if result.reason in NO_ROOM and len(batch.steps) == 1:
                if full_since is None:
                    full_since = attempted_at
                    self._context.emit("queue_full", batch.steps[0].message, error=result.error)
                if not await self._pause_for_room(runner, full_since, attempted_at):
                    return result
            elif result.reason == CLAIMS_DENIED:
                self._services.claims.deny(result.error)
            elif self._services.ensure.learn(effects, result.reason):
                continue
            elif result.reason == "cluster_version":
                raise QueenError(result.error, "cluster_version")
            elif not (
                (op := result.failed) and op.permit and await op.permit.superseded(op.fields)
            ):
                return result

    async def _attempt(
        self, runner: Runner, batch: Batch, effects: Effects, waits_for_room: bool
    ) -> Committed | Rejection:
        if effects.queues and (rejection := await self._create_queues(effects)):
            return rejection
        if rejection := self._contention.local_conflict(effects):
            return rejection
        unclaimed = self._contention.unclaimed(effects)
        plan = plan_commit(batch.steps, effects, runner.ledger.versions, unclaimed)
        completes_batch = plan.completes and batch.steps[-1].position + 1 == len(
            runner.work.messages
        )
        # The slot can be promised to the next batch only once, even if the commit rolls back.
        offers_slot = completes_batch and self._may_pop_next
        self._may_pop_next &= not offers_slot
        likely_rejected = waits_for_room or bool(self._contention.wanted)
        run_ended = self.ended if offers_slot else None
        return await self._services.committer.commit(plan, run_ended, likely_rejected)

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
        extension = self._context.extension
        return not (extension and extension.abandons_wait(runner.work.messages[0].partition))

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
            outcome = self._context.final_outcome(outcome, message, position, failure)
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
            await self._wait(runner)

    async def _report(self, steps: Sequence[FinishedStep], result: Committed) -> None:
        for step in steps:
            outcome = step.outcome
            details: dict[str, Any] = {"error": outcome.error, "exception": outcome.exception}
            if outcome.status == "completed":
                step.span.end("committed")
                self._context.emit("committed", step.message)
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
    if reaction is Reaction.DEAD_LETTER:
        return Outcome("dlq", rejection.describe())
    if reaction is Reaction.FAIL:
        return Outcome("failed", rejection.describe())
    if rejection.reason in NO_ROOM:
        return Outcome("retry", rejection.describe(), round(_FULL_QUEUE_PAUSE_SECONDS * 1000))
    return HANDED_BACK
