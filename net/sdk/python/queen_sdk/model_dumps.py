"""Dumps Pydantic 2 models, and warns about what Pydantic omits without being asked to.

Programs rely on these omissions, for example to keep a subclass's secrets out of a message.
"""

import dataclasses
import logging
import math
from collections import deque
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Any


def dump_model(model: Any) -> Any:
    """Returns a model's JSON value, with a warning if that lacks a part of the model."""
    dumped = model.model_dump(mode="json", by_alias=True)
    pending = [(model, dumped)]
    while pending:
        for part, result in _pairs(*pending.pop()):
            if isinstance(result, dict | list):
                _check_subclass(part, result)
                pending.append((part, result))
            elif result is None and isinstance(part, float) and not math.isfinite(part):
                warn_once(
                    f"{part} in a {type(model).__name__} is stored as null; use None or a string"
                )
    return dumped


def fields_set(value: Any) -> set[str] | None:
    """The fields that a model of Pydantic 1 or 2 was given. Any other value has None."""
    for name in ("__pydantic_fields_set__", "__fields_set__"):
        if hasattr(type(value), name):  # An instance's own __getattr__ may return anything.
            return getattr(value, name, None)
    return None


@lru_cache(maxsize=1024)
def warn_once(text: str) -> None:
    """Logs a warning about a value, unless this process has logged it before."""
    logging.getLogger("queen_sdk").warning(text)


@lru_cache(maxsize=1024)
def _fields(cls: Any) -> dict[str, str] | None:
    """Maps the JSON keys of a model or dataclass to its attributes."""
    if hasattr(cls, "model_fields"):
        fields = cls.model_fields.items()
        return {each.serialization_alias or name: name for name, each in fields if not each.exclude}
    if dataclasses.is_dataclass(cls):
        return {each.name: each.name for each in dataclasses.fields(cls)}
    return None


def _pairs(value: Any, dumped: Any) -> Iterable[tuple[Any, Any]]:
    """The parts of a value, each with its dump. A custom serializer's other shape has none."""
    if getattr(value, "__pydantic_root_model__", False):
        return [(value.root, dumped)]
    if isinstance(dumped, list) and isinstance(value, list | tuple | set | frozenset | deque):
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
    kept = fields.keys() & dumped.keys()
    for base in type(value).__mro__[1:] if kept or not dumped else ():
        if (declared := _fields(base)) is not None and declared.keys() == kept:
            warn_once(
                f"a {type(value).__name__} is stored as a {base.__name__}, without "
                f"{min(lost)!r}; declare the field with SerializeAsAny, or send "
                'model_dump(mode="json", by_alias=True) to omit it'
            )
            return
