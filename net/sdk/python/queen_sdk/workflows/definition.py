"""Workflow definitions, and the calls that commit with a step or an outbox."""

import inspect
from collections.abc import Awaitable, Callable
from typing import Any, Generic, Protocol, TypeAlias, TypeVar

from .. import wire
from ..queues import Queue
from ..worker.step import StepKv
from .formats import MAX_ID_BYTES, Resources, is_text
from .mailbox import Mailbox

In = TypeVar("In")
Out = TypeVar("Out")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)

# The first argument is a `WorkflowContext`, which itself depends on this module.
Code: TypeAlias = Callable[[Any, In], Awaitable[Out]]


def to_run_id(value: wire.Partition) -> str:
    """Validates the caller's id of a run."""
    if not is_text(run_id := wire.to_name(value, "a run id")):
        raise ValueError(f"a run id must be text of 1 to {MAX_ID_BYTES} bytes without NUL")
    return run_id


async def missing_code(ctx: Any, input: Any) -> Any:
    """Stands for the code of a workflow that is only declared."""


class PushTarget(Protocol[R_co]):
    """A step, an outbox, or anything else that stages messages."""

    def push(self, queue: Queue[Any], data: Any, /, *, partition: str) -> R_co:
        ...


class Workflow(Generic[In, Out]):
    """A workflow's code and settings. Create one with `@workflow`."""

    def __init__(
        self,
        name: str,
        code: Code[In, Out],
        version: int,
        oldest_version: int,
        retention_seconds: int,
        mailbox: Mailbox,
        distinct_names: bool = False,
        previous_python: str | None = None,
    ) -> None:
        if not inspect.iscoroutinefunction(code):
            raise TypeError("a workflow must be an `async def` that takes ctx and the input")
        self.name = name
        self.version = version
        self.oldest_version = oldest_version
        self._code: Code[In, Out] = code
        self._retention_seconds = retention_seconds
        self._mailbox = mailbox
        self._distinct_names = distinct_names
        self._previous_python = previous_python
        self._resources = Resources(name)

    def __repr__(self) -> str:
        return f"Workflow({self.name!r}, version={self.version})"

    def _require_code(self) -> None:
        if self._code is missing_code:
            raise TypeError("this workflow is only declared; worker() and check() need @workflow")

    def within(self, target: PushTarget[R]) -> "StagedCalls[In, R]":
        """Stages calls in a step or an outbox, so that they commit with it."""
        return StagedCalls(self, target)


class StagedCalls(Generic[In, R]):
    """Each call returns what the target's `push` returns. Await it if that is asynchronous."""

    def __init__(self, definition: Workflow[In, Any], target: PushTarget[R]) -> None:
        self._workflow = definition
        self._target = target

    def _push(self, run_id: wire.Partition, **message: Any) -> R:
        return self._target.push(self._workflow._mailbox, message, partition=to_run_id(run_id))

    def start(self, id: wire.Partition, input: In) -> R:
        """Has no effect while a run with this id is open or retained."""
        return self._push(id, type="start", input=input)

    def signal(self, id: wire.Partition, name: str, value: Any = None) -> R:
        """Sends a signal, also before the start."""
        return self._push(id, type="signal", name=name, value=value)

    def cancel(self, id: wire.Partition) -> R:
        """Cancels a run. It aborts running functions only if the target has `kv`."""
        kv, hints = getattr(self._target, "kv", None), self._workflow._resources.hints
        if isinstance(kv, StepKv):  # A cancellation must not replace a termination.
            kv._put_if_absent(hints, to_run_id(id), "cancel")
        elif kv is not None:
            kv.put(hints, to_run_id(id), "cancel", forever=True)
        return self._push(id, type="cancel")
