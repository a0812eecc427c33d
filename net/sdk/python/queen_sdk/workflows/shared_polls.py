"""Lets the callers that wait for results or replies read their keys together."""

import itertools
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, NamedTuple

from .. import forks
from ..errors import HttpError, NetworkError, QueenError
from ..runtime.batcher import Batcher, Pacing
from ..session import Session
from ..transport.retry import SINGLE_ATTEMPT, is_transient
from .reads import kv_request

# Up to this many callers watch at once, which gives them the lowest latency.
_FEW_WAITERS = 4
_MAX_KEYS = 256
_PACING = Pacing(in_flight=4, patience_seconds=0.1, quiet_seconds=0.001)
# An outage makes all runs quiet at once. A connection for each would then overload the broker.
_NEW_WATCHES_PER_POLL = 4
# A caller with less time left reads alone, so that the others' request does not time out.
MIN_SECONDS_LEFT = 2


class _Read(NamedTuple):
    key: str
    seconds_left: float
    is_exclusive: bool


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
        self._new_watches = itertools.count()
        self._batcher: Batcher[_Read, Any] = Batcher(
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

    def admit_watch(self) -> bool:
        """Whether one more caller may change from polls to a watch now."""
        return next(self._new_watches) < _NEW_WATCHES_PER_POLL

    async def read(self, key: str, seconds_left: float, is_exclusive: bool = True) -> Any:
        """The row as a `get` returns it. After None, the caller must send its own request.

        A value that reaches the application must be exclusive, because it is mutable.
        A transient error is raised, because a request from each caller would prolong the outage.
        """
        try:
            return await self._batcher.submit(_Read(key, seconds_left, is_exclusive))
        except (HttpError, NetworkError) as error:
            if is_transient(error):
                raise
            return None
        except QueenError:
            return None

    async def _send(self, reads: Sequence[_Read]) -> list[Any]:
        keys = list(dict.fromkeys(read.key for read in reads))
        seconds_left = min(read.seconds_left for read in reads)
        request = replace(
            kv_request({"op": "getMany", "ns": self.ns, "keys": keys}),
            timeout_seconds=min(seconds_left, self._session.transport.timeout_seconds),
        )
        [result] = (await self._session.request(request, SINGLE_ATTEMPT))["results"]
        self._new_watches = itertools.count()
        rows = {row["key"]: {**row, "found": True} for row in result["rows"]}
        rows.update({key: {"found": False} for key in result["missing"]})
        untaken = dict(rows)
        return [
            untaken.pop(key, None) if is_exclusive else rows.get(key)
            for key, _, is_exclusive in reads
        ]
