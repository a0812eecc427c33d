"""The schema of 0.9.0 is upgraded while that release's relay and SDKs use it."""

import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from application import TYPESCRIPT_SDK, Application
from harness.waiting import eventually
from queen_testing import SOURCE
from queen_testing.postgres import GRANTS, SCHEMA, SCHEMA_0_9

RELEASE = "9f6035b"


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """A folder with the release's queenctl and SDKs."""
    folder = tmp_path_factory.mktemp("released")
    program = SOURCE.parent / f"shared/released/{RELEASE}/queenctl.zst"
    export = ["git", "-C", SOURCE, "archive", RELEASE, "net/sdk", "docs/openapi.json"]
    archive = subprocess.run(export, capture_output=True)
    if archive.returncode or not program.exists():
        pytest.skip("needs the released queenctl and the repository's history")
    subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
    subprocess.run(["zstd", "-qd", program, "-o", folder / "queenctl"], check=True)
    (folder / "queenctl").chmod(0o755)
    package = folder / "net/sdk/typescript"
    # Releases need lossless-json, which the current SDK keeps as a development dependency for that.
    (package / "node_modules").symlink_to(TYPESCRIPT_SDK / "node_modules")
    # Without the declarations of Node and the libraries, tsc emits the same code in half the time.
    options = "--noCheck --declaration false --lib es5 --isolatedModules --noResolve"
    subprocess.run(f"npm run -s build -- {options}".split(), cwd=package, check=True)
    return folder


@pytest.mark.parametrize("sdk", ["typescript", "blocking"])
def test_rows_and_keys_survive(
    sdk, released, open_application, start_relay, monkeypatch, cleanup, broker, database, queue, out
):
    numbers, stop = [], threading.Event()

    def produce():
        while not stop.wait(0.01):
            old.transaction(lambda sql: sql.publish(queue, len(numbers), partition="p"))
            numbers.append(len(numbers))

    def book(step):
        insert = f"INSERT INTO ledger VALUES ({step.data}) RETURNING n"
        step.push(out, step.inbox(lambda sql: sql.query(insert)))

    def wait_for_progress():
        count = len(numbers)
        eventually(lambda: len(broker.payloads(out)) > count + 1)

    database.execute(
        f"""DROP SCHEMA queen CASCADE; {SCHEMA_0_9} {GRANTS}
        CREATE TABLE ledger (n integer); GRANT ALL ON ledger TO app"""
    )
    broker.configure(queue, dedupWindowSeconds=0)
    broker.fill(full := f"{queue}.full")
    database.execute("SELECT queen.push(%s, '1', 'p')", full)
    with monkeypatch.context() as patch:
        patch.setenv("QUEENCTL", str(released / "queenctl"))
        old_relay = start_relay(broker, database.as_app())
    old = Application(sdk, released)
    cleanup.callback(old.kill)
    old.open(broker, database.as_app()).worker(queue, book)
    with ThreadPoolExecutor(1) as pool:
        producer = pool.submit(produce)
        try:
            wait_for_progress()
            database.execute(SCHEMA)
            database.execute(SCHEMA_0_9)  # An instance of the earlier deployment starts.
            wait_for_progress()
        finally:
            stop.set()
        producer.result()
    eventually(lambda: broker.payloads(out) == numbers)
    old.kill()

    new = open_application(sdk)
    new.transaction(lambda sql: sql.publish(full, 2, partition="p", delay="1h", transactionId="t"))
    broker.configure(full, maxStoredBytes=0)
    old_relay.drain(database)
    old_relay.stop()
    assert "PostgreSQL" not in old_relay.log() and broker.payloads(full) == [1]
    retry = [released / "queenctl", "outbox", "rejected", "retry", "--all", "--database-file"]
    subprocess.run([*retry, old_relay.database_file], check=True)
    start_relay(broker, database.as_app()).drain(database)
    assert broker.api(f"timers/{full}/p/t")["found"]

    broker.api(f"consumer-groups/g/queues/{queue}/partitions/p/seek", {"offset": 0})
    new.worker(queue, book)
    eventually(lambda: broker.payloads(out) == numbers * 2)
    assert database.value("SELECT array_agg(n ORDER BY n) FROM ledger") == numbers
