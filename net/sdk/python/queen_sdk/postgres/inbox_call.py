"""Which errors of an inbox call fail the step even if its handler catches them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Future
from typing import Any

from ..errors import QueenError, RetryAfter
from ..scopes import scope
from ..worker.step import BaseStep
from .commit_check import running_loop
from .failures import sql_state, unavailable
from .inbox_step import InboxStep, call_without_staging
from .inbox_upkeep import InboxUpkeep

# The inbox's verdicts on the function, after which nothing has committed.
_FUNCTION_ERROR_CODES = ("inbox_rolled_back", "inbox_result_too_large")


class InboxCall:
    """One call of the inbox. A handler may recover from an error only if nothing has committed."""

    def __init__(self, step: InboxStep, key: str, awaits: bool, upkeep: InboxUpkeep) -> None:
        self._step, self._key, self._awaits, self._upkeep = step, key, awaits, upkeep
        self._failures = step._staging.inbox_failures if isinstance(step, BaseStep) else {}
        self._errors = step._staging.inbox_errors if isinstance(step, BaseStep) else {}
        self._is_rerun = key in self._failures
        self._function_error: BaseException | None = None
        self._refusal: Exception | None = None
        # Set while the inbox commits, which can reject that SQL, as by a deferred constraint.
        self.is_committing = False

    def begin(self) -> None:
        """Raises if the step is bound to fail and the key is new.

        A fallback's SQL would apply in addition to that of the redelivery. A rerun of the
        application's transaction may repeat its keys.
        """
        if not self._is_rerun:
            for failure in filter(None, list(self._failures.values())):
                raise failure
            self._failures[self._key] = None

    def record_repeat(self) -> None:
        """If the step now fails, it does so with the inbox's own error in the earlier call."""
        if isinstance(self._step, BaseStep):
            staging = self._step._staging
            staging.inbox_retried_error = staging.inbox_retried_error or self._errors.get(self._key)

    def fail_step(self, refusal: Exception) -> None:
        """Keeps the error, because a lost connection can replace the one that the handler gets."""
        self._refusal = refusal

    async def apply(self, function: Callable[[], Any], connection: Any = None) -> bytes:
        """Calls the application's function, and encodes its result."""
        try:
            return await call_without_staging(self._step, function, self._awaits, connection)
        except BaseException as error:
            self._function_error = error
            raise

    @scope
    def required_at_end(self) -> Iterator[None]:
        """Makes the step wait for the block, and fail unless the handler may recover from it."""
        ended: Future[None] = Future()
        ended.set_running_or_notify_cancel()  # A cancelled step must not cancel it.

        async def wait() -> None:
            # The call may still be running in another task or thread.
            if not ended.done() and running_loop():
                await asyncio.wrap_future(ended)
            ended.result()

        self.set_check(wait)
        try:
            yield
        except BaseException as error:
            self.record_error(error)
            raise
        finally:
            ended.set_result(None)

    def record_error(self, error: BaseException) -> None:
        """Makes the step fail unless the handler may recover from the error."""
        code = error.code if isinstance(error, QueenError) else None
        is_own = error is self._function_error or code in _FUNCTION_ERROR_CODES
        if self.is_committing and not isinstance(error, QueenError | RetryAfter):
            is_own = is_own or (isinstance(error, Exception) and bool(sql_state(error)))
        if not is_own and isinstance(error, Exception):
            self._errors[self._key] = error
        failure = self._refusal
        if not (failure or is_own) and (self.is_committing or code == "inbox_ended_early"):
            # `asyncio.wait_for` may have cancelled the commit.
            failure = error if isinstance(error, Exception) else unavailable(error)

        async def check() -> None:
            if failure:
                raise failure
            if not is_own:
                self._upkeep.report_ignored(self._key, error)

        # Otherwise the check of an earlier run must stay, because that run may have committed.
        if failure or is_own or not self._is_rerun:
            self.set_check(check, failure)

    def set_check(
        self, check: Callable[[], Awaitable[None]], failure: Exception | None = None
    ) -> None:
        """Replaces the key's check. `failure` is its error, if that is known already."""
        self._failures[self._key] = failure
        if isinstance(self._step, BaseStep):
            self._step._staging.inbox_checks[self._key] = check
