"""Keeps a step from committing unless the application has committed the inbox's row."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, nullcontext
from dataclasses import dataclass
from typing import Any

from ..errors import QueenError, describe_error
from ..runtime.blocking import run_to_end
from .driver import enter
from .inbox_claim import Claim, Verdict
from .inbox_table import InboxTable
from .inbox_upkeep import InboxUpkeep
from .second_connection import ApplicationPool, Connect, OwnConnection, find_connect, needs_connect

_UNVERIFIED = (
    "cannot verify that the transaction of once() has committed, so a silent rollback would "
    "lose its SQL; pass the option connect to TransactionInbox"
)
# The event loop holds tasks weakly, and a late one must still return its connection.
_readings: set[asyncio.Task[None]] = set()


async def _pass() -> None:
    """The check of a transaction that has nothing to lose."""


def running_loop() -> asyncio.AbstractEventLoop | None:
    """The event loop of this thread, if one is running."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


@dataclass(slots=True)
class CommitCheck:
    """For one call of `once`. The row also reveals the rollback of a savepoint."""

    table: InboxTable
    upkeep: InboxUpkeep
    xid: int
    claim: Claim
    verdict: Verdict
    # Whether the transaction has applied work, undone it or cleared its owner, in any attempt.
    has_written: bool
    # Whether the transaction has committed, or why that is unknown.
    _outcome: bool | Exception = False

    def start(
        self,
        connection: Any,
        connect: Connect | None,
        awaits: bool,
        extend_timeout: Callable[[float], None] = lambda seconds: None,
        timeout_seconds: float = 10,
    ) -> Callable[[], Awaitable[None]]:
        """Needs the open transaction. Returns what to call when the handler has returned."""
        if not self.has_written:
            return _pass  # Another transaction has committed the work.
        if not connect and getattr(connection, "in_atomic_block", False):
            # Django calls this after a COMMIT, even one that PostgreSQL has turned into a rollback.
            connection.on_commit(lambda: run_to_end(self._read(lambda: nullcontext(connection))))
            return self._conclude
        found, loop = connect or find_connect(connection), running_loop()

        async def check() -> None:
            has_left_loop = awaits and running_loop() is not loop
            if isinstance(found, OwnConnection) and (connection.closed or has_left_loop):
                raise needs_connect("its connection or event loop has ended before the handler")
            if not found or has_left_loop:
                return self.upkeep.warn_rarely(_UNVERIFIED)
            pool_seconds = found.timeout_seconds if isinstance(found, ApplicationPool) else 0
            # The handler's timeout would spend a retry.
            extend_timeout(pool_seconds or timeout_seconds)
            reading = self._read(found)
            if running_loop() and not awaits:
                await asyncio.to_thread(lambda: run_to_end(reading))
            elif awaits and not pool_seconds:
                # A cancellation would make older versions of psycopg_pool lose a connection.
                _readings.add(task := asyncio.ensure_future(reading))
                task.add_done_callback(_readings.discard)
                await asyncio.wait([task], timeout=timeout_seconds)
                if not task.done():
                    self._outcome = TimeoutError(f"no answer within {timeout_seconds:g} s")
            else:
                await reading
            await self._conclude()

        return check

    async def _read(self, connect: Connect) -> None:
        try:
            async with AsyncExitStack() as stack:
                sql = await enter(stack, connect())
                self._outcome = await self.table.has_committed(
                    sql, self.xid, self.claim, self.verdict
                )
        except Exception as error:
            self._outcome = error

    async def _conclude(self) -> None:
        if isinstance(self._outcome, Exception):
            raise self.upkeep.retry_check_later(
                f"could not check the commit of once() ({describe_error(self._outcome, False)}); "
                "the check needs a free connection, so enlarge the pool if it is full, "
                "or else check the server"
            ) from self._outcome
        self.upkeep.after_check()
        if not self._outcome:
            raise QueenError(
                "the handler returned, but the transaction of inbox.once() has not committed; "
                "commit it first, and look for an ignored SQL error or an enclosing transaction",
                "inbox_not_committed",
            )
