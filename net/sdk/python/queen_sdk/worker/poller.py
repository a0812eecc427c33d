"""Pops messages into a worker's free slots."""

import time
from collections.abc import Awaitable, Sequence
from typing import Any

from .. import codec, wire
from ..abort import AbortSignal
from ..client.pop import pop_request, worker_header
from ..errors import Aborted, QueenError
from ..message import Message
from ..runtime.base import Event
from ..transport.retry import UNTIL_ABORTED, has_status, is_misconfiguration
from ..transport.transport import Request
from .committer import Committer
from .context import WorkerContext
from .delivery import Delivery, decode_partitions
from .ensure import EnsureFallback
from .next_pop import NextPop, batch_of
from .slots import Slots
from .traits import QueueTraits

_LONG_POLL_MS = 20_000
_MAX_PARTITIONS_PER_POP = 64
_PAUSE_AFTER_ERROR_SECONDS = 1.0
_BLOCKED_SECONDS = 0.5


def queue_warnings(options: codec.JsonObject) -> list[str]:
    """Names the queue options that put a worker's messages at risk."""
    warnings = []
    if options["deliveryLimit"] == 0:
        warnings.append("delivery_limit is 0: a message that kills its worker returns forever")
    if not (options["deadLetterQueue"] or options["dlqAfterMaxRetries"]):
        warnings.append("dead letters are off: a message that keeps failing is dropped")
    return warnings


def has_repeated_id(messages: list[Message[Any]]) -> bool:
    """Whether an ack would be ambiguous. Only brokers before 0.8.0 deliver such a batch."""
    return len({message.transaction_id for message in messages}) < len(messages)


class Poller:
    """Configures the queue, then polls until the worker stops."""

    def __init__(self, context: WorkerContext, give_up: AbortSignal) -> None:
        self.slots = Slots(context.runtime.event())
        self.subscribed = False
        # One event per delivery that has not made its last commit.
        self.deliveries: set[Event] = set()
        self._context = context
        self._committer = Committer(context, give_up, self._next_pop)
        self._ensure = EnsureFallback(context)
        self._batch = context.options.batch
        self._broker_has_steps = False
        self._ping_pending = False

    async def run(self) -> None:
        """Survives every outage, and raises only for faults of configuration."""
        context = self._context
        configured = False
        with context.stopping.listening(self.slots.changed.set):
            while not context.stopping.aborted:
                try:
                    if not configured:
                        await self._configure()
                        configured = True
                    await self._poll()
                except Aborted:
                    return
                except (QueenError, ValueError) as error:
                    if isinstance(error, QueenError) and (
                        has_status(error, 400) or is_misconfiguration(error)
                    ):
                        raise
                    context.report_connection(error)
                    await context.runtime.sleep(_PAUSE_AFTER_ERROR_SECONDS, context.stopping)

    async def _configure(self) -> None:
        context, queue = self._context, self._context.options.queue
        body = codec.encode({"queue": queue.name, "mode": "merge", "options": queue.options})
        request = Request("POST", wire.path("configure"), body)
        result = codec.decode((await context.send(request, UNTIL_ABORTED, context.stopping)).body)
        context.traits = QueueTraits.from_options(result["options"])
        for warning in [*queue_warnings(result["options"]), *(result.get("warnings") or ())]:
            context.session.logger.warning("queue %s: %s", queue.name, warning)

    def _pop_parameters(self, slots: int) -> codec.JsonObject:
        options = self._context.options
        return {
            **options.subscription(),
            "batch": self._batch,
            "partitions": min(slots, _MAX_PARTITIONS_PER_POP),
            "leaseSeconds": options.lease_seconds,
            "state": options.state.ns if options.state and self._broker_has_steps else None,
        }

    def _next_pop(self, runs_ended: list[Event]) -> NextPop | None:
        """A pop for the slots that a commit frees. It is dispatched before they become free."""
        context = self._context
        if not self._broker_has_steps or context.stopping.aborted:
            return None

        def deliver(body: bytes, response: codec.JsonObject) -> None:
            batch = batch_of(response)
            self._start(body, batch, decode_partitions(context, batch), runs_ended)

        parameters = {"queue": context.options.queue.name, **self._pop_parameters(len(runs_ended))}
        return NextPop(parameters, worker_header(), deliver)

    async def _poll(self) -> None:
        context, options = self._context, self._context.options
        self.slots.changed.clear()
        free = options.concurrency - len(self.slots.occupied)
        if free <= 0:
            if not context.stopping.aborted:
                await self.slots.changed.wait()
            return
        parameters = {
            **self._pop_parameters(free),
            # The first pop creates the group, and `start()` waits for that.
            "wait": self.subscribed,
            "timeout": _LONG_POLL_MS,
        }
        request = pop_request(options.queue.name, None, parameters, named=True)
        body = (await context.send(request, UNTIL_ABORTED, context.stopping)).body
        if body:
            await self._dispatch(body)
        self.subscribed = True
        context.contacted.set()

    async def _dispatch(self, body: bytes) -> None:
        context = self._context
        batch = context.session.decode(body)
        partitions = decode_partitions(context, batch)
        if partitions:
            # `retryCount`, `state` and the steps route came with the same format level.
            self._broker_has_steps = "retryCount" in batch["messages"][0]
        for name in [name for name, each in partitions.items() if has_repeated_id(each)]:
            # Any ack could complete unprocessed messages, so the lease is left to expire.
            lease_id = partitions.pop(name)[0].lease_id
            if lease_id and not partitions:
                await self._expire_soon(lease_id)
            self._batch = 1
            context.session.logger.warning(
                "partition %s of queue %s repeats a transaction id; continuing with batch=1",
                name,
                context.options.queue.name,
            )
        self._start(body, batch, partitions, ())

    def _start(
        self,
        body: bytes,
        batch: codec.JsonObject,
        partitions: dict[str, list[Message[Any]]],
        predecessors: Sequence[Event],
    ) -> None:
        context = self._context
        if partitions:
            delivery = Delivery(
                context,
                self._committer,
                self._ensure,
                self.slots,
                body,
                partitions,
                self._check_event_loop,
            )
            done = context.runtime.event()
            self.deliveries.add(done)
            context.runtime.spawn(
                self._deliver(delivery.run(batch.get("state"), predecessors), done)
            )

    async def _expire_soon(self, lease_id: str) -> None:
        request = Request("POST", wire.path("lease", lease_id, "extend"), b'{"seconds":1}')
        await self._context.send(request, UNTIL_ABORTED, self._context.stopping)

    async def _deliver(self, delivery: Awaitable[None], done: Event) -> None:
        try:
            await delivery
        except Exception as error:
            self._context.fail(error)
        finally:
            self.deliveries.discard(done)
            done.set()

    def _check_event_loop(self) -> None:
        """Runs on the keeper's thread, and measures how long a callback waits for the loop."""
        sent = time.monotonic()

        def answered() -> None:
            self._ping_pending = False
            if (lag := time.monotonic() - sent) >= _BLOCKED_SECONDS:
                error = f"the event loop was blocked for at least {lag:.1f}s"
                self._context.emit("blocked", error=error, delay_ms=round(lag * 1000))

        if not self._ping_pending:
            self._ping_pending = True
            self._context.runtime.call_soon(answered)
