"""A run that has passed a patch adopts it only at the place in the code that first asked for it.

A loop comes to that place again. The second half of a change, such as a moved operation, does not.
"""

import inspect
from dataclasses import dataclass
from types import CodeType
from typing import Any

from .loop import ReplayLoop


def _capture_callers() -> list[tuple[CodeType, object]]:
    """The frames of the current task, each with its line."""
    callers: list[tuple[CodeType, object]] = []
    frame = inspect.currentframe()
    while frame and frame.f_code is not ReplayLoop.run_until_idle.__code__:
        if frame.f_globals.get("__package__") != __package__:
            callers.append((frame.f_code, frame.f_lineno))
        frame = frame.f_back
    return callers


@dataclass(slots=True)
class _Refusals:
    """The calls for one name that were answered with False."""

    first_place: object
    # The journal position of the latest one, and their number at that position.
    position: int
    count: int


class Patches:
    """Of one replay. `is_new` means that no turn has acted on the entry at `position`."""

    def __init__(self) -> None:
        # As in the record, in the order of their adoption.
        self.adopted: list[list[Any]] = []
        self._refusals: dict[str, _Refusals] = {}

    def find(self, name: str) -> list[Any] | None:
        """None unless it has been adopted."""
        return next((patch for patch in self.adopted if patch[0] == name), None)

    def applies(self, name: str, position: int, is_new: bool) -> bool:
        """For a patch of the SDK."""
        if patch := self.find(name):
            return bool(patch[1] <= position)
        if is_new:
            self.adopted = [*self.adopted, [name, position]]
        return is_new

    def applies_here(self, name: str, position: int, is_new: bool) -> bool:
        """For `ctx.patched`."""
        patch, refusals = self.find(name), self._refusals.get(name)
        count = refusals.count if refusals and refusals.position == position else 0
        if patch and [position, count] >= patch[1:]:
            return True
        if not patch and is_new and (not refusals or refusals.first_place == _capture_callers()):
            self.adopted = [*self.adopted, [name, position, count] if count else [name, position]]
            return True
        first_place = refusals.first_place if refusals else _capture_callers()
        self._refusals[name] = _Refusals(first_place, position, count + 1)
        return False
