"""The outbox: messages that are published if the caller's SQL transaction commits."""

import functools
import inspect
from collections.abc import Callable
from typing import Any, Generic, Protocol, TypeVar, overload

from .. import codec, wire
from ..queues import Queue, as_queue
from ..runtime.base import Coro
from ..runtime.blocking import run_to_end
from ..tracing import Tracing
from .schema import VERSION, Schema

T = TypeVar("T")
R = TypeVar("R")

# An outbox is created for each transaction, and searching for OpenTelemetry is slow.
_tracing = functools.cache(Tracing)


class _Connection(Protocol):
    def commit(self) -> None:
        ...


class _AsyncConnection(Protocol):
    async def commit(self) -> None:
        ...


class Outbox(Generic[R]):
    """Writes messages in a connection's transaction. `outbox()` creates one."""

    def __init__(
        self, connection: Any, schema: str, decimals: bool, finish: Callable[[Coro[str]], R]
    ) -> None:
        self._connection = connection
        self._schema = Schema(schema, "EXECUTE on push and INSERT on outbox")
        self._decimals = decimals
        self._finish = finish

    def push(
        self,
        queue: Queue[T] | str,
        data: T,
        *,
        partition: wire.Partition | None = None,
        headers: wire.Headers | None = None,
        transaction_id: str | None = None,
        serialize: bool = False,
    ) -> R:
        """Inserts a row and returns its `uid`. Await the call on an asynchronous connection.

        `serialize` locks the partition until the transaction ends, so that messages follow
        commit order.
        """
        target, traced = as_queue(queue), _tracing().inject(headers)
        insertion = self._insert(
            target.name,
            target.encode(data, self._decimals).decode(),
            "Default" if partition is None else wire.to_name(partition, "a partition"),
            codec.encode(traced).decode() if traced else None,
            None if transaction_id is None else wire.to_name(transaction_id, "transaction_id"),
            serialize,
        )
        return self._finish(insertion)

    async def _insert(self, *values: object) -> str:
        column = f"""CASE version WHEN {VERSION}
            THEN {self._schema.identifier}.push(%s, %s, %s, %s, %s, %s) END"""
        (uid,) = await self._schema.select_verified(self._connection, column, *values)
        return str(uid)


@overload
def outbox(connection: _Connection, *, schema: str = ..., decimals: bool = ...) -> Outbox[str]:
    ...


@overload
def outbox(
    connection: _AsyncConnection, *, schema: str = ..., decimals: bool = ...
) -> Outbox[Coro[str]]:
    ...


def outbox(connection: Any, *, schema: str = "queen", decimals: bool = False) -> Outbox[Any]:
    """Returns the outbox of a connection of psycopg 3, psycopg2 or Django. It never commits.

    With `decimals`, a queue's schema gets fractions as `Decimal`, as with the client's option.
    """
    if not hasattr(connection, "cursor"):
        raise TypeError(
            f"outbox() needs the connection of the transaction, not a {type(connection).__name__}; "
            "with SQLAlchemy, pass session.connection().connection"
        )
    if inspect.iscoroutinefunction(connection.commit):
        return Outbox(connection, schema, decimals, lambda insertion: insertion)
    return Outbox(connection, schema, decimals, run_to_end)
