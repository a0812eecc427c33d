"""Finds a way to read the database after a transaction of the application has ended.

The transaction's own connection may by then be closed, or belong to another user of its pool.
"""

import contextlib
import importlib
from collections.abc import AsyncIterator, Callable
from typing import Any, TypeAlias

# Returns a context manager of either kind, which yields a connection.
Connect: TypeAlias = Callable[[], Any]


def _of_sqlalchemy(session: Any) -> Connect | None:
    bind = session.get_bind() if hasattr(session, "get_bind") else session
    engine = bind.engine
    if hasattr(session, "stream") and not hasattr(engine, "sync_engine"):
        engine = importlib.import_module("sqlalchemy.ext.asyncio").AsyncEngine(engine)
    # These pools would hand out the application's connection, and roll it back afterwards.
    if type(engine.pool).__name__ in ("StaticPool", "SingletonThreadPool"):
        return None
    return lambda: engine.connect()


def _of_psycopg(connection: Any) -> Connect:
    pool: Any = getattr(connection, "_pool", None)
    if pool:
        return lambda: pool.connection()
    dsn, password, connect = connection.info.dsn, connection.info.password, connection.connect

    @contextlib.asynccontextmanager
    async def connect_asynchronously() -> AsyncIterator[Any]:
        async with await connect(dsn, password=password) as opened:
            yield opened

    if hasattr(connection, "__aenter__"):
        return connect_asynchronously
    return lambda: connect(dsn, password=password)


def find_connect(connection: Any) -> Connect | None:
    """None if the connection does not reveal its pool or its address."""
    if hasattr(connection, "begin_nested"):
        return _of_sqlalchemy(connection)
    if hasattr(connection, "pgconn"):
        return _of_psycopg(connection)
    if hasattr(connection, "get_dsn_parameters"):
        parameters = connection.get_dsn_parameters() | {"password": connection.info.password}
        return lambda: contextlib.closing(importlib.import_module("psycopg2").connect(**parameters))
    return None
