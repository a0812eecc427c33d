"""The outbox: messages that are published if the caller's SQL transaction commits."""

import functools
from collections.abc import Callable
from typing import Any, Generic, Literal, TypeVar, overload

from .. import codec, wire
from ..durations import Duration, to_millis
from ..errors import QueenError
from ..queues import Queue, as_queue
from ..round_trip import has_mapped_instance
from ..runtime.base import Coro
from ..runtime.blocking import run_to_end
from ..tracing import Tracing
from .driver import SEVERAL_ENGINES, AsyncConnection, BlockingConnection
from .driver import as_text, encode_after_flush, has_several_engines, is_asynchronous, is_session
from .schema import VERSION, Schema

T = TypeVar("T")
R = TypeVar("R")

# All parameters are text, because some drivers encode a value by the type that the server infers.
_MESSAGE = "%s::text, %s::text::json, %s::text, %s::text::json, %s::text, %s::text::boolean"

# A random token for each unfinished push. The rollback of a savepoint removes those added in it.
_TOKENS = "coalesce(current_setting('queen.push_tokens', true), '')"
_NEW_TICKET = f"""pg_current_xact_id()::text || ' '
    || right(set_config('queen.push_tokens',
        {_TOKENS} || left(gen_random_uuid()::text, 18), true), 18)"""
# This also removes the token, so that the setting stays short.
_IS_TICKET_VALID = f"""pg_current_xact_id_if_assigned()::text = %s::text
    AND length({_TOKENS})
        > length(set_config('queen.push_tokens', replace({_TOKENS}, %s::text, ''), true))"""

# An outbox is created for each transaction, and searching for OpenTelemetry is slow.
_tracing = functools.cache(Tracing)


def _copy_containers(value: Any) -> Any:
    """Copies the dicts, lists and tuples of a value, but not the models in them."""
    if type(value) is dict:
        return {key: _copy_containers(member) for key, member in value.items()}
    return type(value)(map(_copy_containers, value)) if type(value) in (list, tuple) else value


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
        delay: Duration | None = None,
    ) -> R:
        """Inserts a row and returns its `uid`. Await the call on an asynchronous connection.

        `serialize` locks the partition until the transaction ends, so that messages follow
        commit order. `delay` counts from this call.
        """
        target, traced = as_queue(queue), _tracing().inject(headers)
        # The caller may change the value before it awaits the push.
        if is_session(self._connection) and has_mapped_instance(data):
            payload, data = None, _copy_containers(data)
        else:
            payload = target.encode(data, self._decimals)
        fields = (
            "Default" if partition is None else wire.to_name(partition, "a partition"),
            codec.encode(traced).decode() if traced else None,
            None if transaction_id is None else wire.to_name(transaction_id, "transaction_id"),
            str(serialize),
        )
        options = codec.encode(target.options).decode() if target.options else None
        schema = self._schema.identifier
        if delay is None:
            # The schema of 0.9.0 has only `push`, and ignores the setting.
            column = f"""CASE WHEN version = {VERSION}
                AND set_config('queen.queue_options', %s::text, true) IS NOT NULL
                THEN {schema}.push({_MESSAGE}) END"""
            before, after = [options or "", target.name], [*fields]
        else:
            column = f"""CASE version WHEN {VERSION} THEN {schema}.enqueue({_MESSAGE},
                %s::text::float8 * interval '1 ms', %s::text::json) END"""
            before, after = [target.name], [*fields, str(to_millis(delay, "delay")), options]

        async def insert() -> str:
            encoded = payload or await encode_after_flush(
                self._connection, lambda: target.encode(data, self._decimals)
            )
            return await self._insert(column, *before, encoded.decode(), *after)

        return self._finish(insert())

    async def _insert(self, column: str, *values: str | None) -> str:
        # The insert itself checks the ticket, because another task can roll back at any time.
        ticket = await self._schema.first_row(self._connection, f"SELECT {_NEW_TICKET}")
        if has_several_engines(self._connection):
            raise QueenError(f"the outbox {SEVERAL_ENGINES}", "outbox_no_transaction")
        [uid] = await self._schema.select_verified(
            self._connection,
            f"CASE WHEN {_IS_TICKET_VALID} THEN {column} END",
            *as_text(ticket and ticket[0]).split(),
            *values,
        )
        if uid is None:
            raise QueenError(
                "the outbox needs an open transaction, not a connection in autocommit mode; "
                "wrap the push in a transaction, and finish it before the transaction ends",
                "outbox_no_transaction",
            )
        return as_text(uid)


@overload
def outbox(
    connection: BlockingConnection,
    *,
    schema: str = ...,
    decimals: bool = ...,
    strict: Literal[True] = ...,
) -> Outbox[str]:
    ...


@overload
def outbox(
    connection: AsyncConnection,
    *,
    schema: str = ...,
    decimals: bool = ...,
    strict: Literal[True] = ...,
) -> Outbox[Coro[str]]:
    ...


def outbox(
    connection: Any, *, schema: str = "queen", decimals: bool = False, strict: Literal[True] = True
) -> Outbox[Any]:
    """Returns the outbox of a psycopg, asyncpg, Django or SQLAlchemy transaction. It never commits.

    A push raises outside a transaction, and on a SQLAlchemy session with several engines.
    With `decimals`, a queue's schema gets fractions as `Decimal`, as with the client's option.
    """
    if not strict:
        raise TypeError("the outbox is always strict; wrap the push in a transaction")
    if is_asynchronous(connection, "outbox()"):
        return Outbox(connection, schema, decimals, lambda insertion: insertion)
    return Outbox(connection, schema, decimals, run_to_end)
