"""Pops messages into a worker's free slots."""

import random
import time
from contextlib import suppress
from dataclasses import replace

from .. import codec
from ..client.pop import PopName, pop_request, recovery_request, worker_header
from ..errors import Aborted, QueenError
from ..runtime.base import Event
from ..transport.retry import SINGLE_ATTEMPT, UNTIL_ABORTED, is_misconfiguration, is_refused
from .claims import Claims
from .committer import Committer
from .context import WorkerContext
from .delivery import Delivery, LeasedBatch, decode_partitions
from .next_pop import Handover, NextPop, batch_of
from .options import pop_sizes
from .queue_setup import QueueSetup
from .reader import Reader
from .services import Services
from .slots import Slots
from .suspects import suspect_gate

_LONG_POLL_MS = 20_000
_BLOCKED_SECONDS = 0.5


class Poller:
    """Configures the queue, then polls until the worker stops."""

    def __init__(self, context: WorkerContext) -> None:
        self.slots = Slots(context.runtime.event())
        self.subscribed = False
        # One event per delivery that has not made its last commit.
        self.deliveries: set[Event] = set()
        self._context = context
        self._setup = QueueSetup(context)
        self.services = Services(
            Reader(context, self._busy_slots),
            Committer(context, self._next_pop, self._busy_slots),
            Claims(context),
        )
        self._ping_pending = False
        self._unanswered_pop: PopName | None = None

    def _busy_slots(self) -> int:
        return min(len(self.slots.occupied), self._context.options.concurrency)

    async def run(self) -> None:
        """Survives every outage, and raises only for faults of configuration."""
        with suppress(Aborted):
            await self._poll_until_stopped()
        if self._unanswered_pop:
            await self._recover_batch(self._unanswered_pop)

    async def _poll_until_stopped(self) -> None:
        context, wake = self._context, self.slots.changed.set
        failures = 0
        with context.stopping.listening(wake), suspect_gate.listening(wake):
            while not context.stopping.aborted:
                try:
                    await self._setup.apply_if_due()
                    context.stopping.raise_if_aborted()
                    await self._poll()
                    failures = 0
                except Aborted:
                    return
                except (QueenError, ValueError) as error:
                    cause = error if isinstance(error, QueenError) else QueenError(str(error))
                    if is_refused(cause, 400) or is_misconfiguration(cause):
                        raise
                    context.report_connection(error)
                    failures += 1
                    delay = UNTIL_ABORTED.delay_seconds(cause, failures, 0, random.random())
                    await context.runtime.sleep(delay or 0, context.stopping)

    def _pop_parameters(self, slots: int) -> codec.JsonObject:
        context, options = self._context, self._context.options
        return {
            **options.subscription(),
            **pop_sizes(options.batch, slots, context.traits.unordered),
            "leaseSeconds": options.lease_seconds,
            "onceField": options.once_field,
            "state": options.state.ns if options.state else None,
        }

    def _next_pop(self, slots: int) -> NextPop | None:
        """A pop for the slots that a commit frees. It is dispatched before they become free."""
        context, name = self._context, PopName()
        if context.stopping.aborted or suspect_gate.pause_seconds():
            return None

        def deliver(body: bytes, response: codec.JsonObject, handover: Handover) -> None:
            batch = batch_of(response)
            partitions = decode_partitions(context, batch)
            self._start(LeasedBatch(body, partitions, batch, name.requested_at, handover))

        parameters = {"queue": context.options.queue.name, **self._pop_parameters(slots)}
        return NextPop(parameters, worker_header() | name.header, deliver)

    async def _poll(self) -> None:
        context, options = self._context, self._context.options
        self.slots.changed.clear()
        free, pause = options.concurrency - len(self.slots.occupied), suspect_gate.pause_seconds()
        if free <= 0 or pause:
            if not context.stopping.aborted:
                await self.slots.changed.wait(pause or None)
            return
        parameters = {
            **self._pop_parameters(free),
            # `start()` waits for the first pop, and `health()` for the first after an outage.
            "wait": self.subscribed and context.vitals.connected,
            "timeout": context.session.transport.endpoints.poll_ms(_LONG_POLL_MS),
        }
        name = self._unanswered_pop = self._unanswered_pop or PopName()
        request = pop_request(options.queue.name, None, parameters, name, of_worker=True)
        request = replace(request, queues=[options.queue])
        with suspect_gate.popping():
            body = (await context.send(request, SINGLE_ATTEMPT, context.stopping)).body
            self._unanswered_pop = None
            if body:
                self._dispatch(body, name.requested_at)
        self.subscribed = True
        context.contacted.set()

    async def _recover_batch(self, name: PopName) -> None:
        """A response that crossed the stop would hold its lease until it expires."""
        context, parameters = self._context, self._pop_parameters(1)
        repeat = recovery_request(
            context.options.queue.name, None, parameters, name, of_worker=True
        )
        with suppress(QueenError, ValueError):  # A stop does not wait for the end of an outage.
            if body := (await context.send(repeat, SINGLE_ATTEMPT, context.give_up)).body:
                self._dispatch(body, name.requested_at)

    def _dispatch(self, body: bytes, requested_at: float) -> None:
        batch = self._context.decode(body)
        self._start(LeasedBatch(body, decode_partitions(self._context, batch), batch, requested_at))

    def _start(self, batch: LeasedBatch) -> None:
        context = self._context
        if batch.partitions:
            delivery = Delivery(context, self.services, self.slots, batch, self._check_event_loop)
            done = context.runtime.event()
            self.deliveries.add(done)
            try:
                context.runtime.spawn(self._deliver(delivery, done))
            except RuntimeError:
                self.deliveries.discard(done)
                raise

    async def _deliver(self, delivery: Delivery, done: Event) -> None:
        try:
            await delivery.run()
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
