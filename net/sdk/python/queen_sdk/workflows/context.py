"""The `ctx` argument of a workflow."""

import functools
import inspect
from asyncio import Future
from collections.abc import Awaitable, Callable, Iterable, Sequence
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any, TypeVar, overload

from .. import codec
from ..durations import Duration, to_millis
from ..errors import PayloadError
from ..round_trip import encode_plain
from ..worker.options import Backoff
from .definition import In, Out, Workflow
from .formats import check_value
from .function_step import FunctionStep
from .operations import AttemptPolicy, Call, Function, RaceResult, Receive, Signal, Sleep
from .outcomes import Restart
from .timeouts import to_timeout_ms

if TYPE_CHECKING:
    from .replay import Replay

T = TypeVar("T")


@functools.lru_cache(maxsize=256, typed=True)  # Every replay passes the same options again.
def _to_policy(attempts: int, backoff: Backoff | Duration, timeout: Duration) -> AttemptPolicy:
    timeout_ms = to_timeout_ms(timeout)
    if type(attempts) is not int or attempts < 1 or timeout_ms < 1:
        raise ValueError("attempts must be a positive integer, and timeout greater than zero")
    if not isinstance(backoff, Backoff):
        longest = max(backoff, Backoff.max, key=lambda delay: to_millis(delay, "backoff"))
        backoff = Backoff(backoff, longest)
    return AttemptPolicy(attempts, backoff, timeout_ms)


class WorkflowContext:
    """The durable operations of a run. Each begins when it is called, and returns a future."""

    # The id that the run was started with, and the version of the worker that started it.
    id: str
    version: int

    def __init__(self, replay: "Replay", run_id: str, version: int) -> None:
        self._replay = replay
        self.id = run_id
        self.version = version

    @property
    def should_restart(self) -> bool:
        """Whether the journal has reached 200 entries or 256 KiB, so a loop should `restart`."""
        return self._replay.should_restart

    def now(self) -> datetime:
        """The broker's time of the latest event, which is the same on every replay."""
        return datetime.fromtimestamp(self._replay.now_ms / 1000, timezone.utc)

    @overload
    def run(
        self,
        name: str,
        function: Callable[[FunctionStep[Any]], Awaitable[T]],
        *,
        attempts: int = ...,
        backoff: Backoff | Duration = ...,
        timeout: Duration = ...,
    ) -> Future[T]:
        ...

    @overload
    def run(
        self,
        name: str,
        function: Callable[[FunctionStep[Any]], T],
        *,
        attempts: int = ...,
        backoff: Backoff | Duration = ...,
        timeout: Duration = ...,
    ) -> Future[T]:
        ...

    def run(
        self,
        name: str,
        function: Callable[[FunctionStep[Any]], Any],
        *,
        attempts: int = 5,
        backoff: Backoff | Duration = "1s",
        timeout: Duration = "5m",
    ) -> Future[Any]:
        """Executes `function(step)`, a plain one on a thread, and records its result as JSON.

        It may execute more than once; its result and what it stages commit once. Raises
        `StepFailed` after `NonRetryable` or the last attempt.
        """
        if not callable(function):
            if inspect.iscoroutine(function):
                function.close()
            raise TypeError("ctx.run() needs a name and a function, such as `lambda step: ...`")
        policy = _to_policy(attempts, backoff, timeout)
        return self._replay.request(name, Function(function, policy))

    def sleep(self, name: str, duration: Duration) -> Future[None]:
        """Waits without occupying a worker."""
        return self._replay.request(name, Sleep(to_millis(duration, "the length of a sleep")))

    @overload
    def receive(self, names: str | Sequence[str]) -> Future[Signal]:
        ...

    @overload
    def receive(
        self, names: str | Sequence[str], *, timeout: Duration | None
    ) -> Future[Signal | None]:
        ...

    def receive(
        self, names: str | Sequence[str], *, timeout: Duration | None = None
    ) -> Future[Any]:
        """Consumes the oldest signal with one of the names. At the timeout the result is None."""
        if not isinstance(names, Sequence):  # A set's order, and so the id, varies by process.
            raise TypeError("ctx.receive() needs a name or a list of names")
        signals = [names] if isinstance(names, str) else list(names)
        for name in signals:
            self._replay.workflow._mailbox.check_signal(name)
        delay_ms = None if timeout is None else to_millis(timeout, "timeout")
        return self._replay.request("|".join(signals), Receive(signals, delay_ms))

    def call(self, name: str, workflow: Workflow[In, Out], input: In) -> Future[Out]:
        """Starts a child and returns its result. Raises `StepFailed` if it does not complete."""
        if not isinstance(workflow, Workflow):
            raise TypeError("ctx.call() needs a name, a @workflow and its input")
        return self._replay.request(name, Call(workflow.name, self._stored_input(workflow, input)))

    def race(self, operations: Iterable[Future[Any]]) -> Future[RaceResult]:
        """Ends like the first operation to end, and cancels the others, which consume no signal."""
        return self._replay.operations.race(list(operations))

    def restart(self, input: Any = None) -> Any:
        """`return ctx.restart(input)` continues with an empty journal and unconsumed signals."""
        return Restart(self._stored_input(self._replay.workflow, input))

    def _stored_input(self, workflow: Workflow[Any, Any], input: object) -> Any:
        try:
            encoded = workflow._mailbox.input.encode(input, self._replay.decimals)
        except PayloadError:
            encoded = encode_plain(input)  # Invalid input fails the run that receives it.
        return codec.decode(check_value(encoded, "the input"), self._replay.decimals)
