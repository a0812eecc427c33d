"""Finds the defaults that a queue's schema generates, by parsing a payload more than once."""

import copy
from collections.abc import Callable
from typing import Any

from . import codec
from .errors import PayloadError, is_invalid_payload
from .round_trip import members


def _has_added_members(value: Any, output: Any) -> bool:
    if not isinstance(value, dict | list) or not (parts := members(output)):
        return False
    given = members(value) or {}
    return any(key not in given or _has_added_members(given[key], parts[key]) for key in parts)


def _as_json(output: Any) -> Any:
    return codec.decode(codec.encode(output), decimals=True)


def _add_varying(value: Any, first: Any, second: Any) -> bool:
    """Adds the members that `value` lacks and on which two outputs differ. False if it has none."""
    if first == second or not type(value) is type(first) is type(second):
        return False
    given, others, has_added = members(value) or {}, members(second) or {}, False
    for key, member in (members(first) or {}).items():
        if key in given:
            has_added |= _add_varying(given[key], member, others.get(key))
        elif isinstance(value, dict) and member != others.get(key):
            value[key], has_added = member, True
    return has_added


def _keeps(value: Any, pinned: Any, first: Any, result: Any, later: Any) -> bool:
    """Whether `result`, the output for `pinned`, has the added members and all stable ones."""
    if first == result:
        return True
    if first == later or (value is None and pinned is not None):
        return False
    given, added, *outputs = (members(each) or {} for each in (value, pinned, first, result, later))
    return all(
        _keeps(given.get(key), added.get(key), *(each.get(key) for each in outputs))
        for key in {*outputs[0], *outputs[1]}
    )


def with_generated_defaults(
    encoded: bytes, output: Any, parse: Callable[[Any], Any], decimals: bool
) -> bytes:
    """Adds them to a payload for which the schema has given `output`, if it accepts them as input.

    Constants stay absent, because a model knows which of its fields were set.
    """

    def parse_again(text: bytes) -> Any:
        return parse(codec.decode(text, decimals))

    if not _has_added_members(codec.decode(encoded), output):
        return encoded
    try:
        if (second := parse_again(encoded)) == output:
            return encoded
        value, pinned = (codec.decode(encoded, decimals=True) for _ in range(2))
        if not _add_varying(pinned, first := _as_json(output), _as_json(second)):
            return encoded
        completed = codec.encode(pinned)
        result, later = (_as_json(parse_again(each)) for each in (completed, encoded))
    except PayloadError as error:
        if not is_invalid_payload(error):
            raise
        return encoded
    return completed if _keeps(value, pinned, first, result, later) else encoded


def has_generated_defaults(value: Any, output: Any, parse: Callable[[Any], Any]) -> bool:
    """Whether the schema, which has given `output` for a decoded payload, now adds other values."""
    if not _has_added_members(value, output):
        return False
    try:
        return _add_varying(
            _as_json(value), _as_json(output), _as_json(parse(copy.deepcopy(value)))
        )
    except PayloadError:
        return False  # The check only serves a warning.
