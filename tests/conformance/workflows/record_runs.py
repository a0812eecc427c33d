"""Records the runs for released_runs_test.py. In a checkout of the release, with its QUEEND:

RELEASE=<commit> python3 -m pytest --driver=asyncio workflows/record_runs.py
"""

import contextlib
import os
import subprocess

from harness.brokers import ManualBroker
from harness.driver import Throw, non_retryable
from harness.released_runs import INPUT, LARGE, RELEASES, WRITERS, define, define_extended
from harness.workflows import DAY_MS, raising, signal_message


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


def test_record(processes, connect, tmp_path):
    broker = ManualBroker(processes, QUEEN_RAFT_DIR=str(tmp_path / "data"))
    # A clock that is decades ahead resumes where it stopped, so nothing expires in the archive.
    for _ in range(4):
        broker.advance(3650 * DAY_MS)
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
    broker.stop()
    archive = RELEASES / os.environ["RELEASE"] / "runs.tar.zst"
    subprocess.run(["tar", "-I", "zstd -19", "-cSf", archive, "-C", tmp_path, "data"], check=True)
