"""Supervises a function that has outlived its turn, and commits its result.

The turn stores a permit with the task's token, and a watchdog timer. The task postpones that timer,
and at the end deletes the permit by version, together with its effects and a `result` message. A
turn that gives the function up deletes the permit too, so only one of them commits.
"""

import asyncio
import itertools
import time
import uuid
from contextlib import suppress
from dataclasses import replace
from enum import Enum, auto
from typing import Any

from .. import codec
from ..errors import QueenError
from ..runtime.base import HttpResponse
from ..session import handler_running
from ..transport.retry import UNTIL_ABORTED, backoff_ms
from ..transport.transport import Request
from ..worker.effects import Delete, Effects, Key, TimerOp
from ..worker.ledger import FinishedStep, Row
from ..worker.outcomes import COMPLETED, NO_ROOM
from ..worker.plan import Committed, Rejection, plan_commit
from .attempt import Attempt, AttemptResult
from .engine import Engine
from .errors import run_error
from .reporter import Reporter
from .run import Run

_MAX_POLL_SECONDS = 1
_ABORTED = AttemptResult({"discarded": "aborted"})
_REJECTED = AttemptResult({"discarded": "rejected"})


class _Next(Enum):
    DONE = auto()
    AGAIN = auto()
    WAIT = auto()


class Task:
    """Belongs to the worker's event loop."""

    def __init__(self, engine: Engine, run: Run, attempt: Attempt) -> None:
        self.token = str(uuid.uuid4())
        self._context, self._services = engine.context, engine.services
        self._attempt = attempt
        self._message, self._host = run.step._message, run.step._staging.host
        self._address = {"uid": run.uid, "op": attempt.op, "task": self.token}
        self._destination = run.step._destination(run.resources.queue, run.id, run.headers)
        self._permit = run.resources.tasks, f"{run.uid}:{attempt.op}"
        self._hint = run.resources.hints, run.id
        self._poll_seconds = min(_MAX_POLL_SECONDS, self._context.options.lease_seconds / 4)
        # The latest reads of the permit and the hint.
        self._fences: dict[Key, Row] = {}
        self._result: AttemptResult | None = None
        self._reported_full = False

    async def run(self, reporter: Reporter) -> None:
        """After an error, the watchdog has the function executed again."""
        handler_running.set(None)
        try:
            if await self._await_permit():
                await self._supervise()
        except QueenError as error:
            reporter.warn(f"{self._attempt.op} is left to its watchdog", run_error("error", error))

    async def _await_permit(self) -> bool:
        """Returns False if the turn did not commit, or a later one has given the function up."""
        for polls in itertools.count(1):
            await asyncio.sleep(backoff_ms(5, round(self._poll_seconds * 1000), polls, 0) / 1000)
            is_decided = self._host.is_settled()
            if (holds := await self._holds_permit()) or is_decided:
                break
        return holds

    async def _supervise(self) -> None:
        attempt, ended, renewed_at = self._attempt, asyncio.Event(), time.monotonic()
        attempt.on_end = lambda _: ended.set()
        while True:
            attempt.on_hint(hint := codec.decode(self._fences[self._hint].value or b"null"))
            if hint == "terminate":
                return
            ended.clear()
            action = await self._report(hint) if attempt.result else _Next.WAIT
            if action is _Next.DONE:
                return
            if action is _Next.WAIT:
                if time.monotonic() - renewed_at >= self._context.options.lease_seconds / 4:
                    renewed_at = time.monotonic()
                    await self._postpone_watchdog()
                # All tasks wake together, so that they share their requests.
                with suppress(TimeoutError):
                    async with asyncio.timeout(-time.monotonic() % self._poll_seconds):
                        await ended.wait()
            if not await self._holds_permit():
                return attempt.abort("cancelled")

    async def _holds_permit(self) -> bool:
        keys = self._permit, self._hint
        self._fences = await self._services.reader.read(keys, self._context.give_up)
        return self._fences[self._permit].value == codec.encode(self.token)

    async def _postpone_watchdog(self) -> None:
        key, delay_ms = self._permit[1], self._context.options.lease_seconds * 1000
        fields = {**self._destination, "timerKey": key, "delayMs": delay_ms}
        timer = TimerOp("schedule", fields, codec.encode({"type": "retry", **self._address}))
        await self._commit(
            Effects(reads={self._permit}, timers={(self._message.queue, key): timer})
        )

    async def _report(self, hint: object) -> _Next:
        result = self._result = self._result or await self._prepare()
        outcome = await self._commit(self._with_report(result))
        if isinstance(outcome, Committed):
            return _Next.DONE
        if outcome.in_doubt or outcome.contended_key in self._fences:
            return _Next.AGAIN
        if outcome.reason in NO_ROOM:
            return self._on_full(outcome, hint)
        if "discarded" in result.verdict:
            raise QueenError(outcome.describe(), outcome.reason)
        elif not ((op := outcome.failed) and op.permit and await op.permit.superseded(op.fields)):
            # A turn can claim contended keys, and retries or dead-letters a rejected commit.
            self._result = _REJECTED
        return _Next.AGAIN

    async def _prepare(self) -> AttemptResult:
        async def send(request: Request) -> HttpResponse:
            return await self._context.send(request, UNTIL_ABORTED, self._context.grace_over)

        async def query(request: Request) -> Any:
            return codec.decode((await send(request)).body)

        try:
            result = await self._attempt.enforce_limits(query)
            for queue in result.effects.queues:
                await self._context.session.ensure_queue(queue, send)
            return result
        except QueenError:
            # The turn that executes the function again meets the same error, and reports it.
            return _ABORTED if self._context.grace_over.aborted else _REJECTED

    def _on_full(self, rejection: Rejection, hint: object) -> _Next:
        if not self._reported_full:
            self._context.emit("queue_full", self._message, error=rejection.error)
        self._reported_full, grace_over = True, self._context.grace_over.aborted
        if self._result and "discarded" in self._result.verdict:
            return _Next.DONE if grace_over else _Next.WAIT
        if not (grace_over or self._attempt.is_stopped_by(hint)):
            return _Next.WAIT
        self._result = _ABORTED
        return _Next.AGAIN

    def _with_report(self, result: AttemptResult) -> Effects:
        queue, key = self._message.queue, self._permit[1]
        payload: codec.JsonObject = {"type": "result", **self._address, **result.verdict}
        item = {**self._destination, "traceId": self._message.trace_id, "payload": payload}
        report = Effects(
            [codec.encode(codec.present(item))],
            # Checking the hint keeps the effects from committing after a `terminate`.
            reads={self._permit, self._hint},
            writes={self._permit: Delete()},
            timers={(queue, key): TimerOp("cancel", {"queue": queue, "timerKey": key})},
        )
        return report.then(result.effects)

    async def _commit(self, effects: Effects) -> Committed | Rejection:
        rows = self._attempt.reads.rows | self._fences
        versions = {key: row.version for key, row in rows.items()}
        unclaimed = [key for key in effects.claimable_writes() if key not in self._fences]
        plan = plan_commit(
            [FinishedStep(self._message, 0, COMPLETED)], effects, versions, unclaimed
        )
        # The permit is the only fence: the turn has acked the message.
        return await self._services.committer.commit(
            replace(plan, acks=[]), likely_rejected=self._reported_full
        )
