"""Spells the enum members that programs use as names.

JSON has the value of a `(str, Enum)` member, but `str()` and f-strings give `Class.MEMBER`, under
which partitions, consumer groups and most keys are stored. A lookup must use the stored spelling.
"""

import logging
from enum import Enum

_warned: set[tuple[type, str]] = set()


def text_of(name: object) -> str:
    """A name as JSON spells it."""
    if isinstance(name, str):
        return str.__str__(name)
    return str(int(name) if isinstance(name, int) else name)


def stored_spelling(name: object, subject: str) -> str:
    """Returns `str(name)`, and warns once per enum class and subject if that is not the value."""
    text = str(name)
    if isinstance(name, Enum) and text != text_of(name) and (type(name), subject) not in _warned:
        _warned.add((type(name), subject))
        logging.getLogger("queen_sdk").warning(
            "%s is an enum member, which is sent as %r and so does not match %r; pass str(member) "
            "to keep existing data, or member.value for a new name",
            subject,
            text,
            text_of(name),
        )
    return text
