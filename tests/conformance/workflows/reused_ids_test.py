"""A message that waits for a worker concerns only the run or schedule to which it was sent."""

import itertools

import pytest
from harness.driver import SdkError
from harness.waiting import eventually
from harness.workflows import DAY_MS, HOUR_MS, receive, received, run, seq, signal_message

STAGED_START = {"type": "start", "input": "staged"}


def finish_and_stop(flow):
    flow.start(data="old")
    flow.signal("go")
    assert flow.state() == ("completed", None)
    flow.stop()


def open_runs(flow):
    return [each for each in flow.keys("") if flow.record(each)["status"] == "running"]


@pytest.mark.parametrize("successor", ["again", "expiry"])
def test_waiting_messages_of_an_ended_run_do_not_reach_its_successor(deploy, broker, successor):
    flow = deploy(seq(["input"], receive("go")), retention="1d")
    finish_and_stop(flow)
    flow.push(STAGED_START, *[signal_message("go", "x" * 20_000)] * 2)
    if successor == "expiry":
        broker.advance(2 * DAY_MS)
    assert flow.call("start", "r", "new", again=True)["started"]
    flow.signal("go", "new")
    assert (flow.work().dead_letters(), flow.result()) == ([], ["new", received("go", "new")])


def test_a_start_that_reports_success_overrides_an_earlier_staged_one(deploy):
    flow = deploy(seq(["input"], receive("go")), work=None)
    flow.push(STAGED_START, signal_message("go"))
    assert flow.start(data="new")
    assert flow.work().result() == ["new", received("go")]


def test_a_pushed_start_replaces_a_deleted_one(deploy, broker):
    flow = deploy(seq(["input"], receive("go")), work=None)
    flow.start(data="deleted")
    broker.api(f"resources/queues/{flow.queue}", method="DELETE")
    broker.advance(1)
    flow.push(signal_message("go"), STAGED_START)
    broker.advance(1)
    flow.work(batch=1).settle()
    assert flow.state() == ("completed", None)
    assert flow.result() == ["staged", received("go")]


def test_messages_for_a_retained_run_have_no_effect_after_its_expiry(deploy, broker):
    flow = deploy(seq(["input"], receive("go")), retention="1d")
    finish_and_stop(flow)
    flow.push({**signal_message("go", "ended"), "replyTo": "k"}, STAGED_START)
    broker.advance(2 * DAY_MS)
    assert flow.work().record() is None
    [letter] = flow.dead_letters()
    assert letter["data"] == STAGED_START
    assert broker.value(f"{flow.queue}.replies", "1/r/k") == {"ended": True}
    flow.push(signal_message("go", "new"), STAGED_START)
    assert flow.result() == ["staged", received("go", "new")]


def test_deleting_the_record_of_an_ended_run_frees_its_id(deploy, broker):
    flow = deploy(seq(["input"], receive("go")))
    finish_and_stop(flow)
    broker.kv("delete", flow.queue, "r")
    flow.push(STAGED_START, signal_message("go"))
    assert flow.work().result() == ["staged", received("go")]


def test_a_start_that_may_follow_a_deletion_waits_for_the_operator(deploy, broker):
    flow = deploy(seq(["input"], receive("go")), retention="1d")
    finish_and_stop(flow)
    broker.kv("delete", flow.queue, "r")
    flow.push(STAGED_START, signal_message("go"))
    broker.advance(2 * DAY_MS)
    assert flow.work().record() is None
    assert ["unknown outcome" in each["errorMessage"] for each in flow.dead_letters()] == [True] * 2
    eventually(lambda: "workflow-stalled" in str(broker.api("needs")))
    flow.call("resume", "r")
    assert flow.result() == ["staged", received("go")]


def test_a_stop_of_an_id_without_a_run_does_not_extend_a_later_timeout(deploy, broker):
    flow = deploy(receive("go", timeout="1h"), work=None)
    for run_id in "timely", "late":
        flow.call("cancel", run_id)
        flow.push(STAGED_START, run_id=run_id)
    for run_id in "timely", "late":
        broker.advance(HOUR_MS - 60_000)
        flow.push(signal_message("go"), run_id=run_id)
    flow.work().advance(1)
    assert (flow.result("timely"), flow.result("late")) == (received("go"), None)
    assert not [key for key in flow.keys(".seen") if key.startswith("stopped/")]


@pytest.mark.parametrize("waiting", [45, 60])
def test_a_stop_of_an_id_without_a_run_does_not_limit_signal_names(deploy, broker, waiting):
    flow = deploy(receive("go"), work=None)
    flow.call("cancel", "many")
    flow.push(STAGED_START, run_id="many")
    broker.advance(1000)
    for number in range(waiting):
        flow.push(signal_message(f"v{number}"), run_id="many")
    flow.work().advance(1)
    for name in "v0", *(f"new{number}" for number in range(10)), "go":
        flow.push(signal_message(name), run_id="many")
    assert flow.result("many") == received("go")
    assert not broker.dead_letters(flow.queue)


def test_a_stop_of_an_id_without_a_run_does_not_disarm_a_later_one(deploy):
    calls, stops = [], ("cancel", "terminate")
    flow = deploy(run("f", lambda step: calls.append(step.run_id)), work=None)
    hints, expected = f"{flow.queue}.cancel", {}
    for first, start, second in itertools.product(stops, ("staged", "client"), (*stops, None)):
        run_id = f"{first} {start} {second}"
        for action in filter(None, (first, start, second)):
            if action == "client":
                flow.start(run_id)
            elif action == "staged":
                flow.push(STAGED_START, run_id=run_id)
            else:  # The client's `terminate` would wait for a second.
                write = "put" if action == "terminate" else "putIfAbsent"
                flow.broker.kv(write, hints, run_id, value=action, forever=True)
                flow.push({"type": action}, run_id=run_id)
        expected[run_id] = "cancelled" if second else "completed"
    flow.work(batch=1).advance(1)
    assert {run_id: flow.state(run_id)[0] for run_id in expected} == expected
    assert sorted(calls) == sorted(each for each in expected if each.endswith("None"))


def test_a_removed_schedule_starts_nothing_after_its_name_is_used_again(deploy, broker):
    flow = deploy(["input"], work=None)
    flow.call("schedule", "daily", "removed", every="1d")
    broker.advance(DAY_MS + HOUR_MS)
    flow.call("unschedule", "daily")
    flow.call("schedule", "daily", "new", every="1d")
    flow.work().advance(DAY_MS + 10)
    flow.call("unschedule", "daily")
    assert [flow.result(each) for each in flow.keys("")] == ["new"]


def test_a_schedule_that_is_created_again_waits_for_its_open_run(deploy):
    flow = deploy(receive("go"))
    for _ in range(2):
        flow.call("schedule", "hourly", None, every="1h")
        flow.advance(HOUR_MS + 10)
        flow.call("unschedule", "hourly")
    assert len(open_runs(flow)) == 1


def test_scheduled_runs_that_are_started_again_take_turns(deploy):
    flow = deploy(receive("go"))
    flow.call("schedule", "hourly", None, every="1h")
    for _ in range(3):
        for run_id in open_runs(flow):
            flow.signal("go", run_id=run_id)
        flow.advance(HOUR_MS + 10)
    flow.call("unschedule", "hourly")
    first, second, latest = flow.keys("")
    for run_id in first, second:
        assert flow.call("start", run_id, None, again=True)["started"]
        flow.advance(1)
    for run_id in latest, first, second:
        assert open_runs(flow) == [run_id]
        flow.signal("go", run_id=run_id)
        flow.advance(20_000)
    assert flow.keys(".index") == []


@pytest.mark.parametrize("overlap", [False, True])
def test_a_removed_schedule_leaves_no_key_once_its_run_has_ended(deploy, overlap):
    flow = deploy(receive("go"))
    flow.call("schedule", "hourly", None, every="1h", overlap=overlap)
    flow.advance(HOUR_MS + 10)
    flow.call("unschedule", "hourly")
    [run_id] = open_runs(flow)
    flow.signal("go", run_id=run_id)
    assert (flow.result(run_id), flow.keys(".index")) == (received("go"), [])


def test_the_wait_for_a_scheduled_run_does_not_use_up_a_timeout(deploy):
    flow = deploy(receive("go", timeout="30m"))
    flow.call("schedule", "hourly", None, every="1h")
    for delay_ms in HOUR_MS, HOUR_MS // 2, HOUR_MS // 2:
        flow.advance(delay_ms + 10)
    flow.call("unschedule", "hourly")
    first, _ = flow.keys("")
    assert flow.call("start", first, None, again=True)["started"]
    for delay_ms in 1, HOUR_MS // 2, 20_000, 20_000:
        flow.advance(delay_ms)
    assert open_runs(flow) == [first]
    flow.signal("go", run_id=first)


@pytest.mark.parametrize("predecessor", ["again", "expiry", None])
def test_resume_replays_a_dead_signal_only_into_its_own_run(deploy, broker, predecessor):
    flow = deploy(receive("note"), signals=["note"], retention="1d")
    if predecessor:
        flow.start()
    flow.push(signal_message("approve", {}))
    assert len(flow.dead_letters()) == 1
    if predecessor:
        flow.advance(DAY_MS)  # Message ids follow the real clock, which must not be ahead.
        flow.push({"type": "terminate"})
        flow.advance(2 * DAY_MS if predecessor == "expiry" else 1000)
    flow.stop()
    flow = deploy(receive("approve"), retention="1d")
    assert flow.call("start", "r", None, again=True)["started"]
    flow.call("resume", "r")
    assert flow.state()[0] == ("running" if predecessor else "completed")


@pytest.mark.parametrize("is_in_time", [True, False])
def test_early_signals_do_not_expire_while_their_start_waits(deploy, broker, is_in_time):
    flow = deploy(seq(receive("a"), receive("b")), retention="1h")
    flow.signal("a")
    flow.settle()
    flow.stop()
    broker.advance(60_000 if is_in_time else 2 * HOUR_MS)
    flow.push(signal_message("b"), STAGED_START)
    broker.advance(2 * HOUR_MS)
    assert flow.work().state()[0] == ("completed" if is_in_time else "running")
    assert "early/r" not in flow.keys(".seen")


def test_a_request_is_not_answered_with_the_reply_of_an_expired_run(deploy):
    flow = deploy(["answer", "ask", ["input"]], retention="5m")
    flow.start(data="old")
    assert flow.call("request", "r", "ask", None, key="k") == "old"
    flow.advance(600_000)
    assert flow.start(data="new")
    with pytest.raises(SdkError, match="an earlier run .* has answered this key"):
        flow.call("request", "r", "ask", None, key="k")
    for _ in range(2):
        assert flow.call("request", "r", "ask", None, key="other") == "new"


def test_a_large_result_fits_beside_the_signal_names_of_a_backdated_start(deploy, broker):
    result = "x" * 32_700
    flow = deploy(["last", receive("go"), ["value", result]], work=None)
    flow.call("cancel", "r")
    flow.push(STAGED_START)
    broker.advance(1000)
    flow.push(*(signal_message(f"{number:0100}") for number in range(250)))
    flow.work().advance(1)
    flow.push(signal_message("go"))
    assert flow.result() == result


@pytest.mark.parametrize("is_pushed", [True, False])
def test_a_start_reports_the_early_signals_that_have_expired(deploy, is_pushed):
    flow = deploy(receive("paid"), retention="1m")
    flow.signal("paid")
    flow.advance(120_000)
    flow.push({"type": "start"}) if is_pushed else flow.start()
    flow.advance(HOUR_MS)
    assert "missed/r" in flow.keys(".index") and "early/r" not in flow.keys(".seen")
