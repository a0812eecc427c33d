"""Chooses the order in which a request tries the cluster's nodes."""

import itertools
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Literal, TypeAlias, cast, get_args
from urllib.parse import urlsplit

from .. import forks
from ..abort import AbortSignal
from ..runtime.base import HttpResponse
from .failover import ONE_ADDRESS_POLL_MS
from .leaders import Leaders

Strategy: TypeAlias = Literal["affinity", "session", "round-robin"]


class _Default(str):
    """Tells a default from the same value given explicitly."""


# The leader, and `affinity` while no URL is known to reach it.
DEFAULT_STRATEGY = cast(Strategy, _Default("affinity"))


class Endpoints:
    """The nodes' URLs and which of them are down. Any thread may use it."""

    def __init__(
        self, urls: Sequence[str], strategy: Strategy, failover: bool, probe_seconds: float
    ) -> None:
        if not urls:
            raise ValueError("give at least one URL, such as 'http://127.0.0.1:6632'")
        for url in urls:
            parts = urlsplit(url)
            if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
                raise ValueError(f"{url!r} is not an http:// or https:// URL")
        if strategy not in get_args(Strategy):
            raise ValueError(f"unknown load_balancing_strategy {strategy!r}")
        self.urls = [url.rstrip("/") for url in urls]
        self._strategy = strategy
        self.fails_over = failover and len(self.urls) > 1
        self._may_reconnect = failover and len(self.urls) == 1
        # The only URL leads to a cluster, perhaps through a load balancer.
        self.has_one_address = False
        self._probe_seconds = probe_seconds
        self._turns = itertools.count()
        self._session = 0
        # When each node that is down is probed next.
        self._down: dict[str, float] = {}
        self.follows_leader = isinstance(strategy, _Default) and self.fails_over
        self._leaders = Leaders(self.urls)
        self._has_warned = False
        # The URL and the caller of each named long poll in flight.
        self._waiting_pops: dict[AbortSignal, tuple[str, str]] = {}
        forks.watch(self)

    def candidates(self, affinity: str, caller: str = "", now: float = 0) -> list[str]:
        """Returns the URLs to try, from the leader to those that are down."""
        if self._strategy == "round-robin":
            first = next(self._turns) % len(self.urls)
        elif self._strategy == "affinity" and affinity:
            first = zlib.crc32(affinity.encode(errors="replace")) % len(self.urls)
        else:
            first = self._session
        if not self.fails_over:
            return [self.urls[first]]
        rotated = self.urls[first:] + self.urls[:first]
        preferred = self._leaders.preferred(caller, now)
        return sorted(rotated, key=lambda url: (url in self._down, url not in preferred))

    def take_balancer_warning(self) -> bool:
        """Returns True once, after one of several URLs has reached different nodes."""
        if self._has_warned or not self._leaders.has_load_balancer:
            return False
        self._has_warned = True
        return True

    def poll_ms(self, wanted_ms: int) -> int:
        """How long the pop of a worker or consumer may wait."""
        return min(wanted_ms, ONE_ADDRESS_POLL_MS) if self.has_one_address else wanted_ms

    def observe(self, url: str, caller: str, response: HttpResponse, now: float) -> set[str]:
        """Learns the ids of a node and of its leader. Returns the URLs to probe."""
        if self._may_reconnect and "queen-node" in response.headers:
            self.has_one_address = True
        if not self.follows_leader:
            return set()
        if node_id := response.headers.get("queen-node"):
            self._leaders.record_node(url, node_id, now)
        if not (leader_id := response.headers.get("queen-leader")):
            return set()
        # A new leader may have failed a request during its election.
        down = self._down.copy() if self._leaders.record_leader(caller, leader_id) else {}
        if response.status < 300:
            self._move_waiting_pops(now)
        return {*down, *self._leaders.take_due_probes(now)}

    @contextmanager
    def waiting_pop(self, url: str, caller: str) -> Iterator[AbortSignal]:
        """Yields a signal that aborts when the pop should be repeated at the leader."""
        moved = AbortSignal()
        self._waiting_pops[moved] = url, caller
        try:
            yield moved
        finally:
            self._waiting_pops.pop(moved, None)

    def after_fork(self) -> None:
        """A forked child must not close the sockets of its parent's pops."""
        self._waiting_pops = {}

    def _move_waiting_pops(self, now: float) -> None:
        for moved, (url, caller) in self._waiting_pops.copy().items():
            if (leader := self._leaders.better_url(url, caller, now)) and leader not in self._down:
                moved.abort()

    def record_healthy(self, url: str, now: float) -> None:
        """Records a successful probe."""
        self.record_success(url)
        self._leaders.record_healthy(url)
        self._move_waiting_pops(now)

    def take_due_probes(self, now: float) -> list[str]:
        """Returns the nodes to probe now. Time alone brings no node back."""
        due = [url for url, probe_at in self._down.copy().items() if probe_at <= now]
        for url in due:
            self._down[url] = now + self._probe_seconds
        return due

    def record_failure(self, url: str, now: float) -> None:
        """Marks a node as down, and moves the session away from it."""
        if self.fails_over:
            self._down.setdefault(url, now + self._probe_seconds)
            if url == self.urls[self._session]:
                self._session = (self._session + 1) % len(self.urls)

    def record_success(self, url: str) -> None:
        """Marks a node as up."""
        self._down.pop(url, None)
