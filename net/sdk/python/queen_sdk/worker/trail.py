"""The queues and delays that a chain has passed. Pure functions, by docs/design/identity.md."""

from typing import TypeAlias

from .identity import short_digest

Trail: TypeAlias = tuple[str, ...]

_RETURN_MARK = "+"
_MAX_DELAY_MARKS = 16
_MAX_VISIT_MARKS = 8


def delay_mark(source: str, target: str) -> str:
    """Stands for a delayed message from a step on the queue `source` to the queue `target`."""
    return short_digest(f"{source}\0{target}")


def delay_marks(trail: Trail) -> Trail:
    """What remains of a trail when a round of a loop starts."""
    return tuple(mark for mark in trail if not mark.startswith("+"))


def has_returned(trail: Trail, queue: str) -> bool:
    """Whether the chain has come back to one of its queues after a delay, here or earlier."""
    if not trail or (mark := f"+{short_digest(queue)}") not in trail:
        return _RETURN_MARK in trail
    visit = trail.index(mark)
    return bool(delay_marks(trail[visit:]))


def extend_trail(trail: Trail, queue: str, delay: str | None) -> Trail:
    """The trail of an output of a step on `queue`. `delay` is its delay mark, if it has one."""
    delays, added = delay_marks(trail), (delay,) if delay else ()
    is_full = len(trail) - len(delays) >= _MAX_VISIT_MARKS
    # A full trail could miss a return, so it assumes one.
    if has_returned(trail, queue) or (delay and (is_full or len(delays) >= _MAX_DELAY_MARKS)):
        return (_RETURN_MARK, *(*delays, *added)[-_MAX_DELAY_MARKS:])
    visit = f"+{short_digest(queue)}"
    return (*trail, *added) if is_full or visit in trail else (*trail, visit, *added)
