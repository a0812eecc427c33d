"""The exceptions of workflows, and their stored form."""

import traceback
from typing import Any

from ..errors import NonRetryable, PayloadError, QueenError, RetryAfter
from ..errors import attribute_of, describe_error
from .formats import MAX_ERROR_BYTES, MAX_NAME_BYTES, RunError, quoted, truncated

_MAX_FRAMES = 6


class StepFailed(QueenError):
    """The function or child `op` has failed for good. `reason` is its error's code."""

    def __init__(self, op: str, error: RunError) -> None:
        super().__init__(f"{op} failed: {error['message']}", "step_failed")
        self.op = op
        self.reason = error["code"]
        # With the `name`, `errorCode` and `stack` of a function's exception.
        self.failure = error.copy()


class Cancelled(QueenError):
    """Raised by the open operations of a cancelled run, and by `result` if it ended that way."""

    def __init__(self, message: str = "the run was cancelled") -> None:
        super().__init__(message, "cancelled")
        # From `ctx.map`: the values of the items that had succeeded, by index.
        self.completed: dict[int, Any] = {}


class LostRace(Cancelled):
    """Uncaught, it blocks the run: nobody has cancelled it, so this is a bug in the code."""

    def __init__(self, op: str) -> None:
        super().__init__(f"{op} lost its race and was cancelled; use asyncio.wait to keep it open")


class RunFailed(QueenError):
    """Raised by `result` for a failed run. `reason` is its error's code.

    `request` raises it if a retry of the run can still complete the request.
    """

    def __init__(self, run_id: str, error: RunError) -> None:
        super().__init__(f"run {quoted(run_id)} failed: {error['message']}", "run_failed")
        self.reason = error["code"]


class ResultTimeout(QueenError):
    """Raised by `result` if the run has not ended in time. The run continues."""

    def __init__(self, message: str) -> None:
        super().__init__(message, "result_timeout")


class RunEnded(QueenError):
    """Raised by `request` if no reply will come.

    Unless it is a `RequestUnanswered`, the request never applies.
    """

    def __init__(self, run_id: str) -> None:
        super().__init__(f"run {quoted(run_id)} ended without a reply", "run_ended")


class RequestUnanswered(RunEnded):
    """The run has ended or restarted after its code got the request, which may have applied."""

    def __init__(self, run_id: str) -> None:
        super().__init__(run_id)
        self.args = (f"{self.args[0]}, but its code may have acted on the request",)


class RequestRejected(QueenError):
    """Raised by `request` with the message that the code passed to `reject`."""

    def __init__(self, message: str) -> None:
        super().__init__(message, "request_rejected")


class RetryRefused(QueenError):
    """Raised by `retry` for a run that cannot continue from its failed function."""

    def __init__(self, run_id: str, reason: str) -> None:
        super().__init__(f"run {quoted(run_id)} cannot be retried: {reason}", "retry_refused")
        self.reason = reason


class Suspended(BaseException):
    """Raised by `ctx` calls while a turn unwinds the code. Workflow code must let it pass."""


def run_error(code: str, reason: BaseException | str) -> RunError:
    """The stored form of an error."""
    if isinstance(reason, BaseException):
        self_explanatory = isinstance(reason, (QueenError, NonRetryable, RetryAfter))
        reason = describe_error(reason, with_type=not self_explanatory)
    return {"code": code, "message": truncated(reason, MAX_ERROR_BYTES)}


def detailed_error(code: str, exception: BaseException) -> RunError:
    """Like `run_error`, with the class, code and location of an application's exception."""
    error = run_error(code, exception)
    error["name"] = truncated(type(exception).__name__, MAX_NAME_BYTES)
    own = attribute_of(exception, "code") or attribute_of(exception, "errno")
    if own is not None:
        error["errorCode"] = truncated(str(own), MAX_NAME_BYTES)
    frames = [
        f"at {frame.f_code.co_name} ({frame.f_code.co_filename}:{line})"
        for frame, line in traceback.walk_tb(exception.__traceback__)
        if frame.f_globals.get("__package__") != __package__
    ]
    if frames:
        error["stack"] = truncated("\n".join(reversed(frames[-_MAX_FRAMES:])), MAX_ERROR_BYTES)
    return error


def result_error(error: PayloadError) -> RunError:
    """For a result that `to_stored` has rejected."""
    return run_error(error.code or "invalid_result", error)
