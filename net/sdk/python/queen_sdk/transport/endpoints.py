"""Chooses the order in which a request tries the cluster's nodes."""

import itertools
import zlib
from collections.abc import Sequence
from typing import Literal, TypeAlias, get_args
from urllib.parse import urlsplit

Strategy: TypeAlias = Literal["affinity", "session", "round-robin"]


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
        self._failover = failover
        self._probe_seconds = probe_seconds
        self._turns = itertools.count()
        self._session = 0
        # When each node that is down is probed next.
        self._down: dict[str, float] = {}

    def candidates(self, affinity: str) -> list[str]:
        """Returns the URLs to try, with those that are down at the end."""
        if self._strategy == "round-robin":
            first = next(self._turns) % len(self.urls)
        elif self._strategy == "affinity" and affinity:
            first = zlib.crc32(affinity.encode(errors="replace")) % len(self.urls)
        else:
            first = self._session
        if not self._failover:
            return [self.urls[first]]
        rotated = self.urls[first:] + self.urls[:first]
        return sorted(rotated, key=lambda url: url in self._down)

    def take_due_probes(self, now: float) -> list[str]:
        """Returns the nodes to probe now. Time alone brings no node back."""
        due = [url for url, probe_at in self._down.copy().items() if probe_at <= now]
        for url in due:
            self._down[url] = now + self._probe_seconds
        return due

    def record_failure(self, url: str, now: float) -> None:
        """Marks a node as down, and moves the session away from it."""
        if self._failover and len(self.urls) > 1:
            self._down.setdefault(url, now + self._probe_seconds)
            if url == self.urls[self._session]:
                self._session = (self._session + 1) % len(self.urls)

    def record_success(self, url: str) -> None:
        """Marks a node as up."""
        self._down.pop(url, None)
