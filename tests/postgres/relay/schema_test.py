"""The SQL script and `queen.push`."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from queen_testing import eventually
from queen_testing.postgres import GRANTS, SCHEMA, SCHEMA_0_9, Database, PgBouncer


def test_the_script_changes_neither_an_existing_nor_a_newer_schema(database: Database) -> None:
    database.execute("SELECT queen.push('orders', '1')")
    for version in (1, 2):
        meta = database.execute("UPDATE queen.meta SET version = %s RETURNING *", version)
        database.execute(SCHEMA)
        assert database.execute("TABLE queen.meta") == meta
        assert database.value("SELECT count(*) FROM queen.outbox") == 1


def test_the_owner_of_an_empty_schema_can_run_the_script_concurrently(database: Database) -> None:
    database.execute("DROP SCHEMA queen CASCADE; CREATE SCHEMA queen AUTHORIZATION app")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(database.as_app().execute, [SCHEMA] * 4))
    assert database.execute("SELECT version FROM queen.meta") == [(1,)]


def test_push_needs_only_the_insert_privilege(database: Database, pgbouncer: PgBouncer) -> None:
    database.execute("REVOKE SELECT, DELETE ON queen.outbox FROM app")
    uid = database.as_app().through(pgbouncer).value("SELECT queen.push('orders', '1.10')")
    rows = database.execute("SELECT uid, queue, partition, payload::text FROM queen.outbox")
    assert rows == [(uid, "orders", "Default", "1.10")]


def test_push_rejects_invalid_arguments(database: Database) -> None:
    for arguments, message in {
        "'', '1'": "queue must not be empty",
        "NULL, '1'": "queue must not be empty",
        "'q', '1', partition => ''": "partition must not be empty",
        "'q', '1', partition => NULL": "partition must not be empty",
        "'q', '1', transaction_id => ''": "transaction_id must not be empty",
        "'q', '1', serialize => NULL": "serialize must be true or false",
        "'q', NULL": "payload must not be NULL",
        "'q', to_json(repeat('x', 1048575))": "payload exceeds 1 MiB",
        "'q', '1', headers => '[]'": "headers must be a JSON object",
        "'q', '1', headers => json_build_object('a', '', 'B', '')": '"B" must have a name',
        "'q', '1', headers => json_build_object(repeat('a', 65), '')": "must have a name",
        "'q', '1', headers => json_build_object('a b', '')": "must have a name",
        "'q', '1', headers => json_build_object('', '')": "must have a name",
        "'q', '1', headers => json_build_object('queen-a', '')": "reserved prefix",
        "'q', '1', headers => json_build_object('a', 1)": '"a" must have a string value',
    }.items():
        with pytest.raises(psycopg.errors.InvalidParameterValue, match=message):
            database.execute(f"SELECT queen.push({arguments})")
    with pytest.raises(psycopg.errors.CheckViolation, match="row_at_most_2_mib"):
        database.execute("SELECT queen.push(repeat('q', 2097152), '1')")
    database.execute("SELECT queen.push('q', to_json(repeat('x', 1048574)), headers => '{}')")
    assert database.value("SELECT count(*) FROM queen.outbox") == 1


def test_the_status_view_reports_rows_and_open_transactions(database: Database) -> None:
    assert database.execute("TABLE queen.outbox_status") == [(0, None, 0, None)]
    database.execute("SELECT queen.push('orders', '1')")
    with database.connect() as uncommitted:
        uncommitted.execute("SELECT queen.push('orders', '2')")
        [(waiting, row_age, _, transaction_age)] = database.execute("TABLE queen.outbox_status")
    assert waiting == 1
    assert row_age.total_seconds() > 0 and transaction_age.total_seconds() > 0


def test_enqueue_rejects_invalid_arguments(database: Database) -> None:
    for arguments, message in {
        "delay => '-1s'": "delay must not be negative",
        "delay => '1s', transaction_id => 'a/b'": "must not contain",
        "queue_options => '[]'": "must be a JSON object",
        "queue_options => json_build_object('task', repeat('x', 4096))": "exceeds 4 KiB",
    }.items():
        with pytest.raises(psycopg.errors.InvalidParameterValue, match=message):
            database.execute(f"SELECT queen.enqueue('q', '1', {arguments})")
    database.execute(
        """SELECT queen.enqueue('q', '1', transaction_id => 'a/b',
            headers => json_build_object(repeat('a0._-xyz', 8), '', 'a-queen-b', ''),
            queue_options => ('{"task":"' || repeat('x', 4085) || '"}')::json)"""
    )
    assert database.value("SELECT octet_length(queue_options::text) FROM queen.outbox") == 4096


def test_the_script_restores_whatever_is_missing(database: Database) -> None:
    objects = """SELECT id IS NOT NULL, array(
        SELECT relname FROM pg_class WHERE relnamespace = 'queen'::regnamespace UNION ALL
        SELECT proname FROM pg_proc WHERE pronamespace = 'queen'::regnamespace ORDER BY 1)
        FROM queen.meta"""
    complete = database.execute(objects)
    for damage in [
        "DELETE FROM queen.meta",
        "DROP TABLE queen.inbox",
        "DROP TABLE queen.outbox CASCADE",
        "DROP FUNCTION queen.push",
    ]:
        database.execute(damage)
        database.execute(SCHEMA)
        assert database.execute(objects) == complete
        database.execute("SELECT queen.push('orders', '1')")


def test_an_upgrade_that_waits_blocks_no_push_and_keeps_privileges(database: Database) -> None:
    database.execute(
        f"""DROP SCHEMA queen CASCADE;
        ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
        {SCHEMA_0_9} {GRANTS} GRANT EXECUTE ON FUNCTION queen.push TO app"""
    )
    app, push = database.as_app(), "SELECT queen.push('orders', '1')"
    with ThreadPoolExecutor(1) as pool, app.connect() as slow:
        slow.execute(push)
        upgrade = pool.submit(database.execute, SCHEMA)
        eventually(lambda: database.execute("SELECT 1 FROM pg_locks WHERE NOT granted"))
        app.execute(push)
        slow.commit()
        upgrade.result()
        slow.execute(push)
        database.execute(SCHEMA)  # With nothing to change, it waits for no transaction.
    assert database.value("SELECT count(*) FROM queen.outbox") == 3
