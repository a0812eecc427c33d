"""Detects arguments of `ctx.run` that change before their function starts.

The function still gets the originals, because a program may share a container on purpose.
"""

from collections.abc import Sequence
from contextlib import suppress
from itertools import islice
from typing import Any

CHANGED_ARGUMENTS = (
    "gets a dict, list or set that has changed since ctx.run() was called, and sees the new "
    "contents; pass a copy, or create a new one for each call"
)
_CONTAINERS = dict, list, set, tuple
# A loop may pass the same large table to each of its functions.
_MAX_VALUES = 100


def sample_contents(arguments: tuple[Any, ...]) -> list[Any]:
    """The arguments and their first members, breadth first, with the size of each container."""
    values = list(arguments)
    for value in values:
        if type(value) in _CONTAINERS:
            values.append(len(value))
            if (free := _MAX_VALUES - len(values)) > 0:
                with suppress(RuntimeError):  # A function's thread may resize the container.
                    values += islice(value, free)
                    if isinstance(value, dict):
                        values += islice(value.values(), free)
    return values


def have_changed(arguments: tuple[Any, ...], sample: Sequence[Any]) -> bool:
    """Calls no `__eq__` of the application, which could be slow or raise."""
    current = sample_contents(arguments)
    return len(current) != len(sample) or not all(map(_is_same, current, sample))


def _is_same(left: Any, right: Any) -> bool:
    if left is right or type(left) is not type(right):
        return left is right
    return type(left) in _CONTAINERS or (type(left) in (str, int, float) and left == right)
