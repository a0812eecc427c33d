"""Lets one coroutine use a blocking or an asynchronous driver. It suspends only for the latter."""

import inspect
from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack
from typing import Any, TypeAlias

Row: TypeAlias = Sequence[Any]


async def resolve(result: Any) -> Any:
    """Awaits the result of a call if necessary."""
    return await result if inspect.isawaitable(result) else result


async def enter(stack: AsyncExitStack, manager: Any) -> None:
    """Enters a context manager of either kind."""
    if hasattr(manager, "__aenter__"):
        await stack.enter_async_context(manager)
    else:
        stack.enter_context(manager)


async def execute(connection: Any, text: str, *values: object, fetch: bool = False) -> Row | None:
    """With `fetch`, returns the statement's first row, whatever the connection's row factory."""
    if hasattr(connection, "pgconn"):
        # psycopg 3 would prepare a frequent statement, which fails behind a transaction pooler.
        cursor, options = connection.cursor(row_factory=lambda _: tuple), {"prepare": False}
    else:
        cursor, options = connection.cursor(), {}
    try:
        await resolve(cursor.execute(text, values, **options))
        row: Any = await resolve(cursor.fetchone()) if fetch else None
    finally:
        await resolve(cursor.close())
    return tuple(row.values()) if isinstance(row, Mapping) else row
