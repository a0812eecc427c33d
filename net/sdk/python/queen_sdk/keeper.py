"""Renews leases from threads of its own, so that a busy event loop does not lose them."""

import dataclasses
import math
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from . import codec, forks, wire
from .abort import AbortSignal, any_of
from .runtime.base import Runtime
from .runtime.blocking import run_to_end
from .runtime.green import green_library, start_thread
from .transport.attempts import Attempts
from .transport.retry import SINGLE_ATTEMPT
from .transport.transport import Request, Transport

# A batch does not start before its lease is confirmed, however long that lease is.
_CONFIRM_RETRY_SECONDS = 0.25
SHORTEST_LEASE_SECONDS = 1
# The wait of a thread must be finite.
_LONGEST_WAIT_SECONDS = 86400
# Each renewal takes a thread and a connection, and nothing limits the number of leases.
_MAX_RENEWALS_IN_FLIGHT = 64
_LIMIT_WARNING_SECONDS = 60


@dataclasses.dataclass(eq=False)
class Lease:
    """A lease as the client sees it. Times are on the monotonic clock."""

    id: str
    # None stands for the queue's unknown lease time. Only the broker can then report a loss.
    seconds: int | None
    interval_seconds: float
    # When the pop was sent. The broker granted the lease at some time after that.
    requested_at: float
    # The keeper asks this before each renewal, on one of its threads.
    should_renew: Callable[[], bool] = lambda: True
    lost: AbortSignal = dataclasses.field(default_factory=AbortSignal)
    # By partition id, and complete before `hold`. A cancelled job loses only its own partition.
    partitions_lost: dict[str, AbortSignal] = dataclasses.field(default_factory=dict)

    def __post_init__(self) -> None:
        now = time.monotonic()
        self.confirmed = AbortSignal()
        # Renewals are attempts of one call until one succeeds, so the broker rejects a late one.
        self.renewal_attempts = Attempts()
        if now - self.requested_at <= (self.seconds or SHORTEST_LEASE_SECONDS) / 3:
            self.confirmed.abort()
            self.expires_at = self.expiry_from(self.requested_at)
            self.renew_at = self.requested_at + self.interval_seconds
        else:
            # The response may have lain unread while the process or its event loop was blocked.
            self.expires_at, self.renew_at = self.expiry_from(now), now

    def expiry_from(self, start: float) -> float:
        """When the client gives up a lease that was granted or renewed at `start`."""
        return start + (self.seconds or math.inf)

    def keep_only(self, partition_ids: Iterable[str]) -> None:
        """Reports the loss of every other partition."""
        for partition_id in self.partitions_lost.keys() - partition_ids:
            self.partitions_lost[partition_id].abort("lease_lost")

    async def await_confirmation(self, runtime: Runtime, stop: AbortSignal) -> None:
        """Waits until a lease of unknown age has been renewed or lost."""
        if not self.confirmed.aborted:
            with any_of(self.confirmed, self.lost, stop) as settled:
                await runtime.sleep(self.seconds or _LONGEST_WAIT_SECONDS, settled)


class Keeper:
    """One thread keeps the schedule while there are leases.

    Each renewal runs on a pooled thread, so that no lease waits for the response to another one.
    The renewal that reaches the limit runs on the schedule's thread, which holds back the others.
    """

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._is_failing = False
        self._limit_warned_at = -math.inf
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child renews none of its parent's leases."""
        self._changed = threading.Condition()
        self._leases: set[Lease] = set()
        self._renewals_in_flight = 0
        self._running = False
        self._wakes_at = 0.0
        # None while the thread sleeps, or has not begun to run.
        self._woke_at: float | None = None

    def hold(self, lease: Lease) -> None:
        """Starts renewing a lease."""
        with self._changed:
            if not self._running:
                start_thread(self._run, "queen-keeper")
                self._running, self._woke_at = True, None
            elif lease.renew_at < self._wakes_at:
                self._changed.notify()
            self._leases.add(lease)

    def drop(self, lease: Lease) -> None:
        """Stops renewing a lease."""
        with self._changed:
            was_held, woke_at = lease in self._leases, self._woke_at
            self._leases.discard(lease)
        if was_held and (now := time.monotonic()) >= lease.expires_at:
            # Only oversleeping counts. A slow broker can make a lease expire too.
            if (late_seconds := (woke_at or now) - lease.renew_at) >= lease.interval_seconds:
                self._warn_of_stall(lease, late_seconds)
        # Breaks the cycle with its holder, which would leave each batch to the garbage collector.
        lease.should_renew = lambda: False

    def _run(self) -> None:
        while lease := self._next_due():
            if time.monotonic() >= lease.expires_at:
                self._lose(lease)
            else:
                self._start_renewal(lease)
        run_to_end(self._transport.runtime.close())

    def _lose(self, lease: Lease) -> None:
        self.drop(lease)
        lease.keep_only([])
        lease.lost.abort("lease_lost")

    def _start_renewal(self, lease: Lease) -> None:
        with self._changed:
            self._renewals_in_flight += 1
            lease.renew_at = lease.expires_at  # Until the renewal has ended.
            in_flight = self._renewals_in_flight
        if in_flight < _MAX_RENEWALS_IN_FLIGHT:
            with suppress(RuntimeError):  # No thread is available.
                return self._transport.runtime.spawn(self._run_renewal(lease))
        if (now := time.monotonic()) >= self._limit_warned_at + _LIMIT_WARNING_SECONDS:
            self._limit_warned_at = now
            self._transport.logger.warning(
                "lease renewals are waiting for a thread, with %d in flight; "
                "if leases expire, use a longer lease or a lower concurrency",
                in_flight,
            )
        run_to_end(self._run_renewal(lease))

    async def _run_renewal(self, lease: Lease) -> None:
        try:
            if not self._renew(lease):
                self._lose(lease)
        finally:
            with self._changed:
                self._renewals_in_flight -= 1
                if lease.renew_at < self._wakes_at or not self._leases:
                    self._changed.notify()

    def _next_due(self) -> Lease | None:
        with self._changed:
            while self._leases or self._renewals_in_flight:
                self._woke_at = self._woke_at or time.monotonic()
                lease = min(self._leases, key=lambda each: each.renew_at, default=None)
                due_at = lease.renew_at if lease else math.inf
                if (remaining := due_at - time.monotonic()) <= 0:
                    return lease
                self._wakes_at, self._woke_at = due_at, None
                self._changed.wait(min(remaining, _LONGEST_WAIT_SECONDS))
            self._running = False
            return None

    def extend(self, lease_id: str, seconds: int | None, attempts: Attempts | None = None) -> Any:
        """Sends one renewal, and blocks until its response. Any thread may call this."""
        # Two thirds of the lease remain, and every URL gets a turn in them.
        turn_seconds = 0.6 * (seconds or math.inf) / len(self._transport.endpoints.urls)
        request = Request(
            "POST",
            wire.path("lease", lease_id, "extend"),
            codec.encode({"seconds": seconds} if seconds else {}),
            timeout_seconds=min(turn_seconds, self._transport.timeout_seconds),
            expects=b'"success"',
            attempts=attempts or Attempts(),
        )
        return codec.decode(run_to_end(self._transport.send(request, SINGLE_ATTEMPT)).body)

    def _warn_of_stall(self, lease: Lease, late_seconds: float) -> None:
        cause = "the process was paused, or native code held the GIL"
        if library := green_library():
            cause = f"under {library}, any call that does not yield stops renewal, as in psycopg2"
        self._transport.logger.warning(
            "lease %s has expired, because its renewal could not run for %.1fs: %s; "
            "use a longer lease, or move such a call to a subprocess",
            lease.id,
            late_seconds,
            cause,
        )

    def _renew(self, lease: Lease) -> bool:
        """Attempts one renewal and schedules the next. Returns False if the lease is lost."""
        started = time.monotonic()
        if started >= lease.expires_at:
            return False
        retry_at = min(started + lease.interval_seconds / 4, lease.expires_at)
        if not lease.confirmed.aborted:
            retry_at = min(retry_at, started + _CONFIRM_RETRY_SECONDS)
        if not lease.should_renew():
            lease.renew_at = retry_at
            return True
        try:
            result = self.extend(lease.id, lease.seconds, lease.renewal_attempts)
            if not result["success"]:
                return False
        except Exception as error:
            if not self._is_failing:
                self._is_failing = True
                self._transport.logger.warning("could not renew lease %s: %s", lease.id, error)
            # A slow failure is repeated at once, which must not look like oversleeping.
            lease.renew_at = max(retry_at, time.monotonic())
            return True
        if self._is_failing:
            self._is_failing = False
            self._transport.logger.warning("leases are renewed again")
        lease.keep_only(result["partitionIds"])
        lease.renewal_attempts = Attempts()
        lease.expires_at = lease.expiry_from(started)
        lease.renew_at = max(started + lease.interval_seconds, time.monotonic())
        lease.confirmed.abort()
        return True
