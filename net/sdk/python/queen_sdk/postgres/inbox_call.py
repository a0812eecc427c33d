"""Which errors of an inbox call fail the step even if its handler catches them."""

import asyncio
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from functools import partial
from typing import Any

from ..errors import QueenError, RetryAfter
from ..worker.step import BaseStep
from .commit_check import running_loop
from .failures import sql_state, unavailable
from .inbox_step import InboxStep, call_without_staging

# The inbox's verdicts on the function, after which nothing has committed.
_FUNCTION_ERROR_CODES = ("inbox_rolled_back", "inbox_result_too_large")


async def _check(failure: Future[Exception | None]) -> None:
    """The call may still be running in another task or thread."""
    if not failure.done() and running_loop():
        await asyncio.wrap_future(failure)
    if (error := failure.result()) is not None:
        raise error


class InboxCall:
    """One call of the inbox. A handler may recover only from an error of its function or SQL."""

    def __init__(self, step: InboxStep, key: str, awaits: bool) -> None:
        self._step, self._key, self._awaits = step, key, awaits
        self._function_error: BaseException | None = None
        # Set while the inbox commits, which can reject that SQL, as by a deferred constraint.
        self.is_committing = False

    async def apply(self, function: Callable[[], Any]) -> bytes:
        """Calls the application's function, and encodes its result."""
        try:
            return await call_without_staging(self._step, function, self._awaits)
        except BaseException as error:
            self._function_error = error
            raise

    @contextmanager
    def required_at_end(self) -> Iterator[None]:
        """Makes the step wait for the block, and fail unless the handler may recover from it."""
        failure = self._add_check()
        try:
            yield
        except BaseException as error:
            failure.set_result(self._step_failure(error))
            raise
        failure.set_result(None)

    def record_error(self, error: BaseException) -> None:
        """Makes the step fail unless the handler may recover from the error."""
        self._add_check().set_result(self._step_failure(error))

    def _add_check(self) -> Future[Exception | None]:
        failure: Future[Exception | None] = Future()
        failure.set_running_or_notify_cancel()  # A cancelled step must not cancel it.
        if isinstance(self._step, BaseStep):
            self._step._staging.inbox_checks[self._key] = partial(_check, failure)
        return failure

    def _step_failure(self, error: BaseException) -> Exception | None:
        if error is self._function_error:
            return None
        if not isinstance(error, Exception):
            return unavailable(error)  # `asyncio.wait_for` may have cancelled the commit.
        if isinstance(error, QueenError | RetryAfter):
            return None if getattr(error, "code", "") in _FUNCTION_ERROR_CODES else error
        return None if self.is_committing and sql_state(error) else error
