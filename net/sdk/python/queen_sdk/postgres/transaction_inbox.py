"""The inbox on a transaction of the application."""

import logging
from collections.abc import Callable
from typing import Any

from ..durations import Duration
from ..long_fractions import decode_for_program
from ..runtime.blocking import run_to_end
from ..worker.step import BaseStep
from .commit_check import CommitCheck
from .driver import SEVERAL_ENGINES, AsyncConnection, BlockingConnection
from .driver import has_several_engines, is_asynchronous
from .failures import DatabaseError
from .inbox import table_of, timeout_ms
from .inbox_call import InboxCall
from .inbox_claim import SKIPPED
from .inbox_step import InboxStep, claim_of, name_reused, record_use
from .inbox_upkeep import InboxUpkeep
from .second_connection import needs_connect


class TransactionInbox:
    """An inbox for transactions that the application or its ORM opens and commits."""

    def __init__(
        self,
        *,
        keep: Duration = "7d",
        idle_timeout: Duration = "30s",
        connect_timeout: Duration = "10s",
        schema: str = "queen",
        decimals: bool = False,
        logger: logging.Logger | None = None,
        connect: Callable[[], Any] | None = None,
    ) -> None:
        """`connect` lends a connection for verifying commits, as `pool.acquire` of asyncpg does.

        `connect_timeout` limits an asynchronous check. It cannot interrupt a blocking `connect`,
        which needs a timeout of its own that is no longer. The other options are those of `Inbox`.
        """
        self._connect = connect
        self._timeout_seconds = timeout_ms(connect_timeout, "connect_timeout") / 1000
        self._table = table_of(schema, keep, idle_timeout)
        self._decimals = decimals
        self._upkeep = InboxUpkeep(logger)
        # The id of the transaction that pruned last, until it is known to have ended.
        self._unconfirmed_prune: int | None = None

    @property
    def skipped(self) -> int:
        """How many messages were skipped because their identity showed them to be repeats."""
        return self._upkeep.skipped

    def once(
        self,
        step: InboxStep,
        connection: BlockingConnection | AsyncConnection,
        apply: Callable[[], object],
        *,
        name: str = "",
        key: str | int | None = None,
        undo: bool = False,
    ) -> Any:
        """Calls `apply()`, and stores and returns its JSON result in the open transaction.

        If the step's message has been applied already, this returns the stored result instead.
        The transaction must roll back if this raises, and otherwise commit before the handler ends.
        On an asynchronous connection, pass an async function and await the call.
        """
        table, awaits = self._table, is_asynchronous(connection, "inbox.once()")
        is_psycopg2 = hasattr(connection, "get_dsn_parameters")
        if is_psycopg2 and self._connect is None and isinstance(step, BaseStep):
            raise needs_connect("a connection of psycopg2 may return to a pool that it cannot see")
        claim = claim_of(step, name, key, undo, table.keep_ms, awaits)
        call = InboxCall(step, claim.message, awaits, self._upkeep)
        claim = claim._replace(fail_step=call.fail_step)

        async def run() -> Any:
            call.begin()
            is_name_reused = False
            try:
                xid = await table.prepare(connection)
                # The application may rerun a transaction, as after a serialization failure.
                if (previous := record_use(step, claim.message, xid)) is not None:
                    record_use(step, claim.message, previous)  # A refused call must not count.
                    if not (previous and await table.has_rolled_back(connection, previous)):
                        is_name_reused = True
                        raise name_reused(name)
                    record_use(step, claim.message, xid)
                result, verdict = await table.once(
                    connection, xid, claim, lambda: call.apply(apply, connection)
                )
                has_written = verdict not in SKIPPED or await table.has_written(connection)
                self._upkeep.report(claim, verdict)
                if has_several_engines(connection):
                    self._upkeep.warn_rarely(SEVERAL_ENGINES)
                await self._prune_if_due(connection, xid)
            except DatabaseError as error:
                call.record_error(retry := self._upkeep.retry_later(error))
                raise retry from error
            except BaseException as error:
                self._upkeep.report_error(claim, error)
                if not is_name_reused:  # Otherwise, the check of the first call must stay.
                    call.record_error(error)
                raise
            if isinstance(step, BaseStep):
                check = CommitCheck(table, self._upkeep, xid, claim, verdict, has_written)
                # A workflow's function has a timer of its own.
                extend = step._staging.host.extend_timeout if step._delivered else lambda _: None
                call.set_check(
                    check.start(connection, self._connect, awaits, extend, self._timeout_seconds)
                )
            step.signal.raise_if_aborted()
            return decode_for_program(result, self._decimals)

        return run() if awaits else run_to_end(run())

    async def _prune_if_due(self, connection: Any, xid: int) -> None:
        """Prunes again after a rollback, because other inboxes need the record of `keep`."""
        pruned = self._unconfirmed_prune
        # After a failover, the server may not have assigned a higher id.
        if pruned and pruned < xid:
            status = await self._table.status(connection, pruned)
            if status != "in progress" and pruned == self._unconfirmed_prune:
                self._unconfirmed_prune = None
                if status != "committed":
                    self._upkeep.prune_soon()

        async def prune(limit: int) -> int:
            self._unconfirmed_prune = xid
            return await self._table.prune(connection, limit, self._upkeep.report_expired_keys)

        await self._upkeep.after_success(prune)
