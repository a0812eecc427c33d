"""Databases that the SQL script of an earlier release has set up."""

import pytest
from queen_testing.postgres import GRANTS, SCHEMA
from queen_testing.processes import SOURCE

COLUMNS = """
    SELECT table_name, column_name, data_type FROM information_schema.columns
    WHERE table_schema = 'queen'
"""
PUSH = """
    SELECT queen.push(queue => %s, payload => %s, partition => 'Default', headers => '{"a":"b"}',
        transaction_id => NULL, serialize => true)
"""
pytestmark = pytest.mark.parametrize(
    "script",
    sorted(SOURCE.glob("tests/compatibility/*/schema.sql")),
    ids=lambda path: path.parent.name,
)


def install(database, script):
    database.execute("DROP SCHEMA queen CASCADE;" + script.read_text() + GRANTS)


def test_an_upgraded_schema_has_the_columns_of_the_release_and_of_a_new_one(database, script):
    current = set(database.execute(COLUMNS))
    install(database, script)
    assert set(database.execute(COLUMNS)) <= current
    database.execute("INSERT INTO queen.inbox (key, result) VALUES ('paid', '7')")
    database.execute(SCHEMA)
    assert set(database.execute(COLUMNS)) == current
    assert database.execute("SELECT key, result FROM queen.inbox") == [("paid", 7)]


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_the_rows_of_a_released_schema_are_published(outbox, database, script, is_upgraded):
    install(database, script)
    database.as_app().execute(PUSH, outbox.name, "1")
    if is_upgraded:
        database.execute(SCHEMA)
    database.as_app().execute(PUSH, outbox.name, "2")
    outbox.start()
    assert outbox.drained() == [1, 2]
