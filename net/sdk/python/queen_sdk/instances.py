"""Checks that the models and dataclasses in a value come back from a schema as they were sent.

The rest of the value is the schema's input, which the schema is free to convert.
"""

import copy
import dataclasses
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

from . import codec
from .errors import PayloadError, is_invalid_payload
from .flat_records import LEAVES
from .model_dumps import fields_set, restored_fields
from .round_trip import find_ignored_change, has_mapped_instance, members, sent_members, sent_parts

_HASHABLE = frozenset({str, int, float, Decimal, UUID, date, datetime})


def _is_instance(value: Any) -> bool:
    cls = type(value)
    return hasattr(cls, "model_dump") or hasattr(cls, "__fields__") or dataclasses.is_dataclass(cls)


def _unordered(value: Any) -> Any:
    """A set's elements have no fixed order in JSON."""
    if isinstance(value, list):
        return sorted(map(_unordered, value), key=repr)
    if isinstance(value, dict):
        return {name: _unordered(value[name]) for name in sorted(value)}
    return value


def _find_changed_member(path: str, before: Any, after: Any) -> str | None:
    """Compares the JSON, so that a date may become text, and a field may be masked or excluded."""
    try:
        sent, received = (_unordered(codec.decode(codec.encode(each))) for each in (before, after))
    except PayloadError:
        return None  # The schema has made something of it that is not JSON.
    if not (isinstance(sent, dict) and isinstance(received, dict)):
        return None if sent == received else path
    return next((f"{path}[{k!r}]" for k in sent if sent[k] != received.get(k, sent[k])), None)


def _find_unread_field(path: str, before: Any, after: Any) -> str | None:
    if (given := fields_set(after)) is None:
        return None
    unread = {name: each for name, each in (members(after) or {}).items() if name not in given}
    sent = sent_members(before)
    return next((f"{path}[{k!r}]" for k in unread if sent.get(k, unread[k]) != unread[k]), None)


def _fingerprint(instance: Any) -> frozenset[Any]:
    """The simple values in an instance, at any depth. Equal instances have the same ones."""
    values = (each for part in sent_parts(instance) for each in sent_members(part).values())
    return frozenset(each for each in values if type(each) in _HASHABLE)


def _compare(expected: Any, parsed: Any, instances: list[Any], may_transform: bool) -> str | None:
    # The schema may have copied the instances, so they are found by equality.
    candidates: dict[frozenset[Any], list[Any]] = {}
    for instance in instances:
        candidates.setdefault(_fingerprint(instance), []).append(instance)
    pending, visited = [("the value", expected, parsed, False)], set()
    while pending:
        path, before, after, is_nested = pending.pop()
        if (
            id(before) in visited
            or not (parts := sent_members(before))
            and not _is_instance(before)
        ):
            continue
        visited.add(id(before))
        if before == after and not find_ignored_change(before, after):
            continue
        if is_sent := _is_instance(before) and (
            is_nested or before in candidates.get(_fingerprint(before), ())
        ):
            if not _is_instance(after):
                continue
            if not (isinstance(before, type(after)) or isinstance(after, type(before))):
                return f"{path} ({type(before).__name__}) would come back as {type(after).__name__}"
            if may_transform:
                changed = _find_unread_field(path, before, after)
            else:
                changed = None if is_nested else _find_changed_member(path, before, after)
            if changed:
                return f"{changed} would come back changed"
        restored = members(after) or {}
        for key in parts:
            if key in restored:
                pending.append(
                    (f"{path}[{key!r}]", parts[key], restored[key], is_nested or is_sent)
                )
    return None


def find_iterator(value: Any) -> str | None:
    """Describes an iterator in a value that has to be encoded more than once."""
    has_iterator = any(isinstance(part, Iterator) for part in sent_parts(value))
    return "an iterator in the value would come back empty; use a list" if has_iterator else None


def _looks_generated(default: Any) -> bool:
    return isinstance(default, str | int | float | UUID | date) and bool(default)


def has_unsent_default(parsed: Any) -> bool:
    """Whether a `default_factory` has put an id, number or time where a model's JSON omits it."""
    for model in sent_parts(parsed):
        if (given := fields_set(model)) is None:
            continue
        cls = model.__class__
        fields = getattr(cls, "model_fields" if hasattr(cls, "model_fields") else "__fields__", {})
        known = given | (restored_fields(cls) or set())
        for name, field in {**fields, **getattr(cls, "__private_attributes__", {})}.items():
            if name not in known and callable(field.default_factory):
                if _looks_generated(getattr(model, name, None)):
                    return True
    return False


def _comes_back_whole(value: Any, parsed: Any) -> bool:
    """Whether the schema has restored every part that can hold an instance, in its place."""
    with suppress(Exception):  # An array's `==` has no truth value.
        if type(value) is dict:
            value = {key: part for key, part in value.items() if type(part) not in LEAVES}
            restored = members(parsed) or {}
            parsed = {key: restored[key] for key in value if key in restored}
        return (value == parsed) is True and not find_ignored_change(value, parsed)
    return False


def find_changed_instance(
    value: Any, parsed: Any, parse: Callable[[Any], Any], may_transform: bool = False
) -> str | None:
    """Describes an instance in `value` that differs in `parsed`, the schema's result for its JSON.

    With `may_transform`, a field may change, as long as the schema has read it.
    """
    if not any(map(_is_instance, sent_parts(value))) or _comes_back_whole(value, parsed):
        return None
    if find_iterator(value):
        return None
    instances = [part for part in sent_parts(value) if _is_instance(part)]
    if _is_instance(value) and isinstance(value, type(parsed)):
        return _compare(value, parsed, instances, may_transform)
    # The schema's result for the value itself shows which instances it keeps, and where.
    try:
        if not has_mapped_instance(value):
            return _compare(parse(copy.deepcopy(value)), parsed, instances, may_transform)
    except PayloadError as error:
        if not is_invalid_payload(error):
            raise
    except Exception:
        pass  # The value cannot be copied.
    # Without that result, a difference may also mean that the schema has moved an instance.
    classes = set(map(type, sent_parts(parsed)))
    instances = [each for each in instances if type(each) in classes]
    change = _compare(value, parsed, instances, may_transform) if instances else None
    return change and f"unless you send plain JSON values, {change}"
