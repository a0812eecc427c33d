"""The operations that one replay has requested."""

import asyncio
import math
from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from .admission import EndTime, admit
from .branch import running_branch
from .errors import Cancelled, LostRace
from .fan_out import FanOut
from .formats import LOST_RACE_PATCH, MAX_NAME_BYTES, MAX_PENDING, Entry, is_text
from .loop import Observed, RaceFuture, ReplayLoop
from .operation import Function, Map, Operation, OperationRequest, Receive, Sleep, due_time_of
from .signal_router import Receiver, SignalRouter


@dataclass(frozen=True)
class RaceResult:
    """The position and the value of the operation that ended first."""

    index: int
    value: Any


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
        self.signals = SignalRouter(loop)
        # Of the journal entry that was delivered last.
        self.position = -1
        # The operation that was opened last.
        self.latest: Operation | None = None
        # Whether the code has used `cancellable=False` where record format 2 does not know it.
        self.has_exemptions = False
        self._loop = loop
        self._all: dict[str, Operation] = {}
        self._occurrences: dict[str, int] = {}

    def active(self, end_time: EndTime | None = None) -> dict[str, OperationRequest]:
        """The open operations that may begin. A caller that ignores timers may omit `end_time`."""
        return self.open if len(self.open) <= MAX_PENDING else admit(self.open, end_time)

    def retained(self, active: Iterable[str]) -> Container[str]:
        """The open operations that stay pending. A timer gives up its place to an earlier one."""
        if len(self.open) <= MAX_PENDING:
            return self.open
        untimed = (op for op, request in self.open.items() if due_time_of(request) == math.inf)
        return {*active, *untimed}

    @property
    def cancellable(self) -> list[Operation]:
        """The open operations that a cancellation ends."""
        return [self._all[op] for op, request in self.open.items() if request.cancellable]

    def has_exempt(self, task: Observed) -> bool:
        """Whether the task awaits an operation that is not cancellable, or has requested one."""
        exempt = [self._all[op] for op, request in self.open.items() if not request.cancellable]
        # These are the futures that a cancellation of the task would reach.
        reached: list[object] = [task]
        for future in reached:
            if isinstance(future, Operation) and not future.request.cancellable:
                if not future.has_ended:
                    return True
            branch = future.producer if isinstance(future, Observed) else None
            if branch and any(branch.contains(each.requester) for each in exempt):
                return True
            awaited = getattr(future, "_fut_waiter", None), *getattr(future, "_children", ())
            reached += [each for each in awaited if each and each not in reached]
        return False

    def find_deadline(self, op: str, timers: Sequence[str]) -> str | None:
        """The first that it can race. A native race leaves no trace, so any earlier one counts."""
        for timer in timers:
            request = self.open[op]
            is_rival = isinstance(request, Function) and request.deadline is self.open[timer]
            if is_rival or self._all[timer].position <= self._all[op].position:
                return timer
        return None

    def find_overtaken(self, entry: Entry) -> str | None:
        """An open timer that was due before the event of this entry."""
        receives = (each for each in self.open.values() if isinstance(each, Receive))
        if "signal" in entry and not any(entry["signal"] in each.signals for each in receives):
            return None
        own = self.open.get(entry.get("op", ""))
        time_ms = min(entry.get("arrivedAt", entry["at"]), due_time_of(own) if own else math.inf)
        overdue = (op for op, request in self.open.items() if due_time_of(request) < time_ms)
        return next((op for op in overdue if self.extended_until(op) < time_ms), None)

    def find_open(self, op: str) -> Operation | None:
        """None if it has ended, or was never requested."""
        return self._all[op] if op in self.open else None

    def lacks_timeout(self, op: str) -> bool:
        """Whether it is an open `receive` without one. Earlier code may have set a timer for it."""
        return isinstance(request := self.open.get(op), Receive) and request.until is None

    @property
    def handler_waits(self) -> list[str]:
        """The open sleeps and receives that follow a signal, and so may be part of its handling."""
        waits = (self._all[x] for x, each in self.open.items() if isinstance(each, Sleep | Receive))
        return [each.id for each in waits if each.follows_signal and not each.is_given_up]

    def find_race_deadline(self, op: str, end_time: EndTime) -> int | None:
        """When the first timer ends that shares a `ctx.race` with the operation."""
        work = self._all[op]
        rivals = (x for x in self.open if work.races(self._all[x])) if work.on_end else ()
        first = min((end_time(each, self.open[each]) for each in rivals), default=math.inf)
        return int(first) if first < math.inf else None

    def was_requested(self, op: str) -> bool:
        """Whether the operation is open or has ended."""
        return op in self._all

    def add(self, name: str, request: OperationRequest | Map) -> asyncio.Future[Any]:
        """Opens the next operation of this kind and name."""
        if not is_text(name, MAX_NAME_BYTES):
            raise ValueError(
                f"the name of ctx.{request.kind}() must be text of 1 to {MAX_NAME_BYTES} bytes"
            )
        if branch := running_branch.get():
            branch.requests += 1
        if isinstance(request, Map):
            return self._add_map(name, request)
        prefix = request.kind + ":" + name
        occurrence = self._occurrences[prefix] = self._occurrences.get(prefix, 0) + 1
        operation = self.create(f"{prefix}#{occurrence}", request)
        if isinstance(operation, Receiver):
            self.signals.add_receiver(operation, self)
        self.has_exemptions |= not request.cancellable and request.kind != "run"
        self.begin(operation)
        return operation

    def create(self, op: str, request: OperationRequest) -> Operation:
        """The operation is not open yet."""
        operation = (Receiver if isinstance(request, Receive) else Operation)(self._loop)
        operation.id, operation.request, operation.open = op, request, self.open
        operation.requester = running_branch.get()
        return operation

    def begin(self, operation: Operation) -> None:
        """Makes it the latest open operation."""
        operation.position, self.latest = self.position, operation
        operation.follows_signal = bool(self.signals.received)
        self._all[operation.id], self.open[operation.id] = operation, operation.request

    def end(self, op: str, value: Any = None, error: Exception | None = None) -> None:
        """Applies the journal entry of an open operation."""
        if isinstance(operation := self._all[op], Receiver):
            self.signals.time_out(operation)
        else:
            self.finish(operation, value, error)

    def finish(
        self, operation: Operation, value: Any = None, error: BaseException | None = None
    ) -> None:
        """Does nothing if the operation has ended."""
        if operation.has_ended:
            return
        self.open.pop(operation.id, None)
        operation.end_order = next(self.signals.clock)
        _settle(operation, value, error)
        for listener in operation.on_end:
            listener()

    def skip_failure(self, op: str) -> None:
        """Takes the place of a failure that a retry has dropped."""
        if op in self.open and (on_retry := self._all[op].on_retry):
            on_retry()

    def cancel_all(self, spares_all_kinds: bool) -> None:
        """Makes open operations raise `Cancelled`. An older SDK's entry spares only functions."""
        for operation in [*(self._all[op] for op in self.open), *self.signals.parked]:
            request = operation.request
            if request.cancellable or not (spares_all_kinds or request.kind == "run"):
                self.finish(operation, error=Cancelled())
            elif operation.late:  # A race has exempted its map since.
                self.finish(operation, operation.late[0])

    def keep_late(self, op: str, value: Any) -> None:
        """Keeps the result of a map's item for the `cancel` entry that follows."""
        self._all[op].late = (value,)

    def renew_deadlines(self, ops: Sequence[str], now_ms: int) -> None:
        """Retried functions get their whole time again. A native race can use any sleep."""
        functions = [self._all[op] for op in ops if op in self.open]
        for request in (each.request for each in functions):
            if isinstance(request, Function) and request.deadline and request.deadline.length_ms:
                request.deadline.until = now_ms + request.deadline.length_ms
        for op, request in self.open.items():
            if isinstance(request, Sleep) and request.length_ms:
                self._all[op].extension = functions, now_ms + request.length_ms

    def extended_until(self, op: str) -> int:
        """A sleep does not end before this time, because it may race a retried function."""
        functions, until = self._all[op].extension if op in self.open else ((), 0)
        return until if until and not all(each.has_ended for each in functions) else 0

    def race(self, operations: Sequence[object], cancellable: bool) -> asyncio.Future[RaceResult]:
        """The losers end at the moment at which the winner does."""
        rivals = [each for each in operations if isinstance(each, Operation)]
        if not rivals or len(rivals) < len(operations):
            raise TypeError("ctx.race() needs what ctx.run, map, sleep, receive or call returned")
        requests = [part.request for each in rivals for part in (each, *each.items)]
        sleeps = [each for each in requests if isinstance(each, Sleep)]
        self.has_exemptions |= not cancellable
        for request in requests:
            request.cancellable = request.cancellable and cancellable
            if isinstance(request, Function):
                request.is_racing = True
            if sleeps and isinstance(request, Function) and not request.deadline:
                request.deadline = min(sleeps, key=lambda sleep: sleep.until)
        result = RaceFuture(self._loop)

        def decide() -> None:
            winner = min(rivals, key=lambda rival: rival.end_order)
            if result.done() or winner.end_order == math.inf:
                return
            error = winner.exception()
            # As a `Cancelled`, this bug would make the code compensate.
            if isinstance(error, LostRace) and self._loop.applies(LOST_RACE_PATCH):
                error = TypeError(str(error))
            value = None if error else RaceResult(rivals.index(winner), winner.result())
            _settle(result, value, error)
            for rival in rivals:
                if rival is not winner:
                    self._lose(rival)

        def pass_on_cancellation(_: object) -> None:
            for rival in rivals if result.cancelled() else ():
                rival.cancel()

        for each in rivals:
            each.done()  # A receiver that was passed over takes its signal.
        for each in rivals:
            each.on_end += (decide,)
            if isinstance(each, Receiver):
                each.waiters += ((decide, result),)
        result.add_done_callback(pass_on_cancellation)
        result.waiters = ()  # That callback is not the code's.
        decide()
        return result

    def _lose(self, operation: Operation) -> None:
        self.finish(operation, error=LostRace(operation.id))
        if isinstance(operation, Receiver):
            self.signals.return_signal(operation)

    def _add_map(self, name: str, request: Map) -> Operation:
        """Numbers all items at once, so that no key depends on which ones end first."""
        used = self._occurrences.get(prefix := f"run:{name}", 0)
        self._occurrences[prefix] = used + len(request.items)
        whole = self.create(f"map:{name}", request.function)
        FanOut(self, whole, request, f"{prefix}#", used + 1).fill()
        return whole
