"""The exceptions of workflows, and their stored form."""

from ..errors import NonRetryable, PayloadError, QueenError, RetryAfter, describe_error
from .formats import MAX_ERROR_BYTES, RunError


class StepFailed(QueenError):
    """The function or child `op` has failed for good. `reason` is its error's code."""

    def __init__(self, op: str, error: RunError) -> None:
        super().__init__(f"{op} failed: {error['message']}", "step_failed")
        self.op = op
        self.reason = error["code"]


class Cancelled(QueenError):
    """Raised by the open operations of a cancelled run, and by `result` if it ended that way."""

    def __init__(self, message: str = "the run was cancelled") -> None:
        super().__init__(message, "cancelled")


class LostRace(Cancelled):
    """Uncaught, it blocks the run: nobody has cancelled it, so this is a bug in the code."""

    def __init__(self, op: str) -> None:
        super().__init__(f"{op} lost its race and was cancelled; use asyncio.wait to keep it open")


class RunFailed(QueenError):
    """Raised by `result` for a failed run. `reason` is its error's code."""

    def __init__(self, run_id: str, error: RunError) -> None:
        super().__init__(f'run "{run_id}" failed: {error["message"]}', "run_failed")
        self.reason = error["code"]


class ResultTimeout(QueenError):
    """Raised by `result` if the run has not ended in time. The run continues."""

    def __init__(self, message: str) -> None:
        super().__init__(message, "result_timeout")


class Suspended(BaseException):
    """Raised by `ctx` calls while a turn unwinds the code. Workflow code must let it pass."""


def run_error(code: str, reason: BaseException | str) -> RunError:
    """The stored form of an error."""
    if isinstance(reason, BaseException):
        self_explanatory = isinstance(reason, (QueenError, NonRetryable, RetryAfter))
        reason = describe_error(reason, with_type=not self_explanatory)
    message = reason.encode(errors="replace")[:MAX_ERROR_BYTES].decode(errors="ignore")
    return {"code": code, "message": message}


def result_error(error: PayloadError) -> RunError:
    """For a result that `to_stored` has rejected."""
    return run_error(error.code or "invalid_result", error)
