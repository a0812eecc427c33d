"""Writes the log lines and spans of one run."""

from ..errors import NonRetryable, RetryAfter, escape_controls, exc_info_of
from ..session import Session
from ..tracing import Span
from .formats import MAX_PENDING, RunError, quoted


class Reporter:
    """Ids and error messages often come from users, so it escapes their control characters."""

    def __init__(self, session: Session, workflow: str, run_id: str) -> None:
        self._session = session
        self._workflow = workflow
        self._run_id = run_id

    def warn(
        self, text: str, error: RunError | None = None, exception: BaseException | None = None
    ) -> None:
        """An unexpected exception is logged with its traceback."""
        line = f"run {quoted(self._run_id)}: {text}" + (f": {error['message']}" if error else "")
        line = escape_controls(line)
        is_expected = isinstance(exception, (NonRetryable, RetryAfter))
        unexpected = None if is_expected else exc_info_of(exception)
        self._session.logger.warning("workflow %s, %s", self._workflow, line, exc_info=unexpected)

    def report_dropped(self, ops: list[str], verb: str) -> None:
        """For the functions and children that are open when the code ends or restarts."""
        if ops:
            self.warn(
                f"it {verb} without waiting for {_list_operations(ops)}, so that work is dropped; "
                "await it first, or give it up with ctx.race"
            )

    def report_dropped_waits(self, ops: list[str]) -> None:
        """For the sleeps and receives of possible signal handlers, when the code restarts."""
        if ops:
            self.warn(
                f"the restart drops {_list_operations(ops)}, and the code that follows; if that "
                "code handles a signal, let it finish before ctx.restart()"
            )

    def report_unread(self, names: list[str]) -> None:
        """For the signals that wait when the run completes."""
        if names:
            self.warn(
                f"it completes without reading signals named {_list_operations(names)}, so they "
                "are dropped; if they matter, receive them before the code returns"
            )

    def report_late_start(self, ops: list[str], timer: str) -> None:
        """For the functions and children that are still to start after an overdue timer."""
        if ops:
            self.warn(
                f"{_list_operations(ops)} may start although {timer} is over; if that timer is a "
                "deadline, use ctx.race, because the loser of asyncio.wait keeps running"
            )

    def report_unfinished(self, ops: list[str]) -> None:
        """For the functions that a cancellation ends without a result."""
        if ops:
            self.warn(
                f"the cancellation ends {_list_operations(ops)} without a result; such a function "
                "may still have its effect, so compensate for it, or give it cancellable=False to "
                "get its result"
            )

    def report_unfinished_children(self, ops: list[str]) -> None:
        """For the children that a cancellation gives up after their grace period."""
        if ops:
            self.warn(
                f"the cancellation no longer waits for {_list_operations(ops)}; such a child may "
                "still complete after the compensation, so check its outcome, and raise grace or "
                "give the call cancellable=False"
            )

    def report_lifted_deadlines(self, ops: list[str]) -> None:
        """For the children whose deadline had passed when new code moved or removed it."""
        if ops:
            self.warn(
                f"the code has changed the deadline of {_list_operations(ops)} after it had "
                "passed; such a child may have cancelled itself, and its call then fails"
            )

    def report_lost_deadlines(self, ops: list[str]) -> None:
        """For the exempt children in a race that go on after cancelled code has ended."""
        if ops:
            self.warn(
                f"{_list_operations(ops)} no longer has a deadline, because the cancelled code has "
                "ended before it; such a child may start at any time, so await it in a ctx.race "
                "with cancellable=False"
            )

    def report_overtaken(self, op: str) -> None:
        """For a timer that was still open when the code got an event from after its end."""
        self.warn(
            f"the code got an event from after the deadline of {op} before that deadline, because "
            "the run was blocked or far behind; check whether it has accepted something too late"
        )

    def report_unstarted(self, ops: list[str]) -> None:
        """For new operations that a cancellation ends. The SDK cannot tell if they compensate."""
        self.warn(
            f"the cancellation keeps {_list_operations(ops)} from starting; if an operation "
            "compensates, give it cancellable=False"
        )

    def report_unprotected(self, ops: list[str]) -> None:
        """For new operations after the code has received a cancellation. They may be unwanted."""
        if ops:
            self.warn(
                f"{_list_operations(ops)} will run although the run is cancelled; give a "
                "compensation cancellable=False, and stop other work by checking ctx.cancelled "
                "after waiting for a lock or another branch"
            )

    def start_attempt(self, op: str, attempt: int) -> Span:
        """The span of one execution of a function."""
        name = op.removeprefix("run:").rpartition("#")[0]
        return self._start_span(f"run {name}", operation=op, attempt=attempt)

    def report_run(self, status: str, error: RunError, exception: BaseException | None) -> None:
        """For a run that is `blocked` or `failed`. Its turn commits, so that span has no error."""
        if status == "blocked":
            self.warn(status, error, exception)
        self._start_span(f"{status} wf.{self._workflow}").end(status, error["message"], exception)

    def _start_span(self, title: str, **details: object) -> Span:
        details.update(name=self._workflow, run=self._run_id)
        attributes = {f"queen.workflow.{key}": value for key, value in details.items()}
        return self._session.tracing.workflow_span(title, attributes)


def _list_operations(ops: list[str]) -> str:
    return ", ".join(ops[:MAX_PENDING]) + (" and others" if len(ops) > MAX_PENDING else "")
