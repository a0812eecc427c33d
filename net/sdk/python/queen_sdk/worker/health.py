"""What `Worker.health` reports."""

import threading
import time
from collections import Counter
from dataclasses import dataclass
from typing import Literal, TypeAlias

from .events import EventKind

WorkerState: TypeAlias = Literal["starting", "running", "stopping", "stopped"]


@dataclass(frozen=True)
class WorkerHealth:
    """A snapshot for a liveness probe. The last four fields count messages since the start."""

    # The worker is running, reaches the broker, and has a slot that is not stuck.
    healthy: bool
    state: WorkerState
    connected: bool
    slots: int
    busy: int
    # Handlers in progress, and those of them that have outlived `timeout`.
    running: int
    stuck: int
    oldest_handler_millis: int | None
    committed: int
    retried: int
    dead_lettered: int
    leases_lost: int


class Vitals:
    """The counters behind `WorkerHealth`. Any thread may use it."""

    def __init__(self) -> None:
        self.connected = True
        self._mutex = threading.Lock()
        self._counts: Counter[EventKind] = Counter()
        self._started_at: dict[object, float] = {}
        self._extra_seconds: dict[object, float] = {}

    def count(self, kind: EventKind, messages: int) -> None:
        """Records an event."""
        with self._mutex:
            self._counts[kind] += messages

    def begin(self, call: object, now: float) -> None:
        """Records that a handler is running."""
        self._started_at[call] = now

    def end(self, call: object) -> None:
        """Records that a handler has returned."""
        self._started_at.pop(call, None)
        self._extra_seconds.pop(call, None)

    def allow(self, call: object, extra_seconds: float) -> None:
        """Lets a running handler exceed the worker's timeout before it counts as stuck."""
        self._extra_seconds[call] = extra_seconds

    def snapshot(
        self, state: WorkerState, slots: int, busy: int, timeout_seconds: float
    ) -> WorkerHealth:
        """Takes no lock, so a signal handler may call it."""
        extra, calls, now = self._extra_seconds.copy(), self._started_at.copy(), time.monotonic()
        starts = calls.values()
        stuck = sum(now - at > timeout_seconds + extra.get(call, 0) for call, at in calls.items())
        return WorkerHealth(
            healthy=state == "running" and self.connected and stuck < slots,
            state=state,
            connected=self.connected,
            slots=slots,
            busy=min(busy, slots),
            running=len(starts),
            stuck=stuck,
            oldest_handler_millis=round((now - min(starts)) * 1000) if starts else None,
            committed=self._counts["committed"],
            retried=self._counts["retried"],
            dead_lettered=self._counts["dead_lettered"],
            leases_lost=self._counts["lease_lost"],
        )
