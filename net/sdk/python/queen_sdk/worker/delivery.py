"""The partitions of one pop, which share a lease."""

import functools
import time
from collections.abc import Callable, Sequence
from typing import Any

from .. import codec
from ..codec import JsonObject
from ..errors import QueenError
from ..keeper import Lease
from ..message import Message
from ..runtime.base import Event
from .committer import Committer
from .context import WorkerContext
from .effects import Key
from .ensure import EnsureFallback
from .ledger import Row
from .next_pop import batch_of
from .partition import PartitionRun
from .slots import Slots


def decode_partitions(context: WorkerContext, batch: JsonObject) -> dict[str, list[Message[Any]]]:
    """Groups the messages of a pop response by partition name."""
    partitions: dict[str, list[Message[Any]]] = {}
    for raw in batch["messages"]:
        partitions.setdefault(raw["partition"], []).append(Message(raw, context.options.queue))
    return partitions


def _row_of(state: JsonObject) -> Row:
    return Row(codec.encode(state["value"]) if state["found"] else None, state["version"])


class Delivery:
    """Keeps the lease, loads the state and runs each partition as a task."""

    def __init__(
        self,
        context: WorkerContext,
        committer: Committer,
        ensure: EnsureFallback,
        slots: Slots,
        body: bytes,
        partitions: dict[str, list[Message[Any]]],
        check_event_loop: Callable[[], None],
    ) -> None:
        self._context = context
        self._body = body
        self._partitions = partitions
        self._check_event_loop = check_event_loop
        lease_id = next(iter(partitions.values()))[0].lease_id
        assert lease_id is not None
        seconds = context.options.lease_seconds
        self._lease = Lease(lease_id, seconds, seconds / 3, self._should_renew)
        self._runs = {}
        for name in partitions:
            slot = slots.take(name)
            run = PartitionRun(context, committer, ensure, self._lease, slot)
            self._runs[name] = run, slot.hold()
        context.session.keeper.hold(self._lease)

    def _should_renew(self) -> bool:
        self._check_event_loop()
        now = time.monotonic()
        return not any(run.overdue(now) for run, _ in self._runs.values())

    async def run(self, state: list[JsonObject] | None, predecessors: Sequence[Event]) -> None:
        """Returns when every partition has made its last commit.

        `state` is what came with the batch. A batch that was leased with a commit waits for the
        runs of that commit, `predecessors`, because they continue if it rolls back.
        """
        try:
            await self._context.confirm_traits(self._partitions)
            rows = await self._load_state(state)
            for ended in predecessors:
                await ended.wait()
            first, *others = self._partitions
            for name in others:
                self._context.runtime.spawn(self._run_partition(name, rows))
            await self._run_partition(first, rows)
            for run, _ in self._runs.values():
                await run.ended.wait()
        finally:
            self._context.session.keeper.drop(self._lease)

    async def _load_state(self, included: list[JsonObject] | None) -> dict[Key, Row]:
        state = self._context.options.state
        if state is not None and included is not None:
            return {(state.ns, row["key"]): _row_of(row) for row in included}
        try:
            if state is not None:
                keys = list(self._partitions)
                return await self._context.read_rows(state.ns, keys, self._context.stopping)
        except QueenError:
            pass  # Each partition then reads its own row, so the error affects only its cause.
        return {}

    def _decode_again(self, name: str) -> list[Message[Any]]:
        batch = batch_of(self._context.session.decode(self._body))
        return decode_partitions(self._context, batch)[name]

    async def _run_partition(self, name: str, rows: dict[Key, Row]) -> None:
        run, release_slot = self._runs[name]
        own_rows = {key: row for key, row in rows.items() if key[1] == name}
        try:
            decode_again = functools.partial(self._decode_again, name)
            await run.run(self._partitions[name], own_rows, decode_again)
        except Exception as error:
            self._context.fail(error)
        finally:
            release_slot()
            run.ended.set()
