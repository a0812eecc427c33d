"""Encodes and sends pushes."""

import functools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Generic, Literal, TypeAlias, TypeVar

from .. import codec, wire
from ..durations import Duration, to_millis
from ..errors import PushError, QueenError
from ..ids import uuid7
from ..queues import Queue
from ..runtime.batcher import Batcher, Pacing
from ..session import Session, keyed_write
from ..transport.retry import RetryPolicy, is_queue_full, is_refused
from ..transport.transport import Request

T = TypeVar("T")

_ITEM_OPTIONS = {"partition", "transaction_id", "trace_id", "headers", "delay"}
_MAX_MERGED_ITEMS = 1000
_MAX_MERGED_BYTES = 1 << 20
_PACING = Pacing(in_flight=2, patience_seconds=0.1)


@dataclass(frozen=True)
class Item(Generic[T]):
    """A payload with the options of its push. `transaction_id` is the deduplication key.

    With `delay` it is a timer until then, and takes no `trace_id` and no "/" in its id.
    """

    data: T
    partition: wire.Partition | None = None
    transaction_id: str | None = None
    trace_id: str | None = None
    headers: wire.Headers | None = None
    delay: Duration | None = None


Items: TypeAlias = T | Item[T] | list[T] | list[Item[T]]
PushStatus: TypeAlias = Literal["queued", "duplicate", "error", "buffered"]


@dataclass(frozen=True)
class PushResult:
    """The outcome for one item. A buffered item has no message id or offset yet."""

    status: PushStatus
    transaction_id: str
    message_id: str | None = None
    offset: int | None = None
    error: str | None = None
    # The argument of `job()`, if the queue is unordered.
    job_name: str = field(default="", compare=False)


@dataclass(frozen=True)
class EncodedItem:
    """An item that is ready to send. Its id makes resending safe."""

    transaction_id: str
    body: bytes
    job_name: str = ""
    # The body is a timer operation.
    delayed: bool = False

    def result(
        self,
        status: PushStatus,
        message_id: str | None = None,
        offset: int | None = None,
        error: str | None = None,
    ) -> PushResult:
        """An outcome for this item."""
        return PushResult(status, self.transaction_id, message_id, offset, error, self.job_name)


def _has_item_fields(value: Any) -> bool:
    return isinstance(value, Mapping) and ("data" in value or "payload" in value)


def _as_items(given: Any) -> list[Item[Any]]:
    """Refuses a dict that could be either a payload or the fields of an item."""
    values = given if isinstance(given, list) else [given]
    if any(map(_has_item_fields, values)):
        if values is not given or not all(
            isinstance(each, Item) or _has_item_fields(each) for each in values
        ):
            raise TypeError(
                "a dict with the key 'data' or 'payload' could be a payload or an item; write "
                "Item(value) to push all of it, or Item(data, partition=...) to give options"
            )
    return [_as_item(each) for each in values]


def _as_item(value: Any) -> Item[Any]:
    if isinstance(value, Item):
        return value
    if _has_item_fields(value):
        options = dict(value)
        data = options.pop("data" if "data" in options else "payload")
        if unknown := options.keys() - _ITEM_OPTIONS:
            raise TypeError(
                f"unknown push option {unknown.pop()!r}; wrap a payload that has a 'data' or "
                "'payload' key in Item(...)"
            )
        return Item(data, **options)
    if isinstance(value, list | tuple) and any(isinstance(each, Item) for each in value):
        raise TypeError(
            f"a {type(value).__name__} of Items would become one payload; pass push() a flat list"
        )
    return Item(value)


def _as_timer(fields: codec.JsonObject, name: str, delay: Duration) -> codec.JsonObject:
    """Uses `ensure`, so that a repeat does not postpone the job."""
    if fields["traceId"]:
        raise ValueError("a delayed push takes no trace_id; put it in a header")
    # Otherwise "a" with "b/c" would replace the timer of "a/b" with "c".
    if "/" in str(fields["transactionId"]):
        raise ValueError('the transaction_id of a delayed push must not contain "/"')
    timer = {**fields, "op": "ensure", "timerKey": name, "delayMs": to_millis(delay, "delay")}
    timer["txn"] = timer.pop("transactionId")
    return codec.present(timer)


def encode_items(
    session: Session, queue: Queue[Any], partition: str | None, items: Any
) -> list[EncodedItem]:
    """Validates and encodes one item or a list of them."""
    encoded = []
    for item in _as_items(items):
        given = item.transaction_id
        transaction_id = uuid7() if given is None or given == "" else given
        fields: codec.JsonObject = {
            "queue": queue.name,
            "partition": partition
            if item.partition is None
            else wire.to_name(item.partition, "a partition"),
            "transactionId": transaction_id,
            "traceId": item.trace_id,
            "headers": session.tracing.inject(item.headers),
        }
        payload = queue.encode(item.data, session.decimals)
        name = wire.job_name(fields["partition"], transaction_id, delayed=item.delay is not None)
        if item.delay is None:
            body = codec.encode_with(codec.present(fields), "payload", payload)
        else:
            body = wire.timer(_as_timer(fields, name, item.delay), payload)
        encoded.append(EncodedItem(transaction_id, body, name, item.delay is not None))
    return encoded


def push_request(queue: Queue[Any], items: Sequence[EncodedItem]) -> Request:
    """A push that stores its items once, even on a queue without deduplication."""
    body = b'{"items":%b}' % codec.array(item.body for item in items)
    return keyed_write(wire.path("push"), body, queue.name, b'"status"' if items else b"", [queue])


async def send_push(
    session: Session,
    request: Request,
    items: Sequence[EncodedItem],
    policy: RetryPolicy | None = None,
) -> list[PushResult]:
    """Sends a `push_request`, and returns one result per item.

    With a policy, the caller must allow for attempts in doubt when the request is rejected.
    """
    rows = await (session.request(request, policy) if policy else session.send_to_verdict(request))
    return [
        item.result(row["status"], row.get("message_id"), row.get("offset"), row.get("error"))
        for item, row in zip(items, rows, strict=True)
    ]


def count_mergeable(calls: Sequence[Sequence[EncodedItem]]) -> int:
    """How many of the first calls can share a request without a change in their results."""
    ids: set[str] = set()
    items = size_bytes = 0
    for count, call in enumerate(calls):
        own_ids = {item.transaction_id for item in call}
        items += len(call)
        size_bytes += sum(len(item.body) for item in call)
        if items > _MAX_MERGED_ITEMS or size_bytes > _MAX_MERGED_BYTES or ids & own_ids:
            return max(count, 1)
        ids |= own_ids
    return len(calls)


_Push = tuple[Queue[Any], Sequence[EncodedItem]]


def _count_mergeable_pushes(pushes: Sequence[_Push]) -> int:
    return count_mergeable([items for _, items in pushes])


async def _send_merged(session: Session, pushes: Sequence[_Push]) -> list[list[PushResult] | None]:
    """Returns each call's results, or None if it must be sent alone to learn its own verdict."""
    queue = next((queue for queue, _ in pushes if queue.options), pushes[0][0])
    calls = [call for _, call in pushes]
    items = [item for call in calls for item in call]
    request, policy = push_request(queue, items), session.transport.policy
    if len(calls) == 1:
        return [await send_push(session, request, items)]
    request.attempts.expires = True
    try:
        results = await send_push(session, request, items, replace(policy, waits_for_room=False))
    except QueenError as error:
        if not (is_queue_full(error) or is_refused(error, 400, 403, 413)):
            request.attempts.check_error(error)
            raise
        if not request.attempts.in_doubt:
            return [None] * len(calls)
        results = await send_push(session, request, items)
    request.attempts.check_response(201, results)
    remaining = iter(results)
    return [[next(remaining) for _ in call] for call in calls]


async def send_items(
    session: Session, queue: Queue[Any], items: list[EncodedItem]
) -> list[PushResult]:
    """Pushes items, together with concurrent calls. Raises `PushError` if any is rejected."""
    results: list[PushResult] | None = None
    if items and session.transport.tokens.shared:
        # The end of one event loop must not interrupt the pushes of another.
        key = queue.name, session.runtime.current_loop()
        if (batcher := session.push_batchers.get(key)) is None:
            send = functools.partial(_send_merged, session)
            batcher = Batcher(session.runtime, _PACING, _count_mergeable_pushes, send)
            session.push_batchers[key] = batcher
        results = await batcher.submit((queue, items))
    if results is None:
        request = push_request(queue, items)
        results = await send_push(session, request, items)
    return raise_if_rejected(results)


def raise_if_rejected(results: list[PushResult]) -> list[PushResult]:
    """Returns the results, or raises `PushError` if one is an error."""
    if errors := [result.error for result in results if result.status == "error"]:
        raise PushError(f"{len(errors)} of {len(results)} items rejected: {errors[0]}", results)
    return results
