"""What the end of a workflow's code means for its run."""

from dataclasses import dataclass
from typing import Any, Literal, TypeAlias

from ..errors import NonRetryable, PayloadError
from .errors import Cancelled, LostRace, StepFailed, detailed_error, result_error, run_error
from .formats import RunError, to_stored


@dataclass(frozen=True, slots=True)
class Ending:
    """The run is over."""

    status: Literal["completed", "failed", "cancelled"]
    error: RunError | None = None
    value: Any = None


@dataclass(frozen=True, slots=True)
class Blocked:
    """The run waits for corrected code."""

    error: RunError


@dataclass(frozen=True, slots=True)
class Restart:
    """What `ctx.restart` returns."""

    input: Any
    # What the code has passed, of which `input` is a copy.
    source: Any = None
    # How the next journal would see its input changed. Such a restart must not happen.
    change: str | None = None


RunOutcome: TypeAlias = Ending | Blocked | Restart


def outcome_of_value(value: object, decimals: bool) -> RunOutcome:
    """For code that has returned."""
    if isinstance(value, Restart):
        return value
    try:
        return Ending("completed", value=to_stored(value, "the run's result", decimals))
    except PayloadError as error:
        return Ending("failed", result_error(error))


def outcome_of_error(error: BaseException) -> RunOutcome:
    """For code that has raised. Among the errors of a task group, a bug takes precedence."""
    if isinstance(error, BaseExceptionGroup):
        outcomes = [outcome_of_error(each) for each in error.exceptions]
        return next((each for each in outcomes if isinstance(each, Blocked)), outcomes[0])
    if isinstance(error, Cancelled) and not isinstance(error, LostRace):
        return Ending("cancelled", run_error("cancelled", error))
    if isinstance(error, NonRetryable):
        return Ending("failed", detailed_error("non_retryable", error))
    if isinstance(error, StepFailed):
        stored = error.failure.copy()
        stored["code"], stored["message"] = "step_failed", run_error("", error)["message"]
        stored["op"] = error.op
        return Ending("failed", stored)
    return Blocked(detailed_error("error", error))
