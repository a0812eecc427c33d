"""Finds a way to read the database after a transaction of the application has ended.

It never opens a connection from another one's parameters, whose password may have expired.
"""

import asyncio
import importlib
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any, TypeAlias

from ..errors import QueenError

# Returns a context manager of either kind, which yields a connection.
Connect: TypeAlias = Callable[[], Any]

_TUPLES_OK = 2


def needs_connect(reason: str) -> QueenError:
    """The error for a commit that the SDK has no way to check."""
    return QueenError(
        f"the inbox cannot check the commit of once(), because {reason}; pass TransactionInbox "
        "the option connect, a function that lends a connection",
        "inbox_needs_connect",
    )


@dataclass(frozen=True, slots=True)
class OwnConnection:
    """The transaction's own connection of psycopg 3, which another thread may be using by now.

    A statement bypasses psycopg's implicit BEGIN, so it neither opens nor ends a transaction.
    """

    connection: Any

    def __call__(self) -> Any:
        return nullcontext(self)

    async def first_row(self, text: str, *values: object) -> list[bytes] | None:
        """Runs a query with numbered placeholders."""
        connection = self.connection
        query, *parameters = (str(x).encode(connection.info.encoding) for x in (text, *values))
        if hasattr(connection.lock, "__aenter__"):
            async with connection.lock:
                result = await asyncio.to_thread(connection.pgconn.exec_params, query, parameters)
        else:
            with connection.lock:
                result = connection.pgconn.exec_params(query, parameters)
        if result.status != _TUPLES_OK:
            raise QueenError(result.error_message.decode(errors="replace").strip())
        return [result.get_value(0, x) for x in range(result.nfields)] if result.ntuples else None


@dataclass(frozen=True, slots=True)
class ApplicationPool:
    """Lends the connections of a pool, which waits `timeout_seconds` for one. 0 is no limit."""

    connect: Connect
    timeout_seconds: float

    def __call__(self) -> Any:
        return self.connect()


def _of_sqlalchemy(session: Any) -> Connect | None:
    bind = session.get_bind() if hasattr(session, "get_bind") else session
    engine = bind.engine
    if hasattr(session, "stream") and not hasattr(engine, "sync_engine"):
        engine = importlib.import_module("sqlalchemy.ext.asyncio").AsyncEngine(engine)
    # These pools would hand out the application's connection, and roll it back afterwards.
    if type(engine.pool).__name__ in ("StaticPool", "SingletonThreadPool"):
        return None
    return ApplicationPool(engine.connect, getattr(engine.pool, "_timeout", None) or 0)


def _of_psycopg(connection: Any) -> Connect:
    pool: Any = getattr(connection, "_pool", None)
    if pool:
        return ApplicationPool(pool.connection, pool.timeout)
    return OwnConnection(connection)


def find_connect(connection: Any) -> Connect | None:
    """None if the connection does not reveal its pool, and cannot safely be used again."""
    if hasattr(connection, "begin_nested"):
        return _of_sqlalchemy(connection)
    return _of_psycopg(connection) if hasattr(connection, "pgconn") else None
