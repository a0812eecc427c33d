"""The schema that `queenctl postgres schema` creates."""

from typing import Any

from .driver import Row, execute, flush, is_session
from .failures import APPLY_SCHEMA, READ_ONLY, DatabaseError, explain, missing_schema, sql_state

VERSION = 1
# PostgreSQL would truncate a longer name.
_MAX_IDENTIFIER_BYTES = 63


class Schema:
    """Runs statements and explains their errors. `grants` names the privileges that they need."""

    def __init__(self, name: str, grants: str) -> None:
        if not 0 < len(name.encode()) <= _MAX_IDENTIFIER_BYTES or "\0" in name:
            raise ValueError(f"schema must be a name of 1 to {_MAX_IDENTIFIER_BYTES} bytes")
        self.quoted = '"' + name.replace('"', '""') + '"'
        self._grants = grants
        # For statements with parameters, in which a percent sign starts a placeholder.
        self.identifier = self.quoted.replace("%", "%%")

    async def first_row(self, sql: Any, text: str, *values: object) -> Row | None:
        """Runs a statement."""
        is_own_statement = False
        try:
            if is_session(sql):
                # Pending changes come first, because their row locks order the outbox's messages.
                await flush(sql)
            is_own_statement = True
            return await execute(sql, text, *values, fetch=True)
        except Exception as error:
            # A missing column or privilege in the flush concerns the application's tables.
            concerns_sdk = is_own_statement or sql_state(error) == READ_ONLY
            if concerns_sdk and (explained := explain(error, self.quoted, self._grants)):
                raise explained from error
            raise

    async def select_verified(self, sql: Any, columns: str, *values: object) -> Row:
        """Selects `columns`, and verifies the schema's version in the same round trip."""
        text = f"SELECT version, {columns} FROM {self.identifier}.meta"
        if (row := await self.first_row(sql, text, *values)) is None:
            raise missing_schema(self.quoted)
        version, *selected = row
        if version != VERSION:
            raise DatabaseError(
                f"schema {self.quoted} has version {version}, but this SDK supports version "
                f"{VERSION}; {'upgrade queen-sdk' if version > VERSION else APPLY_SCHEMA}",
                "database_schema_version",
            )
        return selected
