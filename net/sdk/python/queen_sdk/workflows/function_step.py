"""The `step` argument of a function of `ctx.run`."""

import asyncio
import re
import threading
from collections.abc import Callable
from typing import Any, NoReturn, TypeAlias

from ..abort import AbortSignal
from ..errors import NonRetryable, QueenError
from ..inbox_scope import FunctionInput
from ..message import Message
from ..runtime.base import Asyncio, Blocking, Coro, M
from ..worker.context import WorkerContext
from ..worker.step import BaseStep, Staging, StepKv


class _FunctionKv(StepKv[M]):
    """A read is awaited on the worker's event loop, and blocks on a thread."""

    def __init__(self, context: WorkerContext, staging: Staging) -> None:
        super().__init__(context, staging, None)
        self._loop = asyncio.get_running_loop()

    def _finish(self, coroutine: Coro[Any]) -> Any:
        if asyncio._get_running_loop() is self._loop:
            return super()._finish(coroutine)
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()


class FunctionStep(BaseStep[M]):
    """Stages what commits with a function's result. Its `signal` also aborts with `cancelled`.

    Annotate it as `WorkflowStep` in a plain function, and as `AsyncWorkflowStep` in an async one.
    """

    def __init__(
        self, context: WorkerContext, staging: Staging, message: Message[Any], key: str
    ) -> None:
        super().__init__(context, staging, message)
        self._key = key
        # After a restore, reading `key` discards the attempt, also if the error is caught.
        self._needs_consent = self._was_denied_key = self._has_consent = False
        # Replaces the run's uid in the stable key.
        self._run_origin = ""
        self._describe_input: Callable[[], FunctionInput] | None = None
        # A function that has not asked for its signal cannot return early because of it.
        self._has_read_signal = self._is_run_cancelled = False
        self.kv = _FunctionKv(context, staging)

    @property
    def signal(self) -> AbortSignal:
        """Aborts with `lease_lost`, `timeout`, `shutdown` or `cancelled`."""
        self._has_read_signal = True
        if self._is_run_cancelled:
            self._staging.signal.abort("cancelled")
        return self._staging.signal

    @property
    def cancelled(self) -> threading.Event:
        """Is set when `signal` aborts. A plain function can wait on it instead of sleeping."""
        return self.signal.event

    @property
    def key(self) -> str:
        """An idempotency key for other systems: `<uid>:<operation id>` on every attempt."""
        if self._needs_consent:
            self._deny_key()
        return self._key

    def _deny_key(self) -> NoReturn:
        self._was_denied_key = True
        raise QueenError("step.key needs consent after a restore", "ambiguous_key")

    @property
    def _stable_key(self) -> str:
        origin = self._run_origin
        return re.sub("^[^.:]*", lambda _: origin, self._key) if origin else self._key

    @property
    def _delivered(self) -> None:
        """The message that woke the run says nothing about the function's work."""

    @property
    def _consumer(self) -> str:
        """All workflows have the same consumer group."""
        return self._message.queue

    @property
    def state(self) -> NoReturn:
        """Read-only and always raising, so that an assignment cannot be lost silently."""
        raise _NoState("a workflow function has no step.state; return a value or use step.kv")


class _NoState(NonRetryable, AttributeError):
    """Lets `hasattr` report that the step has no state."""


WorkflowStep: TypeAlias = FunctionStep[Blocking]
AsyncWorkflowStep: TypeAlias = FunctionStep[Asyncio]
