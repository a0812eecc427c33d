"""Encodes and sends pushes."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Generic, Literal, TypeAlias, TypeVar

from .. import codec, wire
from ..errors import PushError
from ..ids import uuid7
from ..queues import Queue
from ..session import Session
from ..transport.transport import Request

T = TypeVar("T")


@dataclass(frozen=True)
class Item(Generic[T]):
    """A payload with the options of its push. `transaction_id` is the deduplication key."""

    data: T
    partition: wire.Partition | None = None
    transaction_id: str | None = None
    trace_id: str | None = None
    headers: wire.Headers | None = None


Items: TypeAlias = T | Item[T] | list[T] | list[Item[T]]


@dataclass(frozen=True)
class PushResult:
    """The outcome for one item. A buffered item has no message id or offset yet."""

    status: Literal["queued", "duplicate", "error", "buffered"]
    transaction_id: str
    message_id: str | None = None
    offset: int | None = None
    error: str | None = None


@dataclass(frozen=True)
class EncodedItem:
    """An item that is ready to send. Its id makes resending safe."""

    transaction_id: str
    body: bytes


def _as_item(value: Any) -> Item[Any]:
    if isinstance(value, Item):
        return value
    if isinstance(value, Mapping) and ("data" in value or "payload" in value):
        options = dict(value)
        data = options.pop("data" if "data" in options else "payload")
        if unknown := options.keys() - {"partition", "transaction_id", "trace_id", "headers"}:
            raise TypeError(
                f"unknown push option {unknown.pop()!r}; wrap a payload that has a 'data' or "
                "'payload' key in Item(...)"
            )
        return Item(data, **options)
    return Item(value)


def encode_items(
    session: Session, queue: Queue[Any], partition: str | None, items: Any
) -> list[EncodedItem]:
    """Validates and encodes one item or a list of them."""
    encoded = []
    for item in map(_as_item, items if isinstance(items, list) else [items]):
        transaction_id = item.transaction_id or uuid7()
        fields = {
            "queue": queue.name,
            "partition": partition if item.partition is None else str(item.partition),
            "transactionId": transaction_id,
            "traceId": item.trace_id,
            "headers": session.tracing.inject(item.headers),
        }
        payload = queue.encode(item.data, session.decimals)
        body = codec.encode_with(codec.present(fields), "payload", payload)
        encoded.append(EncodedItem(transaction_id, body))
    return encoded


async def send_items(session: Session, affinity: str, items: list[EncodedItem]) -> list[PushResult]:
    """Pushes items, and raises `PushError` if the broker rejects any."""
    body = b'{"items":%b}' % codec.array(item.body for item in items)
    rows = await session.request(Request("POST", wire.path("push"), body, affinity=affinity))
    results = [
        PushResult(
            row["status"],
            item.transaction_id,
            row.get("message_id"),
            row.get("offset"),
            row.get("error"),
        )
        for item, row in zip(items, rows)
    ]
    if errors := [result.error for result in results if result.status == "error"]:
        raise PushError(f"{len(errors)} of {len(results)} items rejected: {errors[0]}", results)
    return results
