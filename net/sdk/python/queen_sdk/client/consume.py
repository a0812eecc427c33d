"""The at-least-once consumer loop of `consume`."""

import itertools
import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import wire
from ..abort import AbortSignal
from ..errors import Aborted, AckError, HttpError, NetworkError, PayloadError, QueenError
from ..errors import TransactionError, describe_error, ends_retries, exc_info_of, is_invalid_payload
from ..keeper import SHORTEST_LEASE_SECONDS, Lease
from ..message import Message
from ..overdue_handlers import HAND_BACK_DELAY_MS, overdue_handlers
from ..runtime.base import Event, Interrupts
from ..transport.retry import is_below_level, is_refused, is_transient
from . import acks
from .pop import PopName, PopSource
from .suspects import Suspects

_PAUSE_AFTER_ERROR_SECONDS = 1.0
_PAUSE_AFTER_EMPTY_POP_SECONDS = 0.1


@dataclass(frozen=True)
class ConsumeOptions:
    """See `QueueBuilder.consume`."""

    each: bool
    concurrency: int
    limit: int | None
    idle_millis: int | None
    auto_ack: bool
    timeout_seconds: float
    on_success: Callable[[Any], object] | None
    on_error: Callable[[Any, Any], object] | None


@dataclass
class _Pop:
    """The messages of one pop, while they are handled."""

    messages: Sequence[Message[Any]]
    # By partition id. The keeper aborts them.
    lost: dict[str, AbortSignal]
    # When the running handler times out. A deadline that has passed stays.
    deadline: float = math.inf

    def is_overdue(self) -> bool:
        """Whether a handler has timed out. The keeper asks this on one of its threads."""
        return time.monotonic() >= self.deadline


@dataclass(frozen=True)
class _Outcome:
    """Messages that have succeeded or failed together."""

    messages: list[Message[Any]]
    error: BaseException | None = None


def _is_final(error: BaseException) -> bool:
    return ends_retries(error) or is_invalid_payload(error)


def _find_culprit(pending: list[Message[Any]], error: BaseException) -> Message[Any] | None:
    """The unsettled message that has caused the error, if only one can have."""
    if len(pending) == 1:
        return pending[0]
    acked_ids = error._acked_ids if isinstance(error, TransactionError) else ()
    return next((message for message in pending if acked_ids == (message.id,)), None)


def _cut_at_invalid(messages: list[Message[Any]]) -> tuple[list[Message[Any]], list[_Outcome]]:
    """Returns each partition's messages before its first invalid one, and the invalid ones."""
    valid: list[Message[Any]] = []
    invalid: list[_Outcome] = []
    cut: set[str] = set()
    for message in messages:
        if message.partition_id in cut:
            continue
        try:
            _ = message.data
            valid.append(message)
        except PayloadError as error:
            invalid.append(_Outcome([message], error))
            if message.lease_id is not None:  # Otherwise those behind it would never come back.
                cut.add(message.partition_id)
    return valid, invalid


def _is_job(message: Message[Any]) -> bool:
    """An unordered queue names each partition after its job. A replayed job has a new id."""
    original = message.replay_of["transactionId"] if message.replay_of else message.transaction_id
    return message.partition.endswith((f"/{message.transaction_id}", f"/{original}"))


def unsettled(messages: Sequence[Message[Any]]) -> list[list[Message[Any]]]:
    """Groups by partition the messages that are still leased after the acks sent so far."""
    remaining = []
    for _, group in itertools.groupby(messages, lambda message: message.partition_id):
        pending: list[Message[Any]] = []
        for message in group:
            if message._acked_as is None:
                pending.append(message)
                continue
            pending = []
            if message._acked_as != "completed":
                break
        if pending and pending[0].lease_id is not None:
            remaining.append(pending)
    return remaining


def _reject_uncommitted(messages: Sequence[Message[Any]]) -> None:
    """The automatic ack would complete such a message without the rest of its transaction."""
    for message in itertools.chain.from_iterable(unsettled(messages)):
        if message._awaits_commit:
            raise RuntimeError(
                "the handler returned before the transaction that acks "
                f'"{message.transaction_id}" was committed; '
                "call its commit(), and await that with AsyncQueen"
            )


class Consumer:
    """Runs `concurrency` pop loops until they end or are stopped."""

    def __init__(
        self, source: PopSource[Any, Any], handler: Callable[[Any], object], options: ConsumeOptions
    ) -> None:
        self._source = source
        self._session = source.session
        self._runtime = source.session.runtime
        self._handler = handler
        self._options = options
        self._stop = AbortSignal()
        self._done = [self._runtime.event() for _ in range(options.concurrency)]
        self._errors: list[BaseException] = []
        self._lease_seconds: dict[str, int | None] = {}
        # What pops have failed with since the latest success. Each cause is logged once.
        self._pop_failures: set[str] = set()
        self._suspects = Suspects()

    def begin_close(self) -> None:
        """See `Resource`."""
        self._stop.abort("shutdown")

    async def finish_close(self) -> None:
        """See `Resource`."""
        for done in self._done:
            await done.wait()

    async def run(self, signal: AbortSignal) -> None:
        """Returns when every loop has ended, and raises the first loop's error."""
        self._session.track(self._session.activities, self)
        with self._session.foreground(), signal.listening(self.begin_close):
            for done in self._done:
                try:
                    self._runtime.spawn(self._guarded_loop(done))
                except RuntimeError as error:
                    self._errors.append(error)
                    self.begin_close()
                    done.set()
            try:
                await self.finish_close()
            finally:
                self.begin_close()
                await self.finish_close()
                self._session.activities.discard(self)
        await self._session.finish_foreground()
        if self._errors:
            raise self._errors[0]

    async def _guarded_loop(self, done: Event) -> None:
        try:
            await self._loop()
        except BaseException as error:
            self.begin_close()
            if self._runtime.interrupts(error):
                raise
            self._errors.append(error)
        finally:
            done.set()

    async def _loop(self) -> None:
        allowance = math.inf if self._options.limit is None else self._options.limit
        idle_since = time.monotonic()
        endpoints = self._session.transport.endpoints
        name = None
        while allowance > 0 and not self._stop.aborted:
            max_wait_ms = endpoints.poll_ms(self._source.parameters["timeout"])
            if self._options.idle_millis is not None:
                idle_ms = (time.monotonic() - idle_since) * 1000
                max_wait_ms = min(
                    max_wait_ms, max(1, math.ceil(self._options.idle_millis - idle_ms))
                )
            name = name or PopName()
            try:
                messages = (await self._source.pop(self._stop, max_wait_ms, name)).messages
            except Aborted:
                break
            except QueenError as error:
                if not is_transient(error):
                    raise
                cause = "level" if is_below_level(error) else "outage"
                if cause not in self._pop_failures:
                    self._pop_failures.add(cause)
                    self._session.logger.warning("pop failed, trying again: %s", error)
                await self._runtime.sleep(_PAUSE_AFTER_ERROR_SECONDS, self._stop)
                continue
            requested_at, name = name.requested_at, None
            if self._pop_failures:
                self._pop_failures.clear()
                self._session.logger.warning("pops succeed again")
            if messages:
                allowance -= await self._process_under_lease(messages, allowance, requested_at)
                idle_since = time.monotonic()
            elif (time.monotonic() - idle_since) * 1000 >= (self._options.idle_millis or math.inf):
                return
            elif not self._source.parameters["wait"]:
                await self._runtime.sleep(_PAUSE_AFTER_EMPTY_POP_SECONDS, self._stop)
        # A response that crossed the stop would hold its lease until it expires.
        if name and (unseen := await self._source.recover(name)):
            await self._ack([rest[0] for rest in unsettled(unseen)], "retry")

    async def _process_under_lease(
        self, messages: Sequence[Message[Any]], allowance: float, requested_at: float
    ) -> int:
        first = messages[0]
        pop = _Pop(messages, {message.partition_id: AbortSignal() for message in messages})
        if first.lease_id is None:
            return await self._process(pop, allowance)
        seconds = await self._lease_length(first)
        interval = (seconds or SHORTEST_LEASE_SECONDS) / 3
        lease = Lease(first.lease_id, seconds, interval, requested_at, partitions_lost=pop.lost)
        lease.should_renew = lambda: not pop.is_overdue()
        self._session.keeper.hold(lease)
        try:
            await lease.await_confirmation(self._runtime, self._stop)
            return 0 if lease.lost.aborted else await self._process(pop, allowance)
        finally:
            self._session.keeper.drop(lease)

    async def _lease_length(self, message: Message[Any]) -> int | None:
        if message.queue not in self._lease_seconds:
            path = wire.path("messages", message.partition_id, message.transaction_id)
            try:
                detail = await self._session.get(path)
            except QueenError as error:
                self._session.logger.warning("could not read the queue's lease time: %s", error)
                if is_refused(error, 403):
                    self._lease_seconds[message.queue] = None
                return None
            self._lease_seconds[message.queue] = detail["queueConfig"]["leaseTime"]
        return self._lease_seconds[message.queue]

    async def _process(self, pop: _Pop, allowance: float) -> int:
        """Handles as many messages as allowed, hands back the rest, and returns the count."""
        leased = pop.messages[0].lease_id is not None  # Without a lease nothing can be handed back.
        started: list[Message[Any]] = []
        skipped = await self._hand_back_blocked(pop.messages)
        unstarted: set[str] = set()
        can_confirm = True
        one_by_one = self._options.each or self._suspects.are_in(pop.messages)
        all_succeeded = True
        for message in pop.messages:
            partition = message.partition_id
            ends = self._stop.aborted or len(started) >= allowance or pop.is_overdue()
            if leased and can_confirm and not ends and one_by_one and started:
                can_confirm = not _is_job(message) or await self._confirm(pop, message)
            if pop.lost[partition].aborted:
                continue
            if leased and (ends or self._stop.aborted or not can_confirm):
                unstarted.add(partition)
            elif partition in skipped:
                continue
            elif one_by_one and message._acked_as is not None:
                if message._acked_as != "completed":
                    skipped.add(partition)
            else:
                started.append(message)
                if one_by_one:
                    _, succeeded = await self._handle(pop, [message])
                    all_succeeded &= succeeded
                    if leased and not (succeeded and message._acked_as in (None, "completed")):
                        skipped.add(partition)
        count = len(started)
        if started and not one_by_one:
            count, all_succeeded = await self._handle(pop, started)
        if all_succeeded:
            self._suspects.record_success(started)
        # A hand-back must name the first unfinished message of its partition.
        heads = [rest[0] for rest in unsettled(pop.messages) if rest[0].partition_id in unstarted]
        await self._ack(heads, "retry")
        return count

    async def _hand_back_blocked(self, messages: Sequence[Message[Any]]) -> set[str]:
        """Returns the ids of the partitions in which a handler that timed out is still running."""
        heads = [rest[0] for rest in unsettled(messages)]
        blocked = [head for head in heads if overdue_handlers.blocks(self._session, head)]
        await self._ack(blocked, "retry", delay_ms=HAND_BACK_DELAY_MS)
        return {head.partition_id for head in blocked}

    async def _confirm(self, pop: _Pop, job: Message[Any]) -> bool:
        """Learns which jobs have been cancelled since the pop. Returns False if that fails."""
        if pop.lost[job.partition_id].aborted:
            return True
        try:
            result = await self._session.query(wire.path("lease", job.lease_id or "", "extend"), {})
        except (HttpError, NetworkError) as error:
            self._session.logger.warning("could not renew lease %s: %s", job.lease_id, error)
            return False
        for partition in pop.lost.keys() - (result["partitionIds"] if result["success"] else ()):
            pop.lost[partition].abort("lease_lost")
        return True

    async def _handle(self, pop: _Pop, messages: list[Message[Any]]) -> tuple[int, bool]:
        """Returns how many messages have an outcome, and whether all of those have succeeded."""
        options = self._options
        pop.deadline = time.monotonic() + options.timeout_seconds
        release = overdue_handlers.watch(self._session, messages, pop.deadline)
        try:
            outcomes = await self._runtime.run_isolated(partial(self._call_application, messages))
        finally:
            release()
        if not pop.is_overdue():
            pop.deadline = math.inf
        succeeded = True
        for outcome in outcomes:
            if outcome.error is not None:
                succeeded = False
                self._suspects.record_failure(outcome.messages)
                await self._fail(pop, outcome.messages, outcome.error)
            elif options.auto_ack:
                succeeded &= await self._ack(sum(unsettled(outcome.messages), []), "completed")
        return sum(len(outcome.messages) for outcome in outcomes), succeeded

    async def _fail(self, pop: _Pop, messages: list[Message[Any]], error: BaseException) -> None:
        if self._options.on_error is None:
            self._session.logger.warning("the handler failed", exc_info=exc_info_of(error))
        text = describe_error(error, with_type=False)
        first_unsettled = {rest[0].partition_id: rest[0] for rest in unsettled(pop.messages)}
        parts = [rest for rest in unsettled(messages) if rest[0].partition_id in first_unsettled]
        pending = [message for rest in parts for message in rest]
        heads = [first_unsettled[rest[0].partition_id] for rest in parts]
        culprit = _find_culprit(pending, error) if _is_final(error) else None
        items: list[acks.AckItem]
        # A dead letter cannot pass an unsettled message. Its ack releases the messages behind it.
        if culprit is not None and culprit in heads:
            items = [(culprit, "dlq", text)]
            items += [(head, "retry") for head in heads if head is not culprit]
            await self._ack(items, "dlq")
        elif len(pending) > 1:
            # Only the culprit may spend a retry. The messages come back one per call.
            await self._ack([(head, "retry", text) for head in heads], "retry")
        else:
            # Earlier messages without an ack must come back too.
            items = [(head, "retry") for head, rest in zip(heads, parts) if head is not rest[0]]
            items += [(message, "failed", text) for message in pending]
            await self._ack(items, "failed")
        if isinstance(error, SystemExit):
            self._errors.append(error)
            self.begin_close()

    async def _call_application(
        self, messages: list[Message[Any]], interrupts: Interrupts
    ) -> list[_Outcome]:
        """An invalid payload must not fail a batch. With `each`, the handler gets its error."""
        options, callbacks = self._options, self._session.callbacks
        valid, invalid = (messages, []) if options.each else _cut_at_invalid(messages)
        handled = [await self._call_handler(valid, interrupts)] if valid else []
        if options.on_error is not None:
            for each in invalid:
                await callbacks.call_logged(
                    "on_error", self, options.on_error, list(each.messages), each.error
                )
        return handled + invalid

    async def _call_handler(self, messages: list[Message[Any]], interrupts: Interrupts) -> _Outcome:
        """The handler's callback shares its task and its active exception."""
        options, callbacks = self._options, self._session.callbacks
        argument = messages[0] if options.each else list(messages)
        try:
            await callbacks.call(self, self._handler, argument)
            if options.auto_ack:
                _reject_uncommitted(messages)
        except BaseException as error:
            if interrupts(error):
                raise
            if options.on_error is not None:
                await callbacks.call_logged("on_error", self, options.on_error, argument, error)
            return _Outcome(messages, error)
        if options.on_success is not None:
            await callbacks.call_logged("on_success", self, options.on_success, argument)
        return _Outcome(messages)

    async def _ack(
        self,
        messages: Sequence[acks.AckItem],
        status: wire.AckStatus,
        delay_ms: int | None = None,
    ) -> bool:
        is_failing = False

        async def resend(failure: QueenError) -> bool:
            nonlocal is_failing
            if self._stop.aborted:
                return False
            if not is_failing:
                self._session.logger.warning("ack failed, trying again: %s", failure)
            is_failing = True
            await self._runtime.sleep(_PAUSE_AFTER_ERROR_SECONDS, self._stop)
            return True

        try:
            result = await acks.ack(
                self._session, messages, status, delay_ms=delay_ms, resend=resend
            )
        except (AckError, HttpError, NetworkError) as failure:
            self._session.logger.warning("the %s ack failed: %s", status, failure)
            return False
        if not result:
            self._session.logger.warning("the %s ack was rejected: %s", status, result.error)
        return result.success
