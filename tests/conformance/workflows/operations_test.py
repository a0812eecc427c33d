"""Functions, sleeps, signals, children, races and restarts."""

import itertools
import uuid

import pytest
from harness.driver import SdkError, Throw, retry_after
from harness.waiting import FULL_SIZE, eventually
from harness.workflows import DAY_MS, HOUR_MS, raising, receive, received, run, seq, signal_message


def test_only_the_successful_attempt_commits_and_all_have_one_key(deploy, broker, out):
    def charge(step):
        keys.append(step.key)
        step.push(out, len(keys))
        if errors:
            raise errors.pop(0)
        return "paid"

    keys, errors = [], [Throw("down"), retry_after(60_000), Throw("down")]
    flow = deploy(run("charge", charge, attempts=3))
    flow.start()
    for attempts, failures, delay_ms in (1, 1, 1000), (2, 1, 60_000), (3, 2, 2000):
        flow.advance(delay_ms - 100)
        pending = flow.call("status", "r")["pending"]["run:charge#1"]
        assert (len(keys), pending["failures"]) == (attempts, failures)
        flow.advance(100)
    assert flow.result() == "paid"
    assert keys == [f"{flow.record()['uid']}:run:charge#1"] * 4
    assert broker.payloads(out, "r") == [4]


def test_a_backoff_doubles_up_to_five_minutes(deploy):
    flow = deploy(run("charge", raising(Throw("down")), attempts=4, backoff="2m"))
    flow.start()
    for failures, minutes in enumerate([2, 4, 5], 1):
        flow.advance(minutes * 60_000 - 100)
        assert flow.record()["pending"]["run:charge#1"]["failures"] == failures
        flow.advance(100)
    assert flow.state() == ("failed", "step_failed")


def test_concurrent_functions_lose_no_update_and_spend_no_attempt(deploy, broker, queue):
    def increment(step):
        step.put(queue, "n", count := (step.get(queue, "n") or 0) + 1)
        return count

    assert sorted(deploy(["all", *[run("add", increment, attempts=1)] * 3]).execute()) == [1, 2, 3]
    assert broker.value(queue, "n") == 3


def test_functions_beyond_the_limits_of_one_turn_run_in_the_next(deploy, queue):
    def write(step):
        for number in range(21):
            step.put(queue, f"{step.key}/{number}", 1)

    flow = deploy(["all", *[run("write", write, attempts=1)] * 2, *[run("f")] * 40])
    assert flow.execute() == [None] * 2 + ["f"] * 40


@pytest.mark.parametrize("form", ["race", "first"])
def test_a_race_has_one_winner_on_every_replay_in_every_order(deploy, form, pytestconfig):
    def winner(step):
        return step.seen[0]

    child = deploy(receive("finish"), child=True)
    branches = [receive("go"), ["sleep", "wait", "1m"], ["call", "child", child.name]]
    flow = deploy(seq([form, *branches], run("winner", winner), receive("end")))
    for order in itertools.permutations(range(3)):
        flow.start(run_id := str(order))
        child_id = flow.child_id("child", run_id)
        events = [
            lambda: flow.signal("go", run_id=run_id),
            lambda: flow.advance(60_000),
            lambda: child.signal("finish", run_id=child_id),
        ]
        for index in order:
            child.settle()
            events[index]()
            child.settle()
            flow.settle()
        flow.signal("end", run_id=run_id)
        value = [received("go"), None, received("finish")][order[0]]
        expected = {"index": order[0], "value": value} if form == "race" else order[0]
        assert flow.result(run_id) == [expected, expected, received("end")]
        loses = form == "race" and order[0] != 2
        assert child.record(child_id)["status"] == ("cancelled" if loses else "completed")
    timers = flow.broker.api(f"timers/{flow.queue}")["rows"]
    # A run whose abandoned receive was passed over is extended, and so has one purge timer.
    # The TypeScript driver races derived promises, which abandons nothing.
    abandons = form == "first" and pytestconfig.getoption("driver") != "typescript"
    extended = [order for order in itertools.permutations(range(3)) if abandons and order[0]]
    purges = [f"{flow.record(str(order))['uid']}:purge" for order in extended]
    assert sorted(timer["timerKey"] for timer in timers) == sorted(purges)


def test_racing_functions_keep_their_winner_on_replay(deploy, new_gate):
    def branch(index):
        return run(f"f{index}", lambda step: gates[index].hold())

    flow = deploy(
        seq(["race", *map(branch, range(3))], run("replay"), run("replay")), work={"functions": 0}
    )
    for order in itertools.permutations(range(3)):
        gates = [new_gate() for _ in order]
        flow.start(run_id := str(order))
        for gate in gates:
            gate.wait_for_arrivals()
        for running, index in zip((2, 1, 0), order):
            gates[index].open()
            eventually(lambda: len(flow.driver.open_calls) == running)
            flow.call("status", run_id)  # The driver has then handled the function's return.
        assert flow.result(run_id)[0]["index"] == order[0]


def test_a_losing_receive_consumes_nothing(deploy):
    flow = deploy(seq(["race", receive("a"), receive("b")], receive("a")))
    flow.signal("b")
    flow.signal("a")
    assert flow.execute() == [{"index": 1, "value": received("b")}, received("a")]


def test_signals_arrive_once_and_in_order_whenever_they_are_sent(deploy):
    def send(*values):
        for value in values:
            flow.signal("s", value, key=f"key{value}")

    flow = deploy(seq(["sleep", "nap", "1m"], ["throw", "error"]))
    send(1, 2, 1)
    assert flow.state() == ("unstarted", None)
    assert flow.start()
    send(3, 4)
    flow.advance(60_000)
    send(5, 6, 3)
    assert flow.state() == ("blocked", "error")
    flow.stop()
    flow = deploy(seq(["sleep", "nap", "1m"], *[receive("s")] * 6, receive("s", timeout="1m")))
    flow.call("resume", "r")
    flow.advance(60_000)
    assert flow.result() == [None, *(received("s", n) for n in range(1, 7)), None]
    finished = flow.record()
    send(7)
    assert (flow.record(), flow.dead_letters()) == (finished, [])


def test_calls_within_a_step_commit_with_it_and_inherit_its_trace(deploy, sdk, broker, queue, out):
    def handler(message, step):
        for method, *args in message.data:
            step.send("step.workflow", workflow=flow.handle, method=method, args=args)

    flow = deploy(seq(receive("go"), run("a"), run("b", lambda step: step.push(out, 1))))
    calls = [["start", "r", 1], ["signal", "r", "go", 2], ["start", "c", 1], ["cancel", "c"]]
    broker.push(queue, [calls], traceId=(trace_id := str(uuid.uuid4())))
    sdk.worker(queue, handler)
    assert flow.result() == [received("go", 2), "a", None]
    assert flow.state("c") == ("cancelled", "cancelled")
    assert [message["traceId"] for message in broker.take(out)] == [trace_id]


def test_a_result_timeout_leaves_the_run_going(deploy):
    flow = deploy(receive("go"))
    assert flow.call("status", "r") is None
    flow.start()
    flow.settle()
    with pytest.raises(SdkError, match="no result after 20 ms"):
        flow.call("result", "r", timeout="20ms")
    flow.signal("go")
    assert flow.result() == received("go")


def assert_gone_after_retention(flow):
    def partitions():
        flow.advance(2 * HOUR_MS)
        return flow.broker.api(f"resources/queues/{flow.queue}")["partitions"]

    flow.advance(7 * DAY_MS - HOUR_MS)
    assert not flow.start()
    flow.advance(2 * HOUR_MS)
    for suffix in "", ".journal", ".index", ".cancel", ".values", ".restarts":
        assert flow.keys(suffix) == []
    assert flow.timers() == 0
    eventually(lambda: not partitions())


def test_a_sleep_of_200_days_ends_on_time_and_leaves_nothing(deploy):
    flow = deploy(seq(["now"], ["sleep", "long", "200d"], ["now"]))
    flow.start(data="x" * 5000)
    for days in 90, 90, 19, 1:
        assert flow.state() == ("running", None)
        flow.advance(days * DAY_MS)
    before, _, after = flow.result()
    assert after - before == pytest.approx(200 * DAY_MS, abs=1000)
    assert flow.keys(".journal")
    assert_gone_after_retention(flow)


@pytest.mark.parametrize("body", [["now"], run("handle")], ids=["plain", "function"])
def test_a_loop_with_restart_takes_any_number_of_signals_and_leaves_nothing(deploy, body):
    total = 10_000 if FULL_SIZE else 210 if body == ["now"] else 120
    flow = deploy(["count", body])
    flow.start(data=0)
    for first in range(0, total, 1250):  # A backlog can be longer than a journal.
        flow.push(*(signal_message("next", n) for n in range(total)[first : first + 1250]))
        flow.settle()
    flow.signal("stop")
    assert flow.result() == total
    assert int(flow.record()["uid"].split(".")[1]) >= total // 200
    assert_gone_after_retention(flow)


@pytest.mark.parametrize("total, padding", [(200, 0), (1, 2)], ids=["entries", "bytes"])
def test_carried_signals_do_not_make_a_loop_restart_forever(deploy, total, padding):
    flow = deploy(["last", receive("go"), run("load"), ["count", ["now"]]])
    flow.start(data=0)
    backlog = [signal_message("other", "x" * 300_000)] * padding
    backlog += [signal_message("next", number) for number in range(total)]
    flow.push(*backlog, signal_message("stop"), signal_message("go"))
    assert flow.record()["uid"].endswith(".1")
    flow.signal("go")
    assert flow.result() == total


def test_a_restart_keeps_the_latest_entries_before_it(deploy, broker):
    large = run("large", lambda step: "x" * 25_000)
    flow = deploy(["restart", ["last", large, large, large, run("last")]])
    flow.execute()
    uid = flow.record()["uid"].removesuffix(".1")
    kept = broker.value(f"{flow.queue}.restarts", f"{uid}/1")
    operations = [entry["op"] for entry in kept.pop("entries")]
    assert operations == ["run:large#2", "run:large#3", "run:last#1"]
    assert kept == {"number": 1, "uid": uid, "omitted": 2}


def test_a_string_may_end_in_half_of_a_surrogate_pair(deploy):
    flow, text = deploy(seq(["input"], receive("go"))), "cut \ud83d"
    flow.push({"type": "start", "input": text}, signal_message("go", text))
    assert flow.record().get("value") == [text, received("go", text)]


def test_all_turns_continue_the_trace_context_of_the_start(deploy, broker):
    child = deploy(run("f"), child=True)
    flow = deploy(seq(run("a"), run("b"), ["call", "c", child.name], ["sleep", "s", "0s"]))
    headers = {"traceparent": f"00-{'a' * 32}-{'b' * 16}-01"}
    broker.push(flow.queue, [{"type": "start"}], "r", headers=headers)
    flow.result()
    turns = [(each["data"]["type"], each["headers"]) for each in broker.take(flow.queue)]
    assert {kind for kind, _ in turns} == {"start", "continue", "result", "timer"}
    assert all(each == headers for _, each in turns)
