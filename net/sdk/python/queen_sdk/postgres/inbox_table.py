"""The statements of the inbox."""

from collections.abc import Awaitable, Callable
from typing import Any, NoReturn

from .. import codec
from ..errors import NonRetryable, QueenError, RetryAfter
from .driver import as_text
from .failures import ABORTED, TIMEOUT, sql_state, unavailable
from .inbox_claim import EMPTY_UNDO, SKIPPED, Claim, Undo, Verdict
from .inbox_claim import decode_undo, has_other_input, judge, undone_keys
from .schema import Schema

_MAX_RESULT_BYTES = 65_536
_AWAITS_LOST_WORK = (
    "inbox conflict: this function may repeat work that inbox_lost lists for its workflow; "
    "terminate the run if the database already has its effect, and then delete those rows"
)
_HOOK_AWAITS_LOST_WORK = (
    'inbox conflict: this hook may repeat work that inbox_lost lists for "{}"; '
    'delete those rows to apply its SQL, or insert the inbox key "{}" to skip it'
)
# Dead letters are grouped by this text, so it names no key.
_CONFLICT = (
    "inbox conflict: an earlier step ran again, "
    "and the inbox cannot tell whether this message is new work; replay this dead "
    "letter to apply it, or delete it if the database already has its effect; "
    "before you delete a round of a loop, check that another round is pending, "
    "or else the loop ends"
)
# Lacks the text that makes the broker mark a replay as consent, which would also override the
# handler's conflicts. The key comes after the 120 bytes by which dead letters are grouped.
_HOOK_CONFLICT = (
    "inbox conflict in the dead-letter hook: its SQL and its step's writes were omitted, "
    "because the inbox cannot tell whether they are new work; "
    'to apply them, insert the inbox key "{}" and replay this dead letter'
)
# `<group>=<key>/<name>` with escaped parts, but not `<group>:<id>/<name>` whose group has "=".
_BUSINESS_KEY = "^[^:#=/]*=[^:#=/]+(:dead-letter)?/(?!.*:[^/]{19,}/)"


class _Conflict(QueenError, NonRetryable):
    def __init__(self, text: str) -> None:
        super().__init__(text, "inbox_conflict")


class _AlreadyUndone(QueenError, NonRetryable):
    """Repeats the failure's text, so that the dead letter names the cause and has its signature."""

    def __init__(self, failure: str) -> None:
        super().__init__(failure, "inbox_undone")


def _awaits_input_decision(claim: Claim) -> RetryAfter:
    """A consent can cover a whole workflow, so it does not say whether this run is new work."""
    applied = " and ".join(f'"{key}"' for key in _present(claim.message, claim.place))
    return RetryAfter(
        "10s",
        "inbox conflict: this function was applied with another input or other signals; "
        f'delete the inbox keys {applied} to apply it, or "{claim.input_key}" to skip it',
    )


def _conflict_error(claim: Claim, stored: dict[str, str], is_listed: bool) -> Exception:
    """`is_listed` says that the only cause is a row of `inbox_lost`."""
    if has_other_input(claim, stored):
        return _awaits_input_decision(claim)
    if claim.function_mark:
        # A failed function would make its run compensate for work that may have succeeded.
        return RetryAfter("10s", _AWAITS_LOST_WORK)
    if claim.consent_key and is_listed:
        # A final error would make the message a dead letter without the hook's effects.
        return RetryAfter("10s", _HOOK_AWAITS_LOST_WORK.format(claim.destination, claim.message))
    return _Conflict(_HOOK_CONFLICT.format(claim.consent_key) if claim.consent_key else _CONFLICT)


def _present(*keys: str) -> list[str]:
    return [key for key in dict.fromkeys(keys) if key]


def _override_mark(claim: Claim) -> str:
    """Lists an override for `inbox_lost`, because the other marks describe the first output."""
    return claim.work and f"override#{claim.work}"


def _ended_early(key: str) -> QueenError:
    return QueenError(
        f'the function for inbox key "{key}" ended the transaction itself, so its SQL may be '
        "partly applied; remove its COMMIT or ROLLBACK, repair the data and delete the key",
        "inbox_ended_early",
    )


class InboxTable:
    """Each method needs an open transaction.

    A new message uses only ON CONFLICT, which takes no predicate locks, so serializable
    handlers do not conflict here.
    """

    def __init__(self, schema: str, keep_ms: int, idle_timeout_ms: int) -> None:
        self._schema = Schema(
            schema,
            "and SELECT, INSERT, UPDATE and DELETE on inbox (SELECT and DELETE on any inbox_lost); "
            "if the inbox's function changes the role, restore it before the function returns",
        )
        self._table = f"{self._schema.identifier}.inbox"
        self.keep_ms = keep_ms
        self._idle_timeout_ms = idle_timeout_ms
        # Whether the table `inbox_lost` exists, which an operator creates after a restore.
        self._has_lost_table = False

    async def prepare(self, sql: Any) -> int:
        """Verifies the schema, configures the transaction, and returns its id."""
        # `remote_apply` is stronger than `on`. A standby cannot assign an id, and fails in `once`.
        columns = """CASE WHEN NOT pg_is_in_recovery() THEN pg_current_xact_id()::text END,
            to_regclass(%s::text) IS NOT NULL AS has_lost_table,
            set_config('idle_in_transaction_session_timeout', %s::text, true),
            CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
                THEN set_config('synchronous_commit', 'on', true) END AS durability"""
        values = f"{self._schema.quoted}.inbox_lost", str(self._idle_timeout_ms)
        xid, self._has_lost_table, *_ = await self._schema.select_verified(sql, columns, *values)
        return int(xid or 0)

    async def once(
        self, sql: Any, xid: int, claim: Claim, apply: Callable[[], Awaitable[bytes]]
    ) -> tuple[bytes, Verdict]:
        """Returns the stored JSON if the work has been applied, or else that of `apply`."""
        results = _present(claim.message, claim.work, claim.place)
        marks = _present(claim.place_mark, claim.step_mark, claim.function_mark, claim.owner_key)
        marks += _present(claim.input_key)
        shared = [key for pair in claim.sets for key in pair] + _present(claim.epoch_key)
        stored = await self._claim(sql, xid, results + marks, shared)
        judged = judge(claim, stored)
        if judged == "conflict" and await self._has_consent_row(sql, claim):
            judged = "override"
        has_overridden = stored.get(claim.owner_key) == f"[{claim.owner}]"
        is_owner = has_overridden or stored.get(claim.owner_key, "") == claim.owner

        def added(keys: list[str]) -> list[str]:
            return [key for key in keys if key not in stored]

        async def refuse(error: Exception) -> NoReturn:
            if claim.fail_step:
                claim.fail_step(error)
            await self._release(sql, added(results + marks + shared))
            raise error

        # A handler may still skip work that a replay or another message has applied since the undo.
        may_run = claim.is_undo or judged not in SKIPPED
        undo = await self._upsert_undo(sql, xid, claim) if may_run else None
        if undo and claim.is_undo:
            await self._release(sql, added(results + marks + shared))
            return undo.result, "redelivery"
        if undo and not undo.is_empty:
            await refuse(_AlreadyUndone(undo.failure))
        # The rows are locked, so if the lease still holds, every later delivery sees this write.
        if claim.confirm_lease and (claim.is_undo or undo):
            try:
                await claim.confirm_lease()
            except RetryAfter as error:
                await refuse(error)
        if undo:
            # Only a handler that started after the undo can still be running under the lease.
            await self._release(sql, [claim.undo_key])
        verdict = await self._compare_with_lost(sql, claim, judged)
        if claim.is_undo:
            applied = undone_keys(claim, stored, has_overridden)
            undone = _present(*applied, claim.owner_key, _override_mark(claim))
            if not (applied and is_owner and claim.epoch_key in stored):
                await self._release(sql, added(results + marks + shared))
                # The record stops a slow handler, so it must commit like any other undo.
                await self._store(sql, xid, [claim.undo_key], [], EMPTY_UNDO)
                refusal: Verdict = "rewound" if is_owner else "shared"
                return b"null", refusal if applied else "unapplied"
            result = await apply()
            # This fails if the transaction has ended.
            await self._store(sql, xid, [claim.message], [], result)
            await self._release(sql, undone + added(results + marks + shared))
            await self._upsert_undo(sql, xid, claim, Undo(claim.failure, result).encode())
            return result, "undone"
        mark = codec.encode(
            f"queen-output {claim.destination}" if claim.destination else None
        ).decode()
        if verdict == "new":
            opened = [whole for step, whole in claim.sets if step not in stored]
            await self._prolong(sql, xid, opened)
            result = await self._store(sql, xid, added(results), added(marks), await apply(), mark)
            await self._record_owner(sql, xid, claim, claim.owner)
            if claim.input:
                await self._store(sql, xid, [claim.input_key], [], claim.input.encode())
            return result, verdict
        # The other keys describe the first output that was applied, so a repeat leaves none behind.
        own = [] if verdict == "conflict" else added(_present(claim.message, claim.work))
        await self._release(sql, [key for key in added(results + marks + shared) if key not in own])
        if verdict == "conflict":
            if claim.on_conflict:
                claim.on_conflict()
            conflict = _conflict_error(claim, stored, is_listed=judged == "new")
            if claim.fail_step:
                claim.fail_step(conflict)
            if claim.record_conflict:
                claim.record_conflict(conflict)
            raise conflict
        if claim.epoch_key in stored:
            await self._prolong(sql, xid, [claim.epoch_key])
        if verdict == "override":
            result = await apply()
        else:
            result = next(stored[key] for key in results if key in stored).encode()
        if own:
            await self._store(sql, xid, own, [], result, must_commit=verdict == "override")
        if verdict == "override":
            if claim.destination:
                await self._store(sql, xid, [_override_mark(claim)], [], mark.encode())
            await self._record_owner(sql, xid, claim, f"[{claim.owner}]")
            if claim.epoch_key:
                await self._store(sql, xid, [claim.epoch_key], [], b"null")
        elif not is_owner:
            # Once a second message relies on the work, none may undo it.
            had_owner = stored.get(claim.owner_key, "null") != "null"
            await self._record_owner(sql, xid, claim, "null", must_commit=had_owner)
        return result, verdict

    async def _has_consent_row(self, sql: Any, claim: Claim) -> bool:
        select = f"SELECT 1 FROM {self._table} WHERE key = %s::text"
        key = claim.consent_key
        return bool(key and await self._schema.first_row(sql, select, key))

    async def _compare_with_lost(self, sql: Any, claim: Claim, verdict: Verdict) -> Verdict:
        """While lost work has not been repeated, new work may be the same under another key."""
        if not claim.destination or claim.is_undo:
            return verdict
        # Results of operations are not compared, so a function's name may stand for other work.
        if self._has_lost_table and verdict == "unverified" and claim.on_conflict:
            return "conflict"
        if verdict in SKIPPED:
            renew = f"UPDATE {self._table} SET created_at = now() WHERE key = %s::text RETURNING 1"
            repeated = _present(claim.place_mark, claim.step_mark, claim.function_mark)
            if claim.work and await self._schema.first_row(sql, renew, _override_mark(claim)):
                repeated = [_override_mark(claim)]
            if self._has_lost_table:
                await self._release(sql, [claim.message, *repeated], "inbox_lost")
        elif self._has_lost_table and verdict == "new" and not claim.has_consent:
            select = f"SELECT 1 FROM {self._table}_lost WHERE destination = %s::text LIMIT 1"
            if await self._schema.first_row(sql, select, claim.destination):
                return "conflict"
        return verdict

    async def _record_owner(
        self, sql: Any, xid: int, claim: Claim, owner: str, must_commit: bool = True
    ) -> None:
        if key := claim.owner_key:
            await self._store(sql, xid, [key], [], owner.encode(), must_commit=must_commit)

    async def has_written(self, sql: Any) -> bool:
        """Whether this transaction has applied work, undone it or cleared its owner.

        A retry may run in the transaction that its last attempt left open, where such a write
        looks as if it had committed.
        """
        select = "SELECT 1 WHERE current_setting('queen.stored', true) = 'on'"
        return bool(await self._schema.first_row(sql, select))

    async def _upsert_undo(
        self, sql: Any, xid: int, claim: Claim, json: bytes = b"null"
    ) -> Undo | None:
        """Stores `json` in the undo row unless that records an undo, and returns the recorded one.

        A mere lookup inserts the row too, because a SELECT would take a predicate lock.
        """
        if not claim.undo_key:
            return None
        change = """UPDATE SET created_at = now(),
            result = coalesce(nullif(inbox.result::text, 'null')::json, excluded.result)
            RETURNING convert_to(result::text, 'UTF8')"""
        values = json.decode(), codec.encode([claim.undo_key]).decode(), str(xid)
        row = await self._schema.first_row(sql, self._insert("%s::text::json", change), *values)
        if not row:
            raise _ended_early(claim.undo_key)
        return decode_undo(bytes(row[0]))

    async def has_committed(self, sql: Any, xid: int, claim: Claim, verdict: Verdict) -> bool:
        """Whether what transaction `xid` wrote for the claim is visible outside it.

        A pool may lend the connection on which that transaction is still open. The row of a
        business key may be another message's, which must no longer be able to undo the work.
        """
        select = f"""SELECT 1 FROM (VALUES (%s::text::xid8, %s::text::boolean, %s::text::boolean))
                AS checked (id, is_applied, is_undo)
            WHERE pg_current_xact_id_if_assigned() IS DISTINCT FROM id
            AND (NOT is_applied OR pg_xact_status(id) IS DISTINCT FROM 'aborted')
            AND EXISTS (SELECT FROM {self._table} WHERE key = %s::text
                AND (NOT is_undo OR json_typeof(result) = 'array'))
            AND (is_undo OR NOT EXISTS (SELECT FROM {self._table} WHERE key = %s::text
                AND json_typeof(result) = 'string' AND result::text <> %s::text))"""
        key = claim.undo_key if claim.is_undo else claim.message
        values = xid, verdict not in SKIPPED, claim.is_undo, key, claim.owner_key, claim.owner
        return bool(await self._schema.first_row(sql, select, *map(str, values)))

    async def has_rolled_back(self, sql: Any, xid: int) -> bool:
        """Whether another transaction has."""
        select = "SELECT pg_xact_status(%s::text::xid8) = 'aborted'"
        row = await self._schema.first_row(sql, select, str(xid))
        return bool(row and row[0])

    async def status(self, sql: Any, xid: int) -> str | None:
        """The result of `pg_xact_status`, which fails for an id that is not assigned."""
        row = await self._schema.first_row(sql, "SELECT pg_xact_status(%s::text::xid8)", str(xid))
        return as_text(row[0]) if row and row[0] else None

    async def prune(
        self, sql: Any, limit: int, on_business_keys: Callable[[], None] | None = None
    ) -> int:
        """Deletes up to `limit` rows older than every recorded `keep`, and returns their number.

        It also records its own `keep`, under a random key so that no transaction waits for it.
        That is valid while dated over two hours ahead, so its lookup reads no prolonged rows.
        """
        delete = f"""WITH own AS (SELECT ceil(%s::text::float8) AS ms),
            keeps AS (
              SELECT split_part(key, '#', 2)::float8 AS ms, created_at FROM {self._table}
              WHERE created_at > now() + interval '2 hours' AND key ~ '^keep#[0-9]+#[^/]*$'),
            recorded AS (
              INSERT INTO {self._table} (key, result, created_at)
              SELECT concat('keep#', ms::bigint, '#', gen_random_uuid()), 'null',
                now() + ms * interval '1 ms' + interval '1 day'
              FROM own WHERE NOT EXISTS (SELECT FROM keeps WHERE keeps.ms >= own.ms
                AND created_at > now() + own.ms * interval '1 ms' + interval '3 hours')),
            deleted AS (
              DELETE FROM {self._table} WHERE key = ANY (ARRAY(
                SELECT key FROM {self._table} WHERE created_at < now() - interval '1 ms'
                  * (SELECT greatest(ms, (SELECT max(ms) FROM keeps)) FROM own)
                ORDER BY created_at LIMIT %s::text::int FOR UPDATE SKIP LOCKED)) RETURNING key)
            SELECT count(*), bool_or(key ~ '{_BUSINESS_KEY}') FROM deleted"""
        row = await self._schema.first_row(sql, delete, str(self.keep_ms), str(limit))
        assert row is not None
        if on_business_keys and row[1]:
            on_business_keys()
        return int(row[0])

    def _insert(self, result: str, on_conflict: str) -> str:
        """Inserts a list of keys, unless the transaction with the given id has ended."""
        return f"""INSERT INTO {self._table} (key, result)
            SELECT value, {result} FROM json_array_elements_text(%s::text::json) WITH ORDINALITY
            WHERE pg_current_xact_id()::text = %s::text
            ON CONFLICT (key) DO {on_conflict}"""

    async def _claim(
        self, sql: Any, xid: int, keys: list[str], shared: list[str]
    ) -> dict[str, str]:
        """Inserts the missing keys, and returns the results of the others.

        Waits for any transaction that holds a key. The update keeps a stored key while its message
        is retried, and makes the commit wait for a synchronous standby, which may not have the key
        yet. It would lock the `shared` keys, which concurrent messages need.
        """
        lock = self._insert("NULL", "UPDATE SET created_at = now()")
        lock += " RETURNING json_build_array(key, xmax = 0, result::text)"
        if not (rows := await self._list(sql, lock, keys, xid)):
            raise QueenError(
                "the inbox needs an open transaction, not a connection in autocommit mode",
                "inbox_no_transaction",
            )
        stored = {key: result for key, added, result in rows if not added}
        for key, result in stored.items():
            if result is None:
                raise _ended_early(key)
        if not shared:
            return stored
        added = await self._list(sql, self._insert("'null'", "NOTHING RETURNING key"), shared, xid)
        return stored | {key: "null" for key in shared if key not in added}

    async def _list(self, sql: Any, insert: str, keys: list[str], xid: int) -> Any:
        """Collects the column that an insertion returns."""
        select = f"""WITH returned (item) AS ({insert})
            SELECT convert_to(coalesce(json_agg(item)::text, '[]'), 'UTF8') FROM returned"""
        try:
            row = await self._schema.first_row(sql, select, codec.encode(keys).decode(), str(xid))
        except Exception as error:
            if sql_state(error) in TIMEOUT:
                raise unavailable(error) from error
            raise
        assert row is not None
        return codec.decode(bytes(row[0]))

    async def _prolong(self, sql: Any, xid: int, keys: list[str]) -> None:
        """Makes shared keys outlast the others of this transaction.

        Without its set's key a late member is a conflict, and without its epoch's an undo refuses.
        """
        if keys:
            change = "UPDATE SET created_at = now() + interval '1 hour' RETURNING key"
            await self._list(sql, self._insert("'null'", change), keys, xid)

    async def _release(self, sql: Any, keys: list[str], table: str = "inbox") -> None:
        if keys:
            delete = f"""DELETE FROM {self._schema.identifier}.{table} WHERE key = ANY (ARRAY(
                SELECT json_array_elements_text(%s::text::json))) RETURNING key"""
            await self._schema.first_row(sql, delete, codec.encode(keys).decode())

    async def _store(
        self,
        sql: Any,
        xid: int,
        keys: list[str],
        marks: list[str],
        result: bytes,
        mark: str = "null",
        must_commit: bool = True,
    ) -> bytes:
        """`must_commit` records, in the same statement, that a rollback would lose something."""
        if len(result) > _MAX_RESULT_BYTES:
            raise QueenError(
                f"the result has {len(result)} bytes, over the inbox's limit of "
                f"{_MAX_RESULT_BYTES}; return less",
                "inbox_result_too_large",
            )
        column = "CASE WHEN ordinality <= %s::text::int THEN %s::text ELSE %s::text END::json"
        returned = "set_config('queen.stored', 'on', true)" if must_commit else "key"
        update = self._insert(column, f"UPDATE SET result = excluded.result RETURNING {returned}")
        all_keys = codec.encode(keys + marks).decode()
        values = str(len(keys)), result.decode(), mark, all_keys, str(xid)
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
