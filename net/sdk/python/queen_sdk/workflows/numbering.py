"""Detects that another version of Python would give an operation's id to another task.

Operations with one name are numbered in the order of their requests. Between tasks, that order
follows from asyncio's helpers, which change between versions.

SDKs before 0.11.0 did not record the order. It is in doubt after a `gather` of finished futures,
which yields to other tasks on Python 3.11, and not on later versions.
"""

import sys
import zlib

from .formats import Numbering

PYTHON_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
_OLDEST_PYTHON = "3.11"


class NumberingDigest:
    """Covers the names that several tasks share. The order between different names is harmless."""

    def __init__(self) -> None:
        # By kind and name: a checksum of the tasks that asked, in order, and the first of them.
        self._names: dict[tuple[str, str], tuple[int, bytes]] = {}
        self._shared: set[tuple[str, str]] = set()
        # Since the first `gather` of finished futures: the task that first asked for each name.
        self._since_gather: dict[tuple[str, str], bytes] = {}
        # The journal position from which ids may differ between Python 3.11 and later versions.
        self.varies_from: int | None = None

    def add(self, kind: str, name: str, branch: bytes, position: int, follows_gather: bool) -> None:
        """`branch` identifies the task that requests the operation."""
        checksum, first = self._names.get(key := (kind, name), (0, branch))
        self._names[key] = zlib.crc32(branch, checksum), first
        if branch != first:
            self._shared.add(key)
        if follows_gather and self.varies_from is None:
            if self._since_gather.setdefault(key, branch) != branch:
                self.varies_from = position

    def snapshot(self, uid: str | None, position: int) -> Numbering | None:
        """None while no id depends on the order of tasks."""
        if not self._shared:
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

    def find_unrecorded(
        self, stored: Numbering | None, first_new: int, previous_python: str | None
    ) -> str | None:
        """Why the ids that an older SDK has assigned may belong to other tasks in this replay."""
        first_unrecorded = stored["position"] + 1 if stored else 0
        if self.varies_from is None or not first_unrecorded <= self.varies_from < first_new:
            return None
        # No upgrade leads to the oldest version.
        was_oldest = previous_python in (None, _OLDEST_PYTHON)
        if was_oldest == (PYTHON_VERSION == _OLDEST_PYTHON):
            return None
        return (
            "an SDK before 0.11.0 did not record the order of tasks that share an operation name, "
            "and it may differ between Python 3.11 and later versions; set the workflow's "
            "previous_python to the version which that SDK ran on, and if the run stays blocked, "
            "let a worker on that version finish it"
        )
