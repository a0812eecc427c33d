"""A delivered message."""

from collections.abc import Callable
from datetime import datetime
from typing import Generic, TypeVar

from . import codec
from .long_fractions import refuse_long_fractions
from .queues import Queue

T = TypeVar("T")


class Message(Generic[T]):
    """A message as a pop delivered it. `raw` holds all of the broker's fields."""

    # In a worker, returns the payloads of the message's batch as they were delivered, by partition
    # and offset. A handler may have changed those in `raw`.
    _delivered_payloads: Callable[[], dict[tuple[str, int], object]]
    # The same with all digits of their fractions. It is empty if a float holds each of them.
    _exact_payloads: Callable[[], dict[tuple[str, int], object]] = dict

    def __init__(self, raw: codec.JsonObject, definition: Queue[T]) -> None:
        self.raw = raw
        self.id: str = raw["id"]
        self.transaction_id: str = raw["transactionId"]
        self.queue: str = raw["queue"]
        self.partition: str = raw["partition"]
        self.partition_id: str = raw["partitionId"]
        self.offset: int = raw["offset"]
        self.lease_id: str | None = raw["leaseId"]
        self.consumer_group: str = raw["consumerGroup"]
        self.delivery_attempt: int = raw["deliveryAttempt"]
        # How many retries `failed` acks have spent in this group.
        self.retry_count: int = raw["retryCount"]
        self.headers: dict[str, str] = dict(raw.get("headers") or ())
        self.trace_id: str | None = raw["traceId"]
        self.replay_of: codec.JsonObject | None = raw.get("replayOf")
        self._definition = definition
        self._parsed: tuple[T] | None = None
        self._acked_as: str | None = None
        # Whether its ack is in a transaction whose commit has neither returned nor raised.
        self._awaits_commit = False

    def __repr__(self) -> str:
        return f"<Message {self.queue!r}/{self.partition!r} offset {self.offset}>"

    @property
    def data(self) -> T:
        """The payload. Raises `PayloadError` if it fails the schema or would be rounded."""
        if self._parsed is None:
            payload = refuse_long_fractions(self.raw["data"], "the payload", code=None)
            self._parsed = (self._definition.parse(payload),)
        return self._parsed[0]

    @property
    def created_at(self) -> datetime:
        """When the message was pushed, on the broker's clock."""
        return datetime.fromisoformat(self.raw["createdAt"])
