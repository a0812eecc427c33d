"""The inbox rows of a release still count when the current SDKs repeat its steps."""

import subprocess

import pytest
from application import Application
from harness.brokers import ManualBroker
from queen_testing import LEVEL
from queen_testing.postgres import SCHEMA
from released_inbox import BOOKINGS, RELEASES, book_everything

# The rows move to the present, so that the inbox does not delete them as expired.
LOAD = """
    INSERT INTO queen.inbox (key, result, created_at)
    SELECT row ->> 'key', row -> 'result', (row ->> 'created_at')::timestamptz
    FROM json_array_elements($${}$$) row;
    UPDATE queen.inbox
    SET created_at = created_at + (now() - (SELECT min(created_at) FROM queen.inbox))
"""


@pytest.mark.parametrize("sdk", ["typescript", "blocking"])
@pytest.mark.parametrize("release", sorted(path.parent.name for path in RELEASES.glob("*/inbox.*")))
def test_nothing_that_the_release_applied_applies_again(processes, cleanup, database, release, sdk):
    folder, frozen = processes.data_folder, RELEASES / release
    subprocess.run(["tar", "-xf", frozen / "inbox.tar.zst", "-C", folder], check=True)
    database.execute("DROP SCHEMA queen CASCADE;" + (frozen / "schema.sql").read_text())
    database.execute(LOAD.format((folder / "rows.json").read_text()))
    database.execute(SCHEMA)
    broker = ManualBroker(processes, secure=True, QUEEN_RAFT_DIR=str(folder / "data"))
    broker.api("admin/format", {"level": LEVEL})
    app = Application(sdk)
    cleanup.callback(app.kill)
    assert book_everything(app, broker, database) == BOOKINGS
    assert database.value("SELECT count(*) FROM ledger") == 0
