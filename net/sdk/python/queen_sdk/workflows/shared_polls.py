"""Lets the callers that wait for results or replies read their keys together."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from .. import forks
from ..errors import QueenError
from ..runtime.batcher import Batcher, Pacing
from ..session import Session
from ..transport.retry import SINGLE_ATTEMPT
from .reads import kv_request

# Up to this many callers watch at once, which gives them the lowest latency.
_FEW_WAITERS = 4
_MAX_KEYS = 256
_PACING = Pacing(in_flight=4, patience_seconds=0.1, quiet_seconds=0.001)
TIMEOUT_SECONDS = 2


class SharedPolls:
    """A watch costs a request for every change of its run. Any thread may use this class."""

    def __init__(self, session: Session, ns: str) -> None:
        self.ns = ns
        self._session = session
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """Forgets the callers and their requests."""
        self.waiters: set[object] = set()
        self._batcher: Batcher[tuple[str, bool], Any] = Batcher(
            self._session.runtime, _PACING, lambda keys: min(len(keys), _MAX_KEYS), self._send
        )

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Counts a caller."""
        self.waiters.add(caller := object())
        try:
            yield
        finally:
            self.waiters.discard(caller)

    @property
    def is_worthwhile(self) -> bool:
        """False for a few callers, and if each may have its own token."""
        return len(self.waiters) > _FEW_WAITERS and self._session.transport.tokens.shared

    async def read(self, key: str, is_exclusive: bool = True) -> Any:
        """The row as a `get` returns it. After None, the caller must send its own request.

        A value that reaches the application must be exclusive, because it is mutable.
        """
        try:
            return await self._batcher.submit((key, is_exclusive))
        except QueenError:
            return None

    async def _send(self, reads: Sequence[tuple[str, bool]]) -> list[Any]:
        request = kv_request({"op": "getMany", "ns": self.ns, "keys": list(dict(reads))})
        request = replace(request, timeout_seconds=TIMEOUT_SECONDS)
        [result] = (await self._session.request(request, SINGLE_ATTEMPT))["results"]
        rows = {row["key"]: {**row, "found": True} for row in result["rows"]}
        rows.update({key: {"found": False} for key in result["missing"]})
        untaken = dict(rows)
        return [
            untaken.pop(key, None) if is_exclusive else rows.get(key) for key, is_exclusive in reads
        ]
