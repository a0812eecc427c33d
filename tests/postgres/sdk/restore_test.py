"""SQL applies once although a restored broker repeats every step since its backup."""

import os
import re
import shutil
import subprocess
from collections import Counter
from functools import reduce

import pytest
from application import Application
from harness.brokers import ManualBroker
from harness.waiting import eventually
from queen_testing.postgres import list_lost_work


def restore(broker, backup):
    broker.kill()
    shutil.rmtree(data := broker.settings["QUEEN_RAFT_DIR"])
    command = [os.environ["QUEEND"], "--restore", backup]
    subprocess.run(command, env={"QUEEN_RAFT_DIR": data}, check=True)
    broker.start()
    broker.wait_until_healthy()


def decide(database, record, decision):
    """Deletes the rows that a run's conflict names for "apply" or "skip"."""
    keys = re.search(f'"([^"]+)"(?: and "([^"]+)")? to {decision}', record).groups()
    for key in filter(None, keys):
        database.execute(f"DELETE FROM queen.inbox WHERE key = '{key}'")


@pytest.mark.parametrize("sdks", [("typescript", "asyncio"), ("asyncio", "typescript")])
def test_steps_timers_and_workflows_book_once(sdks, processes, cleanup, database, tmp_path):
    def book(step):
        insert = "INSERT INTO ledger DEFAULT VALUES RETURNING entry"
        entries.add(step.inbox(lambda sql: sql.query(insert)))

    def function(step):
        book(step)
        step.push("payments", "in the run's partition")

    def check_out(step):
        step.push("payments", "first half")
        step.push("payments", "second half")
        # A list makes the run call a child of that workflow.
        step.send("start", name="ship", run="direct", data=1)
        step.send("start", name="ship", run="grandparent", data=["pack", ["label", 1]])

    database.execute("CREATE TABLE ledger (entry serial)")
    broker, backup = ManualBroker(processes), str(tmp_path / "backup")
    broker.push("orders", [1])
    timer = {"queue": "ledger", "timerKey": "fee", "every": 3_600_000, "count": 2, "data": 1}
    broker.api("timers", {"operations": [{"op": "schedule", "catchUp": "all", **timer}]})
    broker.api("admin/backups", {"to": backup})
    for sdk in sdks:
        if sdk != sdks[0]:
            restore(broker, backup)
        broker.advance(3 * 3_600_000)
        entries, app = set(), Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.worker("orders", check_out)
        app.worker("payments", lambda step: step.push("ledger", step.data))
        app.worker("ledger", book)
        for name in "ship", "pack", "label":
            app.send("workflow", name=name, callback=app.register(function))
        eventually(lambda: len(entries) == 8)
        app.kill()
        assert database.value("SELECT count(*) FROM ledger") == 8


@pytest.mark.parametrize("sdk", ["typescript", "blocking"])
def test_the_rounds_of_a_restored_loop_are_new_work(sdk, processes, cleanup, database, tmp_path):
    def poll(step):
        step.inbox(lambda sql: sql.query("INSERT INTO ledger DEFAULT VALUES RETURNING 1"))
        step.delay("polls", step.data)

    def run_until(bookings):
        app = Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database).worker("polls", poll)
        count = "SELECT count(*) FROM ledger"
        eventually(lambda: broker.advance(1000) and database.value(count) >= bookings)
        app.kill()
        return database.value(count)

    database.execute("CREATE TABLE ledger (entry serial)")
    broker, backup = ManualBroker(processes), str(tmp_path / "backup")
    broker.push("polls", [1])
    broker.api("admin/backups", {"to": backup})
    booked = run_until(2)
    restore(broker, backup)
    run_until(booked + 2)
    assert not broker.dead_letters("polls")


@pytest.mark.parametrize("sdks", [("typescript", "asyncio"), ("asyncio", "typescript")])
def test_a_repeated_start_with_another_input_waits_for_a_decision(
    sdks, processes, cleanup, database, tmp_path
):
    def book(step):
        name = step.data["name"]
        runs[name] = step.partition
        step.inbox(lambda sql: sql.query(f"INSERT INTO ledger VALUES ('{name}') RETURNING 1"))

    def start_runs(sdk, amount):
        def start(step):
            name = step.data
            data = {"name": name, "amount": 1.5 if name in same else amount}
            data["text"] = "é" * (40_000 if "large" in name else 1)
            data = dict(sorted(data.items(), reverse=sdk == "asyncio"))
            if "child" in name:
                step.send("start", name="parent", run=name, data=["pay", data])
            else:
                step.send("start", name="pay", run=name, data=data)

        runs.clear()
        app = Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.worker("orders", start)
        for name in "parent", "pay":
            app.send("workflow", name=name, callback=app.register(book))
        eventually(lambda: len(runs) == len(names))
        return app

    def record(name):
        return str(broker.value("wf.pay", runs[name]))

    def bookings_when(text, selected):
        eventually(lambda: all(text in record(name) for name in selected))
        return Counter(name for name, in database.execute("TABLE ledger"))

    same, applied = ["same", "same large", "same child"], ["small", "large", "child"]
    changed = [*applied, "skipped"]
    names, runs = same + changed, {}
    database.execute("CREATE TABLE ledger (name text)")
    broker, backup = ManualBroker(processes, secure=True), str(tmp_path / "backup")
    broker.push("orders", names)
    broker.api("admin/backups", {"to": backup})
    first = start_runs(sdks[0], 1)
    assert bookings_when("completed", names) == Counter(names)
    first.kill()
    restore(broker, backup)
    broker.advance(3_600_000)
    start_runs(sdks[1], 2)
    eventually(lambda: all(re.search("completed|blocked", record(name)) for name in names))
    assert [name for name in names if "blocked" in record(name)] == changed
    for name in changed:
        broker.push("wf.pay", [{"type": "signal", "name": "queen:accept-keys"}], runs[name])
    assert bookings_when("another input", changed) == Counter(names)
    for name in changed:
        decide(database, record(name), "apply" if name in applied else "skip")
    broker.advance(11_000)
    assert bookings_when("completed", names) == Counter(names + applied)


@pytest.mark.parametrize("has_lost_table", [False, True])
@pytest.mark.parametrize("sdks", [("typescript", "asyncio"), ("asyncio", "typescript")])
def test_a_changed_signal_or_scheduled_input_waits_for_a_decision(
    sdks, has_lost_table, processes, cleanup, database, tmp_path
):
    """Only a run that a step starts gets a new `step.key` after the restore."""

    def book(step):
        name = step.data["name"]
        runs[name] = step.partition
        step.inbox(lambda sql: sql.query(f"INSERT INTO ledger VALUES ('{name}') RETURNING 1"))

    def schedule(name, data):
        data = {"type": "schedule", "name": name, "input": data}
        timer = {"queue": "wf.pay", "timerKey": name, "partition": f"{name}@schedule", "data": data}
        broker.api("timers", {"operations": [{"op": "ensure", "every": day_ms, **timer}]})

    def start_runs(sdk, amount):
        for number, name in enumerate(names):
            data = {"name": name, "amount": 1.5 if "same" in name else amount}
            if "scheduled" in name:
                schedule(name, data)
                continue
            if "resubmitted" in name:
                uuid = f"01a2d3f4-7046-70b2-8519-{number:012}"
                broker.push("wf.pay", [start], name, transactionId=name, messageUuid=uuid)
            signals = {"unread": amount, "amount": data}.items()
            broker.push("wf.pay", [dict(type="signal", name=n, value=v) for n, v in signals], name)
        broker.advance(day_ms + 60_000)
        app = Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.worker(
            "q", lambda step: step.send("start", name="pay", run=step.data, data="signalled")
        )
        app.send("workflow", name="pay", callback=app.register(book))
        eventually(lambda: len(runs) == len(names))
        return app

    def record(name):
        return str(broker.value("wf.pay", runs[name]))

    def bookings_when(pattern):
        eventually(lambda: all(re.search(pattern, record(name)) for name in names))
        return Counter(name for name, in database.execute("TABLE ledger"))

    kinds = "step", "restored", "resubmitted", "scheduled"
    names = [f"{kind}-{outcome}" for kind in kinds for outcome in ("same", "apply", "skip")]
    changed = [name for name in names if "same" not in name]
    runs, day_ms, start = {}, 86_400_000, {"type": "start", "input": "signalled"}
    database.execute("CREATE TABLE ledger (name text)")
    broker, backup = ManualBroker(processes, secure=True), str(tmp_path / "backup")
    for name in names:
        if "step" in name:
            broker.push("q", [name])
        elif "restored" in name:
            broker.push("wf.pay", [start], name)
        elif "scheduled" in name:
            broker.kv("put", "wf.pay.schedules", name, value="", forever=True)
            schedule(name, None)
    broker.api("admin/backups", {"to": backup})
    first = start_runs(sdks[0], 1)
    assert bookings_when("completed") == Counter(names)
    first.kill()
    restore(broker, backup)
    broker.advance(3_600_000)
    if has_lost_table:
        database.execute("CREATE TABLE queen.inbox_lost (key text, destination text)")
    second = start_runs(sdks[1], 2)
    assert bookings_when("completed|blocked") == Counter(names)
    assert ("blocked" in record("resubmitted-same")) == has_lost_table
    for run in runs.values():
        broker.push("wf.pay", [{"type": "signal", "name": "queen:accept-keys"}], run)
    assert bookings_when("completed|inbox conflict") == Counter(names)
    assert [name for name in names if "inbox conflict" in record(name)] == changed
    for name in changed:
        decide(database, record(name), name.split("-")[1])
    broker.advance(11_000)
    assert bookings_when("completed") == Counter(names + [f"{kind}-apply" for kind in kinds])
    assert second.send("skipped") == len(names) - len(kinds)


@pytest.mark.parametrize("sdk", ["typescript", "asyncio"])
def test_a_skip_is_counted_with_distinct_names_but_not_for_a_known_retry(
    sdk, processes, cleanup, database, tmp_path
):
    def book(step):
        step.inbox(lambda sql: sql.query(f"INSERT INTO ledger VALUES ('{step.data}') RETURNING 1"))
        attempts[step.data] += 1
        if step.data == "retried" and attempts["retried"] == 1:
            step.inbox(lambda sql: sql.query("SELECT 1 / 0"), name="failing")

    def count_skips(name, **options):
        def has_completed():
            record = str(broker.value(f"wf.{name}", "run"))
            if "until" in record:
                broker.advance(1000)
            return "completed" in record

        app = Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.send("workflow", name=name, callback=app.register(book), **options)
        eventually(has_completed)
        skipped = app.send("skipped")
        app.kill()
        return skipped

    attempts = Counter()
    database.execute("CREATE TABLE ledger (name text)")
    broker, backup = ManualBroker(processes, secure=True), str(tmp_path / "backup")
    broker.push("wf.distinct", [{"type": "start", "input": "distinct"}], "run")
    broker.api("admin/backups", {"to": backup})
    assert count_skips("distinct", distinct_names=True) == 0
    restore(broker, backup)
    broker.advance(3_600_000)
    assert count_skips("distinct", distinct_names=True) == 1
    broker.push("wf.retried", [{"type": "start", "input": "retried"}], "run")
    assert count_skips("retried") == 0
    assert attempts == {"distinct": 2, "retried": 2}
    assert sorted(name for name, in database.execute("TABLE ledger")) == ["distinct", "retried"]


# The shape, the children that lead to its function, its calls, and those in later rounds.
LOOPS = [
    ("straight", [], 1, 0),
    ("child", ["inner"], 1, 0),
    ("twice", [], 2, 1),
    ("restart", [], 2, 1),
    ("recursion", ["outer"], 1, 1),
    ("mutual recursion", ["inner", "outer"], 1, 1),
    ("return", [], 2, 1),
    ("return from a child", ["inner"], 2, 1),
]


@pytest.mark.parametrize("sdks", [("typescript", "asyncio"), ("asyncio", "typescript")])
def test_no_round_of_a_loop_through_a_workflow_is_skipped_silently(
    sdks, processes, cleanup, database, tmp_path
):
    """Each function uses the inbox itself, and emits a message to another that does."""

    def book(step):
        step.inbox(lambda sql: sql.query("INSERT INTO ledger DEFAULT VALUES RETURNING entry"))

    def function(step):
        shape = shapes.setdefault(step.partition, step.data)
        book(step)
        step.send("push", queue="ledger", data=shape, partition="p")
        if shape.startswith("return") and step.partition != f"second {shape}":
            second = {"name": "other", "run": f"second {shape}", "data": shape}
            step.send("push", queue="starts", data=second, partition="p")

    def blocked_runs():
        records = {
            (name, run): broker.value(f"wf.{name}", run) for name in workflows for run in [*shapes]
        }
        return [key for key, record in records.items() if record and record["status"] == "blocked"]

    def wait_for_ledger():
        eventually(lambda: len(broker.payloads("ledger")) == functions)
        depth = "resources/queues/ledger/depth?group=g"
        eventually(lambda: broker.request("GET", depth)[1].get("pending") == 0)
        assert database.value("SELECT count(*) FROM ledger") == 2 * functions

    def start_application(sdk):
        app = Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.worker("starts", lambda step: step.send("start", **step.data))
        app.worker("ledger", book)
        for name in workflows:
            app.send("workflow", name=name, callback=app.register(function))
        return app

    workflows, shapes = ("outer", "inner", "other"), {}
    functions = sum(count for _, _, count, _ in LOOPS)
    later_rounds = Counter({name: count for name, _, _, count in LOOPS})
    database.execute("CREATE TABLE ledger (entry serial)")
    broker, backup = ManualBroker(processes, secure=True), str(tmp_path / "backup")
    for shape, children, *_ in LOOPS:
        data = reduce(lambda inner, child: [child, inner], reversed(children), shape)
        broker.push("starts", [{"name": "outer", "run": shape, "data": data}])
    broker.api("admin/backups", {"to": backup})
    first = start_application(sdks[0])
    wait_for_ledger()
    first.kill()
    restore(broker, backup)
    broker.advance(3_600_000)
    start_application(sdks[1])
    eventually(lambda: Counter(shapes[run] for _, run in blocked_runs()) == later_rounds)
    for name, run in blocked_runs():
        broker.push(f"wf.{name}", [{"type": "signal", "name": "queen:accept-keys"}], run)
    wait_for_ledger()
    assert Counter(each["data"] for each in broker.dead_letters("ledger")) == later_rounds


@pytest.mark.parametrize("sdk", ["typescript", "asyncio"])
@pytest.mark.parametrize("last_job", [1, 2])
def test_a_function_that_may_repeat_lost_work_blocks_its_run(
    sdk, last_job, processes, cleanup, database, tmp_path
):
    """The last job of a join starts the run. In the lost history, that was the first."""

    def book(step):
        step.inbox(lambda sql: sql.query("INSERT INTO ledger DEFAULT VALUES RETURNING entry"))

    def finish(job):
        app = Application(sdk)
        cleanup.callback(app.kill)
        app.open(broker, database)
        app.worker("jobs", lambda step: step.send("start", name="pay", run="r", data=1))
        app.send("workflow", name="pay", callback=app.register(book))
        broker.push("jobs", [1], transactionId=f"0f8fad5b-d9cb-469f-a165-000{job}6f626f78")
        return app

    def bookings_when(text):
        eventually(lambda: text in str(broker.value("wf.pay", "r")))
        return database.value("SELECT count(*) FROM ledger")

    database.execute("CREATE TABLE ledger (entry serial)")
    broker, backup = ManualBroker(processes, secure=True), str(tmp_path / "backup")
    broker.api("admin/backups", {"to": backup})
    first = finish(1)
    assert bookings_when("completed") == 1
    first.kill()
    restore(broker, backup)
    broker.advance(3_600_000)
    database.execute(list_lost_work("-infinity"))
    finish(last_job)
    assert bookings_when("blocked") == 1
    broker.push("wf.pay", [{"type": "signal", "name": "queen:accept-keys"}], "r")
    if last_job == 2:
        assert bookings_when("inbox conflict") == 1
        database.execute("DELETE FROM queen.inbox_lost")
        broker.advance(11_000)
    assert bookings_when("completed") == last_job
    assert database.execute("TABLE queen.inbox_lost") == []
