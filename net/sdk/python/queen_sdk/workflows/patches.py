"""A run that has passed a patch adopts it only at the place in the code that first asked for it.

A loop comes to that place again. The second half of a change, such as a moved operation, does not.
"""

import inspect
from collections import Counter
from contextvars import ContextVar
from dataclasses import dataclass
from types import CodeType
from typing import Any, TypeAlias

from .formats import quoted
from .loop import ReplayLoop

_Place: TypeAlias = list[tuple[CodeType, object]]


def _capture_callers() -> _Place:
    """The frames of the current task, each with its line."""
    callers: _Place = []
    frame = inspect.currentframe()
    while frame and frame.f_code is not ReplayLoop.run_until_idle.__code__:
        if frame.f_globals.get("__package__") != __package__:
            callers.append((frame.f_code, frame.f_lineno))
        frame = frame.f_back
    return callers


def describe_ambiguity(name: str) -> str:
    """Why a run is blocked after `applies_here` has returned None."""
    return (
        f"the patch {quoted(name)} is asked for in two places, and became true while a branch may "
        "have been between them; call ctx.patched() only in the first place, and keep its result "
        "in a variable"
    )


@dataclass(slots=True, eq=False)
class _Refusals:
    """The calls for one name that were answered with False."""

    first_place: _Place
    # By the line that calls `ctx.patched`, whatever has led there.
    by_site: Counter[object]
    # The journal position of the latest one, and their number at that position.
    position: int
    count: int

    def note_answer(self, refused_at: _Place | None) -> None:
        """Remembers it for the calling task, and for the tasks that it creates from now on."""
        _latest_answers.set({**_latest_answers.get({}), self: refused_at})

    def may_be_between(self, place: _Place) -> bool:
        """Whether the caller may have got False at the first place, and now be at a second one."""
        answers, first_site = _latest_answers.get({}), self.first_place[0]
        refused_at = answers.get(self)
        if place == self.first_place or (self in answers and refused_at is None):
            return False
        # Two places that share a helper have one site.
        if refused_at and refused_at[0] == first_site and refused_at != place:
            return True
        return self.by_site[place[0]] < self.by_site[first_site]


# For each patch, where the current task last got False, or None once it has got True.
_latest_answers: ContextVar[dict[_Refusals, _Place | None]] = ContextVar("queen_patch_answers")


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

    def applies_here(
        self, name: str, position: int, is_new: bool, has_open_operations: bool
    ) -> bool | None:
        """For `ctx.patched`. None if the caller may be a task that got False at the first place."""
        patch, refusals = self.find(name), self._refusals.get(name)
        count = refusals.count if refusals and refusals.position == position else 0
        if patch and [position, count] >= patch[1:3]:
            if not (patch[3:] and refusals):
                return True
            if refusals.may_be_between(_capture_callers()):
                return None
            refusals.note_answer(None)
            return True
        place = _capture_callers()
        if not patch and is_new and (not refusals or refusals.first_place == place):
            patch = [name, position, count] if count else [name, position]
            if refusals and has_open_operations:
                patch = [name, position, count, True]
                refusals.note_answer(None)
            self.adopted = [*self.adopted, patch]
            return True
        refusals = self._refusals.setdefault(name, _Refusals(place, Counter(), position, count))
        refusals.by_site[place[0]] += 1
        refusals.note_answer(place)
        refusals.position, refusals.count = position, count + 1
        return False
