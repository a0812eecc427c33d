"""Sends commits, and combines those of partitions that become ready together."""

import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from .. import codec, wire
from ..abort import AbortSignal
from ..codec import JsonObject
from ..errors import HttpError, QueenError
from ..ids import uuid7
from ..message import Message
from ..runtime.base import Event
from ..transport.retry import COMMIT, is_queue_full
from ..transport.transport import Request
from .context import WorkerContext
from .effects import Effects
from .ledger import FinishedStep
from .next_pop import NextPop, batch_of, steps_body
from .outcomes import HANDED_BACK
from .plan import Committed, Plan, can_share, plan_commit, read_results, transaction_body

# How long a commit waits behind another one for company before it is sent regardless.
_SHARE_WAIT_SECONDS = 0.01


@dataclass(eq=False)
class _Ticket:
    plan: Plan
    wake: Event
    # Present if the plan completes its partition's batch; it is set when the run has ended.
    run_ended: Event | None
    settled: bool = False
    # None after settling means that the shared transaction was rejected.
    result: Committed | QueenError | None = None


class Committer:
    """Group commit: whoever sends next takes along the plans that have queued up."""

    def __init__(
        self,
        context: WorkerContext,
        give_up: AbortSignal,
        next_pop: Callable[[list[Event]], NextPop | None],
    ) -> None:
        self._next_pop = next_pop
        self._context = context
        self._give_up = give_up
        self._mutex = threading.Lock()
        self._waiting: list[_Ticket] = []
        self._in_flight = 0

    async def commit(self, plan: Plan, run_ended: Event | None = None) -> Committed | JsonObject:
        """Returns the commit or the broker's rejection. Raises if the outcome is unknown."""
        ticket = _Ticket(plan, self._context.runtime.event(), run_ended)
        with self._mutex:
            self._waiting.append(ticket)
            must_wait = self._in_flight > 0
        if must_wait:
            await ticket.wake.wait(_SHARE_WAIT_SECONDS)
        if group := self._take_group(ticket):
            response = await self._send_group(group)
            if len(group) == 1 and response is not None and not response["success"]:
                return response
        while True:
            ticket.wake.clear()
            if ticket.settled:
                break
            await ticket.wake.wait()
        if isinstance(ticket.result, QueenError):
            raise ticket.result
        if ticket.result is not None:
            return ticket.result
        return await self.commit_alone(plan)

    async def commit_alone(self, plan: Plan) -> Committed | JsonObject:
        """Like `commit`, for a plan that is likely to roll back any transaction it shares."""
        response = await self._send([plan])
        return read_results([plan], response["results"])[0] if response["success"] else response

    def _take_group(self, leader: _Ticket) -> list[_Ticket]:
        with self._mutex:
            if leader not in self._waiting:
                return []
            group = [leader]
            for other in self._waiting:
                if other is not leader and can_share([each.plan for each in group], other.plan):
                    group.append(other)
            self._waiting = [other for other in self._waiting if other not in group]
            self._in_flight += 1
            return group

    async def _send_group(self, group: list[_Ticket]) -> JsonObject | None:
        plans = [ticket.plan for ticket in group]
        results: list[Committed | QueenError | None]
        results = [QueenError("the shared commit was interrupted")] * len(group)
        try:
            short = await self._send_with_next(group)
            response = short or await self._send(plans)
            if short and short["success"]:
                # These runs end here, so they need no versions.
                results = [Committed({}, dead_lettered=False)] * len(group)
            elif response["success"]:
                results = list(read_results(plans, response["results"]))
            else:
                results = [None] * len(group)
            return response
        except QueenError as error:
            results = [error] * len(group)
            return None
        finally:
            for ticket, result in zip(group, results):
                ticket.result, ticket.settled = result, True
                ticket.wake.set()
            with self._mutex:
                self._in_flight -= 1
                if self._waiting:
                    self._waiting[0].wake.set()

    async def _send_with_next(self, group: list[_Ticket]) -> JsonObject | None:
        """Commits plans that all complete their batches, and leases the next batch with them.

        Returns None if the commit must be sent as a plain transaction instead.
        """
        runs_ended = [ticket.run_ended for ticket in group if ticket.run_ended]
        pop = self._next_pop(runs_ended) if len(runs_ended) == len(group) else None
        if pop is None:
            return None
        plans = [ticket.plan for ticket in group]
        body = steps_body(transaction_body(plans), pop)
        request = Request("POST", wire.path("steps"), body, pop.headers, affinity=plans[0].queue)
        try:
            response = await self._context.send(request, COMMIT, self._give_up)
        except HttpError as error:
            if error.status not in (400, 404, 409, 413):
                raise
            return None
        decoded = self._context.session.decode(response.body)
        result: JsonObject = decoded["results"][0]
        if result.get("reason") in ("queue_full", "storage_full"):
            # The slots may now stay busy for a long time, so the batch must not wait for them.
            await self._hand_back(batch_of(decoded))
        else:
            pop.deliver(response.body, decoded)
        return None if result.get("reason") in ("retry", "storage_full") else result

    async def _hand_back(self, batch: JsonObject) -> None:
        heads = {raw["partitionId"]: raw for raw in reversed(batch["messages"])}
        messages = [Message(raw, self._context.options.queue) for raw in heads.values()]
        plans = [plan_commit([FinishedStep(x, 0, HANDED_BACK)], Effects(), {}) for x in messages]
        if plans:
            with suppress(QueenError):  # The lease then expires.
                await self._send(plans)

    async def _send(self, plans: list[Plan]) -> JsonObject:
        request = Request(
            "POST",
            wire.path("transaction"),
            transaction_body(plans),
            {"Idempotency-Key": uuid7()},
            affinity=plans[0].queue,
        )
        try:
            response = await self._context.send(request, COMMIT, self._give_up)
        except HttpError as error:
            if error.status not in (400, 409, 413) and not is_queue_full(error):
                raise
            reason = error.reason or error.code or "bad_request"
            return {"success": False, "reason": reason, "error": str(error)}
        result: JsonObject = codec.decode(response.body)
        return result
