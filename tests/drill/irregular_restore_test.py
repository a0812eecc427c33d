"""A restore under running handlers with unordered output, timestamps and self-scheduling."""

import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

from queen_testing import SOURCE, Broker, eventually
from queen_testing.postgres import Installation, Postgres
from queen_testing.processes import Program

LINES, MINUTES_LOST = 8, 4


def test_each_effect_applies_once_or_is_a_dead_letter(processes):
    def effects():
        return Counter(effect for effect, in database.execute("TABLE effects"))

    def is_idle(queue):
        status, depth = broker.request("GET", f"resources/queues/{queue}/depth?group=g")
        return status == 200 and depth["pending"] == 0

    def pass_minutes(count):
        for minute in range(count + 1):
            if minute:
                broker.advance(60_500)
            eventually(lambda: len(broker.payloads("polls", "p")) == minute + 1)
            eventually(lambda: all(map(is_idle, ["orders", "lines", "polls"])))

    postgres = Postgres(processes.enter_context(Installation()))
    database = postgres.create_database()
    database.execute("CREATE TABLE effects (name text)")
    broker = Broker(processes, secure=True, QUEEN_CLOCK="manual")
    for partition in "plain", "stamped":
        broker.push("orders", [LINES], partition)
    broker.push("polls", ["meter"], "p")
    broker.configure("lines", unordered=True)
    backup = str(processes.folder / "backup")
    broker.api("admin/backups", {"to": backup})
    variables = {
        "QUEEN_URL": broker.url,
        "QUEEN_TOKEN": broker.token,
        "SSL_CERT_FILE": str(broker.certificate),
        "DATABASE_URL": database.url,
        "PYTHONPATH": str(SOURCE / "net/sdk/python"),
    }
    command = [sys.executable, "-B", Path(__file__).with_name("irregular_handlers.py")]
    options = {"env": processes.environment(variables), "stderr": subprocess.STDOUT}
    handlers = Program(command, processes.folder / "handlers.log", **options)
    processes.callback(handlers.close)
    pass_minutes(MINUTES_LOST)

    broker.kill()
    shutil.rmtree(broker.settings["QUEEN_RAFT_DIR"])
    subprocess.run([os.environ["QUEEND"], "--restore", backup], env=broker.settings, check=True)
    broker.start()
    broker.wait_until_healthy()
    pass_minutes(LINES)

    plain, stamped = ([f"{kind}-{n + 1}" for n in range(LINES)] for kind in ("plain", "stamped"))
    readings = ["reading"] * (1 + MINUTES_LOST + LINES)
    assert effects() == Counter(plain + stamped[:MINUTES_LOST] + readings)
    assert sum("skipped a repeat" in line for line in handlers.lines()) == MINUTES_LOST
    letters = broker.dead_letters("lines")
    assert sorted(letter["data"]["id"] for letter in letters) == stamped

    # The operator replays what the database lacks.
    for letter in letters:
        if letter["data"]["id"] not in effects():
            broker.api(f"dlq/{letter['id']}/replay", {})
    eventually(lambda: effects() == Counter(plain + stamped + readings))
