"""Keeps suspended code between turns, by uid.

It is valid only for a journal that contains the `mark` of its last entry, which rules out turns
that rolled back and history that a restore lost.
"""

from dataclasses import dataclass

from .journal import Journal
from .replay import Replay

# Under a test broker every turn replays, which exposes code that is not deterministic.
uncached_urls: set[str] = set()


@dataclass(frozen=True, slots=True)
class SuspendedRun:
    """Code that has seen a journal up to its last entry, which is in `page` or later."""

    replay: Replay
    journal: Journal
    page: int

    @property
    def weight(self) -> int:
        """An estimate of the memory, which includes the future of each operation."""
        return (32 << 10) + 512 * self.journal.length + self.journal.bytes


class ReplayCache:
    """Belongs to the worker's event loop."""

    def __init__(self, max_bytes: int = 128 << 20) -> None:
        self._runs: dict[str, SuspendedRun] = {}
        self._max_bytes = max_bytes
        self._bytes = 0

    def take(self, uid: str) -> SuspendedRun | None:
        """The caller owns the result."""
        if run := self._runs.pop(uid, None):
            self._bytes -= run.weight
        return run

    def keep(self, uid: str, run: SuspendedRun) -> None:
        """Evicts the runs whose last turn is the oldest."""
        self._evict(uid)
        self._runs[uid] = run
        self._bytes += run.weight
        while self._bytes > self._max_bytes:
            self._evict(next(iter(self._runs)))

    def close(self) -> None:
        """Unwinds all code, and keeps no more."""
        self._max_bytes = 0
        for uid in list(self._runs):
            self._evict(uid)

    def _evict(self, uid: str) -> None:
        if run := self.take(uid):
            run.replay.close()
