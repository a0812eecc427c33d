"""Detects that another version of Python would give an operation's id to another task.

Operations with one name are numbered in the order of their requests. Between tasks, that order
follows from asyncio's helpers, which change between versions.

SDKs before 0.11.0 did not record the order. task_order.py finds the code for which that matters.
"""

import sys
import zlib

from .formats import Numbering

PYTHON_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
_OLDEST_PYTHON = "3.11"

ASSUMED_PYTHON = (
    "an SDK before 0.11.0 did not record this run's version of Python, and the worker continues as "
    "if it was 3.11; if it was later, tasks may get each other's results, so set the workflow's "
    "previous_python"
)


class NumberingDigest:
    """Covers the names that tasks may share. The order between different names is harmless."""

    def __init__(self) -> None:
        # By kind and name: a checksum of the tasks that asked, in order, and the first of them.
        self._names: dict[tuple[str, str], tuple[int, bytes]] = {}
        self._shared: set[tuple[str, str]] = set()
        # Since the first `gather` that may reorder tasks: the task that first asked for each name.
        self._since_gather: dict[tuple[str, str], bytes] = {}
        # The journal position from which ids may differ between Python 3.11 and later versions.
        self.varies_from: int | None = None

    def add(self, kind: str, name: str, branch: bytes, position: int, follows_gather: bool) -> None:
        """`branch` identifies the task that requests the operation."""
        checksum, first = self._names.get(key := (kind, name), (0, branch))
        self._names[key] = zlib.crc32(branch, checksum), first
        # Another task may be waiting for a lock, and ask for this name only later.
        if branch != first or follows_gather:
            self._shared.add(key)
        if follows_gather and self._since_gather.setdefault(key, branch) != branch:
            self.note_variation(position)

    def note_variation(self, position: int) -> None:
        """From this position on, the order of tasks may decide which of them gets an id."""
        if self.varies_from is None:
            self.varies_from = position

    def snapshot(self, uid: str | None, position: int) -> Numbering | None:
        """None while no id depends on the order of tasks."""
        if not self._shared and self.varies_from is None:
            return None
        digest = sum(
            zlib.crc32(":".join(key).encode(), self._names[key][0]) for key in self._shared
        )
        return Numbering(python=PYTHON_VERSION, uid=uid, position=position, digest=digest)

    def find_mismatch(self, stored: Numbering) -> str | None:
        """Call it at the stored position. Under one version, only new code changes the digest."""
        own = self.snapshot(stored["uid"], stored["position"])
        if stored["python"] == PYTHON_VERSION or (own and own["digest"] == stored["digest"]):
            return None
        return (
            f"tasks that share an operation name ran in another order on Python {stored['python']} "
            f"than on {PYTHON_VERSION}, so results would reach the wrong call; let a worker on "
            f"Python {stored['python']} finish the run"
        )

    def is_unrecorded(self, stored: Numbering | None, first_new: int) -> bool:
        """Whether an older SDK has assigned ids that may depend on the version of Python."""
        first_unrecorded = stored["position"] + 1 if stored else 0
        return self.varies_from is not None and first_unrecorded <= self.varies_from < first_new


def find_python_change(previous_python: str | None) -> str | None:
    """Why this Python cannot continue a run whose order of tasks is unrecorded."""
    # No upgrade leads to the oldest version.
    was_oldest = previous_python in (None, _OLDEST_PYTHON)
    if was_oldest == (PYTHON_VERSION == _OLDEST_PYTHON):
        return None
    return (
        "an SDK before 0.11.0 did not record the order of tasks that share an operation name or a "
        "lock, and it may differ between Python 3.11 and later versions; set the workflow's "
        "previous_python to the version which that SDK ran on, and if the run stays blocked, "
        "let a worker on that version finish it"
    )
