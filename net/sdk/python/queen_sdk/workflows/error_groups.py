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
    """An instance of the class that all its members have, with the fields of the first."""

    def derive(self, errors: Sequence[Any], /) -> Any:
        return _unify(self.message, errors)


class _CancelledGroup(UniformGroup, Cancelled):
    pass


class _StepFailedGroup(UniformGroup, StepFailed):
    pass


class _NonRetryableGroup(UniformGroup, NonRetryable):
    pass


_GROUPS: dict[type[Exception], type[UniformGroup]] = {
    Cancelled: _CancelledGroup,
    StepFailed: _StepFailedGroup,
    NonRetryable: _NonRetryableGroup,
}


def _unify(message: str, errors: Sequence[Any]) -> BaseExceptionGroup[Any]:
    """A mixed group stays plain, because `except*` for one class would take all of it."""
    for kind, group_class in _GROUPS.items():
        if all(isinstance(each, kind) and not isinstance(each, LostRace) for each in errors):
            group = group_class(message, errors)
            vars(group).update(vars(errors[0]))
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
