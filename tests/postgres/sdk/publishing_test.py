"""The outbox of every SDK, and the setup errors that it shares with the inbox."""

import pytest
from application import SDKS, outcome
from harness.driver import Throw
from queen_sdk.postgres import outbox
from queen_testing.postgres import GRANTS, SCHEMA, SCHEMA_0_9


def rows(database):
    columns = "queue, partition, payload, headers, transaction_id"
    return database.execute(f"SELECT {columns} FROM queen.outbox ORDER BY id")


def test_a_push_commits_with_the_callers_transaction(app, database):
    uids = []

    def publish(sql):
        uids.append(sql.publish("a", None))
        options = {"partition": 7, "headers": {"k": "é"}, "transactionId": "t", "serialize": True}
        uids.append(sql.publish("it's %s $1", [1, "\0"], **options))
        assert database.value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == 1
        assert rows(database) == []

    app.transaction(publish)
    assert rows(database) == [
        ("a", "Default", None, None, None),
        ("it's %s $1", "7", [1, "\0"], {"k": "é"}, "t"),
    ]
    assert database.value("SELECT array_agg(uid::text ORDER BY id) FROM queen.outbox") == uids


def test_a_push_works_in_the_pipeline_mode_of_psycopg(database):
    with database.connect() as connection, connection.pipeline():
        uid = outbox(connection).push("q", 1)
    assert database.value("SELECT uid::text FROM queen.outbox") == uid


def test_a_rollback_or_an_invalid_message_leaves_no_row(app, database):
    def roll_back(sql):
        sql.publish("q", 1, typed=True)
        raise Throw("changed my mind")

    for function, text in [
        (roll_back, "changed my mind"),
        (lambda sql: sql.publish("q", "text", typed=True), "invalid payload for queue"),
        (lambda sql: sql.publish("", 1), "queue must not be empty"),
        (lambda sql: sql.publish("q", 1, headers={"k": 1}), "must have a string value"),
        (lambda sql: sql.publish("q", 1, partiton="p"), "partiton"),
    ]:
        assert text in str(outcome(app.transaction, function))
    assert rows(database) == []


def test_the_name_of_a_schema_is_quoted(open_app, database):
    quoted = '''"Shop's ""100%s"" $1"'''
    database.execute(f"DROP SCHEMA IF EXISTS {quoted} CASCADE")
    database.execute(SCHEMA.replace('"queen"', quoted))
    app = open_app(database, schema="""Shop's "100%s" $1""")
    app.transaction(lambda sql: sql.publish("q", 1))
    app.send("check")
    assert database.execute(f"SELECT queue FROM {quoted}.outbox") == [("q",)]
    assert database.execute(f"TABLE {quoted}.inbox") == rows(database) == []


@pytest.mark.parametrize(
    "change, code, fix",
    [
        ("DROP SCHEMA queen CASCADE", "schema_missing", "queenctl postgres schema"),
        ("DELETE FROM queen.meta", "schema_missing", "queenctl postgres schema"),
        ("UPDATE queen.meta SET version = 2", "schema_version", "upgrade queen-sdk"),
        ("REVOKE USAGE ON SCHEMA queen FROM app", "privileges", "grant this role USAGE"),
        ("REVOKE INSERT ON queen.outbox, queen.inbox FROM app", "privileges", "INSERT"),
        ("ALTER DATABASE {} SET default_transaction_read_only = on", "read_only", "the primary"),
    ],
)
def test_a_setup_error_names_its_fix(open_application, database, change, code, fix):
    database.execute(change.format(database.name))
    for app in map(open_application, SDKS):
        publishing = outcome(app.transaction, lambda sql: sql.publish("q", 1))
        for error in publishing, outcome(app.send, "check"):
            assert error.code == f"database_{code}" and fix in str(error), app.sdk


def test_nothing_is_written_to_a_newer_schema_even_if_the_caller_commits(app, database):
    database.execute("UPDATE queen.meta SET version = 2")
    app.transaction(lambda sql: outcome(sql.publish, "q", 1).code)
    assert rows(database) == []


def test_invalid_options_are_refused(app, broker, database):
    for options, text in [
        ({"keep": "0s"}, "keep must be greater than zero"),
        ({"keep": "a week"}, "keep must be a"),
        ({"idleTimeout": "25d"}, "must be at most '24d'"),
        ({"schema": "s" * 64}, "1 to 63 bytes"),
        ({"retention": "1d"}, "retention"),
    ]:
        assert text in str(outcome(app.open, broker, database, **options))


def test_only_a_delay_needs_the_upgraded_schema(app, database):
    database.execute(f"DROP SCHEMA queen CASCADE; {SCHEMA_0_9} {GRANTS}")
    app.send("check")
    app.transaction(lambda sql: sql.publish("q", 1, definition={"unordered": True}))
    error = outcome(app.transaction, lambda sql: sql.publish("q", 2, delay="1h"))
    assert error.code == "database_schema_missing" and len(rows(database)) == 1
