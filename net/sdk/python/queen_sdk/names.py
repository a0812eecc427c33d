"""Spells the enum members that programs use as names.

JSON has the value of a `(str, Enum)` member, but `str()` and f-strings give `Class.MEMBER`, under
which SDKs up to 0.10.0 stored some names.
"""

import logging
from enum import Enum

_warned: set[tuple[type, str]] = set()


def text_of(name: object) -> str:
    """A name as JSON spells it."""
    if isinstance(name, str):
        return str.__str__(name)
    return str(int(name) if isinstance(name, int) else name)


def warn_if_ambiguous(name: object, subject: str, used: str) -> None:
    """Logs once for each enum class and subject that data may exist under another spelling."""
    if isinstance(name, Enum) and str(name) != text_of(name):
        if (type(name), subject) not in _warned:
            _warned.add((type(name), subject))
            logging.getLogger("queen_sdk").warning(
                "%s is an enum member, and is sent as %r; pass str(member) for %r, which SDKs up "
                "to 0.10.0 used, or member.value for %r",
                subject,
                used,
                str(name),
                text_of(name),
            )


def original_spelling(name: object, subject: str) -> str:
    """For a name that records finished work, which would repeat under another spelling."""
    warn_if_ambiguous(name, subject, str(name))
    return str(name)
