"""Databases that the SQL script of an earlier release has set up."""

import pytest
from outbox_fixture import Outbox
from queen_testing import Broker, eventually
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


def each_release(argument, name):
    paths = sorted(SOURCE.glob(f"tests/compatibility/*/{name}"))
    return pytest.mark.parametrize(argument, paths, ids=lambda path: path.parent.name)


def install(database, script):
    database.execute("DROP SCHEMA queen CASCADE;" + script.read_text() + GRANTS)


@each_release("script", "schema.sql")
def test_an_upgraded_schema_has_the_columns_of_the_release_and_of_a_new_one(database, script):
    current = set(database.execute(COLUMNS))
    install(database, script)
    assert set(database.execute(COLUMNS)) <= current
    database.execute("INSERT INTO queen.inbox (key, result) VALUES ('paid', '7')")
    database.execute(SCHEMA)
    assert set(database.execute(COLUMNS)) == current
    assert database.execute("SELECT key, result FROM queen.inbox") == [("paid", 7)]


@each_release("script", "schema.sql")
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_the_rows_of_a_released_schema_are_published(outbox, database, script, is_upgraded):
    install(database, script)
    database.as_app().execute(PUSH, outbox.name, "1")
    if is_upgraded:
        database.execute(SCHEMA)
    database.as_app().execute(PUSH, outbox.name, "2")
    outbox.start()
    assert outbox.drained() == [1, 2]


@each_release("rows", "outbox.sql")
def test_the_rows_that_a_release_left_are_published_or_retried(processes, database, rows):
    outbox = Outbox(processes, Broker(processes), database)  # the rows name their queues
    install(database, rows.with_name("schema.sql"))
    database.execute("DELETE FROM queen.meta;" + rows.read_text())
    database.execute(SCHEMA)
    database.execute("UPDATE queen.outbox_rejected SET partition = 'Default'")
    assert outbox.rejected("retry", "--all").stdout == "retried 1 row\n"
    outbox.start().drain(database)
    sdks, broker = ["typescript", "blocking"], outbox.broker
    records = broker.records("plain", "p")
    fields = [(each["payload"], each["transactionId"], each["headers"]) for each in records]
    assert fields == [([sdk, "é"], sdk, {"a": "b"}) for sdk in sdks]
    assert broker.api("resources/queues/jobs")["options"]["unordered"]
    assert sorted(job["data"] for job in broker.pop("jobs")) == sorted(sdks)
    eventually(lambda: sorted(outbox.published("delayed")) == sorted(sdks))
    assert (outbox.published("rejected"), outbox.count("outbox_rejected")) == (["repaired"], 0)
