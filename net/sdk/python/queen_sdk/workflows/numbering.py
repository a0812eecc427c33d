"""Detects that another version of Python would give an operation's id to another task.

Operations with one name are numbered in the order of their requests. Between tasks, that order
follows from asyncio's helpers, which change between versions.
"""

import sys
import zlib

from .formats import Numbering

PYTHON_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"


class NumberingDigest:
    """Covers the names that several tasks share. The order between different names is harmless."""

    def __init__(self) -> None:
        # By kind and name: a checksum of the tasks that asked, in order, and the first of them.
        self._names: dict[tuple[str, str], tuple[int, bytes]] = {}
        self._shared: set[tuple[str, str]] = set()

    def add(self, kind: str, name: str, branch: bytes) -> None:
        """`branch` identifies the task that requests the operation."""
        checksum, first = self._names.get(key := (kind, name), (0, branch))
        self._names[key] = zlib.crc32(branch, checksum), first
        if branch != first:
            self._shared.add(key)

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
