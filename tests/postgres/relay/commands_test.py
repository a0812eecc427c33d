"""The commands around the relay, and the messages for mistakes in its setup."""

import json
import re
from unittest.mock import ANY

import pytest
from queen_testing import eventually, free_port
from queen_testing.postgres import PASSWORD, SCHEMA


def test_the_schema_name_is_a_quoted_identifier(outbox, database):
    assert outbox.queenctl("postgres", "schema").stdout == SCHEMA
    name, identifier = "My \"queen\"; '{}' --", '"My ""queen""; \'{}\' --"'
    database.execute("DROP SCHEMA queen CASCADE")
    database.execute(outbox.queenctl("postgres", "schema", "--schema", name).stdout)
    database.execute(f"SELECT {identifier}.push(%s, '1')", outbox.name)
    outbox.start("--schema", name, url=database.url)
    assert eventually(outbox.published) == [1]


def test_names_of_the_maximum_length_are_accepted(broker, processes):
    assert (
        f'"{"s" * 63}"'
        in processes.queenctl(broker, "postgres", "schema", "--schema", "s" * 63).stdout
    )
    assert "has no status" in processes.queenctl(broker, "outbox", "status", "Az09._-x" * 8).stderr


def test_invalid_arguments_are_usage_errors(outbox):
    for arguments, message in {
        "postgres schema --schema=": "--schema must have",
        "postgres schema --schema=$push$": "--schema must have",
        "postgres schema --schema=" + "s" * 64: "--schema must have",
        "outbox run shop/status": "an outbox name has",
        "outbox run shop --batch=0": "--batch must be from 1 to 1000",
        "outbox run shop --batch=1001": "--batch must be from 1 to 1000",
        "postgres schema --schema=a\x1bb": "--schema must have",
        "outbox run " + "n" * 65: "an outbox name has",
        "outbox run shop --poll=0": "--poll must be",
        "outbox run shop --poll=61m": "--poll must be",
        "outbox run shop --poll=1ms --lock-ttl=61m": "--lock-ttl must be",
        "outbox rejected list --limit=1001": "--limit must be from 1 to 1000",
        "outbox rejected retry 1 2x": "a row id is a number",
        "outbox rejected retry --all --queue=q": "select rows",
        "outbox run shop --lock-ttl=0": "--lock-ttl must be",
        "outbox run shop --database-file=": "must not be empty",
        "outbox run shop --database-file=absent.url": "cannot read absent.url",
        f"outbox run shop --database-file={outbox.database.url}": "takes the name of a file",
        "outbox rejected retry": "select rows",
        "outbox rejected retry 1 --all": "select rows",
        "outbox rejected retry one": "a row id is a number",
        "outbox rejected delete --all --queue= --yes": "--queue must not be empty",
        "outbox rejected delete --all": "pass --yes",
    }.items():
        result = outbox.queenctl(*arguments.split(), **libpq_variables(outbox.database))
        assert result.returncode == 1 and message in result.stderr, arguments
        assert PASSWORD not in result.stderr


def libpq_variables(database):
    address = {"PGHOST": "127.0.0.1", "PGPORT": str(database.port), "PGDATABASE": database.name}
    return {**address, "PGUSER": "app", "PGPASSWORD": PASSWORD}


def test_libpq_variables_apply_without_a_file(outbox):
    result = outbox.queenctl("outbox", "rejected", "list", **libpq_variables(outbox.database))
    assert json.loads(result.stdout) == []


def test_a_malformed_connection_string_is_not_echoed(outbox, database):
    address = f"127.0.0.1:{database.port}"
    # With these, even a string that passes the check can reach only the test's server.
    variables = {**libpq_variables(database), "PGHOSTADDR": "127.0.0.1"}
    for text in [
        "",
        PASSWORD,
        f"jdbc:{database.url}",
        f"postgresql://app:%zz{PASSWORD}@{address}/shop",
        f"postgresql://app:x@{PASSWORD}@{address}/shop",
        f"postgresql://app:{database.port}/{PASSWORD}@{address}/shop",
        f"postgres://app:x@{PASSWORD}@{address}/shop",
        f"{database.url}\0",
        f"postgresql://app:{PASSWORD}",
        f"user= password={PASSWORD}",
        f"password=two {PASSWORD}",
        f"user=app;Password={PASSWORD}",
        f"user=app;Pwd={PASSWORD}",
        f"dbname={database.url}",
    ]:
        result = outbox.queenctl("outbox", "run", "a", "--database-file=-", stdin=text, **variables)
        assert result.returncode == 1 and "valid connection string; write" in result.stderr
        assert PASSWORD not in result.stderr


def test_a_password_or_a_query_may_contain_special_characters(outbox, database):
    address = f"host=127.0.0.1 port={database.port} dbname={database.name} user=app"
    for text in [
        f" {database.url}?application_name=a@b\n",
        f"{address} password={PASSWORD} sslpassword=pwd=://",
    ]:
        result = outbox.queenctl("outbox", "rejected", "list", "--database-file=-", stdin=text)
        assert (result.returncode, result.stderr) == (0, "")


def test_a_connection_string_in_a_libpq_variable_is_not_echoed(outbox, database):
    for name in "PGDATABASE", "PGUSER", "PGHOST":
        variables = {**libpq_variables(database), "PGHOSTADDR": "127.0.0.1", name: database.url}
        result = outbox.queenctl("outbox", "rejected", "list", **variables)
        assert PASSWORD not in result.stderr
        assert result.returncode == 1 and f"{name} must hold" in result.stderr


def test_a_wrong_connection_string_is_reported_and_read_again(outbox, database):
    outbox.push([1])
    relay = outbox.start(url=database.url.replace(f":{database.port}/", f":{free_port()}/"))
    for cause, next_url in [
        ("Connection refused", database.url.replace(PASSWORD, PASSWORD + "x")),
        ("password authentication failed", database.url + "x"),
        ("does not exist", database.url),
    ]:
        relay.wait_for_log(cause)
        # The relay must not read a half-written file.
        (staged := relay.database_file.with_suffix(".new")).write_text(next_url)
        staged.replace(relay.database_file)
    assert outbox.drained() == [1]
    assert f"check the server and the connection string in {relay.database_file}" in relay.log()


@pytest.mark.parametrize(
    "mistake, cause, fix",
    [
        ("ALTER SCHEMA queen RENAME TO other", "schema is missing", "queenctl postgres schema"),
        ("UPDATE queen.meta SET version = 2", "has version 2", "upgrade queenctl"),
        ("DELETE FROM queen.meta", "meta is empty", "restore its row"),
        ("REVOKE USAGE ON SCHEMA queen FROM app", "denied for schema queen", "GRANT"),
        ("REVOKE DELETE ON queen.outbox FROM app", "denied for table outbox", "GRANT"),
        ("REVOKE INSERT ON queen.outbox_rejected FROM app", "table outbox_rejected", "GRANT"),
        ("ALTER TABLE queen.meta ENABLE ROW LEVEL SECURITY", "rows of the table meta", "policy"),
    ],
)
def test_a_wrong_setup_ends_the_relay_before_it_publishes(outbox, mistake, cause, fix):
    outbox.push([1])
    outbox.database.execute(mistake)
    relay = outbox.start()
    assert relay.exit_code() == 2
    assert cause in relay.log() and fix in relay.log()
    assert outbox.published() == []


def test_a_running_relay_waits_for_a_revoked_privilege(outbox, database):
    relay = outbox.start()
    relay.wait_for_log("publishing")
    database.execute("REVOKE DELETE ON queen.outbox FROM app")
    outbox.push([1])
    relay.wait_for_log("permission denied")
    database.execute("GRANT DELETE ON queen.outbox TO app")
    assert outbox.drained() == [1]


def test_rows_that_row_security_hides_are_not_an_empty_outbox(outbox, database):
    relay = outbox.start()
    relay.wait_for_log("publishing")
    database.execute(
        """ALTER TABLE queen.outbox ENABLE ROW LEVEL SECURITY;
        CREATE POLICY tenant ON queen.outbox USING (partition = 'acme');
        CREATE POLICY other_role ON queen.outbox TO postgres USING (true)"""
    )
    outbox.push([1])
    relay.wait_for_log("row security can hide rows of the table outbox")
    eventually(lambda: outbox.status()["oldestAgeSeconds"] is None)
    database.execute("CREATE POLICY relay ON queen.outbox TO app USING (true)")
    assert outbox.drained() == [1]


def test_the_relay_waits_for_a_read_only_server(outbox, database):
    outbox.push([1])
    role = f"ROLE app IN DATABASE {database.name}"
    database.execute(f"ALTER {role} SET default_transaction_read_only = on")
    outbox.start().wait_for_log("read-only; connect to the primary")
    assert outbox.published() == []
    database.execute(f"ALTER {role} RESET ALL")
    assert outbox.drained() == [1]


def test_only_commands_that_connect_need_libpq(outbox, tmp_path):
    (tmp_path / "libpq.so.5").touch()  # The loader stops at the first file of that name.
    variables = {**libpq_variables(outbox.database), "LD_LIBRARY_PATH": str(tmp_path)}
    assert outbox.queenctl("postgres", "schema", **variables).stdout == SCHEMA
    result = outbox.queenctl("outbox", "run", outbox.name, **variables)
    assert result.returncode == 1
    assert "cannot load libpq" in result.stderr and "apt install libpq5" in result.stderr


def test_status_exits_with_1_on_a_warning(outbox):
    def show():
        return outbox.queenctl("outbox", "status", outbox.name)

    result = show()
    assert result.returncode == 1 and "has no status" in result.stderr
    outbox.push([1])
    relay = outbox.start()
    status = outbox.status()
    assert status == {
        **dict.fromkeys(["host", "rowsPerSecond", "selectMs", "updatedAt"], ANY),
        "format": 1,
        "database": f"127.0.0.1:{outbox.database.port}/{outbox.name}",
        "oldestAgeSeconds": 0,
        "heldQueues": [],
        "heldQueueCount": 0,
        "rejectedRows": 0,
        "lastError": None,
    }
    relay.stop()
    assert re.match(r"queenctl: \d{4}-\d\d-\d\dT[\d:.]+Z outbox ", relay.log())
    result = show()
    assert (result.returncode, json.loads(result.stdout)) == (0, outbox.status())
    for change, warning in [
        ({"updatedAt": "2020-01-01T00:00:00Z"}, "check that a relay is running"),
        ({"oldestAgeSeconds": 60}, "the oldest row has waited 1m"),
        ({"rejectedRows": 2}, "rejected 2 rows"),
    ]:
        key = f"{outbox.name}/status"
        outbox.broker.kv("put", "queen-outbox", key, value=status | change, forever=True)
        result = show()
        assert result.returncode == 1 and warning in result.stderr


def test_rejected_rows_are_listed_retried_and_deleted(outbox, database):
    outbox.push([1, 2, 3], partition="p" * 5000)
    outbox.push([4], queue="other", partition="p" * 5000)
    relay = outbox.start()
    assert outbox.drained() == []
    relay.stop()
    page = outbox.rejected("list", "--limit=3")
    rows = json.loads(page.stdout)
    assert [row["payloadPrefix"] for row in rows] == ["1", "2", "3"] and "more rows" in page.stderr

    assert outbox.rejected("delete", "2", "--yes").stdout == "deleted 1 row\n"
    assert outbox.rejected("retry", "2").returncode == 4
    database.execute("UPDATE queen.outbox_rejected SET partition = 'Default'")
    assert outbox.rejected("retry", "--queue", outbox.name).stdout == "retried 2 rows\n"
    retried = database.execute("SELECT id, uid::text FROM queen.outbox ORDER BY id")
    assert retried == [(5, rows[0]["uid"]), (6, rows[2]["uid"])]
    outbox.start()
    assert outbox.drained() == [1, 3]
    eventually(lambda: outbox.status()["rejectedRows"] == 1)
    assert outbox.rejected("delete", "--all", "--yes").stdout == "deleted 1 row\n"


def test_ids_and_a_queue_together_select_rejected_rows_with_all_their_fields(outbox, database):
    database.execute(
        """INSERT INTO queen.outbox_rejected (id, uid, queue, partition, payload, headers,
            transaction_id, created_at, error, rejected_at)
        SELECT n, gen_random_uuid(), 'q' || mod(n, 2), 'p', to_json(repeat('x', 300)), '{"a":"b"}',
            't' || n, now(), 'refused', '2020-01-02 03:04:05Z' FROM generate_series(13, 9, -1) n"""
    )
    selection = "9", "10", "11", "--queue=q1"
    page = outbox.rejected("list", *selection, "--limit=2")
    fields = {"uid": ANY, "queue": "q1", "partition": "p", "error": "refused", "rejectedAt": ANY}
    rows = json.loads(page.stdout)
    assert rows == [{"id": n, "payloadPrefix": '"' + "x" * 199, **fields} for n in (9, 11)]
    assert rows[0]["rejectedAt"].startswith("2020-01-02T03:04:05") and page.stderr == ""
    assert outbox.rejected("retry", *selection).returncode == 0
    retried = database.execute("SELECT transaction_id, headers FROM queen.outbox ORDER BY id")
    assert retried == [("t9", {"a": "b"}), ("t11", {"a": "b"})]
    assert outbox.count("outbox_rejected") == 3


@pytest.mark.parametrize("command", ["retry", "delete --yes"])
def test_a_command_changes_only_the_rejected_rows_that_it_selects(outbox, database, command):
    def numbers(table):
        return {row[0] for row in database.execute(f"SELECT payload::text::int FROM queen.{table}")}

    database.execute(
        """INSERT INTO queen.outbox_rejected (id, uid, queue, partition, payload, created_at, error)
        SELECT n, gen_random_uuid(), 'q' || mod(n, 2), 'p', to_json(n), now(), 'refused'
        FROM generate_series(1, 8) n"""
    )
    rows = set(range(1, 9))
    for selection, exit_code, remaining in [
        ("--queue=q", 4, rows),
        ("1 --queue=q0", 4, rows),
        ("1 2", 0, {3, 4, 5, 6, 7, 8}),
        ("3 4 --queue=q1", 0, {4, 5, 6, 7, 8}),
        ("--queue=q0", 0, {5, 7}),
        ("--all", 0, set()),
    ]:
        result = outbox.rejected(*command.split(), *selection.split())
        assert (result.returncode, numbers("outbox_rejected")) == (exit_code, remaining), selection
        assert numbers("outbox") == (rows - remaining if command == "retry" else set()), selection
