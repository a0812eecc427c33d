"""The statements of the inbox."""

from collections.abc import Awaitable, Callable
from typing import Any

from ..errors import QueenError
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
    """Each method needs an open transaction."""

    def __init__(self, schema: str, keep_ms: int, idle_timeout_ms: int) -> None:
        self._schema = Schema(schema, "and SELECT, INSERT, UPDATE and DELETE on inbox")
        self._table = f"{self._schema.identifier}.inbox"
        self._keep_ms = keep_ms
        self._idle_timeout_ms = idle_timeout_ms

    async def prepare(self, sql: Any) -> None:
        """Verifies the schema and configures the transaction."""
        # `remote_apply` is stronger than `on`.
        settings = """set_config('idle_in_transaction_session_timeout', %s, true),
            CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
                THEN set_config('synchronous_commit', 'on', true) END"""
        await self._schema.select_verified(sql, settings, str(self._idle_timeout_ms))

    async def once(self, sql: Any, key: str, apply: Callable[[], Awaitable[bytes]]) -> bytes:
        """Returns the key's stored JSON, or else stores that of `apply`."""
        if xid := await self._claim(sql, key):
            return await self._store(sql, key, xid, await apply())
        # The key's commit may not have reached a synchronous standby; only a write waits for it.
        rewrite = f"""UPDATE {self._table} SET result = result WHERE key = %s
            RETURNING convert_to(result::text, 'UTF8')"""
        if (stored := await self._schema.first_row(sql, rewrite, key)) is None:
            return await self.once(sql, key, apply)  # It expired between the two statements.
        if stored[0] is None:
            raise _ended_early(key)
        return bytes(stored[0])

    async def prune(self, sql: Any, limit: int) -> int:
        """Deletes up to `limit` expired rows, and returns their number."""
        delete = f"""WITH deleted AS (
            DELETE FROM {self._table} WHERE key = ANY (ARRAY(
                SELECT key FROM {self._table} WHERE created_at < now() - %s * interval '1 ms'
                ORDER BY created_at LIMIT %s FOR UPDATE SKIP LOCKED)) RETURNING 1)
            SELECT count(*) FROM deleted"""
        row = await self._schema.first_row(sql, delete, self._keep_ms, limit)
        assert row is not None
        return int(row[0])

    async def _claim(self, sql: Any, key: str) -> int | None:
        """Waits for any transaction that holds the key. Returns our own id if the key is new."""
        insert = f"""INSERT INTO {self._table} (key) VALUES (%s) ON CONFLICT DO NOTHING
            RETURNING pg_current_xact_id()::text"""
        try:
            row = await self._schema.first_row(sql, insert, key)
        except Exception as error:
            if sql_state(error) in TIMEOUT:
                raise unavailable(error) from error
            raise
        return int(row[0]) if row else None

    async def _store(self, sql: Any, key: str, xid: int, result: bytes) -> bytes:
        if len(result) > _MAX_RESULT_BYTES:
            raise QueenError(
                f"the result has {len(result)} bytes, over the inbox's limit of "
                f"{_MAX_RESULT_BYTES}; return less",
                "inbox_result_too_large",
            )
        update = f"""UPDATE {self._table} SET result = %s
            WHERE key = %s AND pg_current_xact_id()::text = %s RETURNING key"""
        try:
            if await self._schema.first_row(sql, update, result.decode(), key, str(xid)):
                return result
        except Exception as error:
            if sql_state(error) != ABORTED:
                raise
            raise QueenError(
                "the transaction rolled back, because its function ignored an SQL error; "
                "raise it again or use a savepoint",
                "inbox_rolled_back",
            ) from error
        raise _ended_early(key)
