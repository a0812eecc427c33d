"""Queue definitions: a name, a payload type and the options that a worker applies."""

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any, Generic, TypeVar

from . import codec
from .errors import PayloadError

T = TypeVar("T")

_OPTIONS = frozenset(
    """lease_time retry_limit retry_delay delivery_limit dead_letter_queue dlq_after_max_retries
    dedup_window_seconds delayed_processing window_buffer retention_enabled retention_seconds
    completed_retention_seconds max_wait_time_seconds encryption_enabled namespace task priority
    ttl max_size max_queue_size min_pop_wait_time retention_sink_hold
    retention_sink_hold_max_seconds unordered idle_partition_seconds retry_backoff retry_delay_max
    retry_jitter max_stored_bytes""".split()
)


def camel_case(name: str) -> str:
    """Converts a keyword argument's name to the API's spelling: `from_` becomes `from`."""
    first, *rest = name.split("_")
    return first + "".join(word.capitalize() for word in rest)


def queue_options(options: Mapping[str, Any]) -> codec.JsonObject:
    """Converts queue options to the API's spelling, and rejects unknown ones."""
    if unknown := sorted(options.keys() - _OPTIONS):
        raise TypeError(f"unknown queue option {unknown[0]!r}")
    return {camel_case(name): value for name, value in options.items()}


def _parser(schema: Any) -> Any:
    for method in ("model_validate", "parse_obj"):
        if hasattr(schema, method):
            return getattr(schema, method)
    if dataclasses.is_dataclass(schema):
        return lambda fields: schema(**fields)
    return schema


class Queue(Generic[T]):
    """Names a queue and types its payloads.

    `schema` is a Pydantic model, a dataclass, or a function that converts a JSON value or raises.
    It runs on push and on delivery. `options` are queue options in snake_case.
    """

    def __init__(
        self, name: str, *, schema: type[T] | Callable[[Any], T] | None = None, **options: Any
    ) -> None:
        self.name = name
        self.options = queue_options(options)
        self._parse: Callable[[Any], T] | None = _parser(schema)

    def __repr__(self) -> str:
        return f"Queue({self.name!r})"

    def parse(self, value: Any) -> T:
        """Converts a JSON value to the payload type, or raises `PayloadError`."""
        try:
            parsed: T = value if self._parse is None else self._parse(value)
            return parsed
        except Exception as error:
            raise PayloadError(f"invalid payload for queue {self.name!r}: {error}") from error

    def encode(self, data: T, decimals: bool = False) -> bytes:
        """Encodes a payload, and checks that a consumer will be able to parse it."""
        encoded = codec.encode(data)
        if self._parse is not None:
            self.parse(codec.decode(encoded, decimals))
        return encoded


def as_queue(queue: Queue[T] | str) -> Queue[T]:
    """Accepts a plain name wherever a definition is expected."""
    return Queue(queue) if isinstance(queue, str) else queue
