"""Tracks which task requests an operation, so that a `TaskGroup` can wait for protected ones."""

from contextvars import ContextVar
from dataclasses import dataclass


@dataclass(slots=True, eq=False)
class Branch:
    """A task, with the callbacks that helpers such as `gather` add for it."""

    parent: "Branch | None"
    # How many operations it has requested.
    requests: int = 0

    def contains(self, other: "Branch | None") -> bool:
        """Whether `other` is this branch, or descends from it."""
        while other and other is not self:
            other = other.parent
        return other is self


running_branch: ContextVar[Branch | None] = ContextVar("running_branch", default=None)
