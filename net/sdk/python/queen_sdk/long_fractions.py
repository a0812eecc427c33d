"""Fractions that a float cannot hold: keeps their digits in a rewrite, and warns of other uses."""

import json
import logging
import math
import re
from collections import defaultdict
from decimal import Decimal
from typing import Any, TypeAlias

from . import codec
from .errors import PayloadError

_Path: TypeAlias = tuple[str | int, ...]

# Searching a translated copy is much faster than a regular expression.
_TO_ZEROS = bytes.maketrans(b"123456789.", b"0" * 10)
_LONG_RUN = b"0" * 16
_NOT_ZERO = re.compile(b"[^0]")
_FRACTION = re.compile(rb"\d+(?:\.\d+(?:[eE][+-]?\d+)?|[eE][+-]?\d+)")

# A float is printed with up to 17 significant digits, and not always in its shortest form.
_FLOAT_DIGITS = 17
_EXCESS_DIGITS = re.compile(r"[-0.]*[1-9](?:\.?\d){16}[0.]*[1-9]")

_has_warned = False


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


def _to_float(literal: str) -> float:
    global _has_warned
    if (
        len(literal) > _FLOAT_DIGITS + 1
        and len(literal.replace(".", "").lstrip("-0")) > _FLOAT_DIGITS
        and _EXCESS_DIGITS.match(literal)
        and not _has_warned
    ):
        _has_warned = True
        logging.getLogger("queen_sdk").warning(
            "a received fraction has more digits than a float holds, so the program sees and "
            "copies a rounded value; pass decimals=True"
        )
    return float(literal)


# Unlike a scan of the text, the hook costs nothing for a response without fractions.
_CHECKING_DECODER = json.JSONDecoder(parse_float=_to_float)


def decode_for_program(text: bytes, decimals: bool) -> Any:
    """Warns once if a fraction is rounded. A later copy cannot be told from a computed value."""
    if not decimals and not _has_warned:
        try:
            return _CHECKING_DECODER.decode(text.decode())
        except ValueError:
            pass  # The codec also decodes huge integers, and raises for malformed JSON.
    return codec.decode(text, decimals)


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
