"""One execution of a function. It starts at once, and can outlive its turn."""

import asyncio
import inspect
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from ..abort import AbortSignal
from ..errors import PayloadError
from ..session import handler_running
from ..worker.effects import Effects
from ..worker.reader import Reader
from ..worker.identity import Lineage
from ..worker.step import Staging
from .arguments import CHANGED_ARGUMENTS, have_changed
from .dry_run import find_rejection
from .errors import result_error, run_error
from .formats import Verdict, to_stored
from .function_reads import FunctionReads
from .function_step import FunctionStep
from .operation import Function
from .reads import Send
from .replay import Replay
from .reporter import Reporter
from .run import Run
from .run_trail import operation_trail, run_trail
from .stop import stop_of
from .threads import FunctionThreads
from .verdicts import find_violation, is_empty, judge_error, spend_attempt

# The event loop holds tasks weakly, and an aborted function may outlive its attempt.
_tasks: set[asyncio.Task[None]] = set()


@dataclass(frozen=True, slots=True)
class AttemptResult:
    """How an attempt ended, and what commits with that."""

    verdict: Verdict
    effects: Effects = field(default_factory=Effects)


class Attempt:
    """Calls `on_end` once `result` is set. It belongs to the worker's event loop."""

    def __init__(
        self,
        run: Run,
        replay: Replay,
        op: str,
        request: Function,
        start_by: float,
        reader: Reader,
        threads: FunctionThreads,
        reporter: Reporter,
    ) -> None:
        self.op = op
        self.result: AttemptResult | None = None
        self.on_end: Callable[[Attempt], object] | None = None
        self._request = request
        request.has_executed = True
        if request.sample and have_changed(request.after, request.sample):
            reporter.warn(f"{op} {CHANGED_ARGUMENTS}")
        self._threads = threads
        self._reporter = reporter
        self._failures = run.failures(op)
        self._cancellation = run.cancellation
        self._record_key = run.resources.records, run.id
        self._context = run.step._context
        self.reads = FunctionReads(self._context, reader)
        self._staging = Staging(AbortSignal(), run.step._staging.host, self.reads)
        self._span = reporter.start_attempt(op, self._failures + 1)
        self._started_at = time.monotonic()
        self._is_on_thread = False
        step: FunctionStep[Any]
        step = FunctionStep(self._context, self._staging, run.step._message, f"{run.uid}:{op}")
        step._run_origin = run.record.get("origin", "")
        step._describe_input = run.describe_input(request)
        step._known_lineage = Lineage(
            trail=operation_trail(run_trail(run.record), run.uid, op),
            child_id=run.id if run.record.get("parent") else "",
        )
        step._has_consent = run.has_consent()
        step._needs_consent = run.needs_consent(op)
        self._step = step
        self._timer: asyncio.TimerHandle | None = None
        self._replay = replay
        replay.begin_attempt()
        self._task = asyncio.get_running_loop().create_task(self._execute(step, start_by))

    def supervise(self) -> None:
        """Call it after one iteration of the loop. A function that has ended needs no timer."""
        if self._task.done():
            return self._end(None)
        _tasks.add(self._task)
        self._task.add_done_callback(self._on_return)
        if not (self.result or self._timer):
            seconds = self._started_at + self._request.policy.timeout_ms / 1000 - time.monotonic()
            self._timer = self._task.get_loop().call_later(seconds, self._time_out)

    def is_stopped_by(self, hint: object) -> bool:
        """Whether the hint aborts this attempt."""
        return stop_of(hint, self._cancellation) is not None

    def on_hint(self, hint: object) -> None:
        """After a `cancel` it waits for the code, which a compensation must not overtake.

        A success does not count if the abort may have made the function return early.
        """
        if hint == "terminate":
            self.abort("cancelled")
        elif self.is_stopped_by(hint) and not (self.result or self._step._is_run_cancelled):
            self._step._is_run_cancelled = True
            may_return_early = self._step._has_read_signal or not self._is_on_thread
            if may_return_early or not self._request.keeps_late_success:
                self._staging.signal.abort("cancelled")
            if self._timer:
                self._timer.cancel()
            grace = self._context.options.grace_seconds
            self._timer = self._task.get_loop().call_later(grace, self.abort, "cancelled")
            if not self._is_on_thread:
                self._task.cancel()

    def abort(self, reason: str, verdict: Verdict | None = None) -> None:
        """Ends the attempt without waiting for its code. Does nothing after the end."""
        if not self.result:
            self._end(verdict)
            self._staging.signal.abort(reason)
            self._task.cancel()

    async def enforce_limits(self, send: Send) -> AttemptResult:
        """Turns the result into a failure if the broker would never accept its effects."""
        assert self.result
        if error := await find_rejection(send, self.result.effects):
            self._reporter.warn(f"{self.op} failed", error)
            self.result = AttemptResult({"error": error}, Effects(reads=self.result.effects.reads))
        return self.result

    def _time_out(self) -> None:
        policy = self._request.policy
        error = run_error("timeout", f"the function timed out after {policy.timeout_ms} ms")
        excused = self.reads.waits_out_outage
        self.abort("timeout", None if excused else spend_attempt(error, self._failures, policy))

    async def _execute(self, step: FunctionStep[Any], start_by: float) -> None:
        # Another function can block the event loop beyond the start window. This one stays ready.
        if time.monotonic() >= start_by:
            return self._end(None)
        # The task keeps this function. Through `self`, a cycle would keep the turn in memory.
        staging = self._staging
        handler_running.set(lambda: staging.running)
        loop, task_id = asyncio.get_running_loop(), id(asyncio.current_task())
        try:
            with self._span.activate():
                value = await self._call(*self._request.before, step, *self._request.after)
            staging.check_awaited()
            while keys := list(staging.inbox_checks):  # Another task may add one meanwhile.
                await staging.inbox_checks.pop(keys[0])()
            staging.finish_outputs()
            self._end(self._judge_value(value))
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            if isinstance(error, GeneratorExit) and id(asyncio.current_task(loop)) != task_id:
                raise  # The garbage collector is closing this coroutine.
            if staging.inbox_retried_error and isinstance(error, Exception):
                error = staging.inbox_retried_error
            # This includes a library that cancels the task. If the event loop does so because it
            # is closing, it also cancels whatever would commit this failure.
            self._end(judge_error(error, self._failures, self._request.policy), error)

    async def _call(self, *arguments: Any) -> Any:
        function = self._request.function
        if inspect.iscoroutinefunction(function):
            return await function(*arguments)
        self._is_on_thread = True
        value = await self._threads.call(function, *arguments)
        self._is_on_thread = False
        if inspect.iscoroutine(value) and self._step.signal.aborted:
            return value.close()
        return await value if inspect.isawaitable(value) else value

    def _on_return(self, task: asyncio.Task[None]) -> None:
        _tasks.discard(task)
        self._end(None)  # A task that is cancelled before its first step runs no code.

    def _judge_value(self, value: object) -> Verdict:
        try:
            return {
                "value": to_stored(value, "the function's result", self._context.session.decimals)
            }
        except PayloadError as error:
            return {"error": result_error(error)}

    def _end(self, verdict: Verdict | None, exception: BaseException | None = None) -> None:
        if self.result:
            return
        self._staging.running = False
        if self._timer:
            self._timer.cancel()
        effects = self._staging.effects
        if verdict and "error" in verdict and self._step._is_run_cancelled:
            verdict = None
        if verdict is None or self._staging.signal.aborted:
            verdict, effects = Verdict(discarded="aborted"), Effects()
        elif self._step._was_denied_key:
            verdict, effects = Verdict(discarded="ambiguous_key"), Effects()
        elif "error" in verdict:
            # A failure that was decided on stale values must be rerun like a success.
            effects = Effects(reads=set(effects.reads))
        if not is_empty(effects) and (violation := find_violation(effects, self._record_key)):
            verdict, effects = Verdict(error=violation), Effects()
        if elapsed_ms := int((time.monotonic() - self._started_at) * 1000):
            verdict["ms"] = elapsed_ms
        self.result = AttemptResult(verdict, effects)
        if error := verdict.get("error"):
            self._reporter.warn(f"{self.op} failed", error, exception)
            self._span.end("failed", error["message"], exception)
        else:
            self._span.end(verdict.get("discarded", "completed"))
        self._replay.end_attempt()
        # The listener refers to this attempt, and a cycle would keep the whole turn in memory.
        on_end, self.on_end = self.on_end, None
        if on_end:
            on_end(self)
