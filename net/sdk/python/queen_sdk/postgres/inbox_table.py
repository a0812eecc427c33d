"""The statements of the inbox."""

from collections.abc import Awaitable, Callable
from typing import Any

from .. import codec
from ..errors import QueenError
from .driver import Row
from .failures import ABORTED, TIMEOUT, sql_state, unavailable
from .schema import Schema

_MAX_RESULT_BYTES = 65_536


def _ended_early(key: str) -> QueenError:
    return QueenError(
        f'the function for inbox key "{key}" ended the transaction itself, so its SQL may be '
        "partly applied; remove its COMMIT or ROLLBACK, repair the data and delete the key",
        "inbox_ended_early",
    )


class InboxTable:
    """Each method needs an open transaction.

    Keys are accessed only through ON CONFLICT, which takes no predicate locks, so serializable
    handlers do not conflict here.
    """

    def __init__(self, schema: str, keep_ms: int, idle_timeout_ms: int) -> None:
        self._schema = Schema(schema, "and SELECT, INSERT, UPDATE and DELETE on inbox")
        self._table = f"{self._schema.identifier}.inbox"
        self._keep_ms = keep_ms
        self._idle_timeout_ms = idle_timeout_ms

    async def prepare(self, sql: Any) -> int:
        """Verifies the schema, configures the transaction, and returns its id."""
        # `remote_apply` is stronger than `on`. A standby cannot assign an id, and fails in `once`.
        columns = """CASE WHEN NOT pg_is_in_recovery() THEN pg_current_xact_id()::text END,
            set_config('idle_in_transaction_session_timeout', %s::text, true),
            CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
                THEN set_config('synchronous_commit', 'on', true) END AS durability"""
        xid, *_ = await self._schema.select_verified(sql, columns, str(self._idle_timeout_ms))
        return int(xid or 0)

    async def once(
        self, sql: Any, xid: int, keys: list[str], apply: Callable[[], Awaitable[bytes]]
    ) -> bytes:
        """Returns the JSON of the first stored key, or else of `apply`. All keys then have it."""
        added, unfinished, stored = await self._claim(sql, xid, keys)
        if added is None:
            raise QueenError(
                "the inbox needs an open transaction, not a connection in autocommit mode",
                "inbox_no_transaction",
            )
        if unfinished:
            raise _ended_early(unfinished)
        result = await apply() if stored is None else bytes(stored)
        return await self._store(sql, xid, keys, result) if added else result

    async def has_rolled_back(self, sql: Any, xid: int) -> bool:
        """Whether another transaction has."""
        select = "SELECT pg_xact_status(%s::text::xid8) = 'aborted'"
        row = await self._schema.first_row(sql, select, str(xid))
        return bool(row and row[0])

    async def prune(self, sql: Any, limit: int) -> int:
        """Deletes up to `limit` expired rows, and returns their number."""
        delete = f"""WITH deleted AS (
            DELETE FROM {self._table} WHERE key = ANY (ARRAY(
                SELECT key FROM {self._table}
                WHERE created_at < now() - %s::text::float8 * interval '1 ms'
                ORDER BY created_at LIMIT %s::text::int FOR UPDATE SKIP LOCKED)) RETURNING 1)
            SELECT count(*) FROM deleted"""
        row = await self._schema.first_row(sql, delete, str(self._keep_ms), str(limit))
        assert row is not None
        return int(row[0])

    def _upsert(self, result: str, change: str) -> str:
        """Inserts a list of keys, unless the transaction with the given id has ended."""
        return f"""INSERT INTO {self._table} (key, result)
            SELECT value, {result} FROM json_array_elements_text(%s::text::json)
            WHERE pg_current_xact_id()::text = %s::text
            ON CONFLICT (key) DO UPDATE SET {change}"""

    async def _claim(self, sql: Any, xid: int, keys: list[str]) -> Row:
        """Waits for any transaction that holds a key.

        The update keeps a stored key while its message is retried, and makes the commit wait for a
        synchronous standby, which may not have the key yet.
        """
        claim = f"""WITH claimed AS ({self._upsert("NULL", "created_at = now()")}
                RETURNING key, result, xmax = 0 AS added)
            SELECT bool_or(added), min(key) FILTER (WHERE result IS NULL AND NOT added),
                convert_to((array_agg(result::text) FILTER (WHERE NOT added))[1], 'UTF8')
            FROM claimed"""
        try:
            row = await self._schema.first_row(sql, claim, codec.encode(keys).decode(), str(xid))
        except Exception as error:
            if sql_state(error) in TIMEOUT:
                raise unavailable(error) from error
            raise
        assert row is not None
        return row

    async def _store(self, sql: Any, xid: int, keys: list[str], result: bytes) -> bytes:
        if len(result) > _MAX_RESULT_BYTES:
            raise QueenError(
                f"the result has {len(result)} bytes, over the inbox's limit of "
                f"{_MAX_RESULT_BYTES}; return less",
                "inbox_result_too_large",
            )
        update = self._upsert("%s::text::json", "result = excluded.result") + " RETURNING key"
        values = result.decode(), codec.encode(keys).decode(), str(xid)
        try:
            if await self._schema.first_row(sql, update, *values):
                return result
        except Exception as error:
            if sql_state(error) != ABORTED:
                raise
            raise QueenError(
                "the transaction rolled back, because its function ignored an SQL error; "
                "raise it again or use a savepoint",
                "inbox_rolled_back",
            ) from error
        raise _ended_early(keys[0])
