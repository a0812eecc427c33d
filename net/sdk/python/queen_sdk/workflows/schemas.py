"""The journal stores a schema's input, and every replay parses it again.

These functions choose the value to store so that the code gets the same output each time. No I/O.
"""

import contextlib
import copy
import dataclasses
import functools
import importlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeAlias, get_origin

from .. import codec
from ..errors import PayloadError
from ..instances import find_changed_instance, find_iterator, has_unsent_default
from ..model_dumps import fields_set
from ..queues import Queue
from ..round_trip import encode_for_schema, encode_plain
from .formats import check_value

_Path: TypeAlias = tuple[str | int, ...]
_Warn: TypeAlias = Callable[[str], None]

# Each costs two parses.
_MAX_DEFAULT_NAMES = 50
# Each costs one parse. Any further field that the output lacks is reported.
_MAX_READ_FIELDS = 50
_ABSENT = object()
_EMPTY_FACTORIES = (dict, list, tuple, set, frozenset)
_MASKED_SECRET = "*" * 10
_DROPS_MEMBER = "the input schema drops {} from the value of ctx.restart(); add it to the schema"
_CHANGES_MEMBER = (
    "the input schema changes {} in the value of ctx.restart(); pass that value in the form that "
    "start() takes"
)
_UNINSPECTED = (
    "a schema has failed, or its output is not JSON, so any defaults that it generates for this "
    "value are not stored"
)
_UNSTABLE_SCHEMA = (
    "a schema gives another output each time, which cannot be stored, so a replay will see other "
    "values; let the sender or ctx.run generate them"
)


def _members(value: Any) -> dict[Any, Any]:
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}


def _at(value: Any, path: _Path) -> Any:
    try:
        for name in path:
            value = value[name]
    except (LookupError, TypeError):
        return _ABSENT
    return value


def _leaves(value: Any, path: _Path = ()) -> Iterator[_Path]:
    if not isinstance(value, dict | list):
        yield path
    for name, member in _members(value).items():
        yield from _leaves(member, (*path, name))


def _added(value: Any, output: Any, path: _Path = ()) -> Iterator[_Path]:
    if isinstance(value, dict) and isinstance(output, dict):
        yield from ((*path, name) for name in output if name not in value)
    for name, member in _members(value).items():
        yield from _added(member, _at(output, (name,)), (*path, name))


def _fields(kind: Any) -> dict[str, Any]:
    if dataclasses.is_dataclass(kind):
        return {field.name: field for field in dataclasses.fields(kind)}
    return getattr(kind, "model_fields" if hasattr(kind, "model_fields") else "__fields__", {})


def _types(value: Any) -> Iterator[type]:
    yield type(value)
    fields = [getattr(value, name, None) for name in _fields(type(value))]
    for member in fields or _members(value).values():
        yield from _types(member)


def _is_generated(field: Any) -> bool:
    """Whether a field's default comes from a factory whose result may change."""
    factory = getattr(field, "default_factory", None)
    if isinstance(factory, type) and (fields := _fields(factory)):
        return any(map(_is_generated, fields.values()))
    return callable(factory) and (get_origin(factory) or factory) not in _EMPTY_FACTORIES


def _without_constants(output: Any, dumped: Any) -> Any:
    """The JSON of an output, without the constant defaults and computed fields of its models."""
    parts = _members(output)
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


def _parse(schema: Queue[Any], value: Any, decimals: bool) -> tuple[Any, Any]:
    """The output, also as JSON. The replay reports an invalid value."""
    output = _ABSENT
    try:
        output = schema.parse(copy.deepcopy(value))
        return output, codec.decode(codec.encode(output), decimals)
    except PayloadError:
        return output, _ABSENT


def is_rejected(schema: Queue[Any], value: Any, decimals: bool) -> bool:
    """Whether the schema fails on the value."""
    return bool(schema._parse) and _parse(schema, value, decimals)[0] is _ABSENT


def stored_input(
    schema: Queue[Any], value: Any, decimals: bool, is_restart: bool
) -> tuple[Any, str | None]:
    """The input of a child or a restart, and how the run that receives it would see it changed.

    A change raises nothing, because a stored run may have sent the value already.
    """
    encoded, change = None, None
    if schema._parse:
        with contextlib.suppress(PayloadError):
            encoded, parsed = encode_for_schema(value, schema.parse, decimals)
    is_checked, encoded = encoded is not None, encoded or encode_plain(value)
    if schema._parse:
        # Invalid input fails the run that receives it, and an outage of the schema blocks that run.
        with contextlib.suppress(PayloadError):
            if not is_checked:
                change = find_iterator(value)
                parsed = schema.parse(codec.decode(encoded, decimals))
            # `report_changes` deals with the transforms of a restart.
            change = change or find_changed_instance(value, parsed, schema.parse, is_restart)
    return codec.decode(check_value(encoded, "the input"), decimals), change


def pin_defaults(schema: Queue[Any], value: Any, decimals: bool, warn: _Warn) -> Any:
    """Adds the schema's generated defaults, or returns the same value if it has none.

    Constants stay absent, because a model knows which of its fields were set.
    """
    if not schema._parse:
        return value
    output, first = _parse(schema, value, decimals)
    if first is _ABSENT:
        if output is _ABSENT or any(_names_with_factory(_types(output))):
            warn(_UNINSPECTED)
        return value
    second, types = _parse(schema, value, decimals)[1], list(_types(output))
    # Two parses cannot tell a constant from the current date.
    with_factory = set(_names_with_factory(types))
    sparse = _without_constants(output, first) if with_factory else first
    generated: dict[str | int, dict[_Path, Any]] = {}
    for path in _added(value, first):
        if (default := _at(first, path)) == _at(second, path):
            default = _at(sparse, path) if path[-1] in with_factory else _ABSENT
        if default is not _ABSENT:
            generated.setdefault(path[-1], {})[path] = default
    # A dataclass generates a field with `init=False` again, even if it is stored.
    is_complete = not with_factory or not any(
        getattr(field, "init", True) is False and _is_generated(field)
        for kind in set(types)
        for field in _fields(kind).values()
    )
    is_complete &= not has_unsent_default(output)
    for paths in list(generated.values())[:_MAX_DEFAULT_NAMES]:
        pinned, defaults = copy.deepcopy(value), [_at(first, path) for path in paths]
        for path, default in paths.items():
            _at(pinned, path[:-1])[path[-1]] = default
        output, dumped = _parse(schema, pinned, decimals)
        is_kept = [_at(dumped, path) for path in paths] == defaults
        # A schema may treat a value differently once it has the member, as a migration does.
        later = _parse(schema, value, decimals)[1]
        stable = (path for path in _leaves(first) if _at(first, path) == _at(later, path))
        is_kept &= all(_at(dumped, path) == _at(first, path) for path in stable)
        if is_kept and list(_types(output)) == types and _MASKED_SECRET not in repr(defaults):
            value, second = pinned, dumped
        else:
            is_complete = False
    if first != second or not is_complete:
        warn(_UNSTABLE_SCHEMA)
    return value


def _differences(wanted: Any, output: Any, path: _Path = ()) -> Iterator[_Path]:
    """The leaves of `wanted` that the output lacks or changes, and the lists that it extends."""
    if isinstance(wanted, list) and isinstance(output, list) and len(output) > len(wanted):
        yield path
    elif isinstance(wanted, dict | list):
        for name, member in _members(wanted).items():
            yield from _differences(member, _at(output, (name,)), (*path, name))
    elif wanted != output:
        yield path


def _changed_paths(
    schema: Queue[Any], value: Any, wanted: Any, decimals: bool
) -> set[_Path] | None:
    """Where the output for `value` differs from `wanted`. None if it has no output as JSON."""
    if (output := _parse(schema, value, decimals)[1]) is _ABSENT:
        return None
    return set(_differences(wanted, output))


def _merge(passed: Any, received: Any, stored: Any) -> Any:
    """`passed`, with the stored form of every part that the code has left as it received it."""
    if stored is _ABSENT or not isinstance(passed, dict | list) and passed != received:
        return passed
    if passed == received:
        return copy.deepcopy(stored)
    merged = {
        name: _merge(member, _at(received, (name,)), _at(stored, (name,)))
        for name, member in _members(passed).items()
    }
    return merged if isinstance(passed, dict) else list(merged.values())


def restore_input_form(schema: Queue[Any], value: Any, stored: Any, decimals: bool) -> Any:
    """What to store for a restart with the very object that the code got for the input `stored`.

    Its unchanged parts take their stored form if the schema then gives back more of the value.
    """
    if not (schema._parse and isinstance(value, dict | list)):
        return value
    if (changed := _changed_paths(schema, value, value, decimals)) == set():
        return value
    merged = _merge(value, _parse(schema, stored, decimals)[1], stored)
    left = _changed_paths(schema, merged, value, decimals)
    return merged if left is not None and (changed is None or left < changed) else value


def _is_read(schema: Queue[Any], value: Any, output: Any, path: _Path, decimals: bool) -> bool:
    """Whether the output depends on a member, as it does if the schema renames that."""
    rest = copy.deepcopy(value)
    if not (path and path[-1] in _members(holder := _at(rest, path[:-1]))):
        return False
    del holder[path[-1]]
    return bool(_parse(schema, rest, decimals)[1] != output)


def report_changes(
    schema: Queue[Any], value: Any, passed: Any, stored: Any, decimals: bool, warn: _Warn
) -> None:
    """Names the first member of `passed` that the schema drops from `value`, and that it changes.

    A member that equals that of the previous input, `stored`, is in the form that `start` takes.
    """
    if not schema._parse or (output := _parse(schema, value, decimals)[1]) is _ABSENT:
        return
    found: dict[str, str] = {}
    # One item of a list stands for the others.
    read: set[_Path] = set()
    for path in _differences(passed, output):
        name = ".".join(map(str, ("input", *path)))
        field = tuple(each for each in path if isinstance(each, str))
        if _at(output, path) is not _ABSENT:
            if _at(passed, path) != _at(stored, path):
                found.setdefault(_CHANGES_MEMBER, name)
        elif _DROPS_MEMBER not in found and field not in read:
            if len(read) < _MAX_READ_FIELDS and _is_read(schema, value, output, path, decimals):
                read.add(field)
            else:
                found[_DROPS_MEMBER] = name
    for text, member in found.items():
        warn(text.format(member))


def _without_clock(node: Any) -> Any:
    if type(node) in (list, tuple):
        return type(node)(map(_without_clock, node))
    if type(node) is not dict:
        return node
    omitted = ("now_op",) if node.get("type") in ("date", "datetime") else ()
    return {key: _without_clock(each) for key, each in node.items() if key not in omitted}


@functools.lru_cache(maxsize=64)
def _timeless_validator(model: Any) -> Any:
    build = importlib.import_module("pydantic_core").SchemaValidator
    core_schema = _without_clock(model.__pydantic_core_schema__)
    # Without this private option, Pydantic may reuse the model's own validator. That rejects the
    # value again, so the run blocks with the original error.
    try:
        return build(core_schema, _use_prebuilt=False)
    except TypeError:
        return build(core_schema)


def parse_accepted(model: Any, value: Any, rejection: PayloadError) -> Any:
    """Parses a value whose `FutureDatetime` or `FutureDate` has passed, or raises `rejection`."""
    if not hasattr(model, "__pydantic_core_schema__"):
        raise rejection
    try:
        try:
            return _timeless_validator(model).validate_python(copy.deepcopy(value))
        except ValueError:  # A strict model accepts text for a date only from JSON.
            return _timeless_validator(model).validate_json(codec.encode(value))
    except Exception:
        raise rejection
