"""Relays an application's outbox to a test broker."""

import asyncio
import importlib
import importlib.util
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ..ids import uuid7
from ..postgres.driver import resolve
from ..postgres.schema import Schema
from .process import Program, find_queenctl

_DRIVERS = "psycopg", "psycopg2", "asyncpg"


async def _connect(database_url: str) -> Any:
    name = next((each for each in _DRIVERS if importlib.util.find_spec(each)), None)
    if name is None:
        raise ModuleNotFoundError("relay_outbox() needs psycopg, psycopg2 or asyncpg")
    connection = await resolve(importlib.import_module(name).connect(database_url))
    if name != "asyncpg":
        connection.autocommit = True
    return connection


class OutboxRelay(Program):
    """`queenctl outbox run`, and a connection that shows whether rows are left."""

    def __init__(self, broker_url: str, database_url: str, schema: str) -> None:
        queenctl, self._schema = find_queenctl(), Schema(schema, "SELECT on outbox")
        # asyncpg needs an event loop, and the caller's thread may already be running one.
        self._loop, self._thread = asyncio.new_event_loop(), ThreadPoolExecutor(1)
        self._connection = None
        try:
            self._connection = self._run(_connect(database_url))
            self._has_rows()  # Raises if the schema is missing.
        except BaseException:
            self._disconnect()
            raise
        super().__init__("queenctl outbox run")
        (database_file := self._directory / "database.url").write_text(database_url)
        self._command = [queenctl, "outbox", "run", f"test-{uuid7()}", f"--server={broker_url}"]
        self._command += [f"--database-file={database_file}", f"--schema={schema}", "--poll=10ms"]
        self.start()

    def find_work(self) -> str | None:
        """Describes the rows that are committed and not yet published, if there are any."""
        self.check_running()
        return f"{self._schema.quoted}.outbox has unpublished rows" if self._has_rows() else None

    def close(self) -> None:
        """Stops the relay."""
        self.remove()
        self._disconnect()

    def _has_rows(self) -> bool:
        select = f"SELECT 1 FROM {self._schema.identifier}.outbox LIMIT 1"
        return bool(self._run(self._schema.first_row(self._connection, select)))

    def _run(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        run: Any = self._loop.run_until_complete
        return self._thread.submit(run, coroutine).result()

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._run(resolve(self._connection.close()))
        self._thread.shutdown()
        self._loop.close()
