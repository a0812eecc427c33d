"""The SDK under test finishes the runs that the SDKs and the broker of a release stored."""

import json

import pytest
from harness.brokers import ManualBroker
from harness.released_runs import INPUT, LARGE, RELEASES, WRITERS, define, define_extended
from harness.waiting import eventually
from harness.workflows import HOUR_MS, received
from queen_testing import LEVEL
from record_runs import EARLY_SIGNAL, MALFORMED, define_all, define_operated, describe_runs

RECORDED = sorted(path.parent.name for path in RELEASES.glob("*/runs.tar.zst"))
# These also have cancellations that drain, dead letters and schedules.
DESCRIBED = sorted(path.parent.name for path in RELEASES.glob("*/runs.json"))
WITHOUT_FORMAT_2 = "9f6035b"


def start_broker(processes, release):
    broker = ManualBroker(processes, frozen_data=RELEASES / release / "runs.tar.zst")
    broker.api("admin/format", {"level": LEVEL})
    return broker


@pytest.mark.parametrize("release", DESCRIBED)
def test_every_run_has_the_status_that_the_release_reported(processes, connect, release):
    broker = start_broker(processes, release)
    client = connect(broker, own_process=True)
    flows = [flow for writer in WRITERS for flow in define_all(client, broker, writer)]
    described = json.loads((RELEASES / release / "runs.json").read_text())
    assert {flow.name: describe_runs(flow) for flow in flows} == described


@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize("release", RECORDED)
def test_the_runs_of_a_release_finish_and_repeat_no_function(processes, connect, release, writer):
    broker = start_broker(processes, release)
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


@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize("release", [each for each in RECORDED if each != WITHOUT_FORMAT_2])
def test_released_runs_of_format_2_finish_or_stay_cancelled(processes, connect, release, writer):
    def function(step):
        step.push("calls", step.run_id)
        return "current"

    broker = start_broker(processes, release)
    flow = define_extended(connect(broker, own_process=True), broker, writer, function)
    assert flow.call("check")["incompatible"] == []
    broker.advance(61_000)  # Past the timed start, and the watchdog of the killed task.
    flow.work()
    flow.call("retry", "retryable")
    labels = dict.fromkeys(["waiting", "backlog"], "released")
    labels |= dict.fromkeys(["retryable", "retried", "timed", "task"], "current")
    for run_id, label in labels.items():
        flow.signal("go", 1, run_id)
        assert flow.result(run_id) == [LARGE, label, [0, 1], received("go", 1)]
        assert len(broker.payloads("calls", run_id)) == (2 if label == "current" else 0)
    for run_id in "cancelled", "hinted":
        flow.signal("go", 1, run_id)
        eventually(lambda: flow.state(run_id) == ("cancelled", "cancelled"))
        assert broker.payloads("calls", run_id) == [run_id]


@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize("release", DESCRIBED)
def test_cancellations_dead_letters_and_schedules_continue(processes, connect, release, writer):
    def function(step):
        calls.append(step.run_id)
        return "current"

    broker, calls = start_broker(processes, release), []
    flow, scheduled = define_operated(connect(broker, own_process=True), broker, writer, function)
    broker.advance(61_000)  # Past the grace period, and the watchdog of the killed task.
    flow.work()
    eventually(lambda: flow.state("draining") == ("cancelled", "cancelled"))
    assert (flow.journal("draining")[-1]["value"], calls) == ("current", ["draining"])

    flow.start("early")
    flow.call("resume", "early")
    signals = [received(name, EARLY_SIGNAL) for name in "ab"]
    assert flow.result("early") == ["current", *signals]
    for name in "ab":
        flow.signal(name, run_id="malformed")
    assert flow.result("malformed") == ["released", received("a"), received("b")]
    assert [letter["data"] for letter in flow.dead_letters()] == [MALFORMED]

    scheduled.work().settle()
    (first,) = scheduled.keys("")
    scheduled.signal("go", run_id=first)
    assert scheduled.result(first) == ["every hour", received("go")]
    scheduled.advance(HOUR_MS)
    (second,) = set(scheduled.keys("")) - {first}
    scheduled.signal("go", run_id=second)
    assert scheduled.result(second) == ["every hour", received("go")]
    assert scheduled.timers() == 2
