"""The queues and delays that a chain has passed. Pure functions, by docs/design/identity.md."""

from functools import lru_cache
from typing import TypeAlias

from .identity import RETURN_MARK, short_digest

Trail: TypeAlias = tuple[str, ...]

_MAX_DELAY_MARKS = 16
_MAX_VISIT_MARKS = 8


@lru_cache(maxsize=256)
def _visit_mark(queue: str) -> str:
    return f"+{short_digest(queue)}"


@lru_cache(maxsize=256)
def delay_mark(source: str, target: str) -> str:
    """Stands for a delayed message from a step on the queue `source` to the queue `target`."""
    return short_digest(f"{source}\0{target}")


def delay_marks(trail: Trail) -> Trail:
    """What remains of a trail when a round of a loop starts."""
    return tuple(mark for mark in trail if not mark.startswith("+"))


def has_returned(trail: Trail, queue: str) -> bool:
    """Whether the chain may have come back to one of its queues, here or earlier."""
    return RETURN_MARK in trail or _visit_mark(queue) in trail


def extend_trail(trail: Trail, queue: str, delay: str | None) -> Trail:
    """The trail of an output of a step on `queue`. `delay` is its delay mark, if it has one."""
    if not trail:
        return (_visit_mark(queue), delay) if delay else (_visit_mark(queue),)
    delays, added = delay_marks(trail), (delay,) if delay else ()
    is_full = len(trail) - len(delays) >= _MAX_VISIT_MARKS
    # A full trail could miss a return, so it assumes one.
    if is_full or has_returned(trail, queue) or len(delays + added) > _MAX_DELAY_MARKS:
        return (RETURN_MARK, *(*delays, *added)[-_MAX_DELAY_MARKS:])
    return (*trail, _visit_mark(queue), *added)
