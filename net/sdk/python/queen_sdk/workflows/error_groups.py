"""Lets `except Cancelled` and its like catch the error of a `TaskGroup` in workflow code.

Such a group ends the run like its members, so it must not pass the compensation for them.
"""

import asyncio
from collections.abc import Sequence
from typing import Any

from ..errors import NonRetryable
from .errors import Cancelled, LostRace, StepFailed
from .formats import ERROR_GROUP_PATCH
from .loop import ReplayLoop


class UniformGroup(ExceptionGroup[Exception]):
    """An instance of the class that all its members have, with the SDK's fields of the first."""

    def __str__(self) -> str:
        return self.message

    def derive(self, errors: Sequence[Any], /) -> Any:
        return _unify(self.message, errors)


class _CancelledGroup(UniformGroup, Cancelled):
    @property
    def completed(self) -> dict[int, Any]:  # type: ignore[override]
        """The indexes of different maps cannot be merged."""
        cancellations = (each for each in _members_of(self) if isinstance(each, Cancelled))
        found = {id(each): each.completed for each in cancellations if each.completed}
        if len(found) > 1:
            raise TypeError(
                "several maps in this group have completed items; read completed from each of its "
                "exceptions"
            )
        return next(iter(found.values()), {})


class _StepFailedGroup(UniformGroup, StepFailed):
    pass


class _NonRetryableGroup(UniformGroup, NonRetryable):
    pass


_GROUPS: dict[type[Exception], type[UniformGroup]] = {
    Cancelled: _CancelledGroup,
    StepFailed: _StepFailedGroup,
    NonRetryable: _NonRetryableGroup,
}
_FIELDS = "code", "op", "reason", "failure"


def _members_of(error: BaseException) -> list[BaseException]:
    if not isinstance(error, BaseExceptionGroup):
        return [error]
    return [member for each in error.exceptions for member in _members_of(each)]


def describe_uncaught(error: BaseException | None) -> str | None:
    """A warning for a group that ends a run, if it may have passed a plain `except`."""
    if not isinstance(error, BaseExceptionGroup):
        return None
    hidden = [type(each).__name__ for each in _members_of(error) if type(each) not in _GROUPS]
    if isinstance(error, UniformGroup) and not hidden:
        return None
    problem = "only except* matches"
    if isinstance(error, UniformGroup):
        problem = f"contains an instance of {hidden[0]}, but does not match that class"
    return (
        f"it ends with an ExceptionGroup that {problem}; check that its compensation has run, and "
        "use except* around a TaskGroup"
    )


def _unify(message: str, errors: Sequence[Any]) -> BaseExceptionGroup[Any]:
    """A mixed group stays plain, because `except*` for one class would take all of it."""
    for kind, group_class in _GROUPS.items():
        if all(isinstance(each, kind) and not isinstance(each, LostRace) for each in errors):
            group, fields = group_class(str(errors[0]), errors), vars(errors[0])
            vars(group).update({name: fields[name] for name in _FIELDS if name in fields})
            return group
    return BaseExceptionGroup(message, errors)


def _create_group(message: str, errors: Sequence[BaseException]) -> BaseExceptionGroup[Any]:
    loop: object = asyncio._get_running_loop()
    if isinstance(loop, ReplayLoop) and isinstance(group := _unify(message, errors), UniformGroup):
        if loop.applies(ERROR_GROUP_PATCH):
            return group
    return BaseExceptionGroup(message, errors)


def unify_task_groups() -> None:
    """`TaskGroup` has no hook for its error. Outside workflow code, that error stays as it is."""
    vars(asyncio.taskgroups)["BaseExceptionGroup"] = _create_group
