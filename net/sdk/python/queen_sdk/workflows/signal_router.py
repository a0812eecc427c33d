"""Gives signals to `receive` operations.

One that `asyncio.wait` has left pending, and that nothing else awaits, is abandoned: it takes no
signal until the code awaits it again, or asks whether it is done. One within a losing branch comes
after all others, but still gets a signal, because the branch may act on it.
"""

import bisect
import itertools
import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

from .formats import ABANDONMENT_PATCH, LATE_SIGNAL_PATCH, Entry
from .loop import Abandonable, ReplayLoop
from .operation import Operation, OperationHost, Receive, Sleep


@dataclass(slots=True)
class _Arrival:
    number: int
    # Its rank among the signals. It differs from `number` if it has left the backlog early.
    place: int
    entry: Entry
    # What `receive` returns.
    value: Any
    # Of its entry.
    position: int
    # It did not arrive before this time.
    arrived_at: int


class _Stray(NamedTuple):
    """A signal that went to a branch which the code may never await again."""

    name: str
    is_in_losing_branch: bool
    was_read: Callable[[], bool]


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
        if self.has_ended:
            self.note_read()
        return self.has_ended


class SignalRouter:
    """Its patches do not apply to the part of a journal that an older SDK wrote."""

    # Set with the first receiver, so that other replays have no reference cycle.
    _table: OperationHost

    def __init__(self, loop: ReplayLoop) -> None:
        self._loop = loop
        # Abandoned receivers whose timeout has passed.
        self.parked: list[Receiver] = []
        # Every signal that a `receive` has taken, in that order.
        self.received: list[Entry] = []
        self._signals: list[_Arrival] = []
        # In the order of their requests.
        self._receivers: list[Receiver] = []
        # Receivers that took a signal before the code awaited them.
        self._unread: list[Receiver] = []
        # Orders the arrivals of signals and the ends of operations.
        self.clock = itertools.count()
        # A `receive` got no signal, since a pending cancellation must end it. Format 2 lacks that.
        self.has_withheld = False
        # A signal that went to a `receive` which the code had passed, and the latest operation.
        self._taken_late: tuple[_Stray, Operation] | None = None
        # The receiver of the latest signal, a test of whether the code got it, and that operation.
        self._taken: tuple[Receiver, Callable[[], bool], Operation | None] | None = None
        # Such receivers, if no operation has followed from their signal.
        self._held: dict[Receiver, Callable[[], bool]] = {}
        self._latest_arrived_at = 0
        # The latest of each name.
        self._strays: dict[str, _Stray] = {}
        # Such a name, and the position at which other code began to wait for it.
        self.missed: tuple[str, int] | None = None

    @property
    def unconsumed(self) -> list[Entry]:
        """In the order of their arrival."""
        return [arrival.entry for arrival in self._signals]

    @property
    def unseen(self) -> list[Entry]:
        """The unconsumed signals, and those of receivers that the code has never awaited."""
        unread = [each.consumed for each in self._unread if each.consumed and not each.reads]
        return [each.entry for each in sorted(unread + self._signals, key=lambda each: each.place)]

    @property
    def held_by_branch(self) -> str | None:
        """The name of a signal in a branch that nothing awaits. The branch may have acted on it."""
        for receiver, was_read in self._held.items():
            is_unseen = receiver in self._unread and not receiver.reads
            if receiver.consumed and not (is_unseen or was_read()):
                return receiver.consumed.entry["signal"]
        losers = (each for each in self._strays.values() if each.is_in_losing_branch)
        return next((each.name for each in losers if not each.was_read()), None)

    @property
    def awaited(self) -> set[str]:
        """The names that the code waits for."""
        waiting = (each for each in self._receivers if not (each.has_ended or each.is_abandoned))
        return {name for each in waiting for name in each.request.signals}

    @property
    def pollable(self) -> set[str]:
        """The names for which an abandoned receiver would find no signal if the code polled it."""
        abandoned = (each for each in self._receivers if each.is_abandoned)
        names = {name for each in abandoned for name in each.request.signals}
        return names - {each.entry["signal"] for each in self._signals}

    def add_receiver(self, receiver: Receiver, table: OperationHost) -> None:
        """It gets a signal only in `match`."""
        self._table, receiver.router = table, self
        self._receivers.append(receiver)
        # A handler that asks for the next signal has finished with the previous one.
        names = receiver.request.signals
        for each in [each for each in self._held if each.request.signals == names]:
            del self._held[each]

    def add_signal(self, entry: Entry, value: Any, position: int, previous_at: int) -> None:
        """Keeps a signal until `match` finds a receiver."""
        # An older SDK raised a signal's time to that of the previous entry, and kept no other.
        earliest = entry["at"] if entry["at"] > previous_at else self._latest_arrived_at
        self._latest_arrived_at = arrived_at = entry.get("arrivedAt", earliest)
        number = next(self.clock)
        self._signals.append(_Arrival(number, number, entry, value, position, arrived_at))

    def put_in_order(self, early: object) -> None:
        """Puts a signal that left the backlog early into its place, unless it has been consumed."""
        for arrival in [each for each in self._signals if each.entry.get("early", -1) == early]:
            self._signals.remove(arrival)
            self._signals.append(arrival)
            arrival.entry, arrival.place = arrival.entry.copy(), next(self.clock)
            del arrival.entry["early"]

    def match(self, is_cancel_pending: bool) -> bool:
        """Gives the oldest awaited signal to its earliest `receive`. True if one has ended."""
        if not (self._receivers or self.parked):
            return False
        # Nothing has followed from that signal, as when it reaches the loser of `as_completed`.
        if self._taken_late and self._taken_late[1] is self._table.latest:
            self._strays[self._taken_late[0].name] = self._taken_late[0]
        if self._taken and self._taken[2] is self._table.latest:
            self._held[self._taken[0]] = self._taken[1]
        self._taken = self._taken_late = None
        self._unpark()
        self._receivers = [each for each in self._receivers if each.id in self._table.open]
        for arrival in self._signals:
            if receiver := self._choose_receiver(arrival):
                if is_cancel_pending and receiver.request.cancellable:
                    self.has_withheld = True
                    continue
                if self._awaits_deadline(arrival):
                    continue
                self._watch_if_passed(receiver, arrival.entry["signal"])
                self._taken = receiver, receiver.watch_branch(True), self._table.latest
                self._consume(receiver, arrival)
                return True
        for stray in list(self._strays.values()):
            self._note_missed(stray)
        if expired := next((each for each in self._receivers if each.expiry < math.inf), None):
            self._table.finish(expired)
        return expired is not None

    def catch_up(self, receiver: Receiver) -> None:
        """Ends a receiver that would have ended, had it not been abandoned."""
        if arrival := next((each for each in self._signals if _accepts(receiver, each)), None):
            if not self._awaits_deadline(arrival):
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
        del self._table.open[receiver.id]
        self.parked.append(receiver)

    def return_signal(self, receiver: Receiver) -> None:
        """For the loser of a `ctx.race`."""
        if receiver.consumed:
            bisect.insort(self._signals, receiver.consumed, key=lambda arrival: arrival.place)
            receiver.consumed = None

    def _consume(self, receiver: Receiver, arrival: _Arrival) -> None:
        self._signals.remove(arrival)
        receiver.consumed = arrival
        self.received.append(arrival.entry)
        if not (receiver.reads or receiver.on_end):
            self._unread.append(receiver)
        self._table.finish(receiver, arrival.value)

    def _awaits_deadline(self, arrival: _Arrival) -> bool:
        """The turn ends the timers that precede a signal, but the code can request one later."""
        for op, request in self._table.open.items():
            if isinstance(request, Sleep) and request.until < arrival.arrived_at:
                if (sleep := self._table.find_open(op)) and sleep.position >= arrival.position:
                    return self._loop.applies(LATE_SIGNAL_PATCH)
        return False

    def _watch_if_passed(self, receiver: Receiver, name: str) -> None:
        if receiver.is_in_losing_branch:
            self._strays[name] = _Stray(name, True, receiver.watch_branch())
        elif (latest := self._table.latest) and receiver.position < latest.position:
            self._taken_late = _Stray(name, False, receiver.watch_branch()), latest

    def _choose_receiver(self, arrival: _Arrival) -> Receiver | None:
        loser: Receiver | None = None
        for receiver in self._receivers:
            if not _accepts(receiver, arrival):
                continue
            if receiver.is_abandoned and self._loop.applies(ABANDONMENT_PATCH):
                receiver.was_passed_over = True
            elif "early" in arrival.entry and not receiver.was_passed_over:
                continue
            elif receiver.is_in_losing_branch:
                loser = loser or receiver
            else:
                return loser if loser and not self._loop.applies(ABANDONMENT_PATCH) else receiver
        return loser

    def _note_missed(self, stray: _Stray) -> None:
        waiting = [each for each in self._receivers if stray.name in each.request.signals]
        if waiting and not waiting[-1].is_in_losing_branch:
            del self._strays[stray.name]
            if not stray.was_read():
                self.missed = stray.name, self._table.position

    def _unpark(self) -> None:
        awaited = [each for each in self.parked if not (each.has_ended or each.is_abandoned)]
        self._receivers[:0] = awaited
        for receiver in awaited:
            self.parked.remove(receiver)
            self._table.begin(receiver)


def _accepts(receiver: Receiver, arrival: _Arrival) -> bool:
    return arrival.entry["signal"] in receiver.request.signals and arrival.number < receiver.expiry
