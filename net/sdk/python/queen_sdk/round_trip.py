"""Encodes application values, and refuses those that a reader would get back changed."""

import dataclasses
import re
import sys
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, date, datetime, time
from typing import Any
from uuid import UUID

from . import codec
from .errors import PayloadError
from .flat_records import LEAVES, flat_rows, record_members
from .model_dumps import excluded_fields, omit_unset_fields, restored_fields, unset_nulls

# What JSON makes of a key that is not a string, and Pydantic 2 of a secret. Most values have
# neither, and need no closer look.
_MAYBE_LOSSY = re.compile(rb'[{,]"(?:-?\d[\d.e+-]*|true|false|null)":|"\*{10}"')
_SCALARS = frozenset({str, int, float, bool, type(None)})
# Their multidicts are subclasses of dict, which the encoder takes without asking.
_MULTIDICT_MODULES = ("django.utils.datastructures", "werkzeug.datastructures")


def members(value: Any) -> Mapping[Any, Any] | None:
    """The parts of a container, a dataclass or a Pydantic model."""
    if type(value) in LEAVES:
        return None
    if type(value) is dict:
        return value
    if (fields := record_members(value)) is not None:
        return fields
    if isinstance(value, Mapping):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if hasattr(value, "model_dump") or hasattr(value, "__fields__"):
        extra = getattr(value, "__pydantic_extra__", None) or {}
        return {**getattr(value, "__dict__", {}), **extra}
    return None


def sent_members(value: Any) -> Mapping[Any, Any]:
    """The `members` that are encoded."""
    parts = members(value) or {}
    if type(value) is dict or type(value) is list or not parts:
        return parts
    excluded = excluded_fields(value.__class__)
    return {key: parts[key] for key in parts if key not in excluded} if excluded else parts


def _parts(
    value: Any, has_mask: bool, members_of: Callable[[Any], Mapping[Any, Any] | None]
) -> Iterator[Any]:
    """Yields each part once, because models may refer to each other. It omits scalars."""
    pending, visited = [value], {}
    while pending:
        if type(part := pending.pop()) in _SCALARS or id(part) in visited:
            continue
        visited[id(part)] = part  # The reference keeps the id from being reused.
        yield part
        pending.extend((members_of(part) or {}).values())
        # Only Pydantic encodes these, and they are searched only for a secret that it has masked.
        if has_mask and isinstance(part, set | frozenset | deque):
            pending.extend(part)


def sent_parts(value: Any) -> Iterator[Any]:
    """Yields the value and what it holds, except scalars, excluded fields and elements of sets."""
    return _parts(value, False, sent_members)


def has_mapped_instance(value: Any) -> bool:
    """Whether a value contains an instance of a SQLAlchemy model. It loads none of its fields."""
    return any(
        "_sa_instance_state" in getattr(part, "__dict__", ())
        for part in _parts(value, True, members)
    )


def _encode_whole(value: Any) -> bytes:
    if any(name in sys.modules for name in _MULTIDICT_MODULES):
        for part in sent_parts(value):
            if isinstance(part, dict) and type(part) is not dict:
                codec.refuse_repeated_keys(part)
    return codec.encode(value)


def encode_plain(value: Any) -> bytes:
    """Encodes a value for a reader without a schema. Dates, tuples and models follow JSON."""
    encoded = _encode_whole(value)
    has_mask = b"*" * 10 in encoded
    for part in _parts(value, has_mask, sent_members) if _MAYBE_LOSSY.search(encoded) else ():
        if has_mask and hasattr(part, "get_secret_value"):
            raise PayloadError(f"a {type(part).__name__} would be stored as asterisks")
        for key in part if isinstance(part, Mapping) else ():
            if not isinstance(key, str):
                raise PayloadError(f"the key {key!r} would come back as a string; use str(key)")
    return encoded


def _comparable(value: Any) -> Any:
    """In Python, a time in a repeated or skipped hour equals no time of another zone."""
    if isinstance(value, datetime) and value.utcoffset() is not None:
        return datetime, value - datetime.fromtimestamp(0, UTC)
    return frozenset(map(_comparable, value)) if isinstance(value, set | frozenset) else value


def find_change(
    sent: Any,
    received: Any,
    exempt: Callable[[Any], bool] = lambda value: False,
    path: str = "the value",
) -> str | None:
    """Describes a part of `sent` that `received` does not equal, without showing its content."""
    pending = [(path, sent, received)]
    while pending:
        path, before, after = pending.pop()
        if _comparable(before) == _comparable(after) or exempt(before):
            continue
        parts, received_parts = members(before), members(after)
        same_kind = all(isinstance(each, Mapping) for each in (before, after))
        if not same_kind and type(before) is not type(after):
            return f"{path} ({type(before).__name__}) would come back as {type(after).__name__}"
        by_key = {_comparable(key): part for key, part in (received_parts or {}).items()}
        if parts is None or received_parts is None or set(map(_comparable, parts)) != set(by_key):
            return f"{path} would come back changed"
        for key, part in parts.items():
            pending.append((f"{path}[{key!r}]", part, by_key[_comparable(key)]))
    return None


def _is_unequal(before: Any, after: Any) -> bool:
    """Some types compare by identity, or element by element as an array does. They tell nothing."""
    equality: object = type(before).__eq__
    return equality is not object.__eq__ and (before == after) is False


def _has_equal_rows(before: Any, after: Any) -> bool:
    """Whether a list of flat records has come back with the same class and fields."""
    if (rows := flat_rows(before)) is None or type(after) is not list:
        return False
    return set(map(type, after)) == {type(before[0])} and rows == flat_rows(after)


def find_ignored_change(sent: Any, received: Any) -> str | None:
    """Like `find_change` for two equal values. It compares the fields that `==` ignores."""
    pending: list[tuple[tuple[Any, ...], Any, Any]] = [((), sent, received)]
    visited = set()
    while pending:
        keys, before, after = pending.pop()
        if type(before) is list and _SCALARS.issuperset(map(type, before)):
            is_suspect = type(after) is not list or before != after
        elif id(before) in visited or _has_equal_rows(before, after):
            continue
        elif (parts := members(before)) is None:
            is_suspect = type(before) is not type(after) or _is_unequal(before, after)
        else:
            visited.add(id(before))
            restored, fields = members(after) or {}, restored_fields(before.__class__)
            is_suspect = type(before) is not type(after)
            is_suspect |= fields is None and parts.keys() != restored.keys()
            for key, part in parts.items():
                if key in restored and (fields is None or key in fields):
                    other = restored[key]
                    if type(part) not in LEAVES or type(other) is not type(part) or part != other:
                        pending.append(((*keys, key), part, other))
        if is_suspect:
            path = "the value" + "".join(f"[{key!r}]" for key in keys)
            if change := find_change(before, after, path=path):
                return change
    return None


def encode_state(value: Any, decimals: bool) -> bytes:
    """Encodes a value that a later step continues with. Dates and UUIDs become strings."""
    encoded = encode_plain(value)
    received = codec.decode(encoded, decimals)
    if change := find_change(value, received, lambda part: isinstance(part, date | time | UUID)):
        raise PayloadError(f"{change}; state must consist of dicts, lists, strings and numbers")
    return encoded


def encode_for_schema(value: Any, parse: Callable[[Any], Any], decimals: bool) -> tuple[bytes, Any]:
    """Returns a payload's JSON and the schema's result, which must equal a value of its class."""
    try:
        return _encode_checked(value, value, parse, decimals)
    except PayloadError as error:
        if not hasattr(value, "model_dump"):
            raise
        try:
            # This form keeps `Json` fields as text, but omits computed ones, which others may read.
            dumped = value.model_dump(mode="json", by_alias=True, round_trip=True)
        except ValueError:
            raise error
    return _encode_checked(value, dumped, parse, decimals)


def is_unconverted(encoded: bytes, parsed: Any, decimals: bool) -> bool:
    """Whether a schema has only checked a payload."""
    with suppress(Exception):  # An array's `==` has no truth value.
        return isinstance(parsed, dict | list) and parsed == codec.decode(encoded, decimals)
    return False


def without_unset_fields(
    value: Any, encoded: bytes, parse: Callable[[Any], Any], decimals: bool
) -> bytes:
    """Omits the nulls that the schema restores as unset, so that a partial update stays partial."""
    if b"null" not in encoded or not any(map(unset_nulls, _parts(value, True, sent_members))):
        return encoded
    dumped = codec.decode(encoded, decimals=True)
    if not omit_unset_fields(value, dumped):
        return encoded
    sparse = codec.encode(dumped)
    with suppress(PayloadError):  # The value's class may have other defaults than the schema.
        full, restored = (parse(codec.decode(each, decimals)) for each in (encoded, sparse))
        if not (find_change(full, restored) or find_ignored_change(full, restored)):
            return sparse
    return encoded


def _encode_checked(
    value: Any, dumped: Any, parse: Callable[[Any], Any], decimals: bool
) -> tuple[bytes, Any]:
    encoded = _encode_whole(dumped)
    parsed = parse(codec.decode(encoded, decimals))
    if type(parsed) is type(value) and not isinstance(value, dict | list | str | int | float):
        if change := find_change(value, parsed) or find_ignored_change(value, parsed):
            raise PayloadError(f"{change} from the queue's schema")
        return encoded, parsed
    if parsed == value:
        return encoded, parsed
    # The value is the schema's input, not its result.
    try:
        return encode_plain(value), parsed
    except PayloadError:
        if find_change(parse(value), parsed):
            raise
    return encoded, parsed
