"""Tracks which tasks of a replay know that their run has been cancelled."""

import asyncio
from collections.abc import Generator
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from .errors import Cancelled, LostRace


@dataclass(slots=True, eq=False)
class Branch:
    """A task, with the callbacks that helpers such as `gather` add for it."""

    parent: "Branch | None"
    is_informed: bool

    def contains(self, other: "Branch | None") -> bool:
        """Whether `other` is this branch, or descends from it."""
        while other and other is not self:
            other = other.parent
        return other is self


running_branch: ContextVar[Branch | None] = ContextVar("running_branch", default=None)


def inform(branch: Branch | None, future: object) -> None:
    """Call it when a branch gets the outcome of a future."""
    error = getattr(future, "_exception", None)  # `exception()` would count as handling it.
    producer = future.producer if isinstance(future, Informing) else None
    is_cancellation = isinstance(error, Cancelled) and not isinstance(error, LostRace)
    if branch and (is_cancellation or (producer and producer.is_informed)):
        branch.is_informed = True


class Informing(asyncio.Future[Any]):
    """Also informs a branch that finds it done, and so needs no callback from the loop."""

    # Its own branch, if it is a task.
    producer: Branch | None = None

    def __await__(self) -> Generator[Any, None, Any]:
        if asyncio.Future.done(self):
            inform(running_branch.get(), self)
        return super().__await__()

    def exception(self) -> BaseException | None:
        inform(running_branch.get(), self)
        return super().exception()
