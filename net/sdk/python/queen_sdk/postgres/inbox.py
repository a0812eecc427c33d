"""The inbox: SQL that applies once, however often its handler runs."""

import asyncio
import inspect
import logging
import random
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any, ClassVar, Literal, Protocol, TypeAlias, TypeVar, get_args
from uuid import uuid4
from weakref import WeakKeyDictionary

from .. import codec
from ..abort import AbortSignal
from ..durations import Duration, to_millis
from ..errors import QueenError, RetryAfter
from ..inbox_scope import check_may_stage, dead_letter_steps, without_staging
from ..round_trip import encode_plain
from ..runtime.blocking import run_to_end
from .connections import Connections
from .driver import execute, resolve
from .failures import CONFLICT, DatabaseError, outage_delay_ms, sql_state
from .inbox_table import InboxTable

R = TypeVar("R")
Isolation: TypeAlias = Literal["read committed", "repeatable read", "serializable"]

_MAX_NAME_BYTES = 200
_MAX_TIMEOUT_MS = 24 * 86_400_000
_MAX_RERUNS = 5
_RERUN_BASE_SECONDS = 0.01
_PRUNE_INTERVAL_SECONDS = 60
_PRUNE_ROWS = 1000


class InboxStep(Protocol):
    """The step of a worker's handler, or of a workflow's `ctx.run`."""

    @property
    def key(self) -> str:
        ...

    @property
    def signal(self) -> AbortSignal:
        ...


# Shared by all inboxes, because two of them may use one table.
_used_names: WeakKeyDictionary[InboxStep, set[str]] = WeakKeyDictionary()
_names_mutex = threading.Lock()


def _reserve_key(step: InboxStep, name: str) -> str:
    """A second transaction with the same key would be skipped silently."""
    if not isinstance(getattr(step, "key", None), str):
        raise TypeError("the first argument of inbox.transaction() must be the handler's step")
    if not isinstance(name, str) or len(name.encode()) > _MAX_NAME_BYTES:
        raise ValueError(f"name must be a string of at most {_MAX_NAME_BYTES} bytes")
    with _names_mutex:
        if name in (names := _used_names.setdefault(step, set())):
            raise QueenError(
                f'this handler already has an inbox transaction named "{name}"; '
                "give each its own name",
                "inbox_name_reused",
            )
        names.add(name)
    return f"{step.key}{':dead-letter' if step in dead_letter_steps else ''}/{name}"


def _positive_ms(duration: Duration, option: str) -> int:
    if (millis := to_millis(duration, option)) == 0:
        raise ValueError(f"{option} must be greater than zero")
    return millis


def _timeout_ms(duration: Duration, option: str) -> int:
    if (millis := _positive_ms(duration, option)) > _MAX_TIMEOUT_MS:
        raise ValueError(f"{option} must be at most '24d'")
    return millis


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
        """A message is remembered for `keep`. The shortest of a schema's inboxes applies.

        The server waits `idle_timeout` for a transaction's next statement, and a transaction waits
        `connect_timeout` for a working connection. `decimals` decodes fractions as `Decimal`.
        """
        connect_timeout_seconds = _timeout_ms(connect_timeout, "connect_timeout") / 1000
        self._connections = Connections(pool, connect_timeout_seconds)
        if self._connections.awaits != self._awaits:
            raise TypeError("Inbox needs a ConnectionPool, and AsyncInbox an AsyncConnectionPool")
        self._table = InboxTable(
            schema, _positive_ms(keep, "keep"), _timeout_ms(idle_timeout, "idle_timeout")
        )
        self._decimals = decimals
        self._logger = logger or logging.getLogger("queen_sdk")
        # Threads may race for these two, at the cost of a repeated warning or deletion.
        self._outage_start: float | None = None
        self._next_prune = 0.0

    async def _transaction(
        self, step: InboxStep, apply: Callable[[Any], Any], name: str, isolation: Isolation | None
    ) -> Any:
        if isolation is not None and isolation not in get_args(Isolation):
            raise ValueError(f"isolation must be one of: {', '.join(get_args(Isolation))}")
        check_may_stage()
        key = _reserve_key(step, name)

        async def work(sql: Any) -> bytes:
            return await self._table.once(sql, key, lambda: self._call(step, apply, sql))

        for reruns in range(_MAX_RERUNS + 1):
            try:
                result = await self._run(work, isolation, step.signal)
                break
            except DatabaseError as error:
                raise self._retry_later(error) from error
            except Exception as error:
                if reruns == _MAX_RERUNS or sql_state(error) not in CONFLICT:
                    raise
            pause_seconds = random.random() * _RERUN_BASE_SECONDS * 2**reruns
            if self._awaits:
                await asyncio.sleep(pause_seconds)
            else:
                time.sleep(pause_seconds)
        self._outage_start = None
        await self._prune_if_due(step.signal)
        return codec.decode(result, self._decimals)

    async def _call(self, step: InboxStep, apply: Callable[[Any], Any], sql: Any) -> bytes:
        with without_staging(step):
            result = apply(sql)
            # A plain function cannot await its statements, so the key would commit without them.
            if inspect.isawaitable(result) != self._awaits:
                if inspect.iscoroutine(result):
                    result.close()
                raise TypeError("Inbox needs a plain function, and AsyncInbox an async function")
            return encode_plain(await resolve(result))

    async def _check(self) -> None:
        async def work(sql: Any) -> None:
            await execute(sql, "SAVEPOINT queen_check")
            await self._table.once(sql, str(uuid4()), lambda: resolve(b"null"))
            await self._table.prune(sql, 0)
            await execute(sql, "ROLLBACK TO queen_check")

        await self._run(work, "read committed", AbortSignal())

    async def _run(
        self, work: Callable[[Any], Awaitable[R]], isolation: Isolation | None, signal: AbortSignal
    ) -> R:
        async def prepare_and_work(sql: Any) -> R:
            if isolation:
                await execute(sql, f"SET TRANSACTION ISOLATION LEVEL {isolation}")
            await self._table.prepare(sql)
            return await work(sql)

        return await self._connections.transaction(prepare_and_work, signal)

    def _retry_later(self, error: DatabaseError) -> RetryAfter:
        if (start := self._outage_start) is None:
            start = self._outage_start = time.monotonic()
            self._logger.warning("the inbox is waiting for its database: %s", error)
        delay_ms = outage_delay_ms(time.monotonic() - start, random.random())
        return RetryAfter(f"{delay_ms}ms", str(error))

    async def _prune_if_due(self, signal: AbortSignal) -> None:
        """After a full batch, the next transaction deletes another."""
        if time.monotonic() < self._next_prune:
            return
        self._next_prune = time.monotonic() + _PRUNE_INTERVAL_SECONDS
        try:
            deleted = await self._run(
                lambda sql: self._table.prune(sql, _PRUNE_ROWS), "read committed", signal
            )
            if deleted == _PRUNE_ROWS:
                self._next_prune = 0.0
        except Exception as error:
            self._logger.warning("the inbox could not delete expired rows: %s", error)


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
    ) -> Any:
        """Runs `apply(connection)` in an SQL transaction, and stores and returns its JSON result.

        If the step's message has been applied already, this returns the stored result instead.
        `apply` must stage nothing, and each transaction of a handler needs its own `name`.
        Raises `RetryAfter` while the database is unavailable or set up wrongly.
        """
        return run_to_end(self._transaction(step, apply, name, isolation))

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
    ) -> Any:
        """See `Inbox.transaction`."""
        return await self._transaction(step, apply, name, isolation)

    async def check(self) -> None:
        """See `Inbox.check`."""
        await self._check()
