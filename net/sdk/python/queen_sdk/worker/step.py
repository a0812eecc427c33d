"""The `step` argument of a handler."""

import inspect
import threading
from collections.abc import Awaitable, Callable, Iterator
from decimal import Decimal
from typing import Any, Generic, Protocol, TypeAlias, TypeVar, overload
from urllib.parse import quote

from .. import codec, wire
from ..abort import AbortSignal
from ..client.kv import Number
from ..client.locks import Lock
from ..durations import Duration, expiry_fields, to_millis
from ..errors import PayloadError, QueenError
from ..inbox_scope import check_may_stage, dead_letter_steps
from ..long_fractions import refuse_long_fractions, restore_fractions
from ..message import Message
from ..queues import Queue, as_queue
from ..round_trip import encode_plain
from ..runtime.base import Asyncio, Blocking, Bound, Coro, M, operation
from ..scopes import scope
from ..session import handler_running
from .context import WorkerContext
from .effects import ONCE_NAMESPACE, Delete, Effects, Incr, Key, Put, TimerOp, Write
from .effects import collapse_timers, collapse_writes, incremented
from .identity import Lineage, hook_suffix, lineage_of
from .ledger import UNREADABLE, Row
from .outputs import Outputs

T = TypeVar("T")
S = TypeVar("S")


def once_key(group: str, key: str) -> Key:
    """Where a marker is stored. All SDKs use this format."""
    return ONCE_NAMESPACE, quote(group, safe="!*'()") + "/" + key


class KeySource(Protocol):
    """Where a step's reads go."""

    async def read(self, key: Key, staging: "Staging") -> bytes | None:
        """Reads a key as earlier steps left it, without making the commit depend on it."""


class StepHost(KeySource, Protocol):
    """What a partition's runner offers to its steps, and to the steps nested in them."""

    def adopt(self, key: Key, row: Row) -> bool:
        """Takes over a key that was read elsewhere. False if the runner knows another version."""

    def is_settled(self) -> bool:
        """Whether no handler will start, and every step has committed or been discarded."""

    def extend_timeout(self, seconds: float) -> None:
        """Allows the running handler more time, in which it does not count as stuck."""


class Staging:
    """The effects of a running handler, and its view of the keys."""

    def __init__(self, signal: AbortSignal, host: StepHost, keys: KeySource | None = None) -> None:
        self.effects = Effects()
        self.signal = signal
        self.running = True
        self.duplicate = False
        # The effects commit, but the message is delivered again.
        self.redeliver = False
        # False for a workflow's turn, whose messages need no identity and cost less without one.
        self.identifies_outputs = True
        # False for a workflow's record, whose values have already passed through JSON.
        self.checks_state = True
        # Replaces the lifetime that the worker gives its state.
        self.state_expiry: codec.JsonObject | None = None
        self.outputs: Outputs | None = None
        # Whether `push` has returned a job's name.
        self.has_job_name = False
        # In `on_dead_letter`: the text of the error for which the message is dead-lettered.
        self.dead_letter_error = ""
        # By inbox key. Each raises unless its SQL transaction has committed.
        self.inbox_checks: dict[str, Callable[[], Awaitable[None]]] = {}
        # For each inbox key that the step has used: the error with which it fails the step, if any.
        self.inbox_failures: dict[str, Exception | None] = {}
        # For each inbox key: the last error that the application's function did not cause.
        self.inbox_errors: dict[str, Exception] = {}
        # Replaces any other error of the step, because only its text tells the operator what to do.
        self.inbox_conflict: Exception | None = None
        # The error of an inbox call that the handler has repeated. It replaces all but a conflict,
        # so that a retry helper cannot turn an outage, which spends no retry, into a failure.
        self.inbox_retried_error: Exception | None = None
        self.host = host
        self._keys = keys or host
        self._operations: list[Coro[Any]] = []

    def track(self, operation: Coro[Any]) -> Coro[Any]:
        """Remembers an operation that the handler must await."""
        self._operations.append(operation)
        return operation

    def check_awaited(self) -> None:
        """Raises if the handler went on without a result, taking a coroutine for `True`."""
        for each in self._operations:
            if (state := inspect.getcoroutinestate(each)) != inspect.CORO_CLOSED:
                name = "once" if each.__name__ == "once" else f"kv.{each.__name__}"
                if state == inspect.CORO_CREATED:
                    each.close()
                raise TypeError(f"step.{name}() was not awaited; AsyncQueen needs `await`")

    def finish_outputs(self) -> None:
        """Completes the identities of the messages, once the handler has staged them all."""
        if self.outputs:
            self.outputs.finish()

    def check_running(self) -> None:
        """Raises if nothing that is staged now could commit."""
        check_may_stage()
        if not self.running:
            raise QueenError("the handler has ended, so its step can stage nothing", "step_ended")
        self.signal.raise_if_aborted()

    async def read(self, key: Key) -> bytes | None:
        """Reads a key, including the writes of this step and of earlier ones."""
        self.check_running()
        write = self.effects.writes.get(key)
        value = None
        if write is None or isinstance(write, Incr):
            value = await self._keys.read(key, self)
            self.effects.reads.add(key)
            if value == UNREADABLE:
                raise PayloadError(f"the value of {'/'.join(key)} has no exact form in Python")
            write = self.effects.writes.get(key)
        if isinstance(write, Incr):
            return incremented(value, write)
        if isinstance(write, Put):
            return write.value
        return None if write else value

    def write(self, key: Key, write: Write) -> None:
        """Stages a KV write."""
        self.check_running()
        self.effects.writes[key] = collapse_writes(self.effects.writes.get(key), write)

    def set_timer(self, key: Key, timer: TimerOp) -> None:
        """Stages a timer operation."""
        self.check_running()
        self.effects.timers[key] = collapse_timers(self.effects.timers.get(key), timer)


class _StepBound(Bound[M]):
    _staging: Staging

    def _finish(self, coroutine: Coro[Any]) -> Any:
        return self._runtime.finish(self._staging.track(coroutine))


class StepKv(_StepBound[M]):
    """Keys other than the partition's state. What is read is checked by version at commit."""

    def __init__(self, context: WorkerContext, staging: Staging, state_key: Key | None) -> None:
        self._runtime = context.runtime
        self._session = context.session
        self._staging = staging
        self._decode = context.decode
        self._state_key = state_key
        self._read: dict[Key, bytes | None] = {}

    def _key(self, ns: str, key: str) -> Key:
        key = wire.to_name(key, "a key")
        if (ns, key) == self._state_key:
            raise ValueError(f"{ns}/{key} is this partition's state; use step.state")
        return wire.check_namespace(ns), key

    @operation
    async def get(self, ns: str, key: str, default: Any = None) -> Any:
        """Returns a key's value, or `default` if it is absent. It sees staged writes."""
        name = self._key(ns, key)
        value = self._read[name] = await self._staging.read(name)
        if value is None:
            return default
        return refuse_long_fractions(self._decode(value), f"the value of {ns}/{key}")

    def put(
        self, ns: str, key: str, value: Any, *, ttl: Duration | None = None, forever: bool = False
    ) -> None:
        """Stages a write."""
        name, encoded = self._key(ns, key), encode_plain(value)
        if (read := self._read.get(name)) and not self._session.decimals:
            encoded = restore_fractions(read, encoded)
        self._staging.write(name, Put(encoded, expiry_fields(ttl, forever=forever)))

    def _put_if_absent(self, ns: str, key: str, value: Any) -> None:
        self._staging.write(self._key(ns, key), Put(encode_plain(value), {"forever": True}, True))

    def delete(self, ns: str, key: str) -> None:
        """Stages a removal."""
        self._staging.write(self._key(ns, key), Delete())

    def incr(
        self,
        ns: str,
        key: str,
        delta: Number = 1,
        *,
        ttl: Duration | None = None,
        forever: bool = False,
        min: Number | None = None,
        max: Number | None = None,
    ) -> None:
        """Stages an increment. If the result would pass a bound, the step fails."""
        if isinstance(delta, bool) or not isinstance(delta, (int, float, Decimal)):
            raise TypeError(f"delta must be a number, not {delta!r}")
        codec.encode([delta, min, max])  # Rejects NaN here, where the handler can see it.
        write = Incr(delta, expiry_fields(ttl, forever=forever), min, max)
        self._staging.write(self._key(ns, key), write)


class BaseStep(_StepBound[M]):
    """What the steps of handlers and of workflow functions have in common."""

    def __init__(self, context: WorkerContext, staging: Staging, message: Message[Any]) -> None:
        self._runtime = context.runtime
        self._session = context.session
        self._context = context
        self._group = context.options.group
        self._staging = staging
        self._message = message
        self._traits = context.traits
        self._outputs_mutex = threading.Lock()
        self._known_lineage: Lineage | None = None
        state = context.options.state
        state_key = (state.ns, message.partition) if state else None
        self.kv: StepKv[M] = StepKv(context, staging, state_key)

    @property
    def key(self) -> str:
        """An idempotency key for other systems, stable across redeliveries and replays."""
        replay_of = self._message.replay_of
        return f"{self._group}:{replay_of['messageId'] if replay_of else self._message.id}"

    @property
    def _stable_key(self) -> str:
        """Like `key`, but also the same for a message that was emitted again after a restore."""
        origin = self._lineage.origin
        return f"{self._group}:{origin}" if origin else self.key

    @property
    def _delivered(self) -> Message[Any] | None:
        return self._message

    @property
    def _lineage(self) -> Lineage:
        if self._known_lineage is None:
            self._known_lineage = lineage_of(self._message) if self._delivered else Lineage()
        return self._known_lineage

    @property
    def _consumer(self) -> str:
        """The scope of an inbox's business keys."""
        return self._group

    @property
    def signal(self) -> AbortSignal:
        """Aborts with `lease_lost`, `timeout` or `shutdown`."""
        return self._staging.signal

    @property
    def cancelled(self) -> threading.Event:
        """Is set when `signal` aborts. A blocking handler can wait on it instead of sleeping."""
        return self._staging.signal.event

    def _open_outputs(self) -> Outputs:
        if self._staging.outputs is None:
            lineage, message = self._lineage, self._message
            suffix = hook_suffix(message) if self in dead_letter_steps else ""
            key = family_key = self._stable_key + suffix
            if lineage.family:
                kind = ":set" if len(lineage.path) > 1 else ""
                family_key = f"{self._group}:{lineage.family}{kind}{suffix}"
            self._staging.outputs = Outputs(
                key, family_key, message.queue, lineage, self._delivered
            )
        return self._staging.outputs

    def _identify_timer(self, fields: codec.JsonObject, payload: bytes) -> None:
        with self._outputs_mutex:
            fields["txn"] = self._open_outputs().add(
                fields, payload, True, lambda headers: fields.update(headers=headers)
            )

    def _stage_push(self, fields: codec.JsonObject, payload: bytes) -> None:
        def replace_headers(headers: dict[str, str]) -> None:
            pushes[index] = codec.encode_with(fields | {"headers": headers}, "payload", payload)

        with self._outputs_mutex:
            pushes = self._staging.effects.pushes
            index = len(pushes)
            if self._staging.identifies_outputs:
                outputs = self._open_outputs()
                fields["transactionId"] = outputs.add(fields, payload, False, replace_headers)
            if self._message.trace_id:
                fields["traceId"] = self._message.trace_id
            pushes.append(codec.encode_with(fields, "payload", payload))

    def _keep_digits(self, value: object, encoded: bytes) -> bytes:
        """If `value` is the message's own payload, its unchanged fractions keep their digits."""
        message = self._message
        if value is not message.raw["data"] or self._session.decimals:
            return encoded
        exact = message._exact_payloads().get((message.partition_id, message.offset))
        return encoded if exact is None else restore_fractions(codec.encode(exact), encoded)

    def _destination(
        self, queue: Queue[Any], partition: wire.Partition | None, headers: wire.Headers | None
    ) -> codec.JsonObject:
        if queue.options:
            self._staging.effects.queues.add(queue)
        if partition is None:
            partition = self._traits.output_partition(self._message)
        name = wire.to_name(partition, "a partition")
        fields: codec.JsonObject = {"queue": queue.name, "partition": name}
        if traced := self._session.tracing.inject(headers):
            fields["headers"] = traced
        return fields

    @overload
    def push(
        self,
        queue: Queue[T] | str,
        data: T,
        *,
        partition: wire.Partition | None = None,
        headers: wire.Headers | None = None,
        delay: None = None,
    ) -> None:
        ...

    @overload
    def push(
        self,
        queue: Queue[T] | str,
        data: T,
        *,
        partition: wire.Partition | None = None,
        headers: wire.Headers | None = None,
        delay: Duration,
    ) -> str:
        ...

    def push(
        self,
        queue: Queue[T] | str,
        data: T,
        *,
        partition: wire.Partition | None = None,
        headers: wire.Headers | None = None,
        delay: Duration | None = None,
    ) -> str | None:
        """Stages a message with the input's trace id, by default for the input's partition.

        With `delay` it stages a timer, which has no trace id, and returns the job's name.
        """
        self._staging.check_running()
        target = as_queue(queue)
        fields = self._destination(target, partition, headers)
        payload = self._keep_digits(data, target.encode(data, self._session.decimals))
        if delay is not None:
            fields["delayMs"] = to_millis(delay, "delay")
            self._identify_timer(fields, payload)
            name = wire.job_name(fields["partition"], fields["txn"], delayed=True)
            fields["timerKey"] = name
            codec.encode(fields)  # Rejects what cannot be sent here, where the handler can see it.
            self._staging.set_timer((target.name, name), TimerOp("schedule", fields, payload))
            self._staging.has_job_name = True
            return name
        self._stage_push(fields, payload)
        return None

    def schedule(
        self,
        queue: Queue[T] | str,
        key: str,
        data: T,
        *,
        delay: Duration | None = None,
        every: Duration | None = None,
        cron: str | None = None,
        time_zone: str | None = None,
        partition: wire.Partition | None = None,
        headers: wire.Headers | None = None,
    ) -> None:
        """Stages a timer. A one-time timer replaces its key; a recurring one keeps its next run."""
        if (delay, every, cron) == (None, None, None) or None not in (every, cron):
            raise ValueError("a timer needs delay, every or cron, and not both every and cron")
        target, key = as_queue(queue), wire.to_name(key, "a timer's key")
        timing: codec.JsonObject = {
            "delayMs": None if delay is None else to_millis(delay, "delay"),
            "every": None if every is None else to_millis(every, "every"),
            "cron": cron,
            "timeZone": time_zone,
        }
        fields = {**self._destination(target, partition, headers), "timerKey": key, **timing}
        codec.encode(fields)  # Rejects what cannot be sent here, where the handler can see it.
        op = "schedule" if every is None and cron is None else "ensure"
        fields = codec.present(fields)
        payload = self._keep_digits(data, target.encode(data, self._session.decimals))
        if op == "schedule" and self._staging.identifies_outputs:
            self._identify_timer(fields, payload)
        self._staging.set_timer((target.name, key), TimerOp(op, fields, payload))

    def cancel(self, queue: Queue[Any] | str, key: str) -> None:
        """Stages the removal of a timer."""
        name, key = as_queue(queue).name, wire.to_name(key, "a timer's key")
        self._staging.set_timer((name, key), TimerOp("cancel", {"queue": name, "timerKey": key}))

    def guard(self, lock: Lock[M]) -> None:
        """Commits only while the lock is held. Otherwise the step fails."""
        self._staging.check_running()
        self._staging.effects.guards.add(lock._current())

    @scope
    def outside(self) -> Iterator[None]:
        """Allows writes through the client in a block. They happen on every run of the handler."""
        token = handler_running.set(None)
        try:
            yield
        finally:
            handler_running.reset(token)


class StepContext(BaseStep[M], Generic[M, S]):
    """Stages what commits with the message's ack. Annotate it as `Step` or `AsyncStep`."""

    # The partition's state, if the worker has one. Assigning None deletes the row.
    state: S

    @operation
    async def once(self, key: str, *, ttl: Duration | None = None, forever: bool = False) -> bool:
        """Marks a business fact for this group.

        If the marker exists, this returns False and nothing staged commits. The message is acked
        unless the handler fails.
        """
        expiry = expiry_fields(ttl, forever=forever)
        if not (name := wire.to_name(key, "the key of once()")):
            raise ValueError("the key of once() must not be empty")
        marker = once_key(self._group, name)
        if marker not in self._staging.effects.writes:
            if await self._staging.read(marker) is not None:
                self._staging.duplicate = True
                return False
            self._staging.write(marker, Put(b"true", expiry))
        return True


Step: TypeAlias = StepContext[Blocking, S]
AsyncStep: TypeAlias = StepContext[Asyncio, S]
