"""The SDK under test finishes the runs that the SDKs and the broker of a release stored."""

import subprocess

import pytest
from harness.brokers import ManualBroker
from harness.released_runs import INPUT, RELEASES, WRITERS, define
from harness.workflows import received


@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize("release", sorted(path.parent.name for path in RELEASES.glob("*/runs.*")))
def test_the_runs_of_a_release_finish_and_repeat_no_function(processes, connect, release, writer):
    folder = processes.data_folder
    archive = RELEASES / release / "runs.tar.zst"
    subprocess.run(["tar", "--zstd", "-xf", archive, "-C", folder], check=True)
    broker = ManualBroker(processes, QUEEN_RAFT_DIR=str(folder / "data"))
    client = connect(broker, own_process=True)
    flow, child = define(client, broker, writer, lambda step: "current", lambda step: "paid")
    assert flow.call("check")["incompatible"] == []
    assert child.result("completed") == received("go", 5)
    assert not flow.start("running", INPUT)
    flow.work()
    child.work()
    assert flow.start("unstarted", INPUT)
    assert flow.call("status", "failed")["error"]["code"] == "step_failed"
    run_ids = ["running", "unstarted", "queued"]
    for run_id in run_ids:
        flow.signal("go", 3, run_id)
        child.signal("go", 4, flow.child_id("c", run_id))
    flow.advance(1000)
    for run_id in run_ids:
        assert flow.result(run_id) == [
            INPUT,
            "released" if run_id == "running" else "current",
            {"index": 1, "value": received("won", 1)},
            {"caught": "StepFailed"},
            [None, received("go", 3), received("go", 4), "paid"],
            received("lost", 2),
        ]
