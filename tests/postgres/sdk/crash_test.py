"""Messages, target rows and staged outputs stay exact while every component fails.

The writers of all SDKs share one outbox. Each SDK reads all messages with a group of two workers.
"""

import concurrent.futures
import contextlib
import random
import signal
import threading
from collections import defaultdict

import pytest
from application import SDKS, Application, outcome
from harness.driver import Throw
from harness.waiting import FULL_SIZE, eventually
from queen_testing import Cluster

WRITERS = 8
TRANSACTIONS, ENTITIES, KILLS, OTHER_FAULTS = (20_000, 100, 20, 5) if FULL_SIZE else (100, 10, 1, 1)
TABLES = f"""
    CREATE TABLE entities AS SELECT generate_series(0, {ENTITIES - 1}) AS id, 0 AS version;
    CREATE TABLE committed (number integer PRIMARY KEY, entity integer, version integer);
    CREATE TABLE target (
        id integer GENERATED ALWAYS AS IDENTITY, sdk text, entity integer, number integer);
    GRANT SELECT, INSERT, UPDATE ON entities, committed, target TO app;

    -- Lets the test hold the relay between the broker's commit and the database's.
    CREATE FUNCTION wait_for_test() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN OLD; END $$;
    CREATE TRIGGER hold BEFORE DELETE ON queen.outbox FOR EACH ROW EXECUTE FUNCTION wait_for_test();
"""


def write(application, number):
    """Commits one transaction exactly once. Every twentieth follows one that rolls back."""
    entity = random.Random(number).randrange(ENTITIES)

    def update_and_publish(sql):
        update = f"UPDATE entities SET version = version + 1 WHERE id = {entity} RETURNING version"
        values = f"({number}, {entity}, {sql.query(update)})"
        if sql.query(f"INSERT INTO committed VALUES {values} ON CONFLICT DO NOTHING RETURNING 1"):
            sql.publish("events", number, partition=entity)

    def roll_back(sql):
        update_and_publish(sql)
        raise Throw("on purpose")

    if number % 20 == 0:
        eventually(lambda: "on purpose" in str(outcome(application.transaction, roll_back)))
    eventually(lambda: outcome(application.transaction, update_and_publish) is None)


class Group:
    """The two workers of one SDK. The next handler to reach an armed point gets its signal."""

    def __init__(self, sdk, cluster, address):
        self.sdk, self._cluster, self._address = sdk, cluster, address
        self.victim, self.stored_results = None, 0
        self._armed, self._workers = {}, []
        self.restart()

    def arm(self, point, signal_number):
        self.victim, self._armed[point] = None, signal_number

    def kill(self):
        while self._workers:
            self._workers.pop().kill()

    def restart(self):
        self.kill()
        self._workers = [Application(self.sdk) for _ in range(2)]
        for worker in self._workers:
            worker.open(self._cluster, self._address, idleTimeout="2s", connectTimeout="2s")
            worker.worker("events", self._handle, group=self.sdk, lease="2s")

    def _reach(self, point, worker):
        if signal_number := self._armed.pop(point, None):
            worker.process.send_signal(signal_number)
            self.victim = worker

    def _handle(self, step):
        def apply(sql):
            applied.set()
            values = f"(DEFAULT, '{self.sdk}', {step.partition}, {step.data})"
            row = sql.query(f"INSERT INTO target VALUES {values} RETURNING id")
            self._reach("in the transaction", step.application)
            return row

        applied = threading.Event()
        row = step.inbox(apply)
        self.stored_results += not applied.is_set()
        self._reach("between the commits", step.application)
        step.push(self.sdk, row)


class System:
    """Each fault is a generator. It prepares, yields while the writers start, and then strikes."""

    def __init__(self, cluster, postgres, database, start_relay, groups):
        self.cluster, self.postgres, self.database = cluster, postgres, database
        self.groups, self._start_relay = groups, start_relay
        self._relays = [start_relay(), start_relay()]

    def _held_relay_session(self):
        query = "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
        return eventually(lambda: self.database.execute(query))[0][0]

    @contextlib.contextmanager
    def _holding_relay(self):
        with self.database.connect() as connection:
            connection.execute("SELECT pg_advisory_xact_lock(1)")
            yield

    def wait_until_drained(self, transactions):
        def drained():
            # The outputs commit with the acks.
            counts = [sum(map(len, self.payloads(sdk).values())) for sdk in SDKS]
            return min(counts) >= transactions

        def count(table):
            return connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0]

        with self.database.connect(autocommit=True) as connection:
            # The deadline limits a stall, not the time that a busy machine needs for all rows.
            for rows in reversed(range(transactions * len(SDKS), count("target"), -50)):
                eventually(lambda: count("target") >= rows)
            eventually(lambda: count("queen.outbox") == 0)
        eventually(drained)

    def payloads(self, queue):
        """By entity."""
        found, node = defaultdict(list), self.cluster.leader()
        while True:
            entries = [
                {"queue": queue, "partition": str(entity), "offset": len(found.get(entity, []))}
                for entity in range(ENTITIES)
            ]
            # An overloaded machine can cause an election at any time.
            request = "POST", "/api/v1/fetch", {"entries": entries}
            pages = eventually(lambda: node.request(*request)[1].get("entries"))
            if not any(page.get("records") for page in pages):
                return found
            for entity, page in enumerate(pages):
                for record in page.get("records", []):
                    found[entity].append(record["payload"])

    def kill_relays_and_workers(self):
        for group in self.groups:
            group.arm("between the commits", signal.SIGKILL)
        with self._holding_relay():
            yield
            session = self._held_relay_session()
            for relay in self._relays:
                relay.kill()
                relay.wait()
            self.database.execute("SELECT pg_terminate_backend(%s)", session)
        self._relays = [self._start_relay(), self._start_relay()]
        for group in self.groups:
            eventually(lambda: group.victim)
            group.restart()

    def freeze_relays_and_workers(self):
        for group in self.groups:
            group.arm("in the transaction", signal.SIGSTOP)
        with self._holding_relay():
            transactions = yield
            self._held_relay_session()
            for relay in self._relays:
                relay.send_signal(signal.SIGSTOP)
        substitute = self._start_relay()
        self.wait_until_drained(transactions)
        for process in self._relays + [group.victim.process for group in self.groups]:
            process.send_signal(signal.SIGCONT)
        substitute.terminate()

    def crash_leader_and_database(self):
        leader, query = self.cluster.leader(), "SELECT count(*) FROM target"
        rows = self.database.value(query)
        yield
        eventually(lambda: self.database.value(query) > rows)
        leader.restart()
        self.postgres.crash()
        self.postgres.start()


@pytest.mark.parametrize("route", ["pgbouncer", "direct"] if FULL_SIZE else ["pgbouncer"])
def test_everything_is_exact_and_in_order(
    processes, cleanup, postgres, pgbouncer, database, open_application, start_relay, route
):
    def by_entity(column, rows, order):
        query = f"SELECT entity, array_agg({column} ORDER BY {order}) FROM {rows} GROUP BY entity"
        return dict(database.execute(query))

    database.execute(TABLES)
    address = database.as_app().through(pgbouncer if route == "pgbouncer" else postgres)
    cluster = Cluster(processes)
    writers = [open_application(sdk, address) for sdk in SDKS]
    for queue in "events", *SDKS:
        cluster.leader().configure(queue, dedupWindowSeconds=0, retryLimit=0)
    groups = [Group(sdk, cluster, address) for sdk in SDKS]
    for group in groups:
        cleanup.callback(group.kill)
    system = System(cluster, postgres, database, lambda: start_relay(cluster, address), groups)
    others = [system.freeze_relays_and_workers, system.crash_leader_and_database]
    faults = ([system.kill_relays_and_workers] * (KILLS // OTHER_FAULTS) + others) * OTHER_FAULTS

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as threads:
        for index, fault in enumerate(faults):
            first, end = (TRANSACTIONS * each // len(faults) for each in (index, index + 1))
            next(phases := fault())
            writes = threads.map(lambda n: write(writers[n % len(SDKS)], n), range(first, end))
            with contextlib.suppress(StopIteration):
                phases.send(end)
            list(writes)
            system.wait_until_drained(end)

    expected = by_entity("number", "committed", "version")
    assert sum(map(len, expected.values())) == TRANSACTIONS
    assert system.payloads("events") == expected
    for group in groups:
        rows = f"target WHERE sdk = '{group.sdk}'"
        assert by_entity("number", rows, "id") == expected
        assert system.payloads(group.sdk) == by_entity("id", rows, "id")
        assert group.stored_results >= KILLS
    assert cluster.leader().dead_letters("events") == []
    assert database.execute("TABLE queen.outbox_rejected") == []
