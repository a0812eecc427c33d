"""Keeps `asyncio.as_completed` deterministic.

It puts its coroutines into a set before it makes tasks of them, so they start in the order of
their memory addresses, and each replay would give an operation's result to another one. The event
loop is its only hook, so the loop must recognize the call on the stack.
"""

import asyncio
import inspect
from collections import deque
from collections.abc import Awaitable
from contextvars import ContextVar
from typing import Any

# From here to `as_completed`: `choose`, `create_task`, `ensure_future` and its helpers.
_MAX_DEPTH = 8

# In a task that started in an unknown order, and in its descendants: which one it is.
_unordered_branch: ContextVar[object] = ContextVar("unordered_branch", default=None)


def _argument_of_as_completed() -> object:
    frame = inspect.currentframe()
    for _ in range(_MAX_DEPTH):
        if frame is None:
            break
        if frame.f_code is asyncio.as_completed.__code__:
            return frame.f_locals[frame.f_code.co_varnames[0]]
        frame = frame.f_back
    return None


async def _unordered(awaitable: Awaitable[Any]) -> Any:
    _unordered_branch.set(object())
    return await awaitable


class CompletionOrder:
    """Restores the caller's order if that is known, and otherwise detects when it matters."""

    def __init__(self) -> None:
        self._unstarted: deque[Awaitable[Any]] = deque()
        self._branch_by_operation: dict[tuple[str, str], object] = {}

    def choose(self, awaitable: Awaitable[Any]) -> Awaitable[Any]:
        """What the task must await that is being created for `awaitable`."""
        if not self._unstarted:
            if (given := _argument_of_as_completed()) is None:
                return awaitable
            if not (isinstance(given, (list, tuple)) and all(map(inspect.iscoroutine, given))):
                return _unordered(awaitable)
            self._unstarted.extend(dict.fromkeys(given))
        return self._unstarted.popleft()

    def find_ambiguity(self, kind: str, name: str) -> str | None:
        """Why the id of the operation that is being requested may differ in another replay."""
        if (branch := _unordered_branch.get()) is None:
            return None
        if self._branch_by_operation.setdefault((kind, name), branch) is branch:
            return None
        return (
            f"asyncio.as_completed starts these coroutines in a random order, and several call "
            f"ctx.{kind}({name!r}); pass it a list of only coroutines or only tasks, or use ctx.map"
        )
