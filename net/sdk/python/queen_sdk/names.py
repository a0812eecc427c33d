"""Spells the enum members that programs use as names."""

from enum import Enum


def text_of(name: object) -> str:
    """A name as JSON spells it."""
    if isinstance(name, str):
        return str.__str__(name)
    return str(int(name) if isinstance(name, int) else name)


def stored_spelling(name: object, subject: str) -> str:
    """Returns `str(name)`. It refuses a member of a `(str, Enum)`, whose JSON is another text."""
    text = str(name)
    if isinstance(name, Enum) and text != text_of(name):
        raise TypeError(
            f"{subject} is an enum member that could mean {text_of(name)!r} or {text!r}; pass "
            "member.value, or str(member) to reach what earlier versions have stored"
        )
    return text
