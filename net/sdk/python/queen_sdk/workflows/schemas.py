"""The journal stores a schema's input, and every replay parses it again.

These functions choose the value to store so that the code gets the same output each time. No I/O.
"""

import contextlib
import copy
import functools
import importlib
from collections.abc import Callable, Iterator
from typing import Any, TypeAlias

from .. import codec
from ..errors import PayloadError
from ..generated_defaults import ABSENT, Path, add_defaults, json_members, member_at, try_parse
from ..instances import find_changed_instance, find_iterator
from ..queues import Queue
from ..round_trip import encode_for_schema, encode_plain
from .formats import check_value

_Warn: TypeAlias = Callable[[str], None]

# Each costs one parse. Any further field that the output lacks is reported.
_MAX_READ_FIELDS = 50
_DROPS_MEMBER = "the input schema drops {} from the value of ctx.restart(); add it to the schema"
_CHANGES_MEMBER = (
    "the input schema changes {} in the value of ctx.restart(); pass that value in the form that "
    "start() takes"
)
_WARNINGS = {
    "uninspected": "a schema has failed, or its output is not JSON, so any defaults that it "
    "generates for this value are not stored",
    "unstable": "a schema gives another output each time, which cannot be stored, so a replay "
    "will see other values; let the sender or ctx.run generate them",
}


def is_rejected(schema: Queue[Any], value: Any, decimals: bool) -> bool:
    """Whether the schema fails on the value."""
    return bool(schema._parse) and try_parse(schema, value, decimals)[0] is ABSENT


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
    """Adds the schema's generated defaults, or returns the same value if it has none."""
    value, obstacle = add_defaults(schema, value, decimals)
    if obstacle:
        warn(_WARNINGS[obstacle])
    return value


def _differences(wanted: Any, output: Any, path: Path = ()) -> Iterator[Path]:
    """The leaves of `wanted` that the output lacks or changes, and the lists that it extends."""
    if isinstance(wanted, list) and isinstance(output, list) and len(output) > len(wanted):
        yield path
    elif isinstance(wanted, dict | list):
        for name, member in json_members(wanted).items():
            yield from _differences(member, member_at(output, (name,)), (*path, name))
    elif wanted != output:
        yield path


def _changed_paths(schema: Queue[Any], value: Any, wanted: Any, decimals: bool) -> set[Path] | None:
    """Where the output for `value` differs from `wanted`. None if it has no output as JSON."""
    if (output := try_parse(schema, value, decimals)[1]) is ABSENT:
        return None
    return set(_differences(wanted, output))


def _merge(passed: Any, received: Any, stored: Any) -> Any:
    """`passed`, with the stored form of every part that the code has left as it received it."""
    if stored is ABSENT or not isinstance(passed, dict | list) and passed != received:
        return passed
    if passed == received:
        return copy.deepcopy(stored)
    merged = {
        name: _merge(member, member_at(received, (name,)), member_at(stored, (name,)))
        for name, member in json_members(passed).items()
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
    merged = _merge(value, try_parse(schema, stored, decimals)[1], stored)
    left = _changed_paths(schema, merged, value, decimals)
    return merged if left is not None and (changed is None or left < changed) else value


def _is_read(schema: Queue[Any], value: Any, output: Any, path: Path, decimals: bool) -> bool:
    """Whether the output depends on a member, as it does if the schema renames that."""
    rest = copy.deepcopy(value)
    if not (path and path[-1] in json_members(holder := member_at(rest, path[:-1]))):
        return False
    del holder[path[-1]]
    return bool(try_parse(schema, rest, decimals)[1] != output)


def report_changes(
    schema: Queue[Any], value: Any, passed: Any, stored: Any, decimals: bool, warn: _Warn
) -> None:
    """Names the first member of `passed` that the schema drops from `value`, and that it changes.

    A member that equals that of the previous input, `stored`, is in the form that `start` takes.
    """
    if not schema._parse or (output := try_parse(schema, value, decimals)[1]) is ABSENT:
        return
    found: dict[str, str] = {}
    # One item of a list stands for the others.
    read: set[Path] = set()
    for path in _differences(passed, output):
        name = ".".join(map(str, ("input", *path)))
        field = tuple(each for each in path if isinstance(each, str))
        if member_at(output, path) is not ABSENT:
            if member_at(passed, path) != member_at(stored, path):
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
