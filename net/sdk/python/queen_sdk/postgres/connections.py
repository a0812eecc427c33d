"""Borrows a connection, and tells a failure of the database from one of the application."""

import asyncio
import inspect
import socket
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, closing, contextmanager, suppress
from dataclasses import FrozenInstanceError
from typing import Any, TypeVar

from ..abort import AbortSignal
from ..errors import QueenError
from .driver import enter, resolve
from .failures import DISK_FULL, DatabaseError, sql_state, unavailable

R = TypeVar("R")


class _Interrupter:
    """Ends a connection from any thread. Closing it would free what a running query still uses."""

    def __init__(self, connection: Any) -> None:
        self.used = False
        self._mutex = threading.Lock()
        self._socket = socket.socket(fileno=socket.dup(connection.fileno()))

    def interrupt(self) -> None:
        """Does nothing after `close`, when the connection may have another user."""
        with self._mutex, suppress(OSError):
            self.used = True
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        """Leaves the connection open."""
        with self._mutex:
            self._socket.close()


async def _roll_back(transaction: AsyncExitStack, error: Exception) -> None:
    """Raises the error again, unless it is a `Rollback` that psycopg has consumed."""
    # After the rollback, psycopg's context manager assigns to the error's `__traceback__`.
    with suppress(FrozenInstanceError):
        if await transaction.__aexit__(type(error), error, error.__traceback__):
            return
    raise error


class Connections:
    """Runs transactions on a pool of `psycopg_pool`."""

    def __init__(self, pool: Any, connect_timeout_seconds: float) -> None:
        if not hasattr(pool, "getconn") or not hasattr(pool, "connection"):
            raise TypeError(f"an inbox needs a pool of psycopg_pool, not a {type(pool).__name__}")
        self.awaits = inspect.iscoroutinefunction(pool.getconn)
        self._pool = pool
        self._timeout_seconds = connect_timeout_seconds

    async def transaction(self, work: Callable[[Any], Awaitable[R]], signal: AbortSignal) -> R:
        """Commits unless `work` raises, and closes the connection if the signal aborts.

        After a `DatabaseError`, the commit may or may not have happened.
        """
        deadline = time.monotonic() + self._timeout_seconds
        has_begun = False

        def begin_work(connection: Any) -> Awaitable[R]:
            nonlocal has_begun
            has_begun = True
            return work(connection)

        # The pool does not watch its idle connections, so after a restart all of them are broken.
        for _ in range(self._pool.max_size):
            try:
                return await self._attempt(begin_work, signal, deadline)
            except DatabaseError:
                if has_begun or time.monotonic() >= deadline:
                    raise
        return await self._attempt(work, signal, deadline)

    async def _attempt(
        self, work: Callable[[Any], Awaitable[R]], signal: AbortSignal, deadline: float
    ) -> R:
        signal.raise_if_aborted()
        try:
            connection = await resolve(self._pool.getconn(timeout=deadline - time.monotonic()))
        except Exception as error:
            raise unavailable(error) from error
        reusable = False
        try:
            with closing(_Interrupter(connection)) as interrupter:
                with signal.listening(interrupter.interrupt):
                    result = await self._run(connection, work, interrupter, deadline)
            reusable = not interrupter.used
            return result
        except DatabaseError:
            raise  # After a failover, only a new connection reaches the primary.
        except Exception as error:
            signal.raise_if_aborted()
            if connection.closed or sql_state(error) == DISK_FULL:
                raise unavailable(error) from error
            # The remaining tasks of a failed `asyncio.gather` still use the connection.
            reusable = not self.awaits
            raise
        finally:
            if not reusable:
                await resolve(connection.close())
            await resolve(self._pool.putconn(connection))

    async def _run(
        self,
        connection: Any,
        work: Callable[[Any], Awaitable[R]],
        interrupter: _Interrupter,
        deadline: float,
    ) -> R:
        # Inside an open transaction, psycopg would release a savepoint instead of committing.
        if connection.info.transaction_status.name != "IDLE":
            raise unavailable(RuntimeError("a connection was used after its return to the pool"))
        async with AsyncExitStack() as stack:
            try:
                # The deadline includes BEGIN, because that is where a pooler waits for its server.
                with self._timer(deadline - time.monotonic(), interrupter.interrupt):
                    await enter(stack, connection.transaction())
            except Exception as error:
                timeout = TimeoutError(f"no connection within {self._timeout_seconds:g} s")
                raise unavailable(timeout if interrupter.used else error) from error
            try:
                return await work(connection)
            except Exception as error:
                await _roll_back(stack, error)
        raise QueenError("the transaction's function raised Rollback", "inbox_rolled_back")

    @contextmanager
    def _timer(self, seconds: float, callback: Callable[[], None]) -> Iterator[None]:
        timer: asyncio.TimerHandle | threading.Timer
        if self.awaits:
            timer = asyncio.get_running_loop().call_later(seconds, callback)
        else:
            timer = threading.Timer(seconds, callback)
            timer.start()
        try:
            yield
        finally:
            timer.cancel()
