"""What the code can request, and the future that it gets for a request."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Protocol, TypeAlias

from ..worker.options import Backoff
from .branch import Branch
from .loop import Observed, OrderedFuture


@dataclass(frozen=True, slots=True)
class AttemptPolicy:
    """The options of `ctx.run`."""

    attempts: float
    backoff: Backoff
    timeout_ms: int


@dataclass(slots=True)
class Function:
    """A request of `ctx.run`."""

    kind: ClassVar[str] = "run"
    function: Callable[..., Any]
    policy: AttemptPolicy
    cancellable: bool
    # The arguments before and after the step.
    before: tuple[Any, ...] = ()
    after: tuple[Any, ...] = ()
    # What `after` contained at the time of the request.
    sample: Sequence[Any] = ()
    # The first sleep to end among those that it races.
    deadline: "Sleep | None" = None
    # It is a member of a `ctx.race`.
    is_racing: bool = False
    is_map_item: bool = False
    # How many signals the code had received when it made the request.
    signal_count: int = 0
    # An attempt may have consumed its arguments or variables, so the next needs another replay.
    has_executed: bool = False

    @property
    def keeps_late_success(self) -> bool:
        """Whether a success after a cancellation may commit.

        It must not take the place of `Cancelled`, or the code would skip its compensation, nor win
        a race whose rivals are held back.
        """
        return not self.is_racing and (self.is_map_item or not self.cancellable)


@dataclass(slots=True)
class Sleep:
    """A request of `ctx.sleep`."""

    kind: ClassVar[str] = "sleep"
    until: int
    cancellable: bool
    # None if it waits for a date.
    length_ms: int | None = None


@dataclass(slots=True)
class Receive:
    """A request of `ctx.receive`."""

    kind: ClassVar[str] = "receive"
    signals: Sequence[str]
    until: int | None
    cancellable: bool


@dataclass(slots=True)
class Call:
    """A request of `ctx.call`."""

    kind: ClassVar[str] = "call"
    workflow: str
    input: Any
    cancellable: bool
    # How the child would see its input changed. Such a child must not start.
    change: str | None = None


OperationRequest: TypeAlias = Function | Sleep | Receive | Call


def due_time_of(request: OperationRequest) -> float:
    """Infinity for an operation without a timer."""
    until = request.until if isinstance(request, (Sleep, Receive)) else None
    return math.inf if until is None else until


@dataclass(slots=True)
class Map:
    """A request of `ctx.map`."""

    kind: ClassVar[str] = "map"
    function: Function
    items: Sequence[Any]
    concurrency: int


class Operation(OrderedFuture):
    """Its table sets the first three fields."""

    id: str
    request: OperationRequest
    # The table's open operations.
    open: dict[str, OperationRequest]
    end_order = math.inf
    # The position of the journal entry that led to the request.
    position = 0
    # The code had received a signal by then.
    follows_signal = False
    # `asyncio.wait` has stopped waiting for it.
    was_released = False
    # The branch that requested it.
    requester: Branch | None = None
    # The result of a map's item that stays open for the `cancel` entry.
    late: tuple[Any] | None = None
    # They decide the races that it is part of, and advance its `ctx.map`.
    on_end: tuple[Callable[[], None], ...] = ()
    # Called in place of a failure that a retry has dropped.
    on_retry: Callable[[], None] | None = None
    # For a sleep: the functions that a retry has reopened beside it, and their new deadline.
    extension: tuple[Sequence["Operation"], int] = (), 0
    # The open items, if it is a `ctx.map`.
    items: Sequence["Operation"] = ()

    @property
    def has_ended(self) -> bool:
        """Unlike `done`, which the code calls, it takes no signal."""
        return super().done()

    @property
    def is_given_up(self) -> bool:
        """Whether `asyncio.wait` has left it pending, or every task that waits for it."""
        if self.on_end:
            return False
        if isinstance(self, Observed):
            return self.is_in_losing_branch
        tasks = [getattr(callback, "__self__", None) for callback, _ in self._callbacks or ()]
        has_lost = (isinstance(each, Observed) and each.is_in_losing_branch for each in tasks)
        return all(has_lost) if tasks else self.was_released

    def remove_done_callback(self, callback: Any, /) -> int:
        self.was_released = True
        return super().remove_done_callback(callback)

    def races(self, timer: "Operation") -> bool:
        """Whether a `ctx.race` has made the timer its deadline."""
        if isinstance(self.request, Function) and self.request.deadline is timer.request:
            return True
        return any(decide in timer.on_end for decide in self.on_end)

    def cancel(self, msg: Any = None) -> bool:
        """Ends the operation, so that the `receive` of a cancelled task swallows no signal."""
        self.open.pop(self.id, None)
        for item in self.items:
            item.cancel()
        return super().cancel(msg)


class OperationHost(Protocol):
    """What maps and the signal router need of the `OperationTable` that owns them."""

    open: dict[str, OperationRequest]
    position: int
    latest: Operation | None

    def find_open(self, op: str) -> Operation | None:
        ...

    def create(self, op: str, request: OperationRequest) -> Operation:
        ...

    def begin(self, operation: Operation) -> None:
        ...

    def finish(
        self, operation: Operation, value: Any = None, error: BaseException | None = None
    ) -> None:
        ...
