"""One execution of a function, in a step that is nested in the turn's."""

import asyncio
import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ..abort import AbortSignal
from ..errors import PayloadError
from ..worker.effects import Effects
from ..worker.step import AsyncStep, Staging
from .errors import result_error, run_error
from .formats import to_stored
from .function_step import FunctionStep
from .operations import Function
from .run import Run
from .threads import FunctionThreads
from .verdicts import Ended, Verdict, find_violation, judge_error, spend_attempt

# The event loop holds tasks weakly, and an aborted function may outlive its turn.
_tasks: set[asyncio.Task[None]] = set()


@dataclass(frozen=True, slots=True)
class AttemptResult:
    """An aborted attempt has no verdict, and its function stays ready."""

    op: str
    verdict: Verdict | None
    effects: Effects
    exception: BaseException | None


class Attempt:
    """Starts at once, and calls `on_end` once. It belongs to the worker's event loop."""

    def __init__(
        self,
        run: Run,
        op: str,
        request: Function,
        parent: AsyncStep[Any],
        threads: FunctionThreads,
        on_end: Callable[[AttemptResult], None],
    ) -> None:
        self._op = op
        self._request = request
        self._threads = threads
        self._on_end = on_end
        self._failures = run.failures(op)
        self._record_key = run.resources.records, run.id
        self._context = parent._context
        self._staging = Staging(AbortSignal(), parent._staging.host)
        step: FunctionStep[Any]
        step = FunctionStep(self._context, self._staging, parent._message, f"{run.uid}:{op}")
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(request.policy.timeout_ms / 1000, self._time_out)
        self._task = loop.create_task(self._execute(step))
        _tasks.add(self._task)
        self._task.add_done_callback(_tasks.discard)

    def abort(self, reason: str, verdict: Verdict | None = None) -> None:
        """Ends the attempt without waiting for its code. Does nothing after the end."""
        if self._staging.running:
            self._end(verdict)
            self._staging.signal.abort(reason)
            self._task.cancel()

    def _time_out(self) -> None:
        policy = self._request.policy
        error = run_error("timeout", f"the function timed out after {policy.timeout_ms} ms")
        excused = self._staging.host.waits_out_outage()
        self.abort("timeout", None if excused else spend_attempt(error, self._failures, policy))

    async def _execute(self, step: FunctionStep[Any]) -> None:
        function, session = self._request.function, self._context.session
        try:
            if inspect.iscoroutinefunction(function):
                value = function(step)
            else:
                value = await self._threads.call(function, step)
            if inspect.isawaitable(value):
                value = await value
            self._staging.check_awaited()
            self._end(self._judge_value(value))
        except BaseException as error:
            if session.runtime.interrupts(error):
                self._end(None)
                raise
            self._end(judge_error(error, self._failures, self._request.policy), error)

    def _judge_value(self, value: object) -> Ended:
        decimals = self._context.session.decimals
        try:
            return Ended(value=to_stored(value, "the function's result", decimals))
        except PayloadError as error:
            return Ended(result_error(error))

    def _end(self, verdict: Verdict | None, exception: BaseException | None = None) -> None:
        if not self._staging.running:
            return
        self._staging.running = False
        self._timer.cancel()
        effects = self._staging.effects
        if verdict is None or verdict.error:
            # A failure that was decided on stale values must be rerun like a success.
            effects = Effects(reads=set(effects.reads))
        if verdict and (violation := find_violation(effects, self._record_key)):
            verdict, effects = Ended(violation), Effects()
        self._on_end(AttemptResult(self._op, verdict, effects, exception))
