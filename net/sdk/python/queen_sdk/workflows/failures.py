"""Decides which failures of functions a retry of the run drops."""

from collections.abc import Sequence
from typing import NamedTuple

from .formats import MAX_PENDING, Entry
from .operation import Operation


class Failure(NamedTuple):
    """`operation` is None if the code no longer waited for it."""

    op: str
    position: int
    operation: Operation | None


class Failures:
    """The failures of one replay."""

    def __init__(self) -> None:
        # Those since the code last requested an operation.
        self.latest: list[Failure] = []
        # A function or child has failed, or the run was cancelled, since that request.
        self.has_setback = False
        # The positions of the requests that followed a setback. Each may have begun a compensation.
        self._reactions: list[int] = []

    def note_request(self, position: int) -> None:
        """The code goes on, so a retry can no longer drop the earlier failures."""
        if self.has_setback:
            self._reactions.append(position)
            self.latest, self.has_setback = [], False

    def plan_retry(self, op: str) -> Entry:
        """If `op` may be a compensation, the work that preceded it stays failed."""
        failed = next((each.operation for each in self.latest if each.op == op), None)
        requested_at = failed.position if failed else 0
        reacted_at = max((each for each in self._reactions if each <= requested_at), default=0)
        is_protected = failed and not failed.request.cancellable

        def is_kept(operation: Operation | None) -> bool:
            if not operation:
                return False
            is_undone = is_protected and operation.request.cancellable
            return operation.position < (requested_at if is_undone else reacted_at)

        retried = [each.op for each in self.latest if not is_kept(each.operation)]
        first = self.latest[0].position if self.latest else 0
        entry = Entry(retry=retried[:MAX_PENDING], retryFrom=first)
        if kept := [each.position for each in self.latest if is_kept(each.operation)]:
            entry["keptFailures"] = kept
        return entry


def without_retried(entries: Sequence[Entry]) -> Sequence[Entry]:
    """Replaces the failures and requests that a later `retry` entry has dropped."""
    kept = list(entries)
    for end, retry in enumerate(entries):
        for position in range(retry.get("retryFrom", end), end):
            entry = entries[position]
            is_failure = "error" in entry and entry["op"].startswith("run:")
            if is_failure and position not in retry.get("keptFailures", ()):
                advice = entry.get("shouldRestart", False)
                kept[position] = Entry(at=entry["at"], shouldRestart=advice, retried=entry["op"])
        if positions := retry.get("endedRequests"):
            kept[end] = retry.copy()
            kept[end]["refused"] = [(entries[ended]["replyTo"], ended) for ended in positions]
            for ended in positions:
                kept[ended] = entries[ended].copy()
                del kept[ended]["signal"]
    return kept
