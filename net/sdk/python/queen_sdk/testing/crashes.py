"""Picks the commit of a workflow's worker that a simulated crash loses."""

import threading
from collections.abc import Sequence

from ..codec import JsonObject
from ..workflows.formats import GROUP


class CrashPlan:
    """Counts commits from 1, on any thread. With `at_commit=0` nothing crashes."""

    def __init__(self, at_commit: int) -> None:
        self.at_commit = at_commit
        self.commits = 0
        self._mutex = threading.Lock()

    def lease_to_lose(self, transactions: Sequence[JsonObject]) -> str | None:
        """Counts the commits in a request, and returns the lease of the chosen one."""
        leases: list[str] = [
            operation["leaseId"]
            for transaction in transactions
            for operation in transaction.get("operations", ())
            if operation.get("consumerGroup") == GROUP
        ]
        with self._mutex:
            index = self.at_commit - self.commits - 1
            self.commits += len(leases)
        return leases[index] if 0 <= index < len(leases) else None
