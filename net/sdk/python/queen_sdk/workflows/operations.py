"""The operations that one replay has requested, and the signals that wait for them."""

import asyncio
import bisect
import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, TypeAlias

from ..worker.options import Backoff
from .errors import Cancelled, LostRace
from .formats import MAX_NAME_BYTES, MAX_PENDING, Entry, is_text
from .loop import OrderedFuture, ReplayLoop


@dataclass(frozen=True)
class RaceResult:
    """The position and the value of the operation that ended first."""

    index: int
    value: Any


@dataclass(frozen=True, slots=True)
class AttemptPolicy:
    """The options of `ctx.run`."""

    attempts: float
    backoff: Backoff
    timeout_ms: int
    cancellable: bool


@dataclass(slots=True)
class Function:
    """A request of `ctx.run`."""

    kind: ClassVar[str] = "run"
    function: Callable[..., Any]
    policy: AttemptPolicy
    # The arguments before and after the step.
    before: tuple[Any, ...] = ()
    after: tuple[Any, ...] = ()
    # The first sleep to end among those that it races.
    deadline: "Sleep | None" = None


@dataclass(slots=True)
class Sleep:
    """A request of `ctx.sleep`."""

    kind: ClassVar[str] = "sleep"
    until: int
    # None if it waits for a date.
    length_ms: int | None = None


@dataclass(slots=True)
class Receive:
    """A request of `ctx.receive`."""

    kind: ClassVar[str] = "receive"
    signals: Sequence[str]
    until: int | None


@dataclass(slots=True)
class Call:
    """A request of `ctx.call`."""

    kind: ClassVar[str] = "call"
    workflow: str
    input: Any


OperationRequest: TypeAlias = Function | Sleep | Receive | Call


@dataclass(slots=True)
class _Arrival:
    position: int
    entry: Entry
    # What `receive` returns.
    value: Any


class _Operation(OrderedFuture):
    id: str
    # The table's open operations.
    open: dict[str, OperationRequest]
    end_order = math.inf
    consumed: _Arrival | None = None
    races: tuple[Callable[[], None], ...] = ()

    def cancel(self, msg: Any = None) -> bool:
        """Ends the operation, so that the `receive` of a cancelled task swallows no signal."""
        self.open.pop(self.id, None)
        return super().cancel(msg)


def _settle(future: asyncio.Future[Any], value: Any, error: BaseException | None) -> None:
    if error is None:
        future.set_result(value)
    else:
        future.set_exception(error)


class OperationTable:
    """Completes futures, and leaves it to its owner to run their loop."""

    def __init__(self, loop: ReplayLoop) -> None:
        # By id, in the order of their requests.
        self.open: dict[str, OperationRequest] = {}
        self._loop = loop
        self._all: dict[str, _Operation] = {}
        self._occurrences: dict[str, int] = {}
        self._signals: list[_Arrival] = []
        self._clock = itertools.count()

    @property
    def unconsumed_signals(self) -> list[Entry]:
        """In the order of their arrival."""
        return [arrival.entry for arrival in self._signals]

    @property
    def active(self) -> Iterator[tuple[str, OperationRequest]]:
        """The open operations that may begin. Later ones wait until these have ended."""
        return itertools.islice(self.open.items(), MAX_PENDING)

    @property
    def awaited_signals(self) -> set[str]:
        """The names that an open `receive` waits for."""
        receives = (each for each in self.open.values() if isinstance(each, Receive))
        return {name for receive in receives for name in receive.signals}

    def was_requested(self, op: str) -> bool:
        """Whether the operation is open or has ended."""
        return op in self._all

    def add(self, name: str, request: OperationRequest) -> asyncio.Future[Any]:
        """Opens the next operation of this kind and name."""
        if not is_text(name, MAX_NAME_BYTES):
            raise ValueError(
                f"the name of ctx.{request.kind}() must be text of 1 to {MAX_NAME_BYTES} bytes"
            )
        prefix = request.kind + ":" + name
        occurrence = self._occurrences[prefix] = self._occurrences.get(prefix, 0) + 1
        operation = _Operation(self._loop)
        operation.id, operation.open = f"{prefix}#{occurrence}", self.open
        self._all[operation.id], self.open[operation.id] = operation, request
        return operation

    def end(self, op: str, value: Any = None, error: Exception | None = None) -> None:
        """Does nothing if the operation has ended."""
        if self.open.pop(op, None) is None:
            return
        operation = self._all[op]
        operation.end_order = next(self._clock)
        _settle(operation, value, error)
        for decide in operation.races:
            decide()

    def cancel_all(self) -> None:
        """Makes every open operation raise `Cancelled`, except compensations."""
        for op, request in list(self.open.items()):
            if not isinstance(request, Function) or request.policy.cancellable:
                self.end(op, error=Cancelled())

    def renew_deadline(self, op: str, now_ms: int) -> None:
        """A function that is retried gets its whole time again."""
        request = self.open.get(op)
        if isinstance(request, Function) and request.deadline and request.deadline.length_ms:
            request.deadline.until = now_ms + request.deadline.length_ms

    def add_signal(self, entry: Entry, value: Any) -> None:
        """Keeps a signal until `match_signal` finds a receiver."""
        self._signals.append(_Arrival(next(self._clock), entry, value))

    def match_signal(self) -> bool:
        """Gives the oldest awaited signal to its earliest `receive`, if there is one."""
        receivers: dict[str, str] = {}
        for op, request in self.open.items() if self._signals else ():
            for name in request.signals if isinstance(request, Receive) else ():
                receivers.setdefault(name, op)
        for index, arrival in enumerate(self._signals if receivers else ()):
            if receiver := receivers.get(arrival.entry["signal"]):
                self._all[receiver].consumed = self._signals.pop(index)
                self.end(receiver, arrival.value)
                return True
        return False

    def race(self, operations: Sequence[object]) -> asyncio.Future[RaceResult]:
        """The losers end at the moment at which the winner does."""
        rivals = [each for each in operations if isinstance(each, _Operation)]
        if not rivals or len(rivals) < len(operations):
            raise TypeError("ctx.race() needs what ctx.run, sleep, receive or call returned")
        requests = [self.open.get(each.id) for each in rivals]
        sleeps = [each for each in requests if isinstance(each, Sleep)]
        for request in requests:
            if sleeps and isinstance(request, Function) and not request.deadline:
                request.deadline = min(sleeps, key=lambda sleep: sleep.until)
        result: asyncio.Future[RaceResult] = self._loop.create_future()

        def decide() -> None:
            winner = min(rivals, key=lambda rival: rival.end_order)
            if result.done() or winner.end_order == math.inf:
                return
            error = winner.exception()
            value = None if error else RaceResult(rivals.index(winner), winner.result())
            _settle(result, value, error)
            for rival in rivals:
                if rival is not winner:
                    self._lose(rival)

        def pass_on_cancellation(_: object) -> None:
            for rival in rivals if result.cancelled() else ():
                rival.cancel()

        for each in rivals:
            each.races += (decide,)
        result.add_done_callback(pass_on_cancellation)
        decide()
        return result

    def _lose(self, operation: _Operation) -> None:
        self.end(operation.id, error=LostRace(operation.id))
        if operation.consumed:
            bisect.insort(self._signals, operation.consumed, key=lambda arrival: arrival.position)
            operation.consumed = None
