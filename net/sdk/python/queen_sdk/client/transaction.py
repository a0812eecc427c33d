"""`queen.transaction()`: acks, pushes, KV writes and timers that commit together."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Generic, NoReturn, TypeVar, overload

from .. import codec, wire
from ..codec import JsonObject
from ..durations import Duration, Instant, expiry_fields
from ..errors import HttpError, TransactionError
from ..message import Message
from ..queues import Queue, as_queue
from ..round_trip import encode_plain
from ..runtime.base import M, operation
from ..session import Session, SessionBound, keyed_write, reject_inside_handler
from ..transport.retry import is_queue_full
from .acks import AckItem, Status, build_acks
from .kv import Key, Number, kv_op, to_key
from .locks import Lock
from .permit import Permit
from .push import Items, encode_items
from .timers import TimerFields

T = TypeVar("T")


@dataclass(frozen=True)
class CommitResult:
    """A commit, or the rollback after a lost `once`. `raw` is the whole response."""

    success: bool
    results: list[JsonObject]
    reason: str | None
    kv_reason: str | None
    failed_index: int | None
    raw: JsonObject

    def __bool__(self) -> bool:
        return self.success


class Transaction(SessionBound[M]):
    """A mutable builder. Each addition returns the transaction."""

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self.kv = TransactionKv(self)
        self._acks: list[tuple[Message[Any], JsonObject]] = []
        self._operations: list[bytes] = []
        self._results_before_kv = 0
        self._kv: list[bytes | Permit] = []
        # The positions in `_kv` of the `putIfAbsent` operations, which is what `once` sends.
        self._markers: set[int] = set()
        self._timers: list[bytes] = []
        self._queues: list[Queue[Any]] = []
        self._strict = False

    def strict(self) -> "Transaction[M]":
        """Makes an ack without effect roll back even a transaction that has only acks."""
        self._strict = True
        return self

    def ack(
        self,
        messages: Message[Any] | Sequence[AckItem],
        status: Status = "completed",
        *,
        group: str | None = None,
        error: str | None = None,
        through: bool = False,
    ) -> "Transaction[M]":
        """Adds acks. Their leases fence the whole transaction.

        With `through`, an ack also completes the earlier messages of its partition.
        """
        acks = build_acks(messages, status, group, error, through)
        self._acks += acks
        for message, _ in acks:
            message._awaits_commit = True
        self._operations += [codec.encode({"type": "ack", **fields}) for _, fields in acks]
        self._results_before_kv += len(acks)
        return self

    @overload
    def queue(self, queue: Queue[T]) -> "TransactionQueue[M, T]":
        ...

    @overload
    def queue(self, queue: str) -> "TransactionQueue[M, Any]":
        ...

    def queue(self, queue: Queue[T] | str) -> "TransactionQueue[M, T]":
        """Begins a push."""
        return TransactionQueue(self, as_queue(queue))

    @overload
    def timer(self, queue: Queue[T]) -> "TransactionTimer[M, T]":
        ...

    @overload
    def timer(self, queue: str) -> "TransactionTimer[M, Any]":
        ...

    def timer(self, queue: Queue[T] | str) -> "TransactionTimer[M, T]":
        """Begins a timer operation."""
        return TransactionTimer(self, as_queue(queue))

    def once(
        self,
        ns: str,
        key: Key,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        value: Any = True,
    ) -> "Transaction[M]":
        """Adds a marker. If it exists, nothing commits, and `commit` returns a false result."""
        return self.kv.put_if_absent(
            ns,
            key,
            value,
            ttl=ttl,
            ttl_seconds=ttl_seconds,
            until=until,
            forever=forever,
            required=True,
        )

    def guard(self, lock: Lock[M]) -> "Transaction[M]":
        """Commits only while the lock is held."""
        self._kv.append(lock._current())
        return self

    @operation
    async def commit(self) -> CommitResult:
        """Commits. Every rollback except a lost `once` raises `TransactionError`."""
        try:
            return await self._commit()
        finally:
            for message, _ in self._acks:
                message._awaits_commit = False

    async def _commit(self) -> CommitResult:
        if not (self._operations or self._kv or self._timers):
            raise ValueError("the transaction is empty")
        reject_inside_handler()
        for queue in self._queues:
            await self._session.ensure_queue(queue)
        while True:
            kv = [op.grant["guard"] if isinstance(op, Permit) else op for op in self._kv]
            result = await self._send([x if isinstance(x, bytes) else codec.encode(x) for x in kv])
            if result["success"]:
                for message, fields in self._acks:
                    message._acked_as = fields["status"]
                break
            if result["reason"] != "kv_precondition":
                error = TransactionError(result)
                error._acked_ids = tuple(message.id for message, _ in self._acks)
                raise error
            index = result["failedIndex"] - self._results_before_kv
            if index in self._markers and result["kvReason"] == "exists":
                break
            failed = self._kv[index]
            if not (isinstance(failed, Permit) and await failed.superseded(kv[index])):
                raise TransactionError(result)
        return CommitResult(
            result["success"],
            result["results"],
            result.get("reason"),
            result.get("kvReason"),
            result.get("failedIndex"),
            result,
        )

    async def _try_commit(self) -> bool:
        """Like `commit`, but returns False if any condition has failed."""
        try:
            return bool(await self._commit())
        except TransactionError as error:
            if error.reason != "kv_precondition":
                raise
            return False

    async def _send(self, kv: list[bytes]) -> Any:
        leases = [message.lease_id for message, _ in self._acks if message.lease_id]
        body = wire.transaction(self._operations, kv, self._timers, leases, self._strict)
        request = keyed_write(
            wire.path("transaction"), body, expects=b'"success"', queues=self._queues
        )
        try:
            return await self._session.send_to_verdict(request)
        except HttpError as error:
            if error.reason and (error.status in (400, 413) or is_queue_full(error)):
                raise TransactionError(error.result) from error
            raise


class TransactionQueue(Generic[M, T]):
    """The destination of a push in a transaction."""

    def __init__(self, transaction: Transaction[M], queue: Queue[T]) -> None:
        self._transaction = transaction
        self._queue = queue
        self._partition: str | None = None

    def partition(self, name: wire.Partition) -> "TransactionQueue[M, T]":
        """Selects the partition."""
        self._partition = wire.to_name(name, "a partition")
        return self

    def push(self, items: Items[T]) -> Transaction[M]:
        """Adds one item or a list."""
        transaction = self._transaction
        if encoded := encode_items(transaction._session, self._queue, self._partition, items):
            if bodies := [item.body for item in encoded if not item.delayed]:
                transaction._operations.append(b'{"type":"push","items":%b}' % codec.array(bodies))
                transaction._results_before_kv += len(bodies)
            transaction._timers += [item.body for item in encoded if item.delayed]
            transaction._queues.append(self._queue)
        return transaction


class TransactionTimer(TimerFields[T], Generic[M, T]):
    """A timer operation in a transaction."""

    def __init__(self, transaction: Transaction[M], queue: Queue[T]) -> None:
        super().__init__(transaction._session, queue)
        self._transaction = transaction

    def payload(self, data: T) -> "TransactionTimer[M, T]":
        """Sets the message's payload."""
        self._set_payload(data)
        return self

    def schedule(self) -> Transaction[M]:
        """Adds the timer."""
        self._transaction._timers.append(self._schedule_op())
        self._transaction._queues.append(self._queue)
        return self._transaction

    def cancel(self) -> Transaction[M]:
        """Adds the timer's removal."""
        self._transaction._timers.append(self._cancel_op())
        return self._transaction


class TransactionKv(Generic[M]):
    """KV operations in a transaction.

    A failed `expect`, `check` or bound rolls it back, unless the call has `required=False`.
    A lost `put_if_absent` rolls it back only with `required=True`.
    """

    def __init__(self, transaction: Transaction[M]) -> None:
        self._transaction = transaction

    def _add(self, op: JsonObject) -> Transaction[M]:
        self._transaction._kv.append(encode_plain(op))
        return self._transaction

    def get(self, ns: str, key: Key) -> Transaction[M]:
        """Reads a key after the transaction has applied."""
        return self._add(kv_op("get", ns, key))

    def get_many(self, ns: str, keys: Sequence[Key]) -> Transaction[M]:
        """Reads several keys after the transaction has applied."""
        return self._add({"op": "getMany", "ns": ns, "keys": list(map(to_key, keys))})

    def get_prefix(self, ns: str, prefix: str) -> NoReturn:
        """Always raises, because a transaction cannot scan."""
        raise ValueError("get_prefix is not allowed in a transaction; use queen.kv.get_prefix")

    def put(
        self,
        ns: str,
        key: Key,
        value: Any,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        expect: int | None = None,
        required: bool | None = None,
    ) -> Transaction[M]:
        """Writes a key."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        op = kv_op("put", ns, key, required, expect=expect, **expiry)
        return self._add({**op, "value": value})

    def put_if_absent(
        self,
        ns: str,
        key: Key,
        value: Any,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        required: bool | None = None,
    ) -> Transaction[M]:
        """Writes a key unless it exists."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        op = kv_op("putIfAbsent", ns, key, required, **expiry)
        transaction = self._add({**op, "value": value})
        transaction._markers.add(len(transaction._kv) - 1)
        return transaction

    def delete(
        self, ns: str, key: Key, *, expect: int | None = None, required: bool | None = None
    ) -> Transaction[M]:
        """Removes a key."""
        return self._add(kv_op("delete", ns, key, required, expect=expect))

    def incr(
        self,
        ns: str,
        key: Key,
        delta: Number = 1,
        *,
        ttl: Duration | None = None,
        ttl_seconds: int | None = None,
        until: Instant | None = None,
        forever: bool = False,
        min: Number | None = None,
        max: Number | None = None,
        required: bool | None = None,
    ) -> Transaction[M]:
        """Adds to a counter."""
        expiry = expiry_fields(ttl, ttl_seconds, until, forever)
        return self._add(kv_op("incr", ns, key, required, delta=delta, min=min, max=max, **expiry))

    def check(
        self, ns: str, key: Key, *, expect: int, required: bool | None = None
    ) -> Transaction[M]:
        """Tests whether a key is at a version (0: absent)."""
        return self._add(kv_op("check", ns, key, required, expect=expect))
