"""A run that has passed a patch adopts it only at the place in the code that first asked for it.

A loop comes to that place again. The second half of a change, such as a moved operation, does not.
"""

from collections import Counter
from dataclasses import dataclass
from typing import Any

from .formats import quoted
from .loop import Callers, current_callers


def describe_ambiguity(name: str) -> str:
    """Why a run is blocked after `applies_here` has returned None."""
    return (
        f"the patch {quoted(name)} is asked for in two places, and became true while work may have "
        "been between them; call ctx.patched() only in the first place and keep its result, or use "
        "two names if the places are independent"
    )


def describe_adoption(name: str) -> str:
    """The SDK cannot see whether the rounds of a loop are independent, so it warns."""
    return (
        f"the patch {quoted(name)} became true after earlier rounds of a loop got false; if it "
        "moves work between rounds, that work may be repeated or skipped, so guard such a change "
        "with ctx.version"
    )


def describe_withheld(name: str) -> str:
    """The warning for `Patches.withheld`."""
    return (
        f"the patch {quoted(name)} stays false in a loop, because code before the loop got false "
        "for it; use two names if the places are independent"
    )


@dataclass(slots=True)
class _Refusals:
    """The calls for one name that were answered with False."""

    first_place: Callers
    # How many of the first place's answers each place has repeated.
    by_place: Counter[Callers]
    # The journal position of the latest one, and their number at that position.
    position: int
    count: int


class Patches:
    """Of one replay. `is_new` means that no turn has acted on the entry at `position`."""

    def __init__(self) -> None:
        # As in the record, in the order of their adoption.
        self.adopted: list[list[Any]] = []
        # For the log: a patch that a loop cannot adopt. The turn takes it.
        self.withheld: str | None = None
        self._refusals: dict[str, _Refusals] = {}

    def find(self, name: str) -> list[Any] | None:
        """None unless it has been adopted."""
        return next((patch for patch in self.adopted if patch[0] == name), None)

    def applies(self, name: str, position: int, is_new: bool) -> bool:
        """Whatever the place."""
        if patch := self.find(name):
            return bool(patch[1] <= position)
        if is_new:
            self.adopted = [*self.adopted, [name, position]]
        return is_new

    def applies_here(self, name: str, position: int, is_new: bool) -> bool | None:
        """For `ctx.patched`. None if the caller may continue work that got False before."""
        patch, refusals = self.find(name), self._refusals.get(name)
        is_uniform = len(patch) == 2 if patch else is_new and not refusals
        if is_uniform:
            return self.applies(name, position, is_new)
        callers = current_callers()
        refusals = refusals or _Refusals(callers, Counter(), position, 0)
        # A recursion comes to a place again through all of its calls, and through further ones.
        place = next((known for known in refusals.by_place if known <= callers), callers)
        count = refusals.count if refusals.position == position else 0
        is_first = place == refusals.first_place
        is_behind = refusals.by_place[place] < refusals.by_place[refusals.first_place]
        if patch and [position, count] >= patch[1:3]:
            return None if is_behind else True
        if not patch and is_new and is_first:
            self.adopted = [*self.adopted, [name, position, count]]
            return True
        if is_first or is_behind:
            refusals.by_place[place] += 1
        elif is_new:
            self.withheld = name
        refusals.position, refusals.count = position, count + 1
        self._refusals[name] = refusals
        return False
