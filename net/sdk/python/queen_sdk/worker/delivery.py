"""The partitions of one pop, which share a lease."""

import functools
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from ..codec import JsonObject
from ..errors import QueenError
from ..keeper import Lease
from ..message import Message
from ..runtime.base import Event
from .context import WorkerContext
from .effects import Key
from .ledger import Row
from .next_pop import Handover, batch_of
from .outcomes import HANDED_BACK, Outcome
from .partition import PartitionRun
from .read_ahead import MarkerHints
from .services import Services
from .slots import Slots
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


@dataclass(slots=True)
class _Admission:
    """A partition's run, and the conditions under which it starts."""

    run: PartitionRun
    release_slot: Callable[[], None]
    # The run whose slot this one takes over. It continues because its commit rolled back.
    predecessor: Event | None = None
    refusal: Outcome | None = None
    rows: dict[Key, Row] = field(default_factory=dict)


class Delivery:
    """Keeps the lease, loads the state and runs each partition as a task."""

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
        self._check_event_loop = check_event_loop
        lease_id = next(iter(batch.partitions.values()))[0].lease_id
        assert lease_id is not None
        seconds = context.options.lease_seconds
        self._lease = Lease(lease_id, seconds, seconds / 3, batch.requested_at, self._should_renew)
        self._hints = MarkerHints(context.options.group, batch.decoded, time.monotonic())
        self._admissions = {
            name: self._admit(index, name, slots) for index, name in enumerate(batch.partitions)
        }
        context.session.keeper.hold(self._lease)

    def _admit(self, index: int, name: str, slots: Slots) -> _Admission:
        context, handover, slot = self._context, self._batch.handover, slots.take(name)
        run = PartitionRun(context, self._services, self._lease, slot, self._hints)
        self._lease.partitions_lost[self._batch.partitions[name][0].partition_id] = run.lost
        admission = _Admission(run, slot.hold())
        if handover and (beyond := index - len(handover.committed)) >= 0:
            if beyond < len(handover.rolled_back):
                admission.predecessor = handover.rolled_back[beyond]
            else:
                admission.refusal = HANDED_BACK
        first = self._batch.partitions[name][0]
        is_suspect = context.expiries.is_suspect(first, context.traits.delivery_limit)
        if is_suspect and not admission.refusal:
            run.suspect = Suspect(context.runtime)
            # A predecessor may go on to wait for a full queue, whose consumer needs the gate.
            if admission.predecessor or not run.suspect.admit():
                admission.refusal = suspect_gate.refusal
        return admission

    def _should_renew(self) -> bool:
        self._check_event_loop()
        now = time.monotonic()
        return not any(each.run.overdue(now) for each in self._admissions.values())

    async def run(self) -> None:
        """Returns when every partition has made its last commit."""
        context, handover = self._context, self._batch.handover
        try:
            await self._lease.await_confirmation(context.runtime, context.stopping)
            await context.confirm_traits(self._admissions)
            for key, row in (await self._load_state()).items():
                if key[1] in self._admissions:
                    self._admissions[key[1]].rows[key] = row
            for ended in handover.committed if handover else ():
                await ended.wait()
            first, *others = self._admissions
            for name in others:
                context.runtime.spawn(self._run_partition(name))
            await self._run_partition(first)
            for admission in self._admissions.values():
                await admission.run.ended.wait()
        finally:
            context.session.keeper.drop(self._lease)
            for admission in self._admissions.values():
                admission.run.leave_gate()

    async def _load_state(self) -> dict[Key, Row]:
        state, included = self._context.options.state, self._batch.decoded.get("state")
        if state is None:
            return {}
        if included is not None:
            return {(state.ns, row["key"]): _row_of(row) for row in included}
        try:
            keys = [(state.ns, name) for name in self._admissions]
            return await self._services.reader.read(keys, self._context.stopping)
        except QueenError:
            return {}  # Each partition then reads its own row, so the error affects only its cause.

    def _decode_again(self, name: str) -> list[Message[Any]]:
        batch = batch_of(self._context.session.decode(self._batch.body))
        queue = self._context.options.queue
        return [Message(raw, queue) for raw in batch["messages"] if raw["partition"] == name]

    async def _run_partition(self, name: str) -> None:
        admission = self._admissions[name]
        try:
            if admission.predecessor and not admission.refusal:
                await admission.predecessor.wait()
            decode_again = functools.partial(self._decode_again, name)
            messages = self._batch.partitions[name]
            await admission.run.run(messages, admission.rows, decode_again, admission.refusal)
        except Exception as error:
            self._context.fail(error)
        finally:
            admission.run.leave_gate()
            admission.release_slot()
            admission.run.ended.set()


def _row_of(state: JsonObject) -> Row:
    return Row.stored(state["value"], state["version"]) if state["found"] else Row(None, 0)
