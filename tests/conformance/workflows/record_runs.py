"""Records the runs for released_runs_test.py. In a checkout of the release, with its QUEEND:

RELEASE=<commit> python3 -m pytest --driver=asyncio workflows/record_runs.py
"""

import os
import subprocess

from harness.brokers import ManualBroker
from harness.driver import Throw, non_retryable
from harness.released_runs import INPUT, RELEASES, WRITERS, define
from harness.workflows import DAY_MS, raising


def reserve(step):
    if step.run_id == "failed":
        raise non_retryable("sold out")
    return "released"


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
    broker.stop()
    archive = RELEASES / os.environ["RELEASE"] / "runs.tar.zst"
    subprocess.run(["tar", "-I", "zstd -19", "-cSf", archive, "-C", tmp_path, "data"], check=True)
