"""Copies a scenario's result, so that later changes to it can be detected."""

from contextlib import suppress
from copy import deepcopy


def snapshot(value: object) -> object:
    """A deep copy. A part that has no equal copy, such as a lock, is shared."""
    with suppress(Exception):
        if (copy := deepcopy(value)) == value:
            return copy
    if type(value) is list or type(value) is tuple:
        return type(value)(map(snapshot, value))
    if type(value) is dict:
        return {key: snapshot(entry) for key, entry in value.items()}
    return value
