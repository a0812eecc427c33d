"""Recognizes models and dataclasses that hold only simple values, with few steps in Python.

Most payloads consist of these, and the checks of a payload need not visit them field by field.
"""

import dataclasses
from collections.abc import Mapping
from datetime import date, datetime, time
from decimal import Decimal
from functools import lru_cache
from itertools import chain
from typing import Any
from uuid import UUID

# They have no members, and no mask.
LEAVES = frozenset({str, int, float, bool, type(None), Decimal, UUID, date, datetime, time})


@lru_cache(maxsize=1024)
def record_fields(cls: Any) -> frozenset[str] | None:
    """The fields of a model or dataclass that keeps all of them in `__dict__`, or else None."""
    if issubclass(cls, Mapping | list | tuple) or not cls.__dictoffset__:
        return None
    if dataclasses.is_dataclass(cls):
        names = [field.name for field in dataclasses.fields(cls)]
    elif hasattr(cls, "__pydantic_root_model__"):
        if cls.__pydantic_root_model__:
            return None
        names = cls.model_fields
    elif getattr(cls, "__custom_root_type__", True) is False:  # Pydantic 1
        names = cls.__fields__
    else:
        return None
    for base in cls.__mro__[:-1]:
        own = vars(base)
        if "__getattribute__" in own or any(hasattr(own.get(name), "__set__") for name in names):
            return None
    return frozenset(names)


@lru_cache(maxsize=1024)
def _has_extra_slot(cls: Any) -> bool:
    return hasattr(cls, "__pydantic_extra__")


def record_members(value: Any) -> dict[str, Any] | None:
    """The `__dict__` of such a record, if that holds exactly its fields. Do not change it."""
    cls: Any = type(value)
    if (fields := record_fields(cls)) is None or value.__dict__.keys() != fields:
        return None
    has_extra = _has_extra_slot(cls) and getattr(value, "__pydantic_extra__", None)
    return None if has_extra else vars(value)


def flat_rows(value: Any) -> list[dict[str, Any]] | None:
    """The `record_members` of a list's items, if these have one class and hold only leaves."""
    if type(value) is not list or len(classes := set(map(type, value))) != 1:
        return None
    cls: Any = classes.pop()
    if (fields := record_fields(cls)) is None:
        return None
    rows: list[dict[str, Any]] = [each.__dict__ for each in value]
    if set(map(len, rows)) != {len(fields)} or not fields.issuperset(chain.from_iterable(rows)):
        return None
    if _has_extra_slot(cls) and any([getattr(x, "__pydantic_extra__", None) for x in value]):
        return None
    leaves = chain.from_iterable([row.values() for row in rows])
    return rows if LEAVES.issuperset(map(type, leaves)) else None
