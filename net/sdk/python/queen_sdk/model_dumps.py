"""Dumps Pydantic models, and refuses those of which Pydantic would omit a part unasked."""

import dataclasses
import importlib
import math
from collections import deque
from collections.abc import Iterable, Mapping
from functools import lru_cache, partial
from typing import Any, Literal, get_args, get_origin

from .flat_records import flat_rows, record_members

# A dump has these unchanged, unless the model's own serializer replaces them.
_EXACT = frozenset({str, int, bool, type(None)})
_PLAIN = _EXACT | {float}
_SEQUENCES = (list, tuple, set, frozenset, deque)
EMPTY_FACTORIES = (dict, list, tuple, set, frozenset)


def dump_model(model: Any) -> Any:
    """Returns a model's JSON value, or raises if that lacks a part of the model."""
    if (own := record_members(model)) is None:
        _load_fields(model)
    while True:
        if hasattr(model, "model_dump"):
            dumped = model.model_dump(mode="json", by_alias=True)
        else:
            dumped = (fields := model.dict(by_alias=True)).get("__root__", fields)
        is_plain = own is not None and _PLAIN.issuperset(map(type, own.values())) and own == dumped
        if is_plain or _check_dump(model, dumped):
            return dumped


def dump_dataclass(value: Any) -> Any:
    """Returns its fields by name, with the exclusions and serializers of a Pydantic dataclass.

    Any other field keeps its value, so that it has the same JSON as in a standard dataclass.
    """
    fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if extra_attributes(value):
        raise ValueError(
            f"a {type(value).__name__} would be stored without its extra attributes; declare them "
            "as fields, or use a model"
        )
    if not hasattr(cls := value.__class__, "__pydantic_serializer__"):
        return fields
    options = {"mode": "json", "by_alias": True, "warnings": False}
    dump = partial(cls.__pydantic_serializer__.to_python, value, **options)
    if cls.__pydantic_decorators__.model_serializers:
        return dump()
    for name in fields.keys() & cls.__pydantic_fields__.keys():
        # The fallback lets a field hold a type that only the SDK encodes, such as any mapping.
        if not (member := dump(include={name}, fallback=id)):
            del fields[name]
            continue
        [dumped] = member.values()
        if name in _fields_with_serializer(cls) or not (
            _is_default_dump(fields[name], dumped)
            or _holds_subclass(cls.__pydantic_fields__[name].annotation, fields[name])
        ):
            dump(include={name})  # Raises if the field has needed the fallback.
            _check_dump(value, {name: dumped})
            fields[name] = dumped
    return fields


def extra_attributes(value: Any) -> set[str]:
    """The undeclared attributes of a Pydantic dataclass with `extra="allow"`. No dump has them."""
    if not _allows_extra(cls := value.__class__):
        return set()
    names = getattr(value, "__dict__", {}).keys() - cls.__dataclass_fields__.keys()
    return {name for name in names if not name.startswith("_") and not hasattr(cls, name)}


def _dataclass_config(cls: Any) -> Mapping[str, Any]:
    return getattr(cls, "__pydantic_config__", None) or {}


@lru_cache(maxsize=1024)
def _allows_extra(cls: Any) -> bool:
    return dataclasses.is_dataclass(cls) and _dataclass_config(cls).get("extra") == "allow"


@lru_cache(maxsize=1024)
def _fields_with_serializer(cls: Any) -> frozenset[str]:
    """The fields of a Pydantic dataclass for which it declares a serializer, at any depth."""
    pydantic = importlib.import_module("pydantic")
    encoders = list(_dataclass_config(cls).get("json_encoders") or ())

    def has_serializer(hint: Any) -> bool:
        if isinstance(hint, pydantic.PlainSerializer | pydantic.WrapSerializer) or hint in encoders:
            return True
        return any(map(has_serializer, get_args(hint)))

    decorators = cls.__pydantic_decorators__.field_serializers.values()
    decorated = {name for each in decorators for name in each.info.fields}
    return frozenset(
        name
        for name, field in cls.__pydantic_fields__.items()
        if decorated & {name, "*"} or any(map(has_serializer, [field.annotation, *field.metadata]))
    )


def _holds_subclass(hint: Any, value: Any) -> bool:
    """Whether Pydantic would omit the fields of a subclass that can dump itself."""
    if arguments := get_args(hint):
        parts = value.values() if isinstance(value, dict) else value
        parts = [value, *parts] if isinstance(value, dict | list | tuple) else [value]
        return any(_holds_subclass(each, part) for each in arguments for part in parts)
    return hasattr(hint, "__pydantic_serializer__") and hint in type(value).__mro__[1:]


def _is_default_dump(value: Any, dumped: Any) -> bool:
    core = importlib.import_module("pydantic_core")
    try:
        return bool(dumped == core.to_jsonable_python(value, by_alias=True, fallback=id))
    except ValueError:
        return False  # Only the field's own serializer can dump it.


def hides_items(value: Any) -> bool:
    """Whether a dict keeps its items outside the built-in storage, which native code reads."""
    return isinstance(value, dict) and not dict.__len__(value) and bool(value)


def _has_whole_rows(value: Any, dumped: Any) -> bool:
    """Whether a list of flat records is dumped with all its fields, and has only finite floats."""
    if (rows := flat_rows(value)) is None or type(dumped) is not list:
        return False
    if rows == dumped:
        return True
    keys = (_fields(value[0].__class__) or {}).keys()
    if not all(type(each) is dict and each.keys() == keys for each in dumped):
        return False
    return all([math.isfinite(x) for row in rows for x in row.values() if type(x) is float])


def _check_dump(model: Any, dumped: Any) -> bool:
    """Returns False if a nested model has loaded fields that the dump lacks."""
    pending, is_current = [(model, dumped)], True
    while pending:
        for part, result in _pairs(*pending.pop()):
            if (cls := type(part)) in _EXACT:
                continue
            if cls is list or cls is dict:
                if not _has_whole_rows(part, result):
                    pending.append((part, result))
            elif result == {} and hides_items(part):
                raise ValueError(f"a {cls.__name__} in a model would be stored as {{}}; use dict()")
            elif isinstance(result, (dict, list)):
                if _load_fields(part):
                    is_current = False
                else:
                    _check_subclass(part, result)
                    pending.append((part, result))
            elif result is None and isinstance(part, float) and not math.isfinite(part):
                raise ValueError(
                    f"{part} in a {type(model).__name__} would become null; use None or a string"
                )
            elif part is not result and _is_masked(part, result):
                raise ValueError(f"a {type(part).__name__} would be stored as its mask")
    return is_current


def _load_fields(value: Any) -> bool:
    """Reads the fields that a model lacks, and says whether that has loaded any.

    Pydantic dumps only `__dict__`, from which SQLAlchemy removes the attributes that it expires.
    """
    fields, loaded = _fields(value.__class__) or {}, getattr(value, "__dict__", ())
    missing = [name for name in fields.values() if name not in loaded]
    if not missing or dataclasses.is_dataclass(value):
        return False
    for name in missing:
        try:
            getattr(value, name, None)
        except Exception as error:
            raise ValueError(
                f"the field {name!r} of {type(value).__name__} is not loaded; refresh the "
                "instance in its session first, or set expire_on_commit=False"
            ) from error
    return any(name in vars(value) for name in missing)


def _is_masked(value: Any, dumped: Any) -> bool:
    """A secret's class may define its own mask, and a serializer may reveal the secret."""
    if not hasattr(type(value), "get_secret_value") or dumped != str(value):
        return False
    return bool(dumped) and dumped != str(value.get_secret_value())


def fields_set(value: Any) -> set[str] | None:
    """The fields that a model of Pydantic 1 or 2 was given. Any other value has None."""
    cls: Any = type(value)  # An instance's own __getattr__ may return anything.
    return getattr(value, name, None) if (name := _fields_set_attribute(cls)) else None


@lru_cache(maxsize=1024)
def _fields_set_attribute(cls: Any) -> str | None:
    return next((x for x in ("__pydantic_fields_set__", "__fields_set__") if hasattr(cls, x)), None)


@lru_cache(maxsize=1024)
def _null_defaults(cls: Any) -> frozenset[str]:
    """A model's attributes that default to None, except tags, by which readers tell its class."""
    fields = cls.model_fields if hasattr(cls, "model_fields") else cls.__fields__
    return frozenset(
        name
        for name, field in fields.items()
        if field.default is None
        and field.default_factory is None
        and get_origin(field.annotation) is not Literal
    )


def unset_nulls(value: Any) -> frozenset[str]:
    """The attributes of a model that default to None and that no one has set."""
    given = fields_set(value)
    return frozenset() if given is None else _null_defaults(value.__class__) - given


def omit_unset_fields(value: Any, dumped: Any) -> bool:
    """Removes the `unset_nulls` from `dumped`, at any depth. Says whether it had any."""
    pending, has_omitted = [(value, dumped)], False
    for part, result in pending:
        if isinstance(result, dict) and (unset := unset_nulls(part)):
            for key, name in (_fields(part.__class__) or {}).items():
                if name in unset and key in result and result[key] is None:
                    del result[key]
                    has_omitted = True
        pending += [pair for pair in _pairs(part, result) if isinstance(pair[1], dict | list)]
    return has_omitted


@lru_cache(maxsize=1024)
def _fields(cls: Any) -> dict[str, str] | None:
    """Maps the JSON keys of a model or dataclass to its attributes."""
    if hasattr(cls, "model_fields"):
        fields = cls.model_fields.items()
        return {each.serialization_alias or name: name for name, each in fields if not each.exclude}
    if hasattr(cls, "__fields__") and hasattr(cls, "__config__"):  # Pydantic 1
        fields = cls.__fields__.items()
        return {each.alias: name for name, each in fields if not each.field_info.exclude}
    if dataclasses.is_dataclass(cls):
        return {each.name: each.name for each in dataclasses.fields(cls)}
    return None


@lru_cache(maxsize=1024)
def excluded_fields(cls: Any) -> frozenset[str]:
    """The fields that Pydantic 2 never dumps."""
    fields = getattr(cls, "__pydantic_fields__", None) or getattr(cls, "model_fields", {})
    return frozenset(name for name, field in fields.items() if field.exclude)


@lru_cache(maxsize=1024)
def restored_fields(cls: Any) -> frozenset[str] | None:
    """The fields that a model or dataclass sends and takes back. Any other class has None."""
    if (fields := _fields(cls)) is None:
        return None
    declared = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ()
    computed = {each.name for each in declared if not each.init}
    return frozenset(fields.values()) - excluded_fields(cls) - computed


@lru_cache(maxsize=1024)
def _root_attribute(cls: Any) -> str | None:
    """The attribute that holds a root model's value. Pydantic is slow to deny an attribute."""
    if getattr(cls, "__pydantic_root_model__", False):
        return "root"
    return "__root__" if getattr(cls, "__custom_root_type__", False) else None


def _pairs(value: Any, dumped: Any) -> Iterable[tuple[Any, Any]]:
    """The parts of a value, each with its dump. A custom serializer's other shape has none."""
    if root := _root_attribute(value.__class__):
        return [(getattr(value, root), dumped)]
    if isinstance(dumped, list) and isinstance(value, _SEQUENCES):
        return zip(value, dumped) if len(value) == len(dumped) else ()
    if not isinstance(dumped, dict):
        return ()
    if isinstance(value, Mapping):
        if value.keys() == dumped.keys():
            return [(part, dumped[key]) for key, part in value.items()]
        return zip(value.values(), dumped.values()) if len(value) == len(dumped) else ()
    fields = _fields(value.__class__) or {}
    parts = {key: getattr(value, name, None) for key, name in fields.items()}
    parts.update(getattr(value, "__pydantic_extra__", None) or {})
    return [(part, dumped[key]) for key, part in parts.items() if key in dumped]


def _check_subclass(value: Any, dumped: Any) -> None:
    """Pydantic dumps only the fields of the declared class, even if the value has more."""
    fields = _fields(value.__class__)
    if not fields or not isinstance(dumped, dict) or not (lost := fields.keys() - dumped.keys()):
        return
    if hasattr(type(value), "__config__"):
        return  # Pydantic 1 dumps every field of a subclass.
    kept = fields.keys() & dumped.keys()
    for base in type(value).__mro__[1:] if kept or not dumped else ():
        if (declared := _fields(base)) is not None and declared.keys() == kept:
            raise ValueError(
                f"a {type(value).__name__} would be stored as a {base.__name__}, without "
                f"{min(lost)!r}; declare the field with SerializeAsAny, or send "
                'model_dump(mode="json", by_alias=True) to omit it'
            )
