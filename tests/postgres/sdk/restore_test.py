"""SQL applies once although a restored broker repeats every step since its backup."""

import os
import shutil
import subprocess

import pytest
from application import Application
from harness.brokers import ManualBroker
from harness.waiting import eventually


@pytest.mark.parametrize("sdks", [("typescript", "asyncio"), ("asyncio", "typescript")])
def test_steps_timers_and_workflows_book_once(sdks, processes, cleanup, database, tmp_path):
    def book(step):
        insert = "INSERT INTO ledger DEFAULT VALUES RETURNING entry"
        entries.add(step.inbox(lambda sql: sql.query(insert)))

    def check_out(step):
        step.push("payments", "first half")
        step.push("payments", "second half")
        # A list makes the run call a child.
        step.send("start", name="ship", run="direct", data=1)
        step.send("start", name="ship", run="grandparent", data=[[1]])

    database.execute("CREATE TABLE ledger (entry serial)")
    broker, backup = ManualBroker(processes), str(tmp_path / "backup")
    broker.push("orders", [1])
    timer = {"queue": "ledger", "timerKey": "fee", "every": 3_600_000, "count": 2, "data": 1}
    broker.api("timers", {"operations": [{"op": "schedule", "catchUp": "all", **timer}]})
    broker.api("admin/backups", {"to": backup})
    for sdk in sdks:
        if sdk != sdks[0]:
            broker.kill()
            shutil.rmtree(data := broker.settings["QUEEN_RAFT_DIR"])
            command = [os.environ["QUEEND"], "--restore", backup]
            subprocess.run(command, env={"QUEEN_RAFT_DIR": data}, check=True)
            broker.start()
            broker.wait_until_healthy()
        broker.advance(3 * 3_600_000)
        entries, app = set(), Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.worker("orders", check_out)
        app.worker("payments", lambda step: step.push("ledger", step.data))
        app.worker("ledger", book)
        app.send("workflow", name="ship", callback=app.register(book))
        eventually(lambda: len(entries) == 6)
        app.kill()
        assert database.value("SELECT count(*) FROM ledger") == 6
