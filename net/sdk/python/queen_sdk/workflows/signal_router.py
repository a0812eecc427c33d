"""Gives signals to `receive` operations.

One that `asyncio.wait` has left pending, and that nothing else awaits, is abandoned: it takes no
signal until the code awaits it again, or asks whether it is done.
"""

import bisect
import itertools
import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from .formats import MAX_PENDING, Entry
from .loop import Abandonable
from .operation import Operation, Receive

if TYPE_CHECKING:
    from .operations import OperationTable


@dataclass(slots=True)
class _Arrival:
    number: int
    entry: Entry
    # What `receive` returns.
    value: Any


class Receiver(Operation, Abandonable):
    """The operation of a `receive`."""

    request: Receive
    router: "SignalRouter"
    consumed: _Arrival | None = None
    # The router's clock at its timeout.
    expiry = math.inf

    @property
    def is_abandoned(self) -> bool:
        """Also false if it is part of a `ctx.race`."""
        return super().is_abandoned and not (self.on_end or self.has_ended)

    def done(self) -> bool:
        if self.was_passed_over and not self.has_ended:
            self.router.catch_up(self)
        return self.has_ended


class SignalRouter:
    """`skips_abandoned` is false for the part of a journal that an older SDK wrote."""

    # Set with the first receiver, so that other replays have no reference cycle.
    _table: "OperationTable"

    def __init__(self) -> None:
        # Abandoned receivers that have left the open operations.
        self.parked: list[Receiver] = []
        self._signals: list[_Arrival] = []
        # In the order of their requests.
        self._receivers: list[Receiver] = []
        # Orders the arrivals of signals and the ends of operations.
        self.clock = itertools.count()

    @property
    def unconsumed(self) -> list[Entry]:
        """In the order of their arrival."""
        return [arrival.entry for arrival in self._signals]

    @property
    def awaited(self) -> set[str]:
        """The names that the code waits for."""
        waiting = (each for each in self._receivers if not (each.has_ended or each.is_abandoned))
        return {name for each in waiting for name in each.request.signals}

    def add_receiver(self, receiver: Receiver, table: "OperationTable") -> None:
        """It gets a signal only in `match`."""
        self._table, receiver.router = table, self
        self._receivers.append(receiver)

    def add_signal(self, entry: Entry, value: Any) -> None:
        """Keeps a signal until `match` finds a receiver."""
        self._signals.append(_Arrival(next(self.clock), entry, value))

    def match(self, skips_abandoned: Callable[[], bool]) -> bool:
        """Gives the oldest awaited signal to its earliest `receive`. True if one has ended."""
        if not (self._receivers or self.parked):
            return False
        self._unpark()
        # A loop that abandons a receiver in every round must not use up the active operations.
        for receiver in self._receivers if len(self._table.open) > MAX_PENDING else ():
            if receiver.request.until is None and receiver.is_abandoned and skips_abandoned():
                self._park(receiver)
        self._receivers = [each for each in self._receivers if each.id in self._table.open]
        for arrival in self._signals:
            for receiver in self._receivers:
                if not _accepts(receiver, arrival):
                    continue
                if not (receiver.is_abandoned and skips_abandoned()):
                    self._consume(receiver, arrival)
                    return True
                receiver.was_passed_over = True
        if expired := next((each for each in self._receivers if each.expiry < math.inf), None):
            self._table.finish(expired)
        return expired is not None

    def catch_up(self, receiver: Receiver) -> None:
        """Ends a receiver that would have ended, had it not been abandoned."""
        if arrival := next((each for each in self._signals if _accepts(receiver, each)), None):
            self._consume(receiver, arrival)
            receiver.end_order = arrival.number
        elif receiver.expiry < math.inf:
            self._table.finish(receiver)
            receiver.end_order = receiver.expiry

    def time_out(self, receiver: Receiver) -> None:
        """A receiver whose signal came in time can still take it, if the code awaits it again."""
        if not (receiver.was_passed_over and receiver.is_abandoned):
            return self._table.finish(receiver)
        receiver.expiry = next(self.clock)
        self._park(receiver)

    def return_signal(self, receiver: Receiver) -> None:
        """For the loser of a `ctx.race`."""
        if receiver.consumed:
            bisect.insort(self._signals, receiver.consumed, key=lambda arrival: arrival.number)
            receiver.consumed = None

    def _consume(self, receiver: Receiver, arrival: _Arrival) -> None:
        self._signals.remove(arrival)
        receiver.consumed = arrival
        self._table.finish(receiver, arrival.value)

    def _park(self, receiver: Receiver) -> None:
        if self._table.open.pop(receiver.id, None):
            receiver.was_passed_over = True
            self.parked.append(receiver)

    def _unpark(self) -> None:
        awaited = [each for each in self.parked if not (each.has_ended or each.is_abandoned)]
        self._receivers[:0] = awaited
        for receiver in awaited:
            self.parked.remove(receiver)
            self._table.begin(receiver)


def _accepts(receiver: Receiver, arrival: _Arrival) -> bool:
    return arrival.entry["signal"] in receiver.request.signals and arrival.number < receiver.expiry
