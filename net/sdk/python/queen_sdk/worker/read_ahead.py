"""Guesses the `once` markers of a batch's later messages, so that one request reads them all.

A marker usually contains a field of its message. A wrong guess is never used, and a right one is
checked by version at commit like any other read.
"""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from ..codec import JsonObject
from .effects import Key
from .ledger import Row
from .step import once_key

_MAX_FIELDS = 128
_MAX_DEPTH = 4
_MAX_GUESSED_KEYS = 63
_MAX_GUESSES = 4
# A marker that another partition sets meanwhile is seen only at commit, after the handler has run.
_FRESH_SECONDS = 0.5

_Path = tuple[str, ...]


def _text(value: Any) -> str:
    return str(value) if type(value) in (str, int) else ""


def _fields(value: Any, path: _Path) -> Iterator[tuple[_Path, str]]:
    if isinstance(value, dict) and len(path) < _MAX_DEPTH:
        for name, member in value.items():
            yield from _fields(member, (*path, name))
    else:
        yield path, _text(value)


def _field(value: Any, path: _Path) -> str:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return _text(value)


def guess_keys(key: Key, message: JsonObject, later: Sequence[JsonObject]) -> list[Key]:
    """Replaces the longest field of `message` in the key by that field of each later message."""
    ns, name = key
    sources = {part: message.get(part) for part in ("transactionId", "id", "headers", "data")}
    found = [
        (path, text) for path, text in islice(_fields(sources, ()), _MAX_FIELDS) if text in name
    ]
    path, text = max(found, key=lambda field: len(field[1]), default=((), ""))
    if not text:
        return []
    prefix, _, suffix = name.rpartition(text)
    values = (_field(each, path) for each in later[:_MAX_GUESSED_KEYS])
    return [(ns, prefix + value + suffix) for value in values if value and value != text]


class ReadAhead:
    """The guessed rows of one pass over a batch. It reads no clock."""

    def __init__(self) -> None:
        self._rows: dict[Key, tuple[Row, float]] = {}
        self._guesses_left = _MAX_GUESSES

    def guess(self, key: Key, message: JsonObject, later: Sequence[JsonObject]) -> list[Key]:
        """The keys to read along. It stops guessing for a handler that gains nothing from it."""
        if not later or self._guesses_left == 0:
            return []
        self._guesses_left -= 1
        return guess_keys(key, message, later)

    def store(self, rows: dict[Key, Row], now: float) -> None:
        """Keeps rows that have just been read."""
        self._rows.update({key: (row, now + _FRESH_SECONDS) for key, row in rows.items()})

    def take(self, key: Key, now: float) -> Row | None:
        """Returns the row if it was read recently."""
        row, fresh_until = self._rows.pop(key, (None, 0.0))
        return row if now <= fresh_until else None


class MarkerHints:
    """The `once` markers that came with a batch."""

    def __init__(self, group: str, batch: JsonObject, now: float) -> None:
        ns, prefix = once_key(group, "")
        self._rows = {
            (ns, prefix + each["key"]): Row(b"true" if each["version"] else None, each["version"])
            for each in batch.get("markers", ())
        }
        self._fresh_until = now + _FRESH_SECONDS

    def take(self, key: Key, now: float) -> Row | None:
        """Returns each only once, to any thread, since the step that takes it probably sets it."""
        return self._rows.pop(key, None) if now <= self._fresh_until else None
