"""Validates the messages in a run's partition, to which any client can push."""

from collections.abc import Callable
from typing import Any, TypeAlias

from ..codec import JsonObject, encode
from ..errors import NonRetryable, PayloadError
from .formats import MAX_ERROR_BYTES, MAX_ID_BYTES, MAX_NAME_BYTES, MAX_VALUE_BYTES, is_too_deep
from .formats import is_signal_name, is_text, is_workflow_name
from .journal import MAX_ENTRIES

_Check: TypeAlias = Callable[[Any], bool]


def _is_count(value: object, limit: int = (1 << 53) - 1) -> bool:
    return type(value) is int and 0 <= value <= limit


def _is_reply_key(value: object) -> bool:
    """The caller's key, after the run's generation."""
    return is_text(value, MAX_ID_BYTES + 20)


def _fits(value: object, max_bytes: int = MAX_VALUE_BYTES) -> bool:
    try:
        encoded = encode(value)
        return len(encoded) <= max_bytes and not is_too_deep(encoded)
    except PayloadError:  # A number such as 1e999 has no exact form in Python.
        return False


def _optional(check: _Check) -> _Check:
    return lambda value: value is None or check(value)


def _object(**checks: _Check) -> _Check:
    return lambda value: (
        isinstance(value, dict)
        and _fits(value, 16 * MAX_ERROR_BYTES)
        and all(check(value.get(name)) for name, check in checks.items())
    )


_is_parent = _object(
    workflow=is_workflow_name,
    id=is_text,
    uid=is_text,
    op=is_text,
    origin=_optional(is_text),
    trail=_optional(lambda text: isinstance(text, str)),
    traceparent=_optional(is_text),
)
_is_error = _object(code=is_text, message=lambda text: isinstance(text, str))

_FIELDS: dict[str, dict[str, _Check]] = {
    "start": {
        "parent": _optional(_is_parent),
        "at": _optional(_is_count),
        "checkedAt": _optional(_is_count),
        "deadline": _optional(lambda time_ms: type(time_ms) is int),
    },
    "schedule": {"name": lambda name: is_text(name, MAX_NAME_BYTES)},
    "signal": {"name": is_signal_name, "value": _fits, "replyTo": _optional(_is_reply_key)},
    "cancel": {},
    "terminate": {},
    "continue": {"uid": is_text},
    "retry": {"uid": is_text, "op": _optional(is_text), "task": _optional(is_text)},
    "timer": {"uid": is_text, "op": is_text, "remainingMs": _optional(_is_count)},
    "result": {
        "uid": is_text,
        "op": is_text,
        "value": _fits,
        "error": _optional(_is_error),
        "task": _optional(is_text),
        **dict.fromkeys(("failures", "delayMs", "ms"), _optional(_is_count)),
    },
    "purge": {
        "uid": is_text,
        "pages": lambda pages: _is_count(pages, MAX_ENTRIES),
        "values": _optional(is_text),
        "remainingMs": _optional(_is_count),
    },
}


def parse_message(payload: object) -> JsonObject:
    """Raises `NonRetryable`, which dead-letters the message, for any other payload."""
    if not isinstance(payload, dict) or (kind := str(payload.get("type"))) not in _FIELDS:
        raise NonRetryable(
            'not a workflow message: "type" must be start, signal, cancel or terminate'
        )
    for name, check in _FIELDS[kind].items():
        if not check(payload.get(name)):
            raise NonRetryable(f'"{name}" of this {kind} message is missing, invalid or too large')
    return payload
