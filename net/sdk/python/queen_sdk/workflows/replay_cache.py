"""Keeps suspended code between turns, by uid.

It is valid only for a journal that contains the `mark` of its last entry, which rules out turns
that rolled back and history that a restore lost.

A function executes at most once in each replay. The replay that a retry cannot use becomes a spare,
which catches up for the retry of a later function. Otherwise each would replay the whole journal.
"""

from dataclasses import dataclass

from .journal import Journal
from .operation import Function
from .replay import Replay

_MAX_SPARES = 15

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

    def has_executed(self, op: str) -> bool:
        """Whether an open function has had an attempt in this replay."""
        request = self.replay.operations.open.get(op)
        return isinstance(request, Function) and request.has_executed


class ReplayCache:
    """Belongs to the worker's event loop."""

    def __init__(self, max_bytes: int = 128 << 20) -> None:
        self._runs: dict[str, SuspendedRun] = {}
        self._spares: dict[str, list[SuspendedRun]] = {}
        self._max_bytes = max_bytes
        self._bytes = 0

    def take(self, uid: str) -> SuspendedRun | None:
        """The caller owns the result."""
        if run := self._runs.pop(uid, None):
            self._bytes -= run.weight
        return run

    def executions(self, uid: str, op: str) -> int:
        """How many of the run's replays have executed an open function."""
        count = int(uid in self._runs and self._runs[uid].has_executed(op))
        for spare in self._spares.get(uid, ()):
            count += spare.has_executed(op)
        return count

    def take_unused(self, uid: str, op: str) -> SuspendedRun | None:
        """Takes the latest replay that has not executed the function."""
        spares = self._spares.pop(uid, [])
        if latest := self._runs.pop(uid, None):
            spares.append(latest)
        unused = next((each for each in reversed(spares) if not each.has_executed(op)), None)
        if unused:
            spares.remove(unused)
            self._bytes -= unused.weight
        if spares:
            self._spares[uid] = spares
        self.trim_spares(uid, _MAX_SPARES)
        return unused

    def trim_spares(self, uid: str, count: int) -> None:
        """Unwinds all but the latest `count`."""
        while len(self._spares.get(uid, ())) > count:
            oldest = self._spares[uid].pop(0)
            if not self._spares[uid]:
                del self._spares[uid]
            self._bytes -= oldest.weight
            oldest.replay.close()

    def keep(self, uid: str, run: SuspendedRun) -> None:
        """Evicts spares first, and then the runs whose last turn is the oldest."""
        self._evict(uid)
        self._runs[uid] = run
        self._bytes += run.weight
        self._shrink()

    def close(self) -> None:
        """Unwinds all code, and keeps no more."""
        self._max_bytes = 0
        self._shrink()

    def _shrink(self) -> None:
        while self._bytes > self._max_bytes:
            if self._spares:
                uid, spares = next(iter(self._spares.items()))
                self.trim_spares(uid, len(spares) - 1)
            else:
                self._evict(next(iter(self._runs)))

    def _evict(self, uid: str) -> None:
        if run := self.take(uid):
            run.replay.close()
