"""Queue definitions: a name, a payload type and the queue's options."""

import dataclasses
import inspect
import math
import sys
from collections.abc import Callable, Mapping
from datetime import timedelta
from typing import Any, Generic, TypeVar, get_origin, is_typeddict

from . import codec, round_trip
from .durations import to_millis
from .errors import PayloadError, RetryAfter
from .generated_defaults import with_defaults
from .instances import find_changed_instance
from .names import text_of

T = TypeVar("T")

_OPTIONS = frozenset(
    """lease_time retry_limit retry_delay delivery_limit dead_letter_queue dlq_after_max_retries
    dedup_window_seconds delayed_processing window_buffer retention_enabled retention_seconds
    completed_retention_seconds max_wait_time_seconds encryption_enabled namespace task unordered
    idle_partition_seconds retry_backoff retry_delay_max retry_jitter max_stored_bytes""".split()
)
_OPTIONS_WITHOUT_EFFECT = {
    "priority": "give keys a priority in a FlowPolicy instead",
    "ttl": "use max_wait_time_seconds or retention_seconds instead",
    "max_size": "use max_stored_bytes instead",
    "max_queue_size": "use max_stored_bytes instead",
    "min_pop_wait_time": "use window_buffer instead",
    "retention_sink_hold": "remove it",
    "retention_sink_hold_max_seconds": "remove it",
}
_IN_MILLISECONDS = frozenset({"retry_delay", "retry_delay_max"})
_IN_SECONDS = {"lease_time", "delayed_processing", "window_buffer"} | {
    name for name in _OPTIONS if name.endswith("_seconds")
}

# Database drivers (PEP 249) and network clients define their own classes with these names.
_OUTAGE_NAMES = {
    "ConnectionError",
    "InterfaceError",
    "NetworkError",
    "OperationalError",
    "TimeoutError",
    "TransportError",
}

# Attributes of a named tuple's class and of an attrs class.
_RECORD_MARKERS = ("_field_defaults", "__attrs_attrs__")


def _is_outage(error: BaseException) -> bool:
    """Anything else is a rejection: validation libraries have no common exception class."""
    names = (each.__name__ for each in type(error).__mro__)
    return isinstance(error, OSError | RetryAfter) or not _OUTAGE_NAMES.isdisjoint(names)


def _collected_errors(error: Any) -> list[Any]:
    """What validators have raised. Pydantic and exception groups do not chain it."""
    if isinstance(error, BaseExceptionGroup):
        return list(error.exceptions)
    if isinstance(error, list):
        return error
    if not type(error).__module__.startswith("pydantic"):
        return []
    if hasattr(error, "error_count"):
        return [each.get("ctx", {}).get("error") for each in error.errors()]
    return [getattr(error, name, None) for name in ("raw_errors", "exc")]  # Pydantic 1


def _causes(error: BaseException, outer: BaseException | None) -> list[BaseException]:
    """The errors that have led to it, up to `outer`, which the caller was already handling."""
    found: dict[int, Any] = {}
    pending: list[Any] = [error]
    while pending:
        if (cause := pending.pop()) is None or cause is outer or id(cause) in found:
            continue
        found[id(cause)] = cause
        pending += _collected_errors(cause)
        if isinstance(cause, BaseException):
            pending.append(cause.__cause__ if cause.__suppress_context__ else cause.__context__)
    return [each for each in found.values() if isinstance(each, BaseException)]


def _in_broker_unit(name: str, value: Any) -> Any:
    """Converts a duration, rounding up. The broker validates every other value."""
    if isinstance(value, timedelta) or (isinstance(value, str) and value[-1:].isalpha()):
        if name in _IN_MILLISECONDS:
            return to_millis(value, name)
        if name in _IN_SECONDS:
            return math.ceil(to_millis(value, name) / 1000)
    return value


def camel_case(name: str) -> str:
    """Converts a keyword argument's name to the API's spelling: `from_` becomes `from`."""
    first, *rest = name.split("_")
    return first + "".join(word.capitalize() for word in rest)


def queue_options(options: Mapping[str, Any]) -> codec.JsonObject:
    """Converts queue options to the API's spelling, and rejects unknown ones."""
    if unknown := sorted(options.keys() - _OPTIONS):
        if advice := _OPTIONS_WITHOUT_EFFECT.get(unknown[0]):
            raise TypeError(f"the queue option {unknown[0]!r} has no effect; {advice}")
        raise TypeError(f"unknown queue option {unknown[0]!r}")
    return {camel_case(name): _in_broker_unit(name, value) for name, value in options.items()}


def _copy_decoded(value: Any) -> Any:
    """Copies the dicts and lists of a value, which may be nested too deeply for recursion."""
    root = [value]
    pending: list[Any] = [root]
    copies: dict[int, Any] = {}
    for holder in pending:
        for key, part in holder.items() if type(holder) is dict else enumerate(holder):
            if type(part) is dict or type(part) is list:
                if id(part) not in copies:
                    pending.append(copies.setdefault(id(part), part.copy()))
                holder[key] = copies[id(part)]
    return root[0]


def _validate_model(schema: Any, value: Any) -> Any:
    try:
        # A validator may change its input in place, and the second attempt needs the original.
        return schema.model_validate(_copy_decoded(value))
    except ValueError:
        pass
    # A strict model accepts text for a date or a UUID only from JSON, which rounds decimals.
    return schema.model_validate_json(codec.encode(value))


def _dataclass_parser(schema: Any) -> Callable[[Any], Any]:
    if computed := {field.name for field in dataclasses.fields(schema) if not field.init}:
        # A class that defines its own __init__ may accept such fields.
        parameters = inspect.signature(schema).parameters
        if all(each.kind is not each.VAR_KEYWORD for each in parameters.values()):
            computed -= parameters.keys()
            return lambda fields: schema(
                **{name: value for name, value in fields.items() if name not in computed}
            )
    return lambda fields: schema(**fields)


def _parser(schema: Any) -> Any:
    if hasattr(schema, "model_validate"):
        return lambda value: _validate_model(schema, value)
    if hasattr(schema, "parse_obj"):
        return schema.parse_obj
    if dataclasses.is_dataclass(schema):
        return _dataclass_parser(schema)
    if isinstance(schema, type) and any(hasattr(schema, name) for name in _RECORD_MARKERS):
        raise TypeError(
            f"the schema {schema.__name__} would get the whole payload as its first field; use a "
            f"dataclass, or a function such as lambda fields: {schema.__name__}(**fields)"
        )
    if inspect.iscoroutinefunction(schema):
        raise TypeError(f"the schema {schema!r} would never be awaited; remove its async")
    if get_origin(schema) in (list, dict, tuple, set, frozenset) or is_typeddict(schema):
        raise TypeError(
            f"the schema {schema!r} neither checks nor converts the members of a payload; use a "
            "function such as Pydantic's TypeAdapter(...).validate_python, or give no schema"
        )
    return schema


class Queue(Generic[T]):
    """Names a queue and types its payloads.

    `schema` is a Pydantic model, a dataclass, or a function that converts a JSON value or raises.
    It runs on push and on delivery. `options` are queue options in snake_case.
    """

    # A workflow's worker stores the generated defaults itself, in the run's journal.
    _is_workflow_value = False

    def __init__(
        self, name: str, *, schema: type[T] | Callable[[Any], T] | None = None, **options: Any
    ) -> None:
        self.name = text_of(name) if isinstance(name, str) else name
        self.options = queue_options(options) if options else {}
        self._schema = schema
        self._parse: Callable[[Any], T] | None = None if schema is None else _parser(schema)

    def __repr__(self) -> str:
        return f"Queue({self.name!r})"

    def parse(self, value: Any) -> T:
        """Converts a JSON value to the payload type, or raises `PayloadError`."""
        outer = sys.exception()
        try:
            parsed: T = value if self._parse is None else self._parse(value)
            return parsed
        except Exception as error:
            if any(map(_is_outage, [error, *_causes(error, outer)])):
                text = f"the schema of queue {self.name!r} failed: {error}"
                raise PayloadError(text, "schema_failed") from error
            raise PayloadError(f"invalid payload for queue {self.name!r}: {error}") from error

    def encode(self, data: T, decimals: bool = False) -> bytes:
        """Encodes a payload, and checks that a consumer will get it back unchanged."""
        if self._parse is None:
            return round_trip.encode_plain(data)
        encoded, parsed = round_trip.encode_for_schema(data, self.parse, decimals)
        is_schemas_input = type(parsed) is not type(data) or isinstance(data, dict | list)
        if is_schemas_input and (change := find_changed_instance(data, parsed, self.parse)):
            raise PayloadError(f"{change} from the queue's schema")
        if self._is_workflow_value:
            return encoded
        if is_schemas_input and not round_trip.is_unconverted(encoded, parsed, decimals):
            encoded = with_defaults(self, encoded, decimals)
        return round_trip.without_unset_fields(data, encoded, self.parse, decimals)


def as_queue(queue: Queue[T] | str) -> Queue[T]:
    """Accepts a plain name wherever a definition is expected."""
    return Queue(queue) if isinstance(queue, str) else queue
