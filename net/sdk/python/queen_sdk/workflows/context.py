"""The `ctx` argument of a workflow."""

import functools
import inspect
import math
from asyncio import Future
from collections.abc import Awaitable, Callable, Iterable, Sequence
from datetime import datetime, timedelta, timezone
from typing import Any, Protocol, TypeVar, overload

from ..durations import Duration, to_millis
from ..worker.options import Backoff
from .arguments import sample_contents
from .definition import In, Out, Workflow
from .formats import MAX_NAME_BYTES, MAX_PENDING, is_text, to_epoch_ms, to_stored, truncated
from .function_step import FunctionStep
from .operation import AttemptPolicy, Call, Function, Map, OperationRequest, Receive, Sleep
from .operations import OperationTable, RaceResult
from .outcomes import Restart
from .requests import Signal
from .schemas import stored_input
from .timeouts import to_timeout_ms

T = TypeVar("T")
Item = TypeVar("Item")

_MAX_PROGRESS_BYTES = 4 << 10


@functools.lru_cache(maxsize=256, typed=True)  # Every replay passes the same options again.
def _to_policy(attempts: float, backoff: Backoff | Duration, timeout: Duration) -> AttemptPolicy:
    timeout_ms = to_timeout_ms(timeout)
    if (type(attempts) is not int and attempts != math.inf) or attempts < 1 or timeout_ms < 1:
        raise ValueError("attempts must be a positive integer or math.inf, and timeout above zero")
    if not isinstance(backoff, Backoff):
        longest = max(backoff, Backoff.max, key=lambda delay: to_millis(delay, "backoff"))
        backoff = Backoff(backoff, longest)
    return AttemptPolicy(attempts, backoff, timeout_ms)


def _to_delay_ms(duration: Duration, option: str) -> int:
    """A duration that was computed from a date is negative once that date has passed."""
    if isinstance(duration, str) and duration.startswith("-"):
        duration = timedelta(milliseconds=-to_millis(duration[1:], option))
    if isinstance(duration, timedelta):
        duration = max(duration, timedelta(0))
    return to_millis(duration, option)


class _Replay(Protocol):
    """What a context needs of the replay behind it."""

    workflow: Workflow[Any, Any]
    operations: OperationTable
    decimals: bool
    should_restart: bool

    def read_cancelled(self) -> bool:
        ...

    @property
    def now_ms(self) -> int:
        ...

    def request(self, name: str, request: OperationRequest | Map) -> Future[Any]:
        ...

    def set_progress(self, progress: Any) -> None:
        ...

    def note_restart(self) -> None:
        ...

    def patched(self, name: str) -> bool:
        ...


class WorkflowContext:
    """The durable operations of a run. Each begins when it is called, and returns a future.

    With `cancellable=False`, one goes on after a cancellation instead of raising `Cancelled`.
    """

    # The run's id, and the version of the worker that started it or executed its latest restart.
    id: str
    version: int

    def __init__(self, replay: _Replay, run_id: str, version: int) -> None:
        self._replay = replay
        self.id = run_id
        self.version = version

    @property
    def should_restart(self) -> bool:
        """Whether the journal has reached 200 entries or 256 KiB, so a loop should `restart`."""
        return self._replay.should_restart

    @property
    def cancelled(self) -> bool:
        """Whether the run has been cancelled, for code that may have caught the `Cancelled`."""
        return self._replay.read_cancelled()

    def now(self) -> datetime:
        """The broker's time of the latest event. A scheduled run begins at its due time."""
        return datetime.fromtimestamp(self._replay.now_ms / 1000, timezone.utc)

    @overload
    def run(
        self,
        name: str,
        function: Callable[[FunctionStep[Any]], Awaitable[T]],
        *,
        attempts: float = ...,
        backoff: Backoff | Duration = ...,
        timeout: Duration = ...,
        cancellable: bool = ...,
    ) -> Future[T]:
        ...

    @overload
    def run(
        self,
        name: str,
        function: Callable[[FunctionStep[Any]], T],
        *,
        attempts: float = ...,
        backoff: Backoff | Duration = ...,
        timeout: Duration = ...,
        cancellable: bool = ...,
    ) -> Future[T]:
        ...

    @overload
    def run(
        self,
        name: str,
        function: Callable[..., Awaitable[T]],
        argument: Any,
        /,
        *arguments: Any,
        attempts: float = ...,
        backoff: Backoff | Duration = ...,
        timeout: Duration = ...,
        cancellable: bool = ...,
    ) -> Future[T]:
        ...

    @overload
    def run(
        self,
        name: str,
        function: Callable[..., T],
        argument: Any,
        /,
        *arguments: Any,
        attempts: float = ...,
        backoff: Backoff | Duration = ...,
        timeout: Duration = ...,
        cancellable: bool = ...,
    ) -> Future[T]:
        ...

    def run(
        self,
        name: str,
        function: Callable[..., Any],
        *arguments: Any,
        attempts: float = 20,
        backoff: Backoff | Duration = "1s",
        timeout: Duration = "5m",
        cancellable: bool = True,
    ) -> Future[Any]:
        """Executes `function(step, *arguments)`, a plain one on a thread, and records its result.

        It may execute more than once; its result and what it stages commit once. Raises
        `StepFailed` after `NonRetryable` or the last attempt. With `cancellable=False`, as for a
        compensation, it executes after a cancellation instead of raising `Cancelled`.
        """
        if not callable(function):
            if inspect.iscoroutine(function):
                function.close()
            raise TypeError("ctx.run() needs a name and a function, such as `lambda step: ...`")
        policy = _to_policy(attempts, backoff, timeout)
        request = Function(function, policy, cancellable, after=arguments)
        if arguments and len(sample := sample_contents(arguments)) > len(arguments):
            request.sample = sample
        return self._replay.request(name, request)

    def map(
        self,
        name: str,
        items: Iterable[Item],
        function: Callable[[Item, FunctionStep[Any]], Any],
        *,
        concurrency: int = 16,
        attempts: float = 20,
        backoff: Backoff | Duration = "1s",
        timeout: Duration = "5m",
        cancellable: bool = True,
    ) -> Future[list[Any]]:
        """Executes `function(item, step)` for each item. Returns their values or `StepFailed`."""
        if not callable(function) or isinstance(items, (set, frozenset)):
            raise TypeError("ctx.map() needs a name, items in a stable order and a function")
        if type(concurrency) is not int or not 1 <= concurrency <= MAX_PENDING:
            raise ValueError(f"concurrency must be a positive integer of at most {MAX_PENDING}")
        policy = _to_policy(attempts, backoff, timeout)
        return self._replay.request(
            name, Map(Function(function, policy, cancellable), list(items), concurrency)
        )

    def sleep(self, name: str, duration: Duration, *, cancellable: bool = True) -> Future[None]:
        """Waits until `duration` after `ctx.now()`, without occupying a worker."""
        length_ms = _to_delay_ms(duration, "the length of a sleep")
        return self._replay.request(
            name, Sleep(self._replay.now_ms + length_ms, cancellable, length_ms)
        )

    def sleep_until(self, name: str, date: datetime, *, cancellable: bool = True) -> Future[None]:
        """Waits until a date. One that has passed ends the sleep at once."""
        return self._replay.request(
            name, Sleep(to_epoch_ms(date, "the end of a sleep"), cancellable)
        )

    def set_progress(self, progress: Any) -> None:
        """Publishes up to 4 KiB for `status`. It adds nothing to the journal."""
        stored = to_stored(progress, "the progress", self._replay.decimals, _MAX_PROGRESS_BYTES)
        self._replay.set_progress(stored)

    def patched(self, name: str) -> bool:
        """False if the run has passed the first place that asks for this name.

        It is True once the run comes to that place again. Raise the workflow's `version` too.
        """
        if not is_text(name, MAX_NAME_BYTES):
            raise ValueError(f"the name of a patch must be text of 1 to {MAX_NAME_BYTES} bytes")
        return self._replay.patched(name)

    @overload
    def receive(self, names: str | Sequence[str], *, cancellable: bool = ...) -> Future[Signal]:
        ...

    @overload
    def receive(
        self, names: str | Sequence[str], *, timeout: Duration | None, cancellable: bool = ...
    ) -> Future[Signal | None]:
        ...

    def receive(
        self,
        names: str | Sequence[str],
        *,
        timeout: Duration | None = None,
        cancellable: bool = True,
    ) -> Future[Any]:
        """Consumes the oldest signal with one of the names. At the timeout the result is None."""
        if not isinstance(names, Sequence):  # A set's order, and so the id, varies by process.
            raise TypeError("ctx.receive() needs a name or a list of names")
        signals = [names] if isinstance(names, str) else list(names)
        for name in signals:
            self._replay.workflow._mailbox.check_signal(name)
        until = None if timeout is None else self._replay.now_ms + _to_delay_ms(timeout, "timeout")
        joined = truncated("|".join(signals), MAX_NAME_BYTES)
        return self._replay.request(joined, Receive(signals, until, cancellable))

    def call(
        self, name: str, workflow: Workflow[In, Out], input: In, *, cancellable: bool = True
    ) -> Future[Out]:
        """Starts a child and returns its result. Raises `StepFailed` if it does not complete."""
        if not isinstance(workflow, Workflow):
            raise TypeError("ctx.call() needs a name, a @workflow and its input")
        stored, change = stored_input(workflow._mailbox.input, input, self._replay.decimals, False)
        return self._replay.request(name, Call(workflow.name, stored, cancellable, change))

    def race(
        self, operations: Iterable[Future[Any]], *, cancellable: bool = True
    ) -> Future[RaceResult]:
        """Ends like the first operation to end, and cancels the others, which consume no signal."""
        return self._replay.operations.race(list(operations), cancellable)

    def restart(self, input: Any = None) -> Any:
        """`return ctx.restart(input)` continues with an empty journal and unconsumed signals."""
        schema = self._replay.workflow._mailbox.input
        stored, change = stored_input(schema, input, self._replay.decimals, True)
        self._replay.note_restart()
        return Restart(stored, input, change)
