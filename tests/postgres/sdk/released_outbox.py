"""Records tests/compatibility/RELEASE/outbox.sql: the rows that a release leaves in the outbox.

In a checkout of the release, with its QUEEND and QUEENCTL and the TypeScript SDK built:

RELEASE=<commit> python3 -m pytest released_outbox.py
"""

import os

from queen_testing import Broker
from queen_testing.outbox import Relay
from released_inbox import RELEASES


def test_record(processes, postgres, database, open_application):
    database.execute("SELECT queen.push('rejected', '\"repaired\"', repeat('p', 5000))")
    relay = Relay(processes, database.url, "frozen", "--server", Broker(processes).url)
    relay.drain(database)
    relay.stop()
    for sdk in "typescript", "blocking":

        def publish(sql):
            sql.publish("plain", [sdk, "é"], partition="p", headers={"a": "b"}, transactionId=sdk)
            sql.publish("jobs", sdk, definition={"unordered": True})
            sql.publish("delayed", sdk, delay="1ms")  # Overdue on any later day.

        open_application(sdk).transaction(publish)
    dump = postgres.installation.folder / "dump.sql"
    options = ["--data-only", "--column-inserts", "--schema=queen", f"--file={dump}"]
    postgres.installation.run("pg_dump", *options, database.url)
    lines = dump.read_text().splitlines(keepends=True)
    kept = [line for line in lines if line.startswith(("INSERT", "SELECT pg_catalog.setval"))]
    (RELEASES / os.environ["RELEASE"] / "outbox.sql").write_text("".join(kept))
