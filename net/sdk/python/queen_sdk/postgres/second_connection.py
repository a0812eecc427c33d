"""Finds a way to read the database after a transaction of the application has ended.

The transaction's own connection may by then be closed, or belong to another user of its pool.
"""

import contextlib
import functools
import importlib
import os
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, TypeAlias

# Returns a context manager of either kind, which yields a connection.
Connect: TypeAlias = Callable[[], Any]

_IDLE_SECONDS = 2


class SpareConnections:
    """Lends blocking connections to one address, so that not every message has to open one.

    A timer closes them, because an inbox has no `close`. Any thread may use it.
    """

    def __init__(self, library: str, parameters: dict[str, str]) -> None:
        self._library = importlib.import_module(library)
        self._parameters = parameters
        self._idle: list[Any] = []
        self._has_timer = False
        self._mutex = threading.Lock()

    @contextlib.contextmanager
    def __call__(self) -> Iterator[Any]:
        with self._mutex:
            connection = self._idle.pop() if self._idle else None
        if connection is None:
            connection = self._library.connect(**self._parameters)
            connection.autocommit = True
        try:
            yield connection
        except BaseException:
            connection.close()
            raise
        with self._mutex:
            self._idle.append(connection)
            if not self._has_timer:
                timer = threading.Timer(_IDLE_SECONDS, self._close_idle)
                timer.daemon = True
                timer.start()
                self._has_timer = True

    def _close_idle(self) -> None:
        with self._mutex:
            idle, self._idle, self._has_timer = self._idle, [], False
        for connection in idle:
            connection.close()


@functools.lru_cache(maxsize=16)
def _spares(_process_id: int, library: str, **parameters: str) -> SpareConnections:
    """A forked process must not use its parent's connections."""
    return SpareConnections(library, parameters)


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
    info = connection.info
    return _spares(os.getpid(), "psycopg", conninfo=info.dsn, password=info.password)


def find_connect(connection: Any) -> Connect | None:
    """None if the connection does not reveal its pool or its address."""
    if hasattr(connection, "begin_nested"):
        return _of_sqlalchemy(connection)
    if hasattr(connection, "pgconn"):
        return _of_psycopg(connection)
    if hasattr(connection, "get_dsn_parameters"):
        parameters = connection.get_dsn_parameters() | {"password": connection.info.password}
        return _spares(os.getpid(), "psycopg2", **parameters)
    return None
