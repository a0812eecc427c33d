"""The partitions of one pop, which share a lease."""

import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..codec import JsonObject, decode
from ..keeper import Lease
from ..long_fractions import decode_exactly, has_long_fraction
from ..message import Message
from ..overdue_handlers import HAND_BACK_DELAY_MS, overdue_handlers
from .context import WorkerContext
from .effects import Key
from .ledger import Row
from .next_pop import Handover, batch_of
from .outcomes import HANDED_BACK, Outcome
from .partition import PartitionRun
from .read_ahead import MarkerHints
from .services import Services
from .slots import Slots
from .supervisor import supervise
from .suspects import Suspect, suspect_gate


def decode_partitions(context: WorkerContext, batch: JsonObject) -> dict[str, list[Message[Any]]]:
    """Groups the messages of a pop response by partition name."""
    partitions: dict[str, list[Message[Any]]] = {}
    for raw in batch["messages"]:
        partitions.setdefault(raw["partition"], []).append(Message(raw, context.options.queue))
    return partitions


@dataclass(frozen=True, slots=True)
class LeasedBatch:
    """The response to a pop. `handover` is set if the pop came with a commit."""

    body: bytes
    partitions: dict[str, list[Message[Any]]]
    decoded: JsonObject
    requested_at: float
    handover: Handover | None = None


class _DeliveredPayloads:
    """Decodes a batch again when an inbox or a step first needs a payload as it was delivered."""

    def __init__(self, body: bytes) -> None:
        self._body = body
        self._payloads: dict[tuple[str, int], object] | None = None
        self._exact: dict[tuple[str, int], object] | None = None

    def __call__(self) -> dict[tuple[str, int], object]:
        if self._payloads is None:
            self._payloads = self._by_position(decode(self._body))
        return self._payloads

    def exact(self) -> dict[tuple[str, int], object]:
        """The payloads with all digits, or none if the batch has no long fraction."""
        if self._exact is None:
            would_round = has_long_fraction(self._body)
            self._exact = self._by_position(decode_exactly(self._body)) if would_round else {}
        return self._exact

    @staticmethod
    def _by_position(response: JsonObject) -> dict[tuple[str, int], object]:
        messages = batch_of(response)["messages"]
        return {(raw["partitionId"], raw["offset"]): raw["data"] for raw in messages}


class Delivery:
    """Keeps the lease, loads the state and supervises the partitions' runs."""

    def __init__(
        self,
        context: WorkerContext,
        services: Services,
        slots: Slots,
        batch: LeasedBatch,
        check_event_loop: Callable[[], None],
    ) -> None:
        self._context = context
        self._services = services
        self._batch = batch
        self._payloads = _DeliveredPayloads(batch.body)
        for messages in batch.partitions.values():
            self._link_payloads(messages)
        self._check_event_loop = check_event_loop
        lease_id = next(iter(batch.partitions.values()))[0].lease_id
        assert lease_id is not None
        seconds = context.options.lease_seconds
        self._lease = Lease(lease_id, seconds, seconds / 3, batch.requested_at, self._should_renew)
        self._hints = MarkerHints(context.options.group, batch.decoded, time.monotonic())
        self._runs = {
            name: self._admit(index, name, slots) for index, name in enumerate(batch.partitions)
        }
        context.session.keeper.hold(self._lease)

    def _admit(self, index: int, name: str, slots: Slots) -> PartitionRun:
        context, handover, slot = self._context, self._batch.handover, slots.take(name)
        messages = self._batch.partitions[name]
        run = PartitionRun(context, self._services, self._lease, slot, self._hints, messages)
        self._lease.partitions_lost[messages[0].partition_id] = run.lost
        if handover and (beyond := index - len(handover.committed)) >= 0:
            if beyond < len(handover.rolled_back):
                run.predecessor = handover.rolled_back[beyond]
            else:
                run.refusal = HANDED_BACK
        if overdue_handlers.blocks(context.session, messages[0]):
            run.refusal = Outcome("retry", None, HAND_BACK_DELAY_MS)
        is_suspect = context.expiries.is_suspect(messages[0], context.traits.delivery_limit)
        if is_suspect and not run.refusal:
            run.suspect = Suspect(context.runtime)
            # A predecessor may go on to wait for a full queue, whose consumer needs the gate.
            if run.predecessor or not run.suspect.admit():
                run.refusal = suspect_gate.refusal
        return run

    def _should_renew(self) -> bool:
        self._check_event_loop()
        now = time.monotonic()
        return not any(each.overdue(now) for each in self._runs.values())

    async def run(self) -> None:
        """Returns when every partition has made its last commit."""
        context, handover = self._context, self._batch.handover
        try:
            await self._lease.await_confirmation(context.runtime, context.stopping)
            await context.confirm_traits(self._runs)
            for key, row in self._included_state().items():
                if key[1] in self._runs:
                    self._runs[key[1]].rows[key] = row
            for ended in handover.committed if handover else ():
                await ended.wait()
            with context.grace_over.listening(self._shut_down), ExitStack() as listeners:
                for run in self._runs.values():
                    listeners.enter_context(
                        run.lost.listening(partial(run.interrupt, "lease_lost"))
                    )
                await supervise(context, self._runs, self._decode_again)
        finally:
            context.session.keeper.drop(self._lease)
            for run in self._runs.values():
                run.leave_gate()

    def _shut_down(self) -> None:
        for run in self._runs.values():
            run.interrupt("shutdown")

    def _included_state(self) -> dict[Key, Row]:
        """A partition whose row did not come with the batch reads it."""
        state, batch, body = self._context.options.state, self._batch.decoded, self._batch.body
        if state is None:
            return {}
        if not self._context.session.decimals and has_long_fraction(body):
            batch = batch_of(decode_exactly(body))
        return {(state.ns, row["key"]): _row_of(row) for row in batch["state"]}

    def _decode_again(self, name: str) -> list[Message[Any]]:
        batch = batch_of(self._context.decode(self._batch.body))
        queue = self._context.options.queue
        messages = [Message(raw, queue) for raw in batch["messages"] if raw["partition"] == name]
        self._link_payloads(messages)
        return messages

    def _link_payloads(self, messages: list[Message[Any]]) -> None:
        for message in messages:
            message._delivered_payloads = self._payloads
            message._exact_payloads = self._payloads.exact


def _row_of(state: JsonObject) -> Row:
    return Row.stored(state["value"], state["version"]) if state["found"] else Row(None, 0)
