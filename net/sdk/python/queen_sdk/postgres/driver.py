"""Lets one coroutine use a blocking or an asynchronous driver. It suspends only for the latter."""

import importlib
import inspect
from collections.abc import Callable, Mapping, Sequence
from contextlib import AsyncExitStack
from typing import Any, Protocol, TypeAlias

from .second_connection import OwnConnection

Row: TypeAlias = Sequence[Any]

# These classes of psycopg 3.2 and later send a statement to the server unchanged.
_RAW_CURSORS = ("RawCursor", "AsyncRawCursor")

SEVERAL_ENGINES = (
    "got a SQLAlchemy session with several engines, so its row may commit without your writes; "
    'pass session.connection(bind_arguments={"mapper": YourModel}) instead of the session'
)


class BlockingConnection(Protocol):
    """A connection of psycopg, psycopg2 or Django, or a `Session` of SQLAlchemy."""

    def commit(self) -> None:
        ...


class _CommitsAsynchronously(Protocol):
    async def commit(self) -> None:
        ...


class _AsyncpgConnection(Protocol):
    def is_in_transaction(self) -> bool:
        ...


AsyncConnection: TypeAlias = _CommitsAsynchronously | _AsyncpgConnection


async def resolve(result: Any) -> Any:
    """Awaits the result of a call if necessary."""
    return await result if inspect.isawaitable(result) else result


async def enter(stack: AsyncExitStack, manager: Any) -> Any:
    """Enters a context manager of either kind."""
    if hasattr(manager, "__aenter__"):
        return await stack.enter_async_context(manager)
    return stack.enter_context(manager)


def _is_asyncpg(connection: Any) -> bool:
    return hasattr(connection, "fetchrow") and hasattr(connection, "is_in_transaction")


def _is_sqlalchemy(connection: Any) -> bool:
    return hasattr(connection, "begin_nested")


def is_asynchronous(connection: Any, caller: str) -> bool:
    """Raises `TypeError` unless `execute` supports the connection."""
    if _is_asyncpg(connection):
        return True
    if _is_sqlalchemy(connection) and hasattr(connection, "stream"):
        return True
    if _is_sqlalchemy(connection) or hasattr(connection, "cursor"):
        return inspect.iscoroutinefunction(getattr(connection, "commit", None))
    raise TypeError(
        f"{caller} needs the connection or SQLAlchemy session of the transaction, "
        f"not a {type(connection).__name__}"
    )


def has_several_engines(session: Any) -> bool:
    """Whether this is a SQLAlchemy session whose engines commit independently.

    Call it after a statement, which adds the default engine to the session's transaction.
    """
    if not (_is_sqlalchemy(session) and hasattr(session, "get_bind")):
        return False
    if hasattr(session, "session_factory"):
        session = session()  # A scoped session.
    session = getattr(session, "sync_session", session)
    if getattr(session, "twophase", False):
        return False
    # The attribute is public only since SQLAlchemy 2.1.
    configured = getattr(session, "binds", None) or getattr(session, "_Session__binds", {})
    # Only the transaction knows what an overridden `get_bind` has chosen.
    used = getattr(getattr(session, "_transaction", None), "_connections", None) or ()
    return len({bind.engine for bind in {*configured.values(), *used}}) > 1


def is_session(connection: Any) -> bool:
    """Whether this is a SQLAlchemy session, whose objects a flush may change."""
    return _is_sqlalchemy(connection) and hasattr(connection, "flush")


async def flush(session: Any) -> None:
    """Writes the pending changes of a SQLAlchemy session."""
    try:
        await resolve(session.flush())
    except importlib.import_module("sqlalchemy").exc.InvalidRequestError as error:
        # The session has no public way to tell that it is calling a flush hook.
        if "already flushing" not in str(error):
            raise


async def encode_after_flush(session: Any, encode: Callable[[], bytes]) -> bytes:
    """The flush gives a new model its id and defaults, and expires what the server computes."""
    await flush(session)
    if hasattr(session, "session_factory"):
        session = session()  # A scoped session.
    if not hasattr(session, "run_sync"):
        return encode()
    # An asynchronous session can load an expired attribute only in here.
    encoded: bytes = await session.run_sync(lambda _: encode())
    return encoded


async def _execute_sqlalchemy(session: Any, text: str, values: Sequence[object]) -> Any:
    sqlalchemy = importlib.import_module("sqlalchemy")
    named = {f"p{index}": value for index, value in enumerate(values)}
    text = text.replace(":", r"\:") % tuple(f"(:{name})" for name in named)
    statement = sqlalchemy.text(text)
    if sqlalchemy.__version__.startswith("1."):
        # Outside a transaction, these versions commit only statements that look like writes.
        statement = statement.execution_options(autocommit=True)
    return await resolve(session.execute(statement, named))


def _number_placeholders(text: str, count: int) -> str:
    return text % tuple(f"${index + 1}" for index in range(count))


def as_text(column: object) -> str:
    """With the encoding SQL_ASCII, psycopg 3 returns text as bytes."""
    return column.decode() if isinstance(column, bytes) else str(column)


async def execute(connection: Any, text: str, *values: object, fetch: bool = False) -> Row | None:
    """With `fetch`, returns the statement's first row, whatever the connection's row factory."""
    row: Any
    if isinstance(connection, OwnConnection):
        return await connection.first_row(_number_placeholders(text, len(values)), *values)
    if _is_asyncpg(connection):
        row = await connection.fetchrow(_number_placeholders(text, len(values)), *values)
        return tuple(row) if row and fetch else None
    if _is_sqlalchemy(connection):
        result = await _execute_sqlalchemy(connection, text, values)
        return tuple(row) if fetch and (row := result.first()) else None
    if hasattr(connection, "pgconn"):
        # psycopg 3 would prepare a frequent statement, which fails behind a transaction pooler.
        cursor, options = connection.cursor(row_factory=lambda _: tuple), {"prepare": False}
        if any(base.__name__ in _RAW_CURSORS for base in cursor.__class__.__mro__):
            text = _number_placeholders(text, len(values))
    else:
        cursor, options = connection.cursor(), {}
    try:
        await resolve(cursor.execute(text, values, **options))
        row = await resolve(cursor.fetchone()) if fetch else None
    finally:
        await resolve(cursor.close())
    return tuple(row.values()) if isinstance(row, Mapping) else row
