"""Fractions that a float cannot hold: refuses to round them, and keeps digits in a rewrite."""

import json
import math
import re
from collections import defaultdict
from contextlib import suppress
from decimal import Decimal
from typing import Any, TypeAlias, TypeVar

from . import codec
from .errors import PayloadError
from .warn_once import warn_once

T = TypeVar("T")
_Path: TypeAlias = tuple[str | int, ...]

# Searching a translated copy is much faster than a regular expression.
_TO_ZEROS = bytes.maketrans(b"123456789.", b"0" * 10)
_LONG_RUN = b"0" * 16
_NOT_ZERO = re.compile(b"[^0]")
_FRACTION = re.compile(rb"\d+(?:\.\d+(?:[eE][+-]?\d+)?|[eE][+-]?\d+)")

# A float is printed with up to 17 significant digits, and not always in its shortest form.
_FLOAT_DIGITS = 17
_EXCESS_DIGITS = re.compile(r"[-0.]*[1-9](?:\.?\d){16}[0.]*[1-9]")


class LongFraction(Decimal):
    """A received number with more digits than a float holds, where the program expects floats."""

    # Until then, no value needs to be searched.
    has_occurred = False


def _parse_fraction(text: str) -> float | Decimal:
    number = float(text)
    if (shortest := repr(number)) == text or number == 0 or math.isinf(number):
        return number
    return number if Decimal(shortest) == Decimal(text) else Decimal(text)


def has_long_fraction(text: bytes) -> bool:
    """Whether a float would round a number in this JSON. Digits in a string may count too."""
    masked, end = text.translate(_TO_ZEROS), 0
    while (start := masked.find(_LONG_RUN, end)) >= 0:
        match = None if text.endswith(b'"', 0, start) else _FRACTION.match(text, start)
        if match and isinstance(_parse_fraction(match[0].decode()), Decimal):
            return True
        other = _NOT_ZERO.search(masked, start)
        end = other.start() if other else len(text)
    return False


def _to_number(literal: str) -> float | LongFraction:
    if (
        len(literal) > _FLOAT_DIGITS + 1
        and len(literal.replace(".", "").lstrip("-0")) > _FLOAT_DIGITS
        and _EXCESS_DIGITS.match(literal)
    ):
        LongFraction.has_occurred = True
        with suppress(ArithmeticError):  # The exponent is beyond Decimal's range.
            return LongFraction(literal)
    return float(literal)


# Unlike a scan of the text, the hook costs nothing for a response without fractions.
_CHECKING_DECODER = json.JSONDecoder(parse_float=_to_number)


def decode_for_program(text: bytes, decimals: bool) -> Any:
    """Decodes fractions as floats unless `decimals` is set, but rounds no `LongFraction`."""
    if decimals:
        return codec.decode(text, decimals)
    try:
        return _CHECKING_DECODER.decode(text.decode())
    except ValueError:
        # int() rejects more than 4,300 digits. Malformed JSON raises again here.
        return json.loads(text, parse_float=_to_number, parse_int=lambda each: int(Decimal(each)))


def _holds_long_fraction(value: Any) -> bool:
    pending = [value] if LongFraction.has_occurred else []
    for part in pending:
        if type(part) is LongFraction:
            return True
        if type(part) is dict or type(part) is list:
            pending += part.values() if type(part) is dict else part
    return False


def refuse_long_fractions(value: T, subject: str, code: str | None = "rounded_number") -> T:
    """Returns a result of `decode_for_program`, unless the program would need `decimals` for it."""
    if _holds_long_fraction(value):
        raise PayloadError(
            f"{subject} has a fraction with more digits than a float holds; create the client "
            "with decimals=True, or send the number as a string",
            code,
        )
    return value


def decode_for_workflow(text: bytes, decimals: bool) -> Any:
    """Rounds long fractions, because stored runs must replay with the floats that they saw."""
    if not _holds_long_fraction(value := decode_for_program(text, decimals)):
        return value
    warn_once(
        "a workflow's value has a fraction with more digits than a float holds, so the code sees "
        "and copies a rounded value; pass decimals=True"
    )
    return codec.decode(text)


def decode_exactly(text: bytes) -> Any:
    """Decodes long fractions as `Decimal`, and the others as `float`."""
    return json.loads(text, parse_float=_parse_fraction, parse_int=lambda each: int(Decimal(each)))


def _group_numbers(root: Any) -> dict[tuple[_Path, float], dict[_Path, Any]]:
    """Groups the numbers that a handler cannot tell apart if it moves the elements of a list."""
    groups: dict[tuple[_Path, float], dict[_Path, Any]] = defaultdict(dict)
    pending: list[tuple[_Path, Any]] = [((), root)]
    for path, value in pending:
        if isinstance(value, dict | list):
            members = value.items() if isinstance(value, dict) else enumerate(value)
            pending += [((*path, key), member) for key, member in members]
        elif type(value) in (int, float, Decimal):
            names = tuple(key for key in path if isinstance(key, str))
            groups[names, float(value) if isinstance(value, Decimal) else value][path] = value
    return groups


def restore_fractions(stored: bytes, changed: bytes) -> bytes:
    """Gives each number of `changed` that is still the same float its digits from `stored`."""
    if not has_long_fraction(stored):
        return changed
    root = [decode_exactly(changed)]
    current = _group_numbers(root)
    for group, numbers in _group_numbers([decode_exactly(stored)]).items():
        places, distinct = current.get(group), set(numbers.values())
        if not places or not any(isinstance(each, Decimal) for each in distinct):
            continue
        if len(distinct) == 1 and len(places) <= len(numbers):
            numbers = dict.fromkeys(places, distinct.pop())
        elif not numbers.keys() <= places.keys():
            raise PayloadError(
                f"the list at {'.'.join(map(str, group[0]))!r} has moved, and has numbers "
                "that differ only in digits that a float drops; use decimals=True"
            )
        for path, number in numbers.items():
            holder: Any = root
            for key in path[:-1]:
                holder = holder[key]
            holder[path[-1]] = number
    return codec.encode(root[0])
