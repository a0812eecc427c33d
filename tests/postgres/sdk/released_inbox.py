"""The application whose inbox rows are frozen in tests/compatibility/RELEASE/inbox.tar.zst.

That file has a broker's data from before any step ran, and the rows that the steps then wrote.
To record it with a release's QUEEND, and its checkout with the TypeScript SDK built:

RELEASE=<commit> RELEASED=<checkout> python3 -m pytest released_inbox.py
"""

import os
import subprocess
from pathlib import Path

from application import Application
from harness.brokers import ManualBroker
from harness.waiting import eventually
from queen_testing import SOURCE

RELEASES = SOURCE / "tests/compatibility"
BOOKINGS = ["first half", "keyed", "plain", "second half"]
# The inbox tells a JSON null from an SQL NULL, so a row with the latter has no `result`.
DUMP = """
    SELECT json_agg(CASE WHEN result IS NULL
        THEN json_build_object('key', key, 'created_at', created_at) ELSE to_json(inbox) END)::text
    FROM queen.inbox
"""


def book_everything(app, broker, database):
    """Returns the stored result of each booking."""

    def split(step):
        step.push("bookings", "first half")
        step.push("bookings", "second half")

    def book(step):
        insert = f"INSERT INTO ledger VALUES ('{step.data}') RETURNING booking"
        options = {"key": "invoice-7"} if step.data == "keyed" else {}
        results[step.data] = step.inbox(lambda sql: sql.query(insert), **options)

    results = {}
    database.execute("CREATE TABLE ledger (booking text)")
    app.open(broker, database)
    app.worker("orders", split)
    app.worker("bookings", book)
    eventually(lambda: len(results) == len(BOOKINGS))
    return [results[booking] for booking in BOOKINGS]


def test_record(processes, cleanup, database, tmp_path):
    broker = ManualBroker(processes, QUEEN_RAFT_DIR=str(tmp_path / "live"))
    # A clock that is decades ahead resumes where it stopped, so the messages do not age.
    for _ in range(4):
        broker.advance(3650 * 86_400_000)
    broker.push("orders", [1])
    broker.push("bookings", ["plain", "keyed"])
    broker.stop()
    subprocess.run(["cp", "-r", "--sparse=always", "live", "data"], cwd=tmp_path, check=True)
    broker.start()
    app = Application("typescript", Path(os.environ["RELEASED"]))
    cleanup.callback(app.kill)
    assert book_everything(app, broker.wait_until_healthy(), database) == BOOKINGS
    (tmp_path / "rows.json").write_text(database.value(DUMP))
    packed = RELEASES / os.environ["RELEASE"] / "inbox.tar.zst"
    subprocess.run(["tar", "-caSf", packed, "-C", tmp_path, "data", "rows.json"], check=True)
