"""A worker's settings."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, Literal, TypeAlias, TypeVar, get_args

from .. import codec, wire
from ..durations import Duration, Instant, expiry_fields, to_millis
from ..errors import MAX_RETRY_DELAY_MS
from ..names import stored_spelling
from ..queues import Queue
from ..transport.retry import backoff_ms
from .events import WorkerEvent

S = TypeVar("S")

Retry: TypeAlias = Literal["limit", "forever"]

_MESSAGES_PER_PARTITION = 50
_MAX_MESSAGES_PER_POP = 1000
_MAX_PARTITIONS_PER_POP = 64


class State(Generic[S]):
    """Gives each partition a JSON value, stored in `ns` under the partition's name.

    `initial` is the value while no row exists. The lifetime restarts with each write.
    `migrate` converts a stored row of any age, also a current one, before the handler sees it.
    """

    def __init__(
        self,
        ns: str,
        initial: S,
        *,
        ttl: Duration | None = None,
        forever: bool = False,
        migrate: Callable[[Any], S] | None = None,
    ) -> None:
        if migrate is not None and not callable(migrate):
            raise TypeError("migrate must be a function")
        self.migrate = migrate
        self.ns = wire.check_namespace(ns)
        self.expiry = expiry_fields(ttl, forever=forever)
        self.initial = codec.encode(initial)
        if initial not in (codec.decode(self.initial), codec.decode(self.initial, decimals=True)):
            raise TypeError("initial state must consist of dicts, lists, strings and numbers")


@dataclass(frozen=True)
class Backoff:
    """The delay after a failure. It doubles from `initial` up to `max`."""

    initial: Duration = "1s"
    max: Duration = "5m"
    jitter: bool = True

    def __post_init__(self) -> None:
        initial_ms, max_ms = to_millis(self.initial, "initial"), to_millis(self.max, "max")
        if not initial_ms <= max_ms <= MAX_RETRY_DELAY_MS:
            raise ValueError("a backoff needs initial <= max <= 7d")

    def delay_ms(self, attempt: int, random: float) -> int:
        """The delay after the given attempt, counted from 1. `random` is between 0 and 1."""
        initial_ms, max_ms = to_millis(self.initial, "initial"), to_millis(self.max, "max")
        return backoff_ms(initial_ms, max_ms, attempt, random if self.jitter else 0)


@dataclass(frozen=True)
class WorkerOptions:
    """The validated arguments of `queen.worker`."""

    queue: Queue[Any]
    group: str
    state: State[Any] | None
    start: Instant | None
    concurrency: int
    batch: int | None
    lease_seconds: int
    timeout_seconds: float
    grace_seconds: float
    backoff: Backoff | None  # None: the queue's
    where: wire.Where | None
    on_event: Callable[[WorkerEvent], object] | None
    retry: Retry = "limit"
    on_dead_letter: Callable[..., object] | None = None
    once_field: str | None = None

    def __post_init__(self) -> None:
        if not (self.group and stored_spelling(self.group, "a consumer group")):
            raise ValueError("group must not be empty")
        if self.retry not in get_args(Retry):
            raise ValueError(f'retry must be "limit" or "forever", not {self.retry!r}')
        if self.once_field == "" or not isinstance(self.once_field, str | None):
            raise ValueError("once_field must be the name of a member of the payload")
        empty_batch = self.batch is not None and self.batch < 1
        if self.concurrency < 1 or empty_batch or self.timeout_seconds <= 0:
            raise ValueError("concurrency, batch and timeout must be greater than zero")

    def subscription(self) -> codec.JsonObject:
        """The pop parameters that define the consumer group."""
        start = "subscriptionFrom" if isinstance(self.start, datetime) else "subscriptionMode"
        return {
            "consumerGroup": self.group,
            start: self.start,
            "where": "none" if self.where is None else self.where,
            "conflation": False,
        }


def pop_sizes(batch: int | None, slots: int, unordered: bool) -> codec.JsonObject:
    """The size parameters of a pop for free slots. Without `batch`, each slot gets a full one."""
    partitions = min(slots, _MAX_PARTITIONS_PER_POP)
    if batch is None and not unordered:
        total = min(_MAX_MESSAGES_PER_POP, _MESSAGES_PER_PARTITION * partitions)
        return {"batch": total, "partitions": partitions, "perPartition": _MESSAGES_PER_PARTITION}
    return {"batch": batch or _MAX_PARTITIONS_PER_POP, "partitions": partitions}
