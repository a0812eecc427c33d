"""The inbox: SQL that applies once, however often its handler runs."""

import asyncio
import logging
import random
import time
from collections.abc import Awaitable, Callable
from typing import Any, ClassVar, Literal, TypeAlias, TypeVar, get_args
from uuid import uuid4

from ..abort import AbortSignal
from ..durations import Duration, to_millis
from ..long_fractions import decode_for_program
from ..runtime.blocking import run_to_end
from .connections import Connections
from .driver import execute, resolve
from .failures import CONFLICT, DatabaseError, sql_state
from .inbox_call import InboxCall
from .inbox_claim import Claim, Verdict
from .inbox_step import InboxStep, claim_of, name_reused, record_use
from .inbox_table import InboxTable
from .inbox_upkeep import InboxUpkeep

R = TypeVar("R")
Isolation: TypeAlias = Literal["read committed", "repeatable read", "serializable"]

_MAX_TIMEOUT_MS = 24 * 86_400_000
_MAX_RERUNS = 5
_RERUN_BASE_SECONDS = 0.01


def _positive_ms(duration: Duration, option: str) -> int:
    if (millis := to_millis(duration, option)) == 0:
        raise ValueError(f"{option} must be greater than zero")
    return millis


def timeout_ms(duration: Duration, option: str) -> int:
    """Validates a timeout."""
    if (millis := _positive_ms(duration, option)) > _MAX_TIMEOUT_MS:
        raise ValueError(f"{option} must be at most '24d'")
    return millis


def table_of(schema: str, keep: Duration, idle_timeout: Duration) -> InboxTable:
    """Validates an inbox's options."""
    return InboxTable(schema, _positive_ms(keep, "keep"), timeout_ms(idle_timeout, "idle_timeout"))


class _InboxCore:
    _awaits: ClassVar[bool]

    def __init__(
        self,
        pool: Any,
        *,
        keep: Duration = "7d",
        idle_timeout: Duration = "30s",
        connect_timeout: Duration = "10s",
        schema: str = "queen",
        decimals: bool = False,
        logger: logging.Logger | None = None,
    ) -> None:
        """A message is remembered for `keep`. The longest of a schema's inboxes applies.

        The server waits `idle_timeout` for a transaction's next statement, and a transaction waits
        `connect_timeout` for a working connection. `decimals` decodes fractions as `Decimal`.
        """
        connect_timeout_seconds = timeout_ms(connect_timeout, "connect_timeout") / 1000
        self._connections = Connections(pool, connect_timeout_seconds)
        if self._connections.awaits != self._awaits:
            raise TypeError("Inbox needs a ConnectionPool, and AsyncInbox an AsyncConnectionPool")
        self._table = table_of(schema, keep, idle_timeout)
        self._decimals = decimals
        self._upkeep = InboxUpkeep(logger)

    @property
    def skipped(self) -> int:
        """How many messages were skipped because their identity showed them to be repeats."""
        return self._upkeep.skipped

    async def _transaction(
        self,
        step: InboxStep,
        apply: Callable[[Any], Any],
        name: str,
        key: str | int | None,
        isolation: Isolation | None,
        undo: bool,
    ) -> Any:
        if isolation is not None and isolation not in get_args(Isolation):
            raise ValueError(f"isolation must be one of: {', '.join(get_args(Isolation))}")
        claim = claim_of(step, name, key, undo, self._table.keep_ms, self._awaits)
        call = InboxCall(step, claim.message, self._awaits, self._upkeep)
        claim = claim._replace(fail_step=call.fail_step)
        call.begin()
        if record_use(step, claim.message) is not None:
            call.record_repeat()
            raise name_reused(name)

        async def work(sql: Any, xid: int) -> tuple[bytes, Verdict]:
            outcome = await self._table.once(
                sql, xid, claim, lambda: call.apply(lambda: apply(sql))
            )
            call.is_committing = True
            return outcome

        def run() -> Awaitable[tuple[bytes, Verdict]]:
            call.is_committing = False
            return self._run(work, isolation, step.signal)

        with call.required_at_end():
            result, verdict = await self._with_reruns(claim, run)
            self._upkeep.report(claim, verdict)
            # A cancellation from here on hides a commit from the handler.
            await self._upkeep.after_success(lambda limit: self._prune(limit, step.signal))
        return decode_for_program(result, self._decimals)

    async def _with_reruns(self, claim: Claim, run: Callable[[], Awaitable[R]]) -> R:
        """Calls `run` again after a serialization failure or a deadlock."""
        reruns = 0
        while True:
            try:
                return await run()
            except DatabaseError as error:
                raise self._upkeep.retry_later(error) from error
            except Exception as error:
                self._upkeep.report_error(claim, error)
                if reruns == _MAX_RERUNS or sql_state(error) not in CONFLICT:
                    raise
            pause_seconds = random.random() * _RERUN_BASE_SECONDS * 2**reruns
            if self._awaits:
                await asyncio.sleep(pause_seconds)
            else:
                time.sleep(pause_seconds)
            reruns += 1

    async def _check(self) -> None:
        async def work(sql: Any, xid: int) -> None:
            await execute(sql, "SAVEPOINT queen_check")
            await self._table.once(sql, xid, Claim(str(uuid4())), lambda: resolve(b"null"))
            await self._table.prune(sql, 0)
            await execute(sql, "ROLLBACK TO queen_check")

        await self._run(work, "read committed", AbortSignal())

    async def _run(
        self,
        work: Callable[[Any, int], Awaitable[R]],
        isolation: Isolation | None,
        signal: AbortSignal,
    ) -> R:
        async def prepare_and_work(sql: Any) -> R:
            if isolation:
                await execute(sql, f"SET TRANSACTION ISOLATION LEVEL {isolation}")
            return await work(sql, await self._table.prepare(sql))

        return await self._connections.transaction(prepare_and_work, signal)

    async def _prune(self, limit: int, signal: AbortSignal) -> int:
        try:
            return await self._run(
                lambda sql, _: self._table.prune(sql, limit, self._upkeep.report_expired_keys),
                "read committed",
                signal,
            )
        except Exception as error:
            self._upkeep.logger.warning("the inbox could not delete expired rows: %s", error)
            return 0


class Inbox(_InboxCore):
    """Applies a blocking handler's SQL once, on a `psycopg_pool.ConnectionPool`."""

    _awaits = False

    def transaction(
        self,
        step: InboxStep,
        apply: Callable[[Any], object],
        *,
        name: str = "",
        isolation: Isolation | None = None,
        key: str | int | None = None,
        undo: bool = False,
    ) -> Any:
        """Runs `apply(connection)` in an SQL transaction, and stores and returns its JSON result.

        If the step's message has been applied already, this returns the stored result instead.
        `apply` must stage nothing, and each transaction of a handler needs its own `name`.
        With a business `key`, the SQL applies once per key and consumer group instead.
        With `undo`, a dead-letter hook reverses the handler's transaction, if that is applied.
        Raises `RetryAfter` while the database is unavailable or set up wrongly. A conflict or an
        unknown commit outcome fails the step even if the handler catches the error.
        """
        return run_to_end(self._transaction(step, apply, name, key, isolation, undo))

    def check(self) -> None:
        """Raises `DatabaseError` unless the inbox can work. It changes nothing."""
        run_to_end(self._check())


class AsyncInbox(_InboxCore):
    """Applies an async handler's SQL once, on a `psycopg_pool.AsyncConnectionPool`."""

    _awaits = True

    async def transaction(
        self,
        step: InboxStep,
        apply: Callable[[Any], Awaitable[object]],
        *,
        name: str = "",
        isolation: Isolation | None = None,
        key: str | int | None = None,
        undo: bool = False,
    ) -> Any:
        """See `Inbox.transaction`."""
        return await self._transaction(step, apply, name, key, isolation, undo)

    async def check(self) -> None:
        """See `Inbox.check`."""
        await self._check()
