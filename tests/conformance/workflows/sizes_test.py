"""Large values, long journals and backlogs of signals."""

from harness.driver import Throw, non_retryable
from harness.waiting import FULL_SIZE
from harness.workflows import DAY_MS, receive, received, run, seq, signal_message


def test_values_of_2_mib_pass_through_a_child_and_leave_nothing(deploy):
    largest = "x" * ((2 << 20) - 2)
    child = deploy(["input"], child=True)
    flow = deploy(["last", receive("go"), ["call", "c", child.name]])
    flow.start(data=largest)
    flow.signal("go", largest)
    assert flow.result() == flow.call("status", "r")["value"] == largest
    flow.advance(8 * DAY_MS)
    child.settle()
    assert flow.keys(".values") == child.keys(".values") == []


def test_a_restart_copies_the_large_values_that_it_keeps(deploy):
    large = "x" * 40_000
    flow = deploy(["restart", ["last", receive("go"), run("f", lambda s: large), receive("s")]])
    flow.start()
    flow.push(signal_message("s", large), signal_message("s", large + "2"), signal_message("go"))
    uid = flow.record()["uid"]
    assert uid.endswith(".1") and {key.split("/")[0] for key in flow.keys(".values")} == {uid}
    flow.signal("go")
    assert flow.result() == [received("s", large), received("s", large + "2")]


def test_a_map_reaches_its_concurrency_and_reports_each_failure(deploy, gate):
    def load(step):
        gate.hold()
        if step.item % 100 == 99:
            raise non_retryable("invalid")
        return step.item

    count = 5000 if FULL_SIZE else 120
    flow = deploy(["map", count, load, {"concurrency": 50}])
    flow.start()
    flow.wait_for_tasks(50)
    gate.wait_for_arrivals(50)
    flow.settle_turns()
    assert len(gate.arrivals) == 50
    gate.open()
    assert flow.result() == ["non_retryable" if n % 100 == 99 else n for n in range(count)]
    assert len(gate.arrivals) == count


def test_a_journal_beyond_the_limit_of_format_1_replays(deploy):
    flow = deploy(seq(["map", 1100, None, {"concurrency": 128}], receive("go")))
    flow.start()
    assert flow.record()["format"] == 2
    flow.stop()
    flow.work().signal("go")
    assert flow.result()[0] == list(range(1100))


def test_functions_that_do_not_fit_their_turn_execute_only_once(deploy, queue):
    def write(step):
        calls.append(step.item)
        for number in range(3):
            step.put(queue, f"{step.item}/{number}", 1)

    calls = []
    deploy(["map", 30, write, {"concurrency": 30}]).execute()
    assert sorted(calls) == list(range(30))


def test_operations_beyond_128_wait_in_order(deploy):
    flow = deploy(["all", *[["sleep", "s", "1s"]] * 140, run("last")])
    flow.start()
    assert set(flow.record()["pending"]) == {f"sleep:s#{n}" for n in range(1, 129)}
    flow.advance(1000)
    assert flow.result() == [None] * 140 + ["last"]


def test_a_receive_may_have_many_long_names(deploy):
    names = [f"{number}-{'é' * 20}" for number in range(7)]
    flow = deploy(receive(*names))
    flow.signal(names[-1])
    assert flow.execute() == received(names[-1])


def test_signals_during_an_outage_wait_outside_the_journal_in_order(deploy):
    def store(step):
        if outage:
            raise Throw("down")

    outage = [True]
    flow = deploy(["count", run("store", store)])
    flow.start(data=0)
    flow.push(signal_message("next", 0), *[signal_message("noise", "x" * 30_000)] * 40)
    flow.push(*(signal_message("next", n) for n in range(1, 30)), signal_message("stop"))
    assert (flow.state(), flow.record()["pages"]) == (("running", None), 5)
    outage.clear()
    flow.advance(1000)
    assert (flow.result(), flow.dead_letters()) == (30, [])
    flow.advance(8 * DAY_MS)
    assert flow.keys(".values") == []


def test_a_cancellation_and_an_awaited_signal_pass_a_backlog(deploy):
    flow = deploy(["compensate", receive("never"), seq(receive("confirm"), run("undo"))])
    flow.start()
    flow.push(*[signal_message("noise", "x" * 30_000)] * 40)
    flow.call("cancel", "r")
    flow.signal("confirm")
    assert flow.state() == ("cancelled", "cancelled")
    assert flow.journal()[-1]["value"] == "undo"


def test_signals_beyond_the_backlog_wait_as_dead_letters(deploy):
    flow = deploy(receive("never"))
    flow.start()
    flow.push(signal_message("large", "x" * 140_000), *(signal_message(str(n)) for n in range(51)))
    [letter] = flow.dead_letters()
    assert letter["data"]["name"] == "50" and "50 names" in letter["errorMessage"]


def test_a_full_journal_blocks_its_run_and_leaves_room_to_compensate(deploy, broker):
    flow = deploy(["compensate", seq(receive("go"), run("f")), seq(run("a"), run("b"))])
    flow.start(data="x" * 40_000)
    record = flow.record()
    record["tail"][0]["stored"]["bytes"] = 64 << 20  # Spares the scenario that much data.
    broker.put(flow.queue, "r", record)
    flow.signal("go")
    assert flow.state() == ("blocked", "journal_full")
    flow.call("cancel", "r")
    assert flow.state() == ("cancelled", "cancelled")
    assert flow.journal()[-1]["value"] == "b"
