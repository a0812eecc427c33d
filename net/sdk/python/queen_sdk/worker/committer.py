"""Sends commits, and combines those of partitions that become ready together."""

import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, TypeAlias

from .. import wire
from ..codec import JsonObject
from ..errors import HttpError, QueenError
from ..queues import Queue
from ..runtime.base import Event, HttpResponse
from ..runtime.batcher import Batcher, Call, Pacing
from ..transport.attempts import Attempts
from ..transport.retry import COMMIT, is_queue_full, is_refused
from ..transport.transport import Request
from .context import WorkerContext
from .effects import MAX_BYTES
from .next_pop import Handover, NextPop, keyed_step, steps_body
from .outcomes import NO_ROOM
from .plan import Committed, Plan, Rejection, SharedTransaction
from .plan import read_rejection, read_results, transaction_body

_PACING = Pacing(in_flight=1, patience_seconds=0.05, quiet_seconds=0.002)
_MAX_PLANS_PER_REQUEST = 256
_MAX_KEYS_PER_REQUEST = 4096
_MAX_RESENDS_WITHOUT_VERDICT = 10


class _Resend(Enum):
    """Nothing was written, and the plan must be sent again to get a verdict of its own."""

    IN_OWN_TRANSACTION = auto()
    IN_OWN_REQUEST = auto()


_Verdict: TypeAlias = Committed | Rejection | _Resend | QueenError


@dataclass(eq=False, slots=True)
class _Entry:
    plan: Plan
    # Present if the plan completes its partition's batch; it is set when the run has ended.
    run_ended: Event | None = None
    shares: bool = False
    verdict: _Verdict = _Resend.IN_OWN_REQUEST


@dataclass(eq=False, slots=True)
class _Step:
    """One transaction of a request."""

    entries: list[_Entry]
    shared: SharedTransaction = field(default_factory=SharedTransaction)
    lacks_room: bool = False

    @property
    def plans(self) -> list[Plan]:
        return [entry.plan for entry in self.entries]

    def settle_all(self, verdict: _Verdict) -> None:
        for entry in self.entries:
            entry.verdict = verdict

    def settle(self, response: JsonObject, in_doubt: bool) -> None:
        self.lacks_room = response.get("reason") in NO_ROOM
        if response["success"]:
            for entry, result in zip(self.entries, read_results(self.plans, response)):
                entry.verdict = result
        elif in_doubt:
            self.settle_all(Rejection(response["reason"], response["error"], in_doubt=True))
        elif len(self.entries) == 1:
            self.settle_all(read_rejection(self.entries[0].plan, response))
        else:
            self.settle_all(_Resend.IN_OWN_TRANSACTION)


def _count_for_request(entries: Sequence[_Entry]) -> int:
    keys = size_bytes = 0
    for count, entry in enumerate(entries):
        keys += len(entry.plan.kv)
        size_bytes += entry.plan.size_bytes
        if (
            count == _MAX_PLANS_PER_REQUEST
            or keys > _MAX_KEYS_PER_REQUEST
            or size_bytes > MAX_BYTES
        ):
            return max(count, 1)
    return len(entries)


def _pack(entries: Sequence[_Entry]) -> list[_Step]:
    """Uses few transactions, since each costs the broker more than its operations do."""
    steps: list[_Step] = []
    open_steps: list[_Step] = []
    for entry in entries:
        candidates = reversed(open_steps) if entry.shares else ()
        if step := next((each for each in candidates if each.shared.try_add(entry.plan)), None):
            step.entries.append(entry)
            continue
        steps.append(_Step([entry]))
        if entry.shares and steps[-1].shared.try_add(entry.plan):
            open_steps.append(steps[-1])
    return steps


QueuedCommit: TypeAlias = Call[_Entry, _Verdict]


class Committer:
    """Group commit: one request carries the plans that have queued up, and leases the next batch.

    A transaction keeps its bytes and its key until it has a verdict.
    """

    def __init__(
        self,
        context: WorkerContext,
        next_pop: Callable[[int], NextPop | None],
        busy_slots: Callable[[], int],
    ) -> None:
        self._context = context
        self._next_pop = next_pop
        self._batcher: Batcher[_Entry, _Verdict] = Batcher(
            context.runtime, _PACING, _count_for_request, self._send, busy_slots
        )

    async def commit(
        self, plan: Plan, run_ended: Event | None = None, likely_rejected: bool = False
    ) -> Committed | Rejection:
        """Returns the commit or the broker's rejection. Raises if the outcome is unknown."""
        shares = plan.completes and not likely_rejected
        return await self._resolve(
            plan, await self._batcher.submit(_Entry(plan, run_ended, shares))
        )

    def enqueue(self, plan: Plan, run_ended: Event, wake: Callable[[], None]) -> QueuedCommit:
        """Begins to commit a plan that completes its run. See `Batcher.enqueue`."""
        return self._batcher.enqueue(_Entry(plan, run_ended, shares=True), wake)

    def poll(self, commit: QueuedCommit) -> _Verdict | Exception | None:
        """The result of the first attempt, or None while it is in progress."""
        outcome = self._batcher.poll(commit)
        return outcome[0] if outcome else None

    def withdraw(self, commit: QueuedCommit) -> None:
        """Drops a commit unless it has been sent."""
        self._batcher.withdraw(commit)

    async def resume(self, commit: QueuedCommit) -> Committed | Rejection:
        """Continues like `commit` after the first attempt."""
        assert commit.outcome
        return await self._resolve(commit.item.plan, commit.outcome[0])

    async def _resolve(self, plan: Plan, verdict: _Verdict | Exception) -> Committed | Rejection:
        if verdict is _Resend.IN_OWN_TRANSACTION:
            verdict = await self._batcher.submit(_Entry(plan))
        while isinstance(verdict, _Resend):
            [verdict] = await self._send([_Entry(plan)])
        if isinstance(verdict, Exception):
            raise verdict
        return verdict

    async def _send(self, entries: Sequence[_Entry]) -> list[_Verdict]:
        await self._send_steps(_pack(entries))
        return [entry.verdict for entry in entries]

    async def _send_steps(self, steps: list[_Step]) -> None:
        entries = [entry for step in steps for entry in step.entries]
        freed = sum(entry.run_ended is not None for entry in entries)
        pop = self._next_pop(freed) if freed else None
        pending = {step: keyed_step(transaction_body(step.plans)) for step in steps}
        attempts = Attempts()
        for _ in range(_MAX_RESENDS_WITHOUT_VERDICT):
            try:
                response = await self._post_steps(pending, pop, attempts)
            except QueenError as error:
                alone = len(entries) == 1 and pop is None
                return self._settle_failed(list(pending), error, attempts, alone)
            decoded = self._context.decode(response.body)
            for step, result in zip(list(pending), decoded["results"], strict=True):
                if result.get("reason") != "retry":
                    step.settle(result, attempts.in_doubt)
                    del pending[step]
            if pop is not None:
                pop.deliver(response.body, decoded, _handover(steps))
            if not pending:
                return
            pop = None
            attempts.abandon(time.monotonic())
        for step in pending:
            step.settle_all(Rejection("retry", "the step got no verdict", in_doubt=True))

    async def _post_steps(
        self, steps: dict[_Step, bytes], pop: NextPop | None, attempts: Attempts
    ) -> HttpResponse:
        context = self._context
        request = Request(
            "POST",
            wire.path("steps"),
            steps_body(steps.values(), pop),
            pop.headers if pop else {},
            affinity=context.options.queue.name,
            expects=b'"results"',
            attempts=attempts,
            queues=_targets(steps),
        )
        return await context.send(request, COMMIT, context.give_up)

    def _settle_failed(
        self, steps: list[_Step], error: QueenError, attempts: Attempts, alone: bool
    ) -> None:
        """Settles the steps of a request that failed as a whole."""
        verdict: _Verdict = error
        refused = is_refused(error, 400, 404, 409, 413) or is_queue_full(error)
        if isinstance(error, HttpError) and refused and error.code != "queue_missing":
            reason = error.reason or error.code or "too_large"
            if alone or attempts.in_doubt:
                verdict = Rejection(reason, str(error), in_doubt=attempts.in_doubt)
            else:
                verdict = _Resend.IN_OWN_REQUEST
        for step in steps:
            step.settle_all(verdict)


def _targets(steps: Iterable[_Step]) -> set[Queue[Any]]:
    return {queue for step in steps for entry in step.entries for queue in entry.plan.targets}


def _handover(steps: Sequence[_Step]) -> Handover:
    handover = Handover([], [])
    for entry in (entry for step in steps if not step.lacks_room for entry in step.entries):
        if entry.run_ended is not None:
            committed = isinstance(entry.verdict, Committed)
            (handover.committed if committed else handover.rolled_back).append(entry.run_ended)
    return handover
