"""Keeps a client from sending requests to a cluster below the SDK's format level.

A broker refuses a request whose `Queen-Level` is above its cluster's. Release 0.11.0 ignores that
header, so the client also reads the level before its first request.
"""

import copy
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from .. import codec, forks
from ..abort import AbortSignal, any_of
from ..errors import HttpError, NetworkError, NotSent
from ..runtime.base import HttpResponse, Runtime

LEVEL = 11


def level_of(health: HttpResponse) -> int | None:
    """The level in a response of `/health`. A node that is not ready may show an outdated one."""
    try:
        level = codec.decode(health.body)["raft"]["clusterVersion"]
    except (ValueError, LookupError, TypeError):
        return None
    return level if type(level) is int and (level >= LEVEL or health.status == 200) else None


def _below_level(level: int) -> HttpError:
    """Has the status and the code of the broker's own refusal."""
    text = (
        f"the cluster is at format level {level}, but this SDK needs level {LEVEL}: "
        f"upgrade every node to 0.12.0, then run `queenctl cluster format {LEVEL}`"
    )
    error = HttpError(409, {"error": text, "code": "cluster_version"})
    error.args = (text,)
    return error


@dataclass(slots=True)
class _Read:
    ended: AbortSignal = field(default_factory=AbortSignal)
    # None after a success, and if its caller was cancelled.
    error: HttpError | NetworkError | None = None


class LevelCheck:
    """Remembers that the level is sufficient. Any thread or event loop may use it."""

    def __init__(self) -> None:
        self.has_passed = False
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """The parent's read does not continue in a forked child."""
        self._mutex = threading.Lock()
        self._current: _Read | None = None

    async def run(
        self,
        read_level: Callable[[], Awaitable[int]],
        runtime: Runtime,
        signal: AbortSignal | None,
        wait_seconds: float,
        shares_errors: bool,
    ) -> None:
        """Raises unless the level is sufficient. Concurrent callers wait for one read.

        `shares_errors` is false if callers may have different tokens.
        """
        deadline = time.monotonic() + wait_seconds
        while not self.has_passed:
            own = _Read()
            with self._mutex:
                self._current = read = self._current or own
            if read is own:
                return await self._perform(read, read_level)
            with any_of(read.ended, *filter(None, [signal])) as woken:
                await runtime.sleep(max(0, deadline - time.monotonic()), woken)
            if signal:
                signal.raise_if_aborted()
            if not read.ended.aborted:
                self._forget(read)  # Its event loop may have stopped.
                raise NotSent(f"could not read the format level within {wait_seconds:g}s")
            if read.error and shares_errors:
                raise copy.copy(read.error) from read.error.__cause__

    async def _perform(self, read: _Read, read_level: Callable[[], Awaitable[int]]) -> None:
        try:
            if (level := await read_level()) < LEVEL:
                raise _below_level(level)
            self.has_passed = True
        except (HttpError, NetworkError) as error:
            read.error = error
            raise
        finally:
            self._forget(read)
            read.ended.abort()

    def _forget(self, read: _Read) -> None:
        with self._mutex:
            if self._current is read:
                self._current = None
