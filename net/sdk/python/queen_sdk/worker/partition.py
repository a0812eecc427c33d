"""Commits the steps of one leased partition, and supervises its handler."""

import random
import time
from collections.abc import Callable, Sequence
from typing import Any

from ..codec import JsonObject
from ..errors import QueenError
from ..keeper import Lease
from ..message import Message
from ..transport.retry import is_misconfiguration
from .committer import Committer
from .context import WorkerContext
from .effects import Effects, Key
from .ensure import EnsureFallback
from .ledger import Batch, FinishedStep, Row
from .outcomes import HANDED_BACK, MAX_CONFLICTS, Outcome, Reaction, react
from .plan import Committed, KvOp, plan_commit
from .runner import Runner
from .slots import Slot

# A step that pushes to a full queue is tried again after the pause, as the broker's Retry-After
# asks. After the longer time its message is handed back, so that other partitions get the slot.
_FULL_QUEUE_PAUSE_SECONDS = 1.0
_FULL_QUEUE_WAIT_SECONDS = 300.0


class _LeaseLost(Exception):
    """The partition can commit nothing more."""


class PartitionRun:
    """Takes one partition's messages from their pop to their last commit."""

    def __init__(
        self,
        context: WorkerContext,
        committer: Committer,
        ensure: EnsureFallback,
        lease: Lease,
        slot: Slot,
    ) -> None:
        self._context = context
        self._committer = committer
        self._ensure = ensure
        self._lease = lease
        self._slot = slot
        self._wake = context.runtime.event()
        self.ended = context.runtime.event()
        self._may_pop_next = True
        self._runner: Runner | None = None
        self._committed = 0
        self._singly_until = 0
        self._conflicts = 0

    def overdue(self, now: float) -> bool:
        """Whether a handler has passed its timeout and nothing has been able to fail it."""
        deadline = self._runner.deadline if self._runner else None
        return deadline is not None and deadline < now

    def _interrupt(self, reason: str) -> None:
        if self._runner:
            self._runner.interrupt(reason)

    async def run(
        self,
        messages: Sequence[Message[Any]],
        rows: dict[Key, Row],
        decode_again: Callable[[], Sequence[Message[Any]]],
    ) -> None:
        """`decode_again` gives fresh messages for a rerun, since handlers may modify theirs."""
        lease_lost = self._lease.lost.listening(lambda: self._interrupt("lease_lost"))
        grace_over = self._context.grace_over.listening(lambda: self._interrupt("shutdown"))
        try:
            with lease_lost, grace_over:
                while await self._run_pass(messages, rows):
                    messages, rows = decode_again(), {}
                    # Jitter keeps two workers on one entity from defeating each other forever.
                    await self._context.runtime.sleep(random.random() * 0.005 * self._conflicts)
        except (_LeaseLost, QueenError) as error:
            if isinstance(error, QueenError) and is_misconfiguration(error):
                self._context.fail(error)
            self._context.emit("lease_lost", messages[self._committed], error=str(error))
            self._abandon("lease_lost")
        except BaseException:
            self._abandon("shutdown")
            raise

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
        if self._lease.lost.aborted or time.monotonic() >= self._lease.expires_at:
            raise _LeaseLost("the lease expired or could not be renewed")

    async def _wait(self, runner: Runner, *times: float) -> None:
        now = time.monotonic()
        deadline = runner.deadline or now + self._context.options.timeout_seconds
        await self._wake.wait(max(0, min(deadline, self._lease.expires_at, *times) - now))
        runner.interrupt("timeout")

    async def _run_pass(self, messages: Sequence[Message[Any]], rows: dict[Key, Row]) -> bool:
        """Returns True if the uncommitted messages must run again."""
        self._check_lease()
        runner = self._runner = Runner(
            self._context, messages, self._committed, self._singly_until, rows, self._wake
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
            result = await self._commit(runner, batch, len(messages))
            if isinstance(result, Committed):
                with runner.mutex:
                    runner.ledger.committed(result.versions)
                runner.notify_progress()
                self._report(batch.steps, result)
                last = batch.steps[-1]
                if last.outcome.status != "completed" or last.position + 1 == len(messages):
                    return False
                self._committed, self._conflicts = last.position + 1, 0
            elif (rerun := await self._recover(runner, batch, *result)) is not None:
                return rerun

    async def _commit(
        self, runner: Runner, batch: Batch, count: int
    ) -> Committed | tuple[JsonObject, KvOp | None]:
        last = batch.steps[-1]
        completes_batch = last.outcome.status == "completed" and last.position + 1 == count
        full_since: float | None = None
        while True:
            attempted_at = time.monotonic()
            effects = await self._ensure.apply(batch.effects)
            plan = plan_commit(batch.steps, effects, runner.ledger.versions)
            # The slot can be promised to the next batch only once, even if the commit rolls back.
            offers_slot = completes_batch and self._may_pop_next
            self._may_pop_next &= not offers_slot
            if full_since is None:
                result = await self._committer.commit(plan, self.ended if offers_slot else None)
            else:
                result = await self._committer.commit_alone(plan)
            if isinstance(result, Committed):
                return result
            # Several steps are split first, so that only the one without room waits.
            if result["reason"] == "queue_full" and len(batch.steps) == 1:
                if full_since is None:
                    full_since = attempted_at
                    self._context.emit("queue_full", last.message, error=result["error"])
                if await self._pause_for_room(runner, full_since, attempted_at):
                    continue
            if self._ensure.learn(effects, result):
                continue
            if result["reason"] == "cluster_version":
                raise QueenError(result["error"], "cluster_version")
            failed = plan.failed_kv(result)
            if not (failed and failed.permit and await failed.permit.superseded(failed.fields)):
                return result, failed

    async def _pause_for_room(self, runner: Runner, full_since: float, attempted_at: float) -> bool:
        """Waits before the next attempt, under the lease. Returns False to give up instead."""
        stopping, now = self._context.stopping, time.monotonic()
        if stopping.aborted or now - full_since >= _FULL_QUEUE_WAIT_SECONDS:
            return False
        pause = _FULL_QUEUE_PAUSE_SECONDS * (1 + random.random() / 5)
        runner.postpone_timeout(now - attempted_at + pause)
        await self._context.runtime.sleep(pause, stopping)
        self._check_lease()
        return True

    async def _recover(
        self, runner: Runner, batch: Batch, rejection: JsonObject, failed: KvOp | None
    ) -> bool | None:
        """Reacts to a rejection. Returns None if the pass continues, else whether to rerun."""
        conflict = failed is not None and failed.checks_version
        self._conflicts += conflict
        reaction = react(rejection["reason"], conflict, len(batch.steps), self._conflicts)
        error = _describe(rejection, failed)
        if reaction is Reaction.DROP_LEASE:
            raise _LeaseLost(error)
        if reaction is Reaction.SPLIT:
            with runner.mutex:
                runner.ledger.split()
            return None
        discarded = self._discard(runner, "conflict" if conflict else "rejected")
        first = discarded[0]
        await self._await_exit(runner)
        if reaction is Reaction.DEAD_LETTER:
            outcome = Outcome("dlq", error)
        elif reaction is Reaction.HAND_BACK:
            outcome = Outcome("retry", error, round(_FULL_QUEUE_PAUSE_SECONDS * 1000))
        elif reaction is Reaction.FAIL:
            delay_ms = self._context.backoff_ms(first.message, first.position)
            outcome = Outcome("failed", error, delay_ms)
        elif runner.signal.aborted:
            # An aborted handler may still be running, so nothing is rerun under this lease.
            timed_out = first.outcome.status == "failed" and runner.signal.reason == "timeout"
            outcome = first.outcome if timed_out else HANDED_BACK
        else:
            self._singly_until = max(self._singly_until, discarded[-1].position + 1)
            return True
        steps = [FinishedStep(first.message, first.position, outcome)]
        result = await self._committer.commit(plan_commit(steps, Effects(), {}))
        if not isinstance(result, Committed):
            raise _LeaseLost(result["error"])
        self._report(steps, result)
        return False

    async def _await_exit(self, runner: Runner) -> None:
        """Keeps a discarded handler from overlapping with its own rerun."""
        while True:
            self._wake.clear()
            self._check_lease()
            if runner.exited or runner.signal.aborted:
                return
            await self._wait(runner)

    def _report(self, steps: Sequence[FinishedStep], result: Committed) -> None:
        for step in steps:
            outcome = step.outcome
            details = {"error": outcome.error, "exception": outcome.exception}
            if outcome.status == "completed":
                step.span.end("committed")
                self._context.emit("committed", step.message)
            elif outcome is HANDED_BACK:
                step.span.end("handed_back")
            elif outcome.status == "dlq" or result.dead_lettered:
                step.span.end("dead_lettered", outcome.error)
                self._context.emit("dead_lettered", step.message, **details)
            else:
                step.span.end("retried", outcome.error)
                self._context.emit("retried", step.message, delay_ms=outcome.delay_ms, **details)


def _describe(rejection: JsonObject, failed: KvOp | None) -> str:
    if failed is None:
        return f"{rejection['reason']}: {rejection['error']}"
    if failed.permit:
        return f"the lock {failed.permit.grant['name']!r} was lost"
    name = "/".join(failed.key)
    if failed.checks_version:
        return f"{MAX_CONFLICTS} version conflicts in a row on {name}"
    return f"incr of {name} was rejected: {rejection['kvReason']}"
