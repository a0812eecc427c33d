"""Stores the defaults that a schema generates, such as an id, so that no two reads differ."""

import copy
import dataclasses
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Literal, Protocol, TypeAlias, get_origin

from . import codec
from .errors import PayloadError
from .instances import has_unsent_default
from .model_dumps import EMPTY_FACTORIES, fields_set

Path: TypeAlias = tuple[str | int, ...]
Obstacle: TypeAlias = Literal["uninspected", "unstable"]

# Each costs two parses.
_MAX_DEFAULT_NAMES = 50
ABSENT = object()
_MASKED_SECRET = "*" * 10


class Schema(Protocol):
    """A `Queue`."""

    name: str
    _parse: Callable[[Any], Any] | None

    def parse(self, value: Any) -> Any:
        ...


def json_members(value: Any) -> dict[Any, Any]:
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}


def member_at(value: Any, path: Path) -> Any:
    try:
        for name in path:
            value = value[name]
    except (LookupError, TypeError):
        return ABSENT
    return value


def _leaves(value: Any, path: Path = ()) -> Iterator[Path]:
    if not isinstance(value, dict | list):
        yield path
    for name, member in json_members(value).items():
        yield from _leaves(member, (*path, name))


def _added(value: Any, output: Any, path: Path = ()) -> Iterator[Path]:
    if isinstance(value, dict) and isinstance(output, dict):
        yield from ((*path, name) for name in output if name not in value)
    for name, member in json_members(value).items():
        yield from _added(member, member_at(output, (name,)), (*path, name))


def _fields(kind: Any) -> dict[str, Any]:
    if dataclasses.is_dataclass(kind):
        return {field.name: field for field in dataclasses.fields(kind)}
    return getattr(kind, "model_fields" if hasattr(kind, "model_fields") else "__fields__", {})


def _types(value: Any) -> Iterator[type]:
    yield type(value)
    fields = [getattr(value, name, None) for name in _fields(type(value))]
    for member in fields or json_members(value).values():
        yield from _types(member)


def _is_generated(field: Any) -> bool:
    """Whether a field's default comes from a factory whose result may change."""
    factory = getattr(field, "default_factory", None)
    if isinstance(factory, type) and (fields := _fields(factory)):
        return any(map(_is_generated, fields.values()))
    return callable(factory) and (get_origin(factory) or factory) not in EMPTY_FACTORIES


def _without_constants(output: Any, dumped: Any) -> Any:
    """The JSON of an output, without the constant defaults and computed fields of its models."""
    parts = json_members(output)
    if (given := fields_set(output)) is not None and isinstance(dumped, dict):
        fields = _fields(type(output))
        names = {field.alias or name: name for name, field in fields.items()}
        parts = {key: getattr(output, name, None) for key, name in names.items()}
        omitted = {
            key
            for key, name in names.items()
            if name not in given and not _is_generated(fields[name])
        }.union(getattr(type(output), "model_computed_fields", ()))
        dumped = {key: each for key, each in dumped.items() if key not in omitted}
    if isinstance(dumped, dict):
        return {key: _without_constants(parts.get(key), each) for key, each in dumped.items()}
    if isinstance(dumped, list):
        return [_without_constants(parts.get(index), each) for index, each in enumerate(dumped)]
    return dumped


def _names_with_factory(types: Iterable[type]) -> Iterator[str]:
    for kind in set(types):
        for name, field in _fields(kind).items():
            if _is_generated(field):
                yield getattr(field, "alias", None) or name


def try_parse(schema: Schema, value: Any, decimals: bool) -> tuple[Any, Any]:
    """The output, also as JSON. The replay reports an invalid value."""
    output = ABSENT
    try:
        output = schema.parse(copy.deepcopy(value))
        return output, codec.decode(codec.encode(output), decimals)
    except PayloadError:
        return output, ABSENT


def add_defaults(schema: Schema, value: Any, decimals: bool) -> tuple[Any, Obstacle | None]:
    """Adds the schema's generated defaults, or returns the same value if it has none.

    Constants stay absent, because a model knows which of its fields were set. The obstacle says
    why the result may still give another output each time.
    """
    if not schema._parse:
        return value, None
    output, first = try_parse(schema, value, decimals)
    if first is ABSENT:
        may_generate = output is ABSENT or any(_names_with_factory(_types(output)))
        return value, "uninspected" if may_generate else None
    second, types = try_parse(schema, value, decimals)[1], list(_types(output))
    # Two parses cannot tell a constant from the current date.
    with_factory = set(_names_with_factory(types))
    sparse = _without_constants(output, first) if with_factory else first
    generated: dict[str | int, dict[Path, Any]] = {}
    for path in _added(value, first):
        if (default := member_at(first, path)) == member_at(second, path):
            default = member_at(sparse, path) if path[-1] in with_factory else ABSENT
        if default is not ABSENT:
            generated.setdefault(path[-1], {})[path] = default
    # A dataclass generates a field with `init=False` again, even if it is stored.
    is_complete = not with_factory or not any(
        getattr(field, "init", True) is False and _is_generated(field)
        for kind in set(types)
        for field in _fields(kind).values()
    )
    is_complete &= not has_unsent_default(output)
    for paths in list(generated.values())[:_MAX_DEFAULT_NAMES]:
        pinned, defaults = copy.deepcopy(value), [member_at(first, path) for path in paths]
        for path, default in paths.items():
            member_at(pinned, path[:-1])[path[-1]] = default
        output, dumped = try_parse(schema, pinned, decimals)
        is_kept = [member_at(dumped, path) for path in paths] == defaults
        # A schema may treat a value differently once it has the member, as a migration does.
        later = try_parse(schema, value, decimals)[1]
        stable = (
            path for path in _leaves(first) if member_at(first, path) == member_at(later, path)
        )
        is_kept &= all(member_at(dumped, path) == member_at(first, path) for path in stable)
        if is_kept and list(_types(output)) == types and _MASKED_SECRET not in repr(defaults):
            value, second = pinned, dumped
        else:
            is_complete = False
    return value, "unstable" if first != second or not is_complete else None


def with_defaults(schema: Schema, encoded: bytes, decimals: bool) -> bytes:
    """A payload with its generated defaults. Raises if deliveries would still differ."""
    value = codec.decode(encoded, decimals)
    completed, obstacle = add_defaults(schema, value, decimals)
    if obstacle:
        raise PayloadError(
            f"the schema of queue {schema.name!r} generates a value that cannot be stored with the "
            "payload, so each delivery would get another; let the sender or the handler set it"
        )
    if completed is value:
        return encoded
    exact = codec.decode(encoded, decimals=True)
    for path in _added(value, completed):
        member_at(exact, path[:-1])[path[-1]] = member_at(completed, path)
    return codec.encode(exact)
