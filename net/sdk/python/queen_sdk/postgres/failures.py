"""What an error of the driver means. Pure functions."""

from ..errors import QueenError, attribute_of, describe_error

CONFLICT = ("40001", "40P01")
ABORTED = "25P02"
TIMEOUT = ("55P03", "57014")
DISK_FULL = "53100"
_MISSING_OBJECT = ("3F000", "42P01", "42703", "42883")
_DENIED = "42501"
READ_ONLY = "25006"
_MAX_CAUSES = 8

APPLY_SCHEMA = 'apply the output of "queenctl postgres schema"'


class DatabaseError(QueenError):
    """The database is unavailable or set up wrongly, whatever the message.

    The codes are `database_unavailable`, `database_read_only`, `database_privileges`,
    `database_schema_missing` and `database_schema_version`.
    """


def sql_state(error: BaseException) -> str | None:
    """The SQLSTATE of an error or of a cause, because frameworks wrap the driver's errors."""
    for _ in range(_MAX_CAUSES):
        if state := attribute_of(error, "sqlstate") or attribute_of(error, "pgcode"):
            return str(state)
        error = error if error.__cause__ is None else error.__cause__
    return None


def unavailable(cause: BaseException) -> DatabaseError:
    """The error for a connection that cannot be made or used."""
    return DatabaseError(
        f"PostgreSQL is unavailable ({describe_error(cause, False)}); check the server and the "
        "pool's connection string. The logger psycopg.pool reports why connecting fails",
        "database_unavailable",
    )


def missing_schema(schema: str) -> DatabaseError:
    """The error for a database that has not been migrated."""
    return DatabaseError(
        f"schema {schema} is missing from this database, or incomplete; {APPLY_SCHEMA}",
        "database_schema_missing",
    )


def explain(error: Exception, schema: str, grants: str) -> DatabaseError | None:
    """Names the cause and the fix for an error of one of the SDK's own statements."""
    state = sql_state(error)
    if state in _MISSING_OBJECT:
        return missing_schema(schema)
    if state == _DENIED:
        denial = str(error).partition("\n")[0]
        return DatabaseError(
            f"{denial}; grant this role USAGE on schema {schema}, SELECT on meta, {grants}",
            "database_privileges",
        )
    if state == READ_ONLY:
        return DatabaseError(
            "the server or the transaction is read-only; connect to the primary and use a "
            "read-write transaction",
            "database_read_only",
        )
    return None


def outage_delay_ms(outage_seconds: float, random: float) -> int:
    """Waits as long as the outage has lasted, which doubles the delay. `random` is from 0 to 1."""
    return round(1000 * max(1, min(30, outage_seconds) * (1 - random / 5)))
