"""Deadlines, timed starts and schedules."""

import threading

import pytest
from harness.driver import SdkError
from harness.workflows import DAY_MS, HOUR_MS, receive, received, run, seq, signal_message


@pytest.mark.parametrize("form", ["sleep", "until"])
def test_an_outage_of_the_workers_moves_no_deadline(deploy, broker, form):
    due = int(broker.now_ms()) + 14 * DAY_MS
    flow = deploy(["last", [form, "trial", "14d" if form == "sleep" else due], ["now"]], work=None)
    flow.start()
    broker.advance(3 * DAY_MS)
    flow.work().advance(11 * DAY_MS + 10)
    assert flow.record()["value"] == pytest.approx(due, abs=10)


def test_a_sleep_after_a_late_function_counts_from_its_end(deploy, broker):
    flow = deploy(seq(run("warn"), receive("early"), ["sleep", "notice", "1d"]), work=None)
    flow.start()
    flow.signal("early")
    broker.advance(3 * DAY_MS)
    flow.work().advance(DAY_MS - 10)
    assert flow.state() == ("running", None)
    flow.advance(10)
    assert flow.state() == ("completed", None)


def test_a_deadline_that_has_passed_ends_at_once(deploy):
    flow = deploy(seq(["sleep", "a", "-5s"], ["until", "b", 0], receive("c", timeout="-1ms")))
    assert flow.execute() == [None] * 3


def test_a_timed_start_is_queued_until_its_time_and_can_be_cancelled(deploy, broker):
    due = int(broker.now_ms()) + 100 * DAY_MS
    flow = deploy(seq(["now"], ["input"], receive("go")))
    for run_id in "r", "cancelled":
        assert flow.call("start", run_id, "timed", at=due)["started"]
    flow.signal("go")
    flow.push({"type": "start", "input": "pushed"})
    flow.call("cancel", "cancelled")
    assert flow.state("cancelled") == ("cancelled", "cancelled")
    flow.advance(8 * DAY_MS)
    assert (flow.timers(), len(flow.keys(".values")), flow.keys(".index")) == (1, 1, ["timed/r"])
    flow.advance(92 * DAY_MS - 10)
    assert flow.state() == ("queued", None)
    flow.advance(20)
    assert flow.result() == [pytest.approx(due, abs=10), "timed", received("go")]


@pytest.mark.parametrize("overlap, runs", [(False, 2), (True, 4)])
def test_a_schedule_starts_one_run_for_each_due_time(deploy, overlap, runs):
    flow = deploy(seq(["input"], ["sleep", "work", "30h"]))
    for _ in range(4):
        flow.call("schedule", "daily", 7, cron="0 9 * * *", timeZone="Asia/Tokyo", overlap=overlap)
        flow.advance(DAY_MS)
    flow.call("unschedule", "daily")
    flow.advance(31 * HOUR_MS)
    ids = flow.keys("")
    assert all(each.startswith("daily@") and each.endswith("T00:00:00.000Z") for each in ids)
    assert [flow.result(run_id) for run_id in ids] == [[7, None]] * runs
    assert (flow.timers(), flow.keys(".schedules")) == (0, [])


def test_a_schedule_is_checked_when_it_is_declared(deploy):
    flow = deploy(run("f"), input=True, work=None)
    for text, name, data, options in [
        ("needs either", "daily", {}, {}),
        ("needs either", "daily", {}, {"every": "1h", "cron": "@daily"}),
        ("1 to 100 bytes", "", {}, {"every": "1h"}),
        ("expects an object", "daily", 7, {"every": "1h"}),
        ("limit is 1000000", "daily", {"x": "x" * 1_000_000}, {"every": "1h"}),
    ]:
        with pytest.raises(SdkError, match=text):
            flow.call("schedule", name, data, **options)


@pytest.mark.parametrize("trouble", ["outage", "blocked with a backlog"])
def test_a_signal_beats_its_timeout_only_if_it_came_in_time(deploy, broker, trouble):
    program = receive("go", timeout="1m")
    flow = deploy(program, work=None)
    for run_id in "early", "late":
        flow.start(run_id)
        flow.signal("noise", "x" * 140_000, run_id)
    advance = broker.advance
    if trouble != "outage":
        flow.work().settle()
        flow.stop()
        advance = (flow := deploy(["throw", "error"])).advance
    flow.signal("go", run_id="early")
    advance(61_000)
    flow.signal("go", run_id="late")
    if trouble != "outage":
        flow.settle()
        flow.stop()
    deploy(program).advance(60_000)
    assert (flow.result("early"), flow.result("late")) == (received("go"), None)


def test_resume_replaces_the_deleted_timer_of_a_timed_start(deploy, broker):
    flow = deploy(["input"])
    flow.call("start", "r", "timed", at=int(broker.now_ms()) + DAY_MS)
    flow.settle()
    broker.connection.call(f"/api/v1/timers/{flow.queue}/start:r", method="DELETE")
    assert flow.timers() == 0
    flow.call("resume", "r")
    assert flow.state() == ("queued", None)
    flow.advance(DAY_MS + 10)
    assert flow.result() == "timed"
    flow.advance(8 * DAY_MS)
    assert flow.keys(".values") == []


def test_no_run_starts_after_unschedule_although_it_was_due(deploy, broker):
    flow = deploy(run("f"), work=None)
    flow.call("schedule", "often", None, every="1h", overlap=True)
    broker.advance(HOUR_MS + 10)
    assert broker.payloads(flow.queue, "often@schedule")
    flow.call("unschedule", "often")
    flow.work().settle()
    assert flow.keys("") == flow.keys(".schedules") == []


def test_scheduled_runs_see_their_due_times_after_an_outage(deploy, broker):
    flow = deploy(["now"], work=None)
    flow.call("schedule", "daily", None, every="1d", overlap=True)
    for _ in range(2):
        broker.advance(DAY_MS + HOUR_MS)
    flow.work().settle()
    first, second = map(flow.result, flow.keys(""))
    assert second - first == DAY_MS
    flow.call("unschedule", "daily")


def test_a_schedule_records_its_skips_until_it_starts_a_run(deploy, broker):
    flow = deploy(receive("go"))
    flow.call("schedule", "daily", None, every="1d")
    flow.advance(3 * DAY_MS + 10)
    skips = broker.value(f"{flow.queue}.index", "skipped/daily")
    assert (skips["count"], [skips["run"]]) == (2, flow.keys(""))
    flow.signal("go", run_id=skips["run"])
    flow.advance(DAY_MS)
    assert "skipped/daily" not in flow.keys(".index")
    flow.call("unschedule", "daily")


@pytest.mark.parametrize("form", ["race", "either"])
def test_no_function_or_child_starts_after_its_deadline(deploy, broker, form):
    calls = []
    child = deploy(run("f", calls.append), child=True)
    work = run("f", calls.append), ["items", 2, calls.append, {}], ["call", "c", child.name]
    flow = deploy([form, *work, ["sleep", "deadline", "30s"]], work=None)
    flow.start()
    broker.advance(2 * HOUR_MS)
    assert flow.work().state() == ("completed", None)
    child.settle()
    assert (calls, child.keys("")) == ([], [])


def test_no_function_starts_after_a_deadline_that_has_not_begun(deploy, broker):
    calls, sleeps = [], [["sleep", "long", "30d"]] * 128
    race = ["race", run("f", calls.append), ["sleep", "deadline", "30s"]]
    flow = deploy(["all", *sleeps, race, seq(receive("s"), ["sleep", "earlier", "10s"])], work=None)
    flow.start()
    flow.signal("s")
    broker.advance(2 * HOUR_MS)
    flow.work().settle()
    assert (calls, len(flow.record()["pending"])) == ([], 128)
    flow.push({"type": "terminate"})
    flow.settle()


@pytest.mark.parametrize("days", [range(1, 151), range(150, 0, -1)], ids=["rising", "falling"])
def test_waiting_operations_hold_up_no_function_child_or_earlier_timer(deploy, days):
    calls = []
    child = deploy(run("charge", calls.append), child=True)
    work = ["all", run("charge", calls.append), ["call", "c", child.name]]
    flow = deploy(["all", *(seq(["sleep", "due", f"{day}d"], work) for day in days)])
    flow.start()
    for day in 1, 2:
        flow.advance(DAY_MS + 10)
        child.settle()
        assert len(calls) == 2 * day
    flow.push({"type": "terminate"})
    flow.settle()


def interrupt(deploy, program, trouble, steps, **options):
    """Signals `go`. The steps then pass without workers, or while a bug blocks the run."""
    flow = deploy(program(["throw", "error"]))
    flow.start()
    flow.settle()
    if trouble == "outage":
        flow.stop()
    for step in ["go", *steps]:
        if step == "cancel":
            flow.call("cancel", "r")
        elif isinstance(step, str):
            flow.signal(step)
        else:
            (flow.broker if trouble == "outage" else flow).advance(step)
    if trouble != "outage":
        assert flow.state() == ("blocked", "error")
        flow.stop()
    flow = deploy(program(["value", None]), **options)
    flow.call("resume", "r")
    return flow


@pytest.mark.parametrize("trouble", ["outage", "bug"])
def test_a_timer_that_is_set_late_precedes_a_later_timer_or_is_logged(
    deploy, broker, connect, capfd, trouble
):
    def program(bug):
        accepted = ["last", receive("go"), bug, ["sleep", "cooling", "1m"], ["value", "binding"]]
        return ["either", ["sleep", "expiry", "2m"], accepted]

    client = connect(broker, own_process=True)
    result = interrupt(deploy, program, trouble, [180_000], client=client).result()
    is_logged = "after the deadline of sleep:cooling#1" in capfd.readouterr().err
    assert (result == "binding", is_logged) == (trouble == "outage", trouble == "bug")


def test_a_timer_that_is_set_late_precedes_a_later_result(deploy, broker):
    child = deploy(["sleep", "work", "2m"], child=True)
    deadline = ["last", receive("go"), ["sleep", "deadline", "1m"], ["value", "too late"]]
    flow = deploy(["either", ["call", "c", child.name], deadline])
    flow.start()
    flow.settle()
    flow.stop()
    flow.signal("go")
    child.advance(180_000)
    assert flow.work().result() == "too late"


@pytest.mark.parametrize("trouble, delay_ms", [("outage", 120_000), ("bug", 120_000), ("bug", 1)])
def test_a_signal_that_beats_a_timeout_which_is_set_late_is_logged(
    deploy, broker, connect, capfd, trouble, delay_ms
):
    def program(bug):
        return ["last", receive("go"), bug, receive("bid", timeout="1m")]

    client = connect(broker, own_process=True)
    result = interrupt(deploy, program, trouble, [delay_ms, "bid"], client=client).result()
    is_logged = "after the deadline of receive:bid#1" in capfd.readouterr().err
    assert (result is None, is_logged) == (trouble == "outage", trouble == "bug" and delay_ms > 1)


@pytest.mark.parametrize("form", ["blocks again", "abandoned"])
def test_a_late_signal_is_logged_whatever_follows(deploy, broker, connect, capfd, form):
    def program(bug):
        bid = receive("bid", timeout="1m")
        if form == "abandoned":
            return seq(receive("go"), bug, ["keep", bid, receive("other"), receive("next")])
        return seq(receive("go"), bug, bid, run("accept"), ["throw", "error"])

    client = connect(broker, own_process=True)
    interrupt(deploy, program, "bug", ["other", 120_000, "bid"], client=client).settle()
    assert "after the deadline of receive:bid#1" in capfd.readouterr().err


def test_a_late_signal_is_logged_if_a_tasks_result_follows(deploy, broker, connect, capfd):
    def program(bug):
        bid = seq(receive("go"), bug, receive("bid", timeout="1s"))
        return ["all", run("slow", lambda step: release.wait() and None), bid]

    release = threading.Event()
    flow = deploy(program(["throw", "error"]))
    flow.start()
    flow.wait_for_tasks()
    flow.signal("go")
    broker.advance(2000)
    flow.signal("bid")
    flow.settle_turns()
    release.set()
    assert flow.record()["tail"][-1]["op"] == "run:slow#1"
    flow.stop()
    flow = deploy(program(["value", None]), client=connect(broker, own_process=True))
    flow.call("resume", "r")
    assert flow.state() == ("completed", None)
    assert "after the deadline of receive:bid#1" in capfd.readouterr().err


@pytest.mark.parametrize("event", ["delivered", 120_000])
def test_a_cancellation_overtakes_no_event_of_a_blocked_run(deploy, event):
    def program(bug):
        awaited = receive(event) if event == "delivered" else ["sleep", "cooling", "1m"]
        return ["all", seq(receive("go"), bug), awaited]

    assert interrupt(deploy, program, "bug", [event, "cancel"]).state() == ("completed", None)


def test_a_blocked_run_keeps_signals_with_many_names(deploy):
    names = [f"vote{number}" for number in range(51)]

    def program(bug):
        return seq(receive("go"), bug, *map(receive, names))

    assert interrupt(deploy, program, "bug", names).state() == ("completed", None)


@pytest.mark.parametrize("trouble", ["outage", "bug"])
def test_a_late_signal_beats_none_of_many_deadlines(deploy, trouble):
    votes = ["all", *(receive(f"vote{number}", timeout="1m") for number in range(45))]

    def program(bug):
        go = seq(receive("go"), bug)
        return ["last", go, votes] if trouble == "outage" else ["all", go, votes]

    result = interrupt(deploy, program, trouble, [120_000, "vote44"]).result()
    assert (result if trouble == "outage" else result[1]) == [None] * 45


def test_a_signal_that_overtakes_a_long_series_of_sleeps_is_logged(deploy, broker, connect, capfd):
    def program(_):
        series = seq(*[["sleep", "poll", "1s"]] * 45)
        return ["last", receive("go"), ["either", series, receive("bid")]]

    client = connect(broker, own_process=True)
    interrupt(deploy, program, "outage", [120_000, "bid"], client=client).settle()
    assert "after the deadline of sleep:poll#42" in capfd.readouterr().err


def test_a_late_signal_in_the_backlog_does_not_beat_the_second_of_two_deadlines(deploy, broker):
    now = int(broker.now_ms())
    side = seq(["until", "side", now + 60_000], receive("other"))
    bid = ["race", receive("bid"), ["until", "end", now + 120_000]]
    flow = deploy(["last", receive("go"), ["all", side, bid]], work=None)
    flow.start()
    flow.signal("large", "x" * 140_000)
    flow.signal("other")
    broker.advance(180_000)
    flow.signal("bid")
    flow.signal("go")
    record = flow.work().record()
    assert (record["backlog"]["arrivals"], record["value"][1]["index"]) == (2, 1)


@pytest.mark.parametrize("form", ["race", "first"])
@pytest.mark.parametrize("delay", ["sleep", "outage", "restart"])
def test_a_waiting_signal_beats_a_date_only_if_it_came_in_time(deploy, broker, form, delay):
    bid = [form, receive("bid"), ["until", "end", int(broker.now_ms()) + 60_000]]
    wait = run("f") if delay == "outage" else ["sleep", "busy", "3m"]
    program = ["last", wait, seq(bid, bid)]
    flow = deploy(["restart", wait] if delay == "restart" else program, work=None)
    flow.start()
    flow.signal("bid")
    broker.advance(120_000)
    flow.signal("bid")
    broker.advance(1000)
    flow.work().advance(60_000)
    if delay == "restart":
        flow.stop()
        (flow := deploy(program)).advance(180_000)
    assert [each["index"] if form == "race" else each for each in flow.result()] == [0, 1]


def test_a_sleep_that_is_set_after_its_end_advances_the_time_only_by_its_length(deploy, broker):
    flow = deploy(seq(["now"], ["sleep", "pause", "1h"], ["now"]), work=None)
    flow.start()
    broker.advance(6 * HOUR_MS)
    before, _, after = flow.work().result()
    assert after - before == HOUR_MS


def test_a_restart_after_an_outage_does_not_make_a_late_signal_timely(deploy, broker):
    flow = deploy(["restart", receive("accept", timeout="1h")], work=None)
    flow.start()
    broker.advance(6 * HOUR_MS)
    flow.signal("accept")
    assert flow.work().result() == [None, None]


@pytest.mark.parametrize(
    "work, has_signal", [("run", False), ("run", True), ("call", False), ("call", True)]
)
def test_an_outage_uses_up_only_one_of_several_deadlines(deploy, broker, work, has_signal):
    operation = run("f") if work == "run" else ["call", "c", deploy(run("f"), child=True).name]
    flow = deploy(seq(*[["race", operation, ["sleep", "deadline", "1h"]]] * 4), work=None)
    flow.start()
    broker.advance(6 * HOUR_MS)
    if has_signal:
        flow.signal("unrelated")
    assert [each["index"] for each in flow.work().result()] == [1, 0, 0, 0]


def test_a_child_beside_a_sleep_does_not_move_the_next_deadline(deploy, broker):
    child = deploy(run("f"), child=True)
    offer = ["last", ["sleep", "opens", "5m"], receive("accept", timeout="1h")]
    flow = deploy(["all", ["call", "c", child.name], offer], work=None)
    flow.start()
    broker.advance(3 * HOUR_MS)
    flow.work().settle()
    flow.signal("accept")
    assert flow.result() == ["f", None]


@pytest.mark.parametrize("cancellable", [True, False])
def test_a_child_whose_workers_return_first_does_not_start_after_its_deadline(
    deploy, broker, cancellable
):
    calls = []
    child = deploy(run("book", calls.append), child=True, work=None)
    call = ["call", "c", child.name, None, {"cancellable": cancellable}]
    race = ["race", call, ["sleep", "deadline", "10m"]]
    flow = deploy(race)
    flow.start()
    child_id = flow.child_id("c")
    flow.stop()
    broker.advance(3 * HOUR_MS)
    assert (child.work().state(child_id)[0], calls) == ("cancelled", [])
    assert deploy(race).result()["index"] == 1


@pytest.mark.parametrize("is_parent_down", [True, False])
def test_a_late_child_does_not_start_its_protected_function(deploy, broker, is_parent_down):
    calls = []
    child = deploy(run("book", calls.append, cancellable=False), child=True, work=None)
    race = ["race", ["call", "c", child.name], ["sleep", "deadline", "10m"]]
    flow = deploy(race)
    flow.start()
    child_id = flow.child_id("c")
    flow.stop()
    broker.advance(3 * HOUR_MS)
    if not is_parent_down:
        deploy(race).settle()
    assert (child.work().state(child_id), calls) == (("cancelled", "cancelled"), [])
    assert child.keys(".cancel") == []
    assert deploy(race).result()["index"] == 1


def block_beyond_deadline(deploy, signals):
    """Returns the child's call. The parent is blocked, and holds its timers back with a backlog."""
    child = deploy(seq(["sleep", "work", "20m"], run("book")), child=True)
    call = ["call", "c", child.name]
    race = ["race", call, ["sleep", "deadline", "10m"]]
    flow = deploy(["all", race, seq(receive("go"), ["throw", "error"])])
    flow.start()
    flow.push(*map(signal_message, [*["note"] * signals, "go"]))
    child_id = flow.child_id("c")
    flow.advance(HOUR_MS, child)
    assert child.state(child_id)[0] == "cancelled"
    assert flow.state() == ("blocked", "error")
    flow.stop()
    return call


@pytest.mark.parametrize("signals", [0, 101])
def test_a_blocked_parent_does_not_take_its_deadline_for_a_failure_of_the_child(deploy, signals):
    race = ["race", block_beyond_deadline(deploy, signals), ["sleep", "deadline", "10m"]]
    flow = deploy(["all", race, receive("go")])
    flow.call("resume", "r")
    assert flow.result()[0]["index"] == 1


def test_code_that_removes_a_passed_deadline_learns_why_the_child_was_cancelled(deploy):
    flow = deploy(["all", block_beyond_deadline(deploy, 101), receive("go")])
    flow.call("resume", "r")
    assert flow.state() == ("failed", "step_failed")
    assert "after the deadline of its ctx.race" in flow.record()["error"]["message"]


def protected_race(child):
    protected = {"cancellable": False}
    call = ["call", "c", child.name, None, protected]
    return ["race", call, ["sleep", "deadline", "10m", protected]]


def test_a_cancelled_parent_sees_the_deadline_of_a_protected_child(deploy, broker):
    child = deploy(run("book"), child=True, work=None)
    program = ["all", protected_race(child), ["catch", ["call", "d", child.name]]]
    flow = deploy(program)
    flow.start()
    child_id = flow.child_id("c")
    flow.stop()
    flow.call("cancel", "r")
    broker.advance(3 * HOUR_MS)
    assert child.work().state(child_id)[0] == "cancelled"
    assert deploy(program).result()[0]["index"] == 1


@pytest.mark.parametrize("awaits_race", [True, False])
def test_the_end_of_a_cancelled_parent_keeps_a_deadline_or_logs_its_loss(
    deploy, broker, connect, capfd, awaits_race
):
    child = deploy(run("book"), child=True, work=None)
    race = protected_race(child)
    program = race if awaits_race else ["all", race, receive("go")]
    flow = deploy(program, client=connect(broker, own_process=True))
    flow.start()
    child_id = flow.child_id("c")
    flow.call("cancel", "r")
    flow.advance(HOUR_MS)
    assert child.work().state(child_id)[0] == ("cancelled" if awaits_race else "completed")
    assert ("call:c#1 no longer has a deadline" in capfd.readouterr().err) != awaits_race
