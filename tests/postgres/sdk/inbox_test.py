"""What the inbox does for each event, in every SDK."""

import dataclasses
import re
import signal
import time
from uuid import uuid4

import pytest
from application import SDKS, Application, outcome
from harness.brokers import ManualBroker
from harness.driver import Throw
from harness.waiting import FULL_SIZE, eventually
from queen_testing import token

DEFAULT_TENANT = "00000000-0000-0000-0000-000000000001"


def insert(sql):
    """Returns another number each time, also after a rollback."""
    return sql.query("INSERT INTO applied DEFAULT VALUES RETURNING id")


def applied(database):
    return [row[0] for row in database.execute("SELECT id FROM applied ORDER BY id")]


def keys(database):
    query = "SELECT key FROM queen.inbox WHERE NOT starts_with(key, 'keep#') ORDER BY key"
    return [row[0] for row in database.execute(query)]


def sessions(database, condition):
    query = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND "
    return database.execute(query + condition)


def raise_state(state):
    return f"DO $$ BEGIN RAISE SQLSTATE '{state}'; END $$"


@pytest.fixture(autouse=True)
def one_message_without_retries(broker, database, queue):
    database.execute(
        """CREATE TABLE applied (id integer GENERATED ALWAYS AS IDENTITY);
        GRANT SELECT, INSERT ON applied TO app"""
    )
    broker.configure(queue, retryLimit=0)
    broker.push(queue, [1])


@pytest.fixture
def handle(app, queue):
    """Runs a handler, and returns its result or the error of the SDK."""

    def run(handler):
        outcomes = []
        app.worker(queue, lambda step: outcomes.append(outcome(handler, step)))
        return eventually(lambda: outcomes)[0]

    return run


@pytest.fixture
def outputs(broker, queue, out):
    """Skips retry delays until there is an output. No message may be dead-lettered."""

    def probe():
        assert broker.dead_letters(queue) == []
        broker.advance(200)
        return broker.payloads(out)

    return lambda: eventually(probe)


def test_an_error_of_the_function_rolls_back_and_reaches_the_handler(handle, database):
    def fail(sql):
        insert(sql)
        raise Throw("no such account")

    assert "no such account" in str(handle(lambda step: step.inbox(fail)))
    assert applied(database) == keys(database) == []


def trigger(table: str, statement: str, is_deferred: bool = False) -> str:
    """Runs the statement after an insertion into the table, or at its commit."""
    return f"""CREATE FUNCTION fault() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
            AS $$ BEGIN {statement}; RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER fault AFTER INSERT ON {table}
            INITIALLY {"DEFERRED" if is_deferred else "IMMEDIATE"}
            FOR EACH ROW EXECUTE FUNCTION fault()"""


DISCONNECT = "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"
GO, ALL = ("pgx", "pq"), ("pgx", "pq", "typescript", "blocking", "asyncio")
# The SQL that causes a fault, what the function does after its insertion, and the SDKs in which the
# step fails even if the handler takes another path.
FAULTS = {
    "declined": ("", lambda sql: sql.send("give_up"), ()),
    "unique violation": (trigger("applied", "RAISE unique_violation"), None, ()),
    "deferred violation": (trigger("applied", "RAISE unique_violation", True), None, ()),
    "deadlock": (trigger("applied", "RAISE deadlock_detected"), None, ()),
    "ignored SQL error": ("", lambda sql: outcome(sql.query, "SELECT 1 / 0"), ()),
    "large result": ("", lambda sql: sql.send("result", value="x" * 65_536), ()),
    "ended early": ("", lambda sql: sql.query("ROLLBACK"), ALL),
    "setup error": ("REVOKE UPDATE ON queen.inbox FROM app", None, GO),
    "inbox error": (trigger("queen.inbox", "RAISE internal_error"), None, GO),
    "inbox deadlock": (trigger("queen.inbox", "RAISE deadlock_detected"), None, GO),
    "inbox disconnect": (trigger("queen.inbox", DISCONNECT), None, GO),
    "commit disconnect": (trigger("applied", DISCONNECT, True), None, ALL),
}
REPAIR = "DROP FUNCTION IF EXISTS fault CASCADE; GRANT UPDATE ON queen.inbox TO app"


@pytest.mark.parametrize("method", ["inbox", "once"])
@pytest.mark.parametrize("fault", FAULTS)
def test_a_caught_error_fails_the_step_unless_the_handler_may_recover(
    app, broker, database, queue, out, outputs, method, fault
):
    def first_attempt(sql):
        insert(sql)
        if action:
            action(sql)

    def handler(step):
        if errors:
            return step.push(out, step.inbox(insert))
        database.execute(setup or "SELECT")
        if method == "inbox":
            errors.append(outcome(step.inbox, first_attempt))
        else:
            errors.append(outcome(step.transaction, lambda sql: sql.once(first_attempt)))
        database.execute(REPAIR)
        step.push(out, "another path")

    errors, (setup, action, failing_sdks) = [], FAULTS[fault]
    is_catchable = app.sdk not in failing_sdks
    if (method, fault) == ("once", "deferred violation"):
        is_catchable = False  # The SDK sees only that the application has not committed.
    broker.configure(queue, retryLimit=1)
    app.worker(queue, handler)
    assert outputs() == (["another path"] if is_catchable else applied(database))
    assert isinstance(errors[0], Exception)
    assert len(applied(database)) == (0 if is_catchable else 1)


@pytest.mark.parametrize("method", ["inbox", "once"])
@pytest.mark.parametrize("fault", ["disconnect", "commit disconnect"])
def test_either_a_transaction_or_its_fallback_applies(
    app, database, queue, out, outputs, method, fault
):
    def fallback(sql):
        sql.query("INSERT INTO applied OVERRIDING SYSTEM VALUE VALUES (0) RETURNING id")

    def handler(step):
        if not isinstance(outcome(step.inbox, insert), Exception):
            return step.push(out, "charged")
        database.execute(REPAIR)
        if method == "inbox":
            outcome(step.inbox, fallback, name="declined")
        else:
            outcome(step.transaction, lambda sql: sql.once(fallback, name="declined"))
        step.push(out, "declined")

    database.execute(trigger("applied", DISCONNECT, fault == "commit disconnect"))
    app.worker(queue, handler)
    is_declined = fault == "disconnect" and app.sdk not in GO
    assert outputs() == ["declined" if is_declined else "charged"]
    assert applied(database) == [0 if is_declined else 2]


def test_a_transaction_with_two_keys_can_be_rerun_after_an_error_of_the_second(
    app, database, queue, out, outputs
):
    def book(sql, setup):
        sql.once(insert, name="first")
        sql.query(setup)
        sql.once(insert, name="second")
        sql.once(insert, name="third")

    def handler(step):
        outcome(step.transaction, lambda sql: book(sql, "SET TRANSACTION READ ONLY"))
        step.transaction(lambda sql: book(sql, "SELECT 1"))
        step.push(out, "booked")

    app.worker(queue, handler)
    assert outputs() == ["booked"]
    assert applied(database) == [2, 3, 4]


def test_an_error_of_the_inbox_does_not_hide_an_earlier_failed_commit(
    app, broker, database, queue, out
):
    def handler(step):
        outcome(step.transaction, lambda sql: sql.once(insert))
        outcome(step.transaction, lambda sql: (outcome(sql.query, "TABLE typo"), sql.once(insert)))
        step.push(out, "completed")

    database.execute(trigger("applied", DISCONNECT, True))
    app.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue) or broker.payloads(out))
    assert broker.payloads(out) == []


def test_a_step_waits_for_a_transaction_that_starts_while_it_waits(
    app, database, gate, queue, out, outputs
):
    def handler(step):
        if gate.arrivals:
            return step.push(out, "retried")
        step.push(out, "first")
        function, hook = app.register(insert), app.register(lambda _: gate.hold())
        step.send("start_inbox", callback=function, options={})
        step.send("start_inbox", callback=function, options={"name": "second"}, hook=hook)
        eventually(lambda: gate.arrivals and committing())
        returned.append(True)

    def committing():
        return sessions(database, "usename = 'app' AND state = 'active' AND query ILIKE 'commit'")

    returned = []
    wait = "WHILE NEW.id NOT IN (TABLE released) LOOP PERFORM pg_sleep(0.01); END LOOP"
    database.execute("CREATE TABLE released (id integer);" + trigger("applied", wait, True))
    app.worker(queue, handler)
    eventually(lambda: returned and len(app.open_calls) == 1)
    (first,) = committing()
    gate.open()
    (second,) = eventually(lambda: set(committing()) - {first})
    database.execute("INSERT INTO released VALUES (1)")
    eventually(lambda: applied(database))
    database.execute("SELECT pg_terminate_backend(%s, 60000)", *second)
    assert outputs() == ["retried"]


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_step_waits_for_a_transaction_that_its_handler_left_running(
    app, database, gate, queue, out, outputs, is_interrupted
):
    def handler(step):
        if gate.arrivals:
            return step.push(out, step.inbox(insert))
        step.push(out, "first")
        function = app.register(lambda sql: gate.hold(sql.query("SELECT 1")) or insert(sql))
        step.send("start_inbox", callback=function, options={})
        gate.wait_for_arrivals()
        returned.append(True)

    returned = []
    app.worker(queue, handler)
    eventually(lambda: returned)
    (session,) = sessions(database, "usename = 'app' AND state = 'idle in transaction'")
    if is_interrupted:
        database.execute("SELECT pg_terminate_backend(%s, 60000)", *session)
    gate.open()
    assert outputs() == [1 if is_interrupted and app.sdk in GO else "first"]
    assert applied(database) == ([] if is_interrupted and app.sdk not in GO else [1])


@pytest.mark.parametrize("first", ["inbox error", "rollback"])
@pytest.mark.parametrize("is_declined", [False, True])
def test_the_last_run_of_an_applications_transaction_decides(
    app, database, queue, out, outputs, first, is_declined
):
    def fail(sql):
        if first == "inbox error":
            outcome(sql.query, "SELECT 1 / 0")
        sql.once(insert)
        raise Throw("conflict")

    def rerun(sql):
        sql.once(lambda inner: inner.send("give_up") if is_declined else insert(inner))

    def handler(step):
        outcome(step.transaction, fail)
        step.push(out, outcome(step.transaction, rerun) is not None)

    app.worker(queue, handler)
    assert outputs() == [is_declined]
    assert len(applied(database)) == (0 if is_declined else 1)


def test_a_missing_table_of_the_application_is_no_setup_error(handle):
    assert handle(lambda step: step.inbox(lambda sql: sql.query("TABLE typo"))).code == "42p01"


def test_a_serialization_failure_reruns_the_function(handle, database):
    database.execute("CREATE TABLE counter AS SELECT 0 AS n; GRANT ALL ON counter TO app")

    def increment(sql):
        if insert(sql) == 1:
            database.execute("UPDATE counter SET n = 10")
        return sql.query("UPDATE counter SET n = n + 1 RETURNING n")

    assert handle(lambda step: step.inbox(increment, isolation="serializable")) == 11
    assert applied(database) == [2]


def test_a_deadlock_reaches_the_handler_after_five_reruns(handle, database):
    runs = []

    def deadlock(sql):
        runs.append(insert(sql))
        sql.query(raise_state("40P01"))

    assert handle(lambda step: step.inbox(deadlock)).code == "40p01"
    assert (len(runs), applied(database)) == (6, [])


def test_a_misused_transaction_commits_nothing(handle, database, out):
    def misuse(step):
        cases = [
            ("inbox_rolled_back", lambda sql: outcome(sql.query, "SELECT 1 / 0").code),
            ("inbox_result_too_large", lambda sql: "é" * 32_768),
            ("staged_in_inbox", lambda sql: sql.push(out, 1)),
            ("staged_in_inbox", lambda sql: sql.send("mutate")),
            ("staged_in_inbox", lambda sql: sql.inbox(insert, name="nested")),
        ]
        for number, (code, action) in enumerate(cases):
            error = outcome(step.inbox, lambda sql: insert(sql) and action(sql), name=str(number))
            assert error.code == code
        assert "isolation must be" in str(outcome(step.inbox, insert, isolation="snapshot"))
        assert "at most 200 bytes" in str(outcome(step.inbox, insert, name="n" * 201))

    assert handle(misuse) is None
    assert applied(database) == keys(database) == []


def test_a_function_that_rolls_back_by_itself_commits_nothing(handle, database):
    error = handle(lambda step: step.inbox(lambda sql: insert(sql) and sql.query("ROLLBACK")))
    assert error.code == "inbox_ended_early"
    assert applied(database) == keys(database) == []


def test_a_function_that_commits_by_itself_never_succeeds(app, broker, database, queue):
    broker.configure(queue, retryLimit=1)
    app.worker(queue, lambda step: step.inbox(lambda sql: insert(sql) and sql.query("COMMIT")))
    assert "ended the transaction itself" in str(eventually(lambda: broker.dead_letters(queue)))
    assert applied(database) == [1]


def test_each_transaction_of_a_handler_needs_its_own_name(handle, database):
    def handler(step):
        assert step.inbox(lambda sql: None) is None
        assert outcome(step.inbox, insert).code == "inbox_name_reused"
        assert step.inbox(insert, name="second") == 1
        return step.send("key")

    key = handle(handler)
    assert keys(database) == [f"{key}/", f"{key}/second"]


@pytest.mark.parametrize("configured, used", [("off", "on"), ("remote_apply", "remote_apply")])
def test_a_transaction_commits_synchronously(
    open_app, database, queue, out, outputs, configured, used
):
    def settings(sql):
        return [sql.query(f"SHOW {name}") for name in names]

    names = "synchronous_commit", "idle_in_transaction_session_timeout"
    database.execute(f"ALTER DATABASE {database.name} SET synchronous_commit = {configured}")
    open_app().worker(queue, lambda step: step.push(out, step.inbox(settings)))
    assert outputs() == [[used, "30s"]]


def test_a_retry_a_replay_and_a_seek_get_the_stored_result(app, broker, database, queue, out):
    results, expected = [], {"id": 1, "text": "é\0'%s", "large": 9007199254740993}

    def handler(step):
        results.append(step.inbox(lambda sql: {**expected, "id": insert(sql)}))
        if len(results) <= 2:
            raise Throw("after the SQL")
        step.push(out, results[-1])

    broker.configure(queue, retryLimit=1)
    app.worker(queue, handler)
    eventually(lambda: broker.dead_letters(queue))
    broker.api("dlq/replay", {"queue": queue, "deliverTo": "all"})
    assert eventually(lambda: broker.payloads(out)) == [expected]
    broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 0})
    eventually(lambda: broker.payloads(out) == [expected] * 3)
    assert (results, applied(database)) == ([expected] * 5, [1])

    app.worker(queue, lambda step: step.push(out, step.inbox(insert)), group="rebuild")
    # The replayed copy must end too, or else it would write to the next test's table.
    eventually(lambda: broker.payloads(out)[3:] == [2, 2])
    assert applied(database) == [1, 2]


def test_the_dead_letter_hook_does_not_share_the_handlers_key(app, broker, database, queue):
    def fail(step):
        step.inbox(insert)
        raise Throw("after the SQL")

    app.worker(queue, fail, on_dead_letter=lambda step: step.inbox(insert))
    eventually(lambda: broker.dead_letters(queue))
    assert applied(database) == [1, 2]


def test_a_commit_with_an_unknown_outcome_applies_once_and_is_replicated_before_the_ack(
    app, broker, postgres, database, queue, out, outputs
):
    def redelivery_waits():
        assert broker.payloads(out) == []
        broker.advance(200)
        return postgres.waiting_for_standby() - interrupted

    with postgres.synchronous_standby_down():
        app.worker(queue, lambda step: step.push(out, step.inbox(insert)))
        interrupted = eventually(postgres.waiting_for_standby)
        database.execute("SELECT pg_terminate_backend(%s)", *interrupted)
        eventually(redelivery_waits)
    assert outputs() == applied(database) == [1]


@pytest.mark.parametrize("first", ["SELECT 1", "SELECT 1 / 0"], ids=["committed", "failed"])
def test_a_statement_that_outlives_its_function_changes_nothing(handle, database, first):
    def handler(step):
        outcome(step.inbox, lambda sql: sql.query(first))
        # As from the remaining branch of a Promise.all or an asyncio.gather.
        outcome(step.send, "straggle", text="INSERT INTO applied DEFAULT VALUES")
        return [step.inbox(insert, name=name) for name in "abcd"]

    assert handle(handler) == applied(database)


def test_connections_that_were_closed_in_the_pool_delay_no_message(app, handle, database):
    app.transaction(lambda sql: app.send("check"))  # The pool grows to two connections.
    for session in sessions(database, "usename = 'app'"):
        database.execute("SELECT pg_terminate_backend(%s)", *session)
    eventually(lambda: not sessions(database, "usename = 'app' AND query = 'COMMIT'"))
    assert handle(lambda step: step.inbox(insert)) == 1


def test_a_full_disk_spends_no_retry(handle):
    error = handle(lambda step: step.inbox(lambda sql: sql.query(raise_state("53100"))))
    assert error.code == "retry_after"


@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pgbouncer"])
def test_an_outage_leaves_no_dead_letter(
    open_app, broker, postgres, pgbouncer, database, gate, queue, out, outputs, pooled
):
    delays_ms = []

    def handler(step):
        result = outcome(step.inbox, lambda sql: gate.hold() or insert(sql))
        if isinstance(result, Exception):
            delays_ms.append(int(re.search(r"after (\d+)ms: PostgreSQL is unav", str(result))[1]))
            raise result
        step.push(out, result)

    address = database.as_app().through(pgbouncer if pooled else postgres)
    open_app(address, connectTimeout="2s" if FULL_SIZE else "400ms").worker(queue, handler)
    eventually(lambda: gate.arrivals or not broker.advance(200))
    postgres.crash()
    gate.open()
    end = time.monotonic() + (120 if FULL_SIZE else 0)
    while len(delays_ms) < 2 or time.monotonic() < end:
        assert broker.dead_letters(queue) == []
        broker.advance(200)
        time.sleep(0.02)
    postgres.start()
    assert outputs() == applied(database) and len(applied(database)) == 1
    assert min(delays_ms) == 1000 and (24_000 if FULL_SIZE else 1000) <= max(delays_ms) <= 30_000


def test_an_aborted_step_closes_its_connection(open_app, broker, database, gate, queue):
    def handler(step):
        if not gate.arrivals:
            step.inbox(lambda sql: insert(sql) and gate.hold(sql.query("SELECT pg_backend_pid()")))

    # An SDK gives the lease up too early if the machine stalls for two thirds of it.
    open_app(idleTimeout="1h").worker(queue, handler, lease="6s")
    gate.wait_for_arrivals()
    broker.advance(60_000)
    eventually(lambda: not sessions(database, f"pid = {gate.arrivals[0]}"))
    assert applied(database) == keys(database) == []


@pytest.mark.parametrize("ending, result", [("COMMIT", "theirs"), ("ROLLBACK", 1)])
def test_a_transaction_waits_for_the_holder_of_its_key(
    app, database, queue, out, outputs, ending, result
):
    def handler(step):
        holder.execute(
            "INSERT INTO queen.inbox VALUES (%s, %s)", [step.send("key") + "/", '"theirs"']
        )
        step.push(out, step.inbox(insert, isolation="repeatable read"))

    with database.connect() as holder:
        app.worker(queue, handler)
        eventually(lambda: sessions(database, "wait_event = 'transactionid'"))
        holder.execute(ending)
    assert outputs() == [result]


def test_a_frozen_worker_holds_its_key_only_for_the_idle_timeout(
    open_app, database, queue, out, outputs
):
    def freeze_once(sql):
        if (number := insert(sql)) == 1:
            backend = sql.query("SELECT pg_backend_pid()")
            app.process.send_signal(signal.SIGSTOP)
            eventually(lambda: not sessions(database, f"pid = {backend}"))
            app.process.send_signal(signal.SIGCONT)
        return number

    app = open_app(idleTimeout="400ms")
    app.worker(queue, lambda step: step.push(out, step.inbox(freeze_once)))
    assert outputs() == applied(database) != [1]


def test_rows_older_than_keep_are_deleted_in_batches(handle, database):
    def count_after_each(step):
        return [step.inbox(insert, name=name) and len(keys(database)) for name in "ab"]

    database.execute(
        """INSERT INTO queen.inbox SELECT n, '0', now() - interval '169h'
            FROM generate_series(1, 1500) n;
        INSERT INTO queen.inbox VALUES ('young', '0', now() - interval '167h')"""
    )
    assert handle(count_after_each) == [502, 3]


def test_the_longest_keep_that_is_in_use_applies(handle, database):
    def handler(step):
        return step.inbox(insert) and [key for key in keys(database) if key.endswith("days")]

    day_ms = 86_400_000
    database.execute(
        f"""INSERT INTO queen.inbox VALUES
        ('keep#{30 * day_ms}#used', 'null', now() + interval '3h'),
        ('keep#{90 * day_ms}#unused', 'null', now() + interval '1h'),
        ('29 days', '0', now() - interval '29 days'),
        ('31 days', '0', now() - interval '31 days')"""
    )
    assert handle(handler) == ["29 days"]
    own = f"SELECT created_at > now() + '7 days' FROM queen.inbox WHERE key ~ '^keep#{7 * day_ms}#'"
    assert database.execute(own) == [(True,)]


@pytest.mark.parametrize("sdk", SDKS)
def test_the_first_expiry_of_a_business_key_causes_a_warning(
    sdk, broker, database, cleanup, capfd, queue, out
):
    def handler(step):
        ordinary = [f"{group}:{'f' * 19}#=" for group in ("g", "override#g", "env=prod", "a=b/c")]
        for name, prefix in enumerate([*ordinary, "env%3Dprod=a", "g=b"]):
            database.execute(expired, prefix)  # After a full batch, the next call prunes too.
            step.inbox(insert, name=str(name))
            warnings.append(capfd.readouterr().err.count("deleted business keys"))
        step.push(out, 1)

    expired = """INSERT INTO queen.inbox SELECT %s || n || '/', '0', now() - interval '169h'
        FROM generate_series(1, 1000) n"""
    app, warnings = Application(sdk), []
    cleanup.callback(app.kill)
    app.open(broker, database.as_app()).worker(queue, handler)
    eventually(lambda: broker.payloads(out))
    assert warnings == [0, 0, 0, 0, 1, 0]


def test_a_message_waits_until_a_setup_error_is_fixed(app, broker, database, queue, out, outputs):
    database.execute("REVOKE UPDATE ON queen.inbox FROM app")
    app.worker(queue, lambda step: step.push(out, step.inbox(insert)))
    eventually(lambda: "grant this role" in str(broker.request("GET", "/api/v1/consumer-groups/g")))
    database.execute("GRANT UPDATE ON queen.inbox TO app")
    assert outputs() == applied(database)


def test_a_retry_within_the_handler_spends_no_retry_on_a_setup_error(
    app, broker, database, queue, out, outputs
):
    def handler(step):
        if not errors:
            errors.extend(outcome(step.inbox, insert) for _ in range(2))
            database.execute(REPAIR)
            raise errors[-1]
        step.push(out, step.inbox(insert))

    errors = []
    broker.configure(queue, retryLimit=0)
    database.execute("REVOKE UPDATE ON queen.inbox FROM app")
    app.worker(queue, handler)
    assert outputs() == applied(database) == [1]
    assert errors[1].code == "inbox_name_reused"


def test_a_function_that_leaves_another_role_is_told_to_restore_it(handle, database):
    def handler(step):
        error = outcome(step.inbox, lambda sql: sql.query("SET LOCAL ROLE pg_monitor"))
        return str(error)

    database.execute("GRANT pg_monitor TO app")
    try:
        assert "restore it before the function returns" in handle(handler)
    finally:
        database.execute("REVOKE pg_monitor FROM app")


def test_a_wrong_connection_string_is_reported_without_its_password(open_app, database):
    wrong = dataclasses.replace(database, name="misspelled")
    error = outcome(open_app(wrong, connectTimeout="100ms").send, "check")
    assert error.code == "database_unavailable" and "connection string" in str(error)
    assert re.search(r":(\w+)@", wrong.url)[1] not in str(error)


def test_a_business_key_applies_once_per_group(app, broker, database, queue, out):
    def handler(step):
        assert "255 bytes" in str(outcome(step.inbox, insert, key="k" * 256))
        step.push(out, [step.inbox(insert, key=key) for key in ("é/(1)", 7)])

    broker.push(queue, [2])
    app.worker(queue, handler)
    eventually(lambda: broker.payloads(out) == [[1, 2]] * 2)
    prefixes, bare = ("", "tenant##", "tenant#default#"), ("g=%C3%A9%2F(1)/", "g=7/")
    assert set(keys(database)) == {prefix + key for prefix in prefixes for key in bare}
    app.worker(queue, handler, group="other")
    eventually(lambda: broker.payloads(out)[2:] == [[3, 4]] * 2)


@pytest.mark.parametrize("sdk", SDKS)
def test_a_business_key_applies_once_per_tenant_unless_an_older_sdk_stored_it(
    sdk, processes, database, cleanup, capfd
):
    def run_as(tenant):
        token_file = broker.directory / f"token-{len(results)}"
        token_file.write_text(token("admin", tenant=tenant))
        broker.connection.headers["Authorization"] = f"Bearer {token_file.read_text()}"
        broker.client_options["tokenFile"] = str(token_file)
        broker.push("payments", ["new", "new", "old"])
        expected = len(results) + 3
        app.open(broker, database.as_app()).worker("payments", handler)
        eventually(lambda: len(results) == expected)
        app.send("close")

    def handler(step):
        results.append(step.inbox(insert, key=step.data))

    broker, results = ManualBroker(processes, secure=True, JWT_TENANT_CLAIM="tenant"), []
    database.execute("INSERT INTO queen.inbox VALUES ('g=old/', '0')")
    cleanup.callback((app := Application(sdk)).kill)
    for tenant in str(uuid4()), DEFAULT_TENANT, str(uuid4()):
        run_as(tenant)
    assert results == [1, 1, 0, 2, 2, 0, 3, 3, 0]
    assert capfd.readouterr().err.count("without a record of its tenant") == 3


def test_a_stored_key_is_renewed_by_each_attempt(handle, database):
    def handler(step):
        old = "INSERT INTO queen.inbox VALUES (%s, '7', now() - interval '167h')"
        database.execute(old, step.send("key") + "/")
        return step.inbox(insert)

    assert handle(handler) == 7
    assert database.value("SELECT now() - min(created_at) < '1h' FROM queen.inbox")


def test_the_inbox_takes_no_predicate_lock_on_its_table(handle, database):
    with database.connect() as overlapping:  # Predicate locks stay while it is open.
        overlapping.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT 1")
        assert handle(lambda step: step.inbox(insert, isolation="serializable")) == 1
        locked = "SELECT relation::regclass::text FROM pg_locks WHERE mode = 'SIReadLock'"
        assert database.execute(locked) == [("queen.meta",)]


def test_an_applications_transaction_can_be_rerun_but_not_repeated(
    app, broker, database, queue, out, outputs
):
    def roll_back(sql):
        sql.once(insert)
        raise Throw("conflict")

    def handler(step):
        assert "conflict" in str(outcome(step.transaction, roll_back))
        step.transaction(lambda sql: sql.push(out, sql.once(insert)))
        for code, misuse in [
            ("inbox_name_reused", lambda sql: sql.once(insert)),
            ("inbox_name_reused", lambda sql: sql.once(insert)),  # as from a retry loop
            ("staged_in_inbox", lambda sql: sql.once(lambda inner: inner.push(out, 0), name="b")),
        ]:
            if code == "staged_in_inbox" and app.sdk in ("pgx", "pq"):
                continue  # In Go, an ignored error of the step fails the step.
            assert outcome(step.transaction, misuse).code == code

    database.execute("INSERT INTO queen.inbox VALUES ('old', '0', now() - interval '169h')")
    app.worker(queue, handler)
    assert outputs() == [2]
    broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 0})
    eventually(lambda: broker.payloads(out) == [2, 2])
    assert applied(database) == [2] and len(keys(database)) == 1


def test_a_rollback_does_not_lose_the_record_of_keep(handle, database):
    def roll_back(sql):
        sql.once(insert, name="a")
        raise Throw("conflict")

    def handler(step):
        outcome(step.transaction, roll_back)
        step.transaction(lambda sql: sql.once(insert, name="b", same_inbox=True))
        return True

    assert handle(handler) is True
    assert database.execute("SELECT count(*) FROM queen.inbox WHERE key ~ '^keep#'") == [(1,)]


@pytest.mark.parametrize("ending", ["SELECT 1 / 0", "ROLLBACK", "ROLLBACK TO before"])
def test_a_step_fails_if_the_applications_transaction_rolled_back_silently(
    app, broker, database, queue, out, ending
):
    def work(sql):
        sql.query("SAVEPOINT before")
        # Without its option `pool`, TypeScript only warns about a savepoint.
        sql.once(insert, **{"pool": True} if app.sdk == "typescript" and "TO" in ending else {})
        outcome(sql.query, ending)

    def handler(step):
        outcome(step.transaction, work)
        step.push(out, "receipt")

    app.worker(queue, handler)
    (letter,) = eventually(lambda: broker.dead_letters(queue))
    assert "commit it first" in letter["errorMessage"]
    assert applied(database) == broker.payloads(out) == []
