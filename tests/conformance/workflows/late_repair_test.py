"""Runs that continue after their code has changed, or after their time has passed."""

import pytest
from harness.driver import Throw
from harness.workflows import HOUR_MS, raising, receive, received, run, seq, signal_message

FAILED = "failed", "step_failed"
BROKEN = run("ship", raising(Throw("503")), attempts=1)
WITH_REFUND = ["compensate", run("ship"), run("refund")]


def failed_run(deploy, program=BROKEN):
    flow = deploy(program)
    flow.start()
    assert flow.state() == FAILED
    return flow


def test_a_retry_executes_the_function_although_newer_code_catches_its_failure(deploy):
    failed_run(deploy).stop()
    flow = deploy(WITH_REFUND)
    assert flow.call("check") == {"checked": 1, "byVersion": {"1": 1}, "incompatible": []}
    flow.call("retry", "r")
    assert flow.result() == "ship"


def test_a_retry_outlasts_code_that_blocks_and_check_predicts_the_block(deploy):
    failed_run(deploy).stop()
    flow = deploy(run("ship"), version=2, oldestVersion=2)
    assert flow.call("check")["incompatible"][0]["error"]["code"] == "version_too_old"
    flow.call("retry", "r")
    assert flow.state() == ("blocked", "version_too_old")
    flow.stop()
    deploy(run("ship")).call("resume", "r")
    assert flow.result() == "ship"


def test_a_failure_under_an_older_sdk_stays_retryable_while_the_code_would_catch_it(deploy, broker):
    flow = failed_run(deploy)
    flow.stop()
    record = flow.record()
    del record["nextRetry"]
    broker.put(flow.queue, "r", record)
    flow = deploy(WITH_REFUND)
    [incompatible] = flow.call("check")["incompatible"]
    flow.call("retry", "r")
    assert flow.record()["error"] == {**incompatible["error"], "code": "step_failed"}
    assert flow.record()["tail"] == record["tail"]
    flow.stop()
    deploy(run("ship")).call("retry", "r")
    assert flow.result() == "ship"


@pytest.mark.parametrize(
    "form, failures, result",
    [("either", 1, "sent"), ("either", 9, None), ("all", 1, ["sent", None])],
)
def test_an_overdue_sleep_waits_for_a_retried_function_but_at_most_its_length(
    deploy, form, failures, result
):
    def ship(step):
        calls.append(step.key)
        if len(calls) <= failures:
            raise Throw("503")
        return "sent"

    calls, sleep = [], ["sleep", "deadline", "1m"]
    flow = failed_run(deploy, [form, BROKEN, sleep])
    flow.advance(HOUR_MS)
    flow.stop()
    flow = deploy([form, run("ship", ship, backoff="40s"), sleep])
    flow.call("retry", "r")
    flow.signal("noise")
    assert flow.state() == ("running", None)
    flow.advance(45_000 if failures == 1 else 65_000)
    assert (flow.result(), len(calls)) == (result, 2)


@pytest.mark.parametrize("places_before", [0, 128])
def test_a_sleep_that_a_retry_has_extended_hides_no_deadline(deploy, places_before):
    def program(ship):
        sleeps = [["sleep", "long", "30d"]] * 128
        sleeps.insert(places_before, ["sleep", "extended", "1h"])
        return ["all", *sleeps, seq(["race", ship, ["sleep", "deadline", "1m"]], run("after"))]

    def ship(step):
        calls.append(step.key)
        raise Throw("503")

    calls = []
    flow = failed_run(deploy, program(BROKEN))
    flow.advance(2 * HOUR_MS)
    flow.stop()
    flow = deploy(program(run("ship", ship, backoff="5m")))
    flow.call("retry", "r")
    flow.advance(10 * 60_000)
    ops = [each.get("op") for each in flow.journal()]
    flow.push({"type": "terminate"})
    flow.settle()
    assert (len(calls), "run:after#1" in ops) == (1, True)


@pytest.mark.parametrize("places_before", [0, 128])
def test_a_sleep_that_new_code_has_shortened_hides_no_deadline(deploy, places_before):
    def program(length):
        sleeps = [["sleep", "long", "30d"]] * 128
        sleeps.insert(places_before, ["sleep", "changed", length])
        race = ["race", run("ship", ship, backoff="5m"), ["sleep", "deadline", "1m"]]
        return ["all", *sleeps, seq(receive("go"), race, run("after"))]

    def ship(step):
        calls.append(step.key)
        raise Throw("503")

    calls = []
    flow = deploy(program("1d"))
    flow.start()
    flow.settle()
    flow.stop()
    flow = deploy(program("10s"))
    flow.signal("go")
    flow.advance(10 * 60_000)
    ops = [each.get("op") for each in flow.journal()]
    flow.push({"type": "terminate"})
    flow.settle()
    assert (len(calls), "run:after#1" in ops) == (1, True)


def test_a_shortened_sleep_that_gives_up_its_place_holds_back_no_child(deploy):
    def program(length):
        sleeps = [*[["sleep", "long", "30d"]] * 128, ["sleep", "changed", length]]
        race = ["race", ["call", "child", child.name], ["sleep", "deadline", "1h"]]
        return ["all", *sleeps, seq(receive("go"), race)]

    child = deploy(receive("finish"), child=True)
    flow = deploy(program("1d"))
    flow.start()
    flow.advance(60_000)
    flow.stop()
    flow = deploy(program("10s"))
    flow.signal("go")
    flow.advance(60_000)
    is_called = "call:child#1" in flow.record()["pending"]
    flow.push({"type": "terminate"})
    flow.settle()
    assert is_called


def test_a_deadline_follows_the_backlog_that_came_in_time_and_precedes_the_rest(deploy):
    poll = ["all", ["sleep", "close", "1m"], ["last", *[receive("vote")] * 111]]
    flow = failed_run(deploy, ["all", BROKEN, poll])
    flow.push(*[signal_message("vote")] * 110)
    flow.advance(HOUR_MS)
    flow.signal("vote")
    flow.stop()
    flow = deploy(["all", run("ship"), ["all", ["until", "close", due_time(flow)], poll[2]]])
    flow.call("retry", "r")
    flow.result()
    events = [each.get("signal") or each.get("op") for each in flow.journal()]
    assert events[: events.index("sleep:close#1")].count("vote") == 110


def due_time(flow):
    return flow.broker.value(flow.queue, "r")["startedAt"] + 60_000


def test_a_timed_start_counts_from_its_time_also_if_no_worker_ran_before(deploy, broker):
    flow = deploy(["now"])
    at = flow.execute("clock") + HOUR_MS
    flow.stop()
    flow.push({"type": "start", "at": at})
    broker.advance(2 * HOUR_MS)
    assert flow.work().result() == at


def test_a_resume_that_waited_for_a_worker_does_not_move_a_timed_start(deploy, broker):
    flow = deploy(["now"])
    at = flow.execute("clock") + HOUR_MS
    flow.push({"type": "start", "at": at})
    flow.settle()
    flow.stop()
    flow.call("resume", "r")
    broker.advance(2 * HOUR_MS)
    assert flow.work().result() == at


def test_retried_runs_of_a_schedule_overlap_neither_each_other_nor_new_ones(deploy, request):
    def statuses():
        flow.settle()
        return [flow.state(run_id)[0] for run_id in flow.keys("")]

    flow = deploy(BROKEN)
    flow.call("schedule", "sweep", None, every="1m")
    request.addfinalizer(lambda: flow.call("unschedule", "sweep"))
    flow.advance(121_000)
    flow.stop()
    flow = deploy(seq(run("ship"), receive("end")))
    flow.advance(60_000)
    first, second, latest = flow.keys("")
    for run_id in first, second:
        flow.call("retry", run_id)
        flow.settle()
    assert statuses() == ["queued", "queued", "running"]
    flow.signal("end", run_id=latest)
    flow.advance(60_000)
    assert statuses() == ["running", "queued", "completed"]
    for run_id in first, second:
        flow.signal("end", run_id=run_id)
    flow.advance(60_000)
    assert statuses() == ["completed"] * 3 + ["running"]


def test_corrected_code_does_not_continue_work_that_a_bug_has_compensated(deploy):
    old = deploy(["compensate", ["throw", "error"], run("release")])
    old.start()
    assert old.state() == ("blocked", "error")
    old.stop()
    shipped = []
    flow = deploy(["compensate", run("ship", shipped.append), run("release")])
    flow.call("resume", "r")
    assert (flow.state(), shipped) == (("blocked", "mismatch"), [])
    flow.call("terminate", "r")
    assert flow.state() == ("cancelled", "terminated")


def test_a_restart_that_changes_the_version_is_logged(deploy, broker, connect, capfd):
    old = deploy(program := ["restart", receive("go")])
    old.start()
    old.settle()
    old.stop()
    new = deploy(program, version=2, client=connect(broker, own_process=True))
    new.push(*[signal_message("go")] * 2)
    assert new.result() == [received("go")] * 2
    assert "changes ctx.version from 1 to 2" in capfd.readouterr().err
