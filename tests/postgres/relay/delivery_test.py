"""Every committed row becomes one message, in order, through crashes and failovers."""

import signal
import threading

import pytest
from outbox_fixture import FaultProxy, Outbox
from queen_testing import DEADLINE_S, FULL_SIZE, Cluster, eventually, token
from queen_testing.postgres import PASSWORD, Postgres
from queen_testing.threads import in_parallel


def test_a_row_keeps_its_fields_behind_pgbouncer(outbox, database, pgbouncer):
    partition = "é\"'\\,{}"
    sql = """SELECT queen.push(%s, '[9007199254740993, "\\u0000"]', %s, '{"type":"paid"}', %s)"""
    uid = database.value(sql, outbox.name, partition, None)
    database.execute(sql, outbox.name, partition, "order-7")
    outbox.start(url=database.as_app().through(pgbouncer).url).drain(database)
    records = outbox.broker.records(outbox.name, partition)
    assert [(each["transactionId"], each["payload"], each["headers"]) for each in records] == [
        (expected, [9007199254740993, "\0"], {"type": "paid"}) for expected in (str(uid), "order-7")
    ]


def test_an_open_transaction_delays_only_its_own_row(outbox, database):
    outbox.start()
    with database.connect() as slow, database.connect() as aborted:
        slow.execute("SELECT queen.push(%s, '1')", [outbox.name])
        aborted.execute("SELECT queen.push(%s, '2')", [outbox.name])
        outbox.push([3, 4])
        assert outbox.drained() == [3, 4]
        aborted.rollback()
    assert outbox.drained() == [3, 4, 1]


@pytest.mark.parametrize("serialize", [False, True])
def test_concurrent_writers_produce_no_inversion(outbox, database, serialize):
    rounds = 2500 if FULL_SIZE else 30
    database.execute("CREATE TABLE entity AS SELECT 0 AS version")
    update = "UPDATE entity SET version = version + 1 RETURNING version"
    uids = {}

    def write(_):
        with database.connect() as connection:
            for _ in range(rounds):
                if not serialize:
                    [(version,)] = connection.execute(update)
                push = "SELECT queen.push(%s, '0', serialize => %s)::text"
                [(uid,)] = connection.execute(push, [outbox.name, serialize])
                if serialize:  # Here the update only records the order of the commits.
                    [(version,)] = connection.execute(update)
                connection.commit()
                uids[version] = uid

    relay = outbox.start()
    in_parallel(8, write)
    relay.drain(database)
    published = [each["transactionId"] for each in outbox.broker.records(outbox.name, "Default")]
    assert published == [uids[version + 1] for version in range(8 * rounds)]


def test_a_promoted_stale_standby_loses_no_new_row_and_repeats_none(outbox, postgres, database):
    count = 1000 if FULL_SIZE else 100
    replicated, lost, new = (range(n * count, (n + 1) * count) for n in range(3))
    outbox.broker.configure(outbox.name, dedupWindowSeconds=3600)
    outbox.push(replicated)
    standby = Postgres(postgres.installation, primary=postgres)

    # The standby has rows, but is not read even if the connection string allows it.
    for options in ("", "?target_session_attrs=any"):
        relay = outbox.start(url=database.through(standby).url + options)
        relay.wait_for_log("standby or read-only; connect to the primary")
        relay.stop()
    assert outbox.published() == []
    standby.stop()

    hosts = f"127.0.0.1:{standby.port},127.0.0.1:{postgres.port}"
    relay = outbox.start("--batch=1000", url=f"postgresql://app:{PASSWORD}@{hosts}/{database.name}")
    relay.drain(database)
    outbox.push(lost)
    relay.drain(database)
    relay.send_signal(signal.SIGSTOP)
    postgres.crash()
    standby.start()
    standby.promote()
    outbox.database = database.through(standby)
    outbox.push(new)

    ids = outbox.database.value("SELECT array_agg(id) FROM queen.outbox")
    assert len(ids) == 2 * count
    assert len(set(ids) & set(outbox.broker.value("queen-outbox", outbox.name)["ids"])) > count / 2
    relay.send_signal(signal.SIGCONT)
    assert outbox.drained() == [*replicated, *lost, *new]
    standby.stop()


def test_a_database_crash_between_the_two_commits_repeats_nothing(outbox, postgres, database):
    # Without synchronous deletes, the crash would bring back the batches before the checkpoint.
    database.execute(f"ALTER ROLE app IN DATABASE {database.name} SET synchronous_commit = off")

    def crash_at_third_batch(pushes, forward):
        if pushes and pushes[0]["payload"] == 4:
            postgres.crash()
        return forward()

    outbox.push(range(10))
    relay = outbox.start("--batch=2", server=FaultProxy(outbox, crash_at_third_batch))
    relay.wait_for_log("cannot connect to PostgreSQL")
    status = outbox.queenctl("outbox", "status", outbox.name)
    assert status.returncode == 1 and "the relay cannot use the database" in status.stderr
    postgres.start()
    assert outbox.drained() == [*range(10)]


def test_a_row_is_published_only_once_its_commit_is_durable(outbox, postgres, database):
    with postgres.synchronous_standby_down():
        with database.connect() as connection:
            connection.execute("SET LOCAL synchronous_commit = off")
            connection.execute("SELECT queen.push(%s, '1')", [outbox.name])
        outbox.start()
        eventually(postgres.waiting_for_standby)
        assert outbox.published() == []
    assert outbox.drained() == [1]


def test_the_checkpoint_stays_until_its_delete_is_replicated(outbox, postgres, database):
    outbox.push([1, 2])
    sent, standby_is_down = threading.Event(), threading.Event()

    def stall(pushes, forward):
        if pushes:
            sent.set()
            standby_is_down.wait(DEADLINE_S)
        return forward()

    outbox.start("--batch=1", server=FaultProxy(outbox, stall))
    assert sent.wait(DEADLINE_S)
    with postgres.synchronous_standby_down():
        standby_is_down.set()
        interrupted = eventually(postgres.waiting_for_standby)
        database.execute("SELECT pg_terminate_backend(%s)", *interrupted)
        eventually(lambda: postgres.waiting_for_standby() - interrupted)
        assert (outbox.published(), outbox.count()) == ([1], 1)
    assert (outbox.drained(), outbox.count("outbox_rejected")) == ([1, 2], 0)


@pytest.mark.parametrize("has_committed", [False, True])
def test_a_stalled_relay_is_replaced_and_fenced(outbox, has_committed):
    stalled, resume = threading.Event(), threading.Event()

    def stall(pushes, forward):
        response = forward() if has_committed else None
        if pushes:
            stalled.set()
            resume.wait(DEADLINE_S)
        return response or forward()

    outbox.push([1, 2])
    stale = outbox.start("--lock-ttl=1s", server=FaultProxy(outbox, stall))
    assert stalled.wait(DEADLINE_S)
    outbox.push([3])
    successor = outbox.start("--lock-ttl=1h")
    assert outbox.drained() == [1, 2, 3]
    resume.set()
    stale.wait_for_log("another relay holds the lock")
    successor.stop()
    outbox.push([4])
    stale.drain(outbox.database)
    assert outbox.published() == [1, 2, 3, 4]


def test_sigterm_finishes_the_batch_and_releases_the_lock(outbox):
    def terminate(pushes, forward):
        if pushes:
            relay.terminate()
        return forward()

    relay = outbox.start("--batch=2", server=FaultProxy(outbox, terminate))
    outbox.push([1, 2, 3])
    assert relay.exit_code() == 0
    assert (outbox.published(), outbox.count()) == ([1, 2], 1)
    assert not outbox.broker.kv("get", "queen-locks", f"outbox/{outbox.name}#0")["found"]


def test_a_delete_without_effect_repeats_nothing(outbox, database):
    database.execute("ALTER TABLE queen.outbox ENABLE ROW LEVEL SECURITY")
    database.execute("CREATE POLICY only_reads ON queen.outbox FOR SELECT USING (true)")
    outbox.push([1])
    outbox.start().wait_for_log("deleted rows are back")
    database.execute("ALTER TABLE queen.outbox DISABLE ROW LEVEL SECURITY")
    assert outbox.drained() == [1]


def test_the_relay_continues_on_another_node_of_a_secure_cluster(database, processes):
    cluster = Cluster(processes, secure=True)
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]
    outbox = Outbox(processes, followers[0], database)
    cluster.url = ",".join(node.url for node in [leader, *followers])
    outbox.push(range(200))
    outbox.start("--batch=5", "--token", token("read-write"), server=cluster)
    eventually(lambda: outbox.count() < 200)
    leader.kill()
    outbox.push([200])
    eventually(lambda: 200 in outbox.drained())
    assert outbox.published() == [*range(201)]


def test_the_relay_notices_a_frozen_node_before_its_timeout(processes, database):
    cluster = Cluster(processes)  # With TLS, the handshake would fail before any request is sent.
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]
    outbox = Outbox(processes, followers[0], database)
    cluster.url = ",".join(node.url for node in [leader, *followers])
    # A relay that has not read the format level yet would time out on that request instead.
    outbox.push([1])
    relay = outbox.start(server=cluster)
    assert outbox.drained() == [1]
    leader.process.send_signal(signal.SIGSTOP)
    try:
        outbox.push([2])
        relay.wait_for_log("the node has stopped responding")
        eventually(lambda: outbox.drained() == [1, 2])
    finally:
        leader.process.send_signal(signal.SIGCONT)


def test_the_relay_takes_no_predicate_lock_behind_pgbouncer(outbox, database, pgbouncer):
    outbox.push([1])
    setting = "default_transaction_isolation = serializable"
    database.execute(f"ALTER ROLE app IN DATABASE {database.name} SET {setting}")
    with database.as_app().connect() as application:
        application.execute("SELECT 1")  # Predicate locks stay while this transaction is open.
        outbox.start(url=database.as_app().through(pgbouncer).url)
        assert outbox.drained() == [1]
        assert database.execute("SELECT 1 FROM pg_locks WHERE mode = 'SIReadLock'") == []


def test_a_named_row_that_reappears_has_the_same_message_id(outbox, database):
    """An inbox then skips it, but applies a later row with that name."""
    outbox.push(["first"], transaction_id="t")
    delayed = "SELECT queen.enqueue(%s, '\"delayed\"', transaction_id => 'd', delay => '0s')"
    database.execute(delayed, outbox.name)
    columns = "uid, queue, payload, headers, transaction_id, created_at"
    database.execute(f"CREATE TABLE standby AS SELECT {columns} FROM queen.outbox")
    outbox.start()
    eventually(lambda: len(outbox.published()) == 2)
    database.execute(f"INSERT INTO queen.outbox ({columns}) TABLE standby")
    outbox.push(["first"], transaction_id="t")
    eventually(lambda: len(outbox.published()) == 5)
    messages = [outbox.broker.pop(outbox.name, batch=1, autoAck="true")[0] for _ in range(5)]
    assert sorted({each["id"]: each["transactionId"] for each in messages}.values()) == list("dtt")
