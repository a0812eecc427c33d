"""Records the runs for released_runs_test.py. In a checkout of the release, with its QUEEND:

RELEASE=<commit> python3 -m pytest --driver=asyncio workflows/record_runs.py

runs.json has what the release's client reported about every run in runs.tar.zst.
"""

import contextlib
import json
import os
import subprocess
import threading

from harness.brokers import ManualBroker
from harness.driver import Throw, non_retryable
from harness.released_runs import INPUT, LARGE, RELEASES, WRITERS, define, define_extended
from harness.waiting import eventually
from harness.workflows import DAY_MS, HOUR_MS, Workflow, raising, receive, run, seq, signal_message

# Two early signals of this size exceed the limit, so the second becomes a dead letter.
EARLY_SIGNAL = "x" * 20_000
MALFORMED = {"type": "unknown"}


def define_operated(client, broker, writer, function):
    """Returns a workflow for cancellations and dead letters, and one for schedules."""
    work = seq(run("charge", function), receive("a"), receive("b"))
    program = ["compensate", work, run("refund", function, cancellable=False)]
    scheduled = seq(["input"], receive("go"))
    return (
        Workflow(client, broker, f"{writer}-operated", program),
        Workflow(client, broker, f"{writer}-scheduled", scheduled),
    )


def define_all(client, broker, writer):
    flows = [*define(client, broker, writer, None, None)]
    flows += [define_extended(client, broker, writer, None)]
    return flows + [*define_operated(client, broker, writer, None)]


def describe_runs(flow):
    """The status, error code and open operations of each run, and the dead letters."""
    runs = {}
    for run_id in flow.keys(""):
        status = flow.call("status", run_id) or {}
        error = status.get("error") or {}
        runs[run_id] = [status.get("status"), error.get("code"), sorted(status.get("pending", []))]
    letters = flow.broker.dead_letters(flow.queue)
    return {"runs": runs, "deadLetters": [[each["partition"], each["offset"]] for each in letters]}


def reserve(step):
    if step.run_id == "failed":
        raise non_retryable("sold out")
    return "released"


def record_extended(client, broker, writer):
    """Leaves a run for each reason for format 2, and kills the client during a task."""

    def function(step):
        if step.run_id in ("retryable", "retried"):
            raise Throw("down")
        if step.run_id == "task":
            with contextlib.suppress(Exception):  # The driver is killed meanwhile.
                step.aborted()
        return "released"

    flow = define_extended(client, broker, writer, function).work(lease="1m")
    for run_id in "waiting", "backlog", "cancelled", "hinted", "retryable", "retried":
        flow.start(run_id, LARGE)
    flow.call("start", "timed", LARGE, at=int(broker.now_ms()) + 60_000)
    flow.settle()
    flow.push(*[signal_message("other")] * 105, run_id="backlog")
    flow.call("cancel", "cancelled")
    assert flow.record("backlog")["backlog"] and flow.record("timed")["format"] == 2
    flow.start("task", LARGE)
    flow.wait_for_tasks()
    flow.settle_turns()
    client.driver.kill()


def record_schedules(client, broker, writer):
    """Leaves two schedules, of which one has an open run. This takes an hour."""
    _, flow = define_operated(client, broker, writer, None)
    flow.work()
    flow.call("schedule", "hourly", "every hour", every="1h")
    flow.call("schedule", "yearly", "every year", cron="@yearly")
    flow.advance(HOUR_MS + 10)
    assert len(flow.keys("")) == 1


def record_operated(client, broker, writer):
    """Leaves dead letters, and kills the client while a cancellation drains."""

    def function(step):
        if step.run_id == "draining":
            with contextlib.suppress(Exception):
                step.aborted()
                is_killed.wait()
        return "released"

    is_killed = threading.Event()
    flow, _ = define_operated(client, broker, writer, function)
    flow.work(lease="1m", grace="30s")
    flow.start("malformed")
    flow.push(MALFORMED, run_id="malformed")
    flow.signal("a", EARLY_SIGNAL, "early")
    flow.signal("b", EARLY_SIGNAL, "early")
    assert len(flow.dead_letters()) == 2
    flow.start("draining")
    flow.wait_for_tasks()
    flow.call("cancel", "draining")
    eventually(lambda: broker.value(flow.queue, "draining").get("cancelling"))
    flow.settle_turns()
    client.driver.kill()
    is_killed.set()


def test_record(processes, connect, tmp_path):
    broker = ManualBroker(processes, QUEEN_RAFT_DIR=str(tmp_path / "data"))
    # A clock that is decades ahead resumes where it stopped, so nothing expires in the archive.
    for _ in range(4):
        broker.advance(3650 * DAY_MS)
    for writer in WRITERS:
        record_schedules(connect(broker, own_process=True, kind=writer), broker, writer)
    for writer in WRITERS:
        client = connect(broker, own_process=True, kind=writer)
        flow, child = define(client, broker, writer, reserve, raising(Throw("down")))
        flow.work()
        child.work()
        for run_id in ("running", "failed", "unstarted", "queued"):
            flow.signal("won", 1, run_id)
            flow.signal("lost", 2, run_id)
        flow.start("running", INPUT)
        flow.start("failed", INPUT)
        child.start("completed")
        child.signal("go", 5, "completed")
        assert len(flow.record("running")["pending"]) == 4
        assert flow.state("failed")[0] == "failed"
        assert child.state("completed")[0] == "completed"
        flow.stop()
        child.stop()
        assert flow.start("queued", INPUT)
        record_extended(client, broker, writer)
        flow = define_extended(connect(broker, own_process=True, kind=writer), broker, writer, None)
        flow.call("cancel", "hinted")
        flow.call("retry", "retried")
        record_operated(connect(broker, own_process=True, kind=writer), broker, writer)
    client = connect(broker, own_process=True)
    flows = [flow for writer in WRITERS for flow in define_all(client, broker, writer)]
    described = {flow.name: describe_runs(flow) for flow in flows}
    broker.stop()
    archive = RELEASES / os.environ["RELEASE"] / "runs.tar.zst"
    archive.with_name("runs.json").write_text(json.dumps(described, indent=1) + "\n")
    subprocess.run(["tar", "-I", "zstd -19", "-cSf", archive, "-C", tmp_path, "data"], check=True)
