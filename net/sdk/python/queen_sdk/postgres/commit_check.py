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
from .second_connection import ApplicationPool, Connect, SpareConnections, find_connect

_UNVERIFIED = (
    "cannot verify that the transaction of once() has committed, so a silent rollback would "
    "lose its SQL; pass the option connect to TransactionInbox"
)


def _running_loop() -> asyncio.AbstractEventLoop | None:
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
    # Whether the transaction has applied work or cleared its owner, in any attempt.
    has_written: bool
    # Whether the transaction has committed, or why that is unknown.
    _outcome: bool | Exception = False

    def start(
        self,
        connection: Any,
        connect: Connect | None,
        awaits: bool,
        extend_timeout: Callable[[float], None] = lambda seconds: None,
    ) -> Callable[[], Awaitable[None]]:
        """Needs the open transaction. Returns what to call when the handler has returned."""
        if not connect and getattr(connection, "in_atomic_block", False):
            # Django calls this after a COMMIT, even one that PostgreSQL has turned into a rollback.
            connection.on_commit(lambda: run_to_end(self._read(lambda: nullcontext(connection))))
            return self._conclude
        found, loop = connect or find_connect(connection), _running_loop()
        awaits = awaits and not isinstance(found, SpareConnections)

        async def check() -> None:
            if not found or (awaits and _running_loop() is not loop):
                return self.upkeep.warn_rarely(_UNVERIFIED)
            if isinstance(found, ApplicationPool) and found.is_exhausted():
                if not self.has_written:
                    return None  # Waiting would stall a program that holds all its connections.
                extend_timeout(found.timeout_seconds)  # The handler's timeout would spend a retry.
            reading = self._read(found)
            if _running_loop() and not awaits:
                await asyncio.to_thread(lambda: run_to_end(reading))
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
            if not self.has_written:
                return  # Another transaction has committed the work.
            raise self.upkeep.retry_check_later(
                f"could not check the commit of once() ({describe_error(self._outcome, False)}); "
                "the check needs a free connection, so check the pool's size and the server"
            ) from self._outcome
        self.upkeep.after_check()
        if not self._outcome:
            raise QueenError(
                "the handler returned, but the transaction of inbox.once() has not committed; "
                "commit it first, and look for an ignored SQL error or an enclosing transaction",
                "inbox_not_committed",
            )
