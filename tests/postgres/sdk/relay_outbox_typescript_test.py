"""The test broker of the TypeScript SDK relays an application's outbox."""

import json
import subprocess

from application import DRIVERS, TYPESCRIPT_SDK


def test_settle_waits_for_the_committed_rows_of_the_outbox(database):
    command = ["node", DRIVERS / "relay-outbox.mjs", TYPESCRIPT_SDK, database.url]
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=300).stdout
    assert json.loads(output) == [["paid"], ["paid", "later"], "DATABASE_SCHEMA_MISSING"]
