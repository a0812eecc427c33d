"""A `receive` that has lost `Promise.race` or `asyncio.wait` swallows no signal."""

import pytest
from harness.workflows import receive, received, run, seq, signal_message

ROUND = ["either", receive("ok"), ["sleep", "remind", "1m"]]
BRANCHES = {
    "callback": ["then", receive("ok")],
    "function": ["last", receive("ok")],
    "nested": ["last", run("ask"), ["then", ["last", run("log"), receive("ok")]]],
    "all": ["last", ["all", run("ask"), receive("ok")]],
    "race": ["last", ["race", receive("no"), receive("ok")]],
    "native race": ["last", ["either", receive("no"), receive("ok")]],
}
# Later signals go to the backlog.
FLOOD = [signal_message("item", number) for number in range(102)]


@pytest.mark.parametrize("after_ms", [60_000, 70_000], ids=["between rounds", "in a round"])
def test_a_reminder_loop_gets_its_signal(deploy, after_ms):
    flow = deploy(seq(ROUND, ["sleep", "pause", "10s"], ROUND, receive("replay")))
    flow.start()
    flow.advance(after_ms)
    flow.signal("ok")
    flow.advance(10_000)
    flow.signal("replay")
    assert flow.record()["value"][:3] == [None, None, received("ok")]


@pytest.mark.parametrize("loser", [receive("ok"), BRANCHES["function"]], ids=["plain", "branch"])
def test_more_abandoned_receives_than_active_operations_do_not_stop_a_loop(deploy, loser):
    rounds = [["either", *[loser] * 50, run("remind")]] * 4
    flow = deploy(["last", *rounds, receive("ok")])
    flow.start()
    assert len(flow.record()["tail"]) == 5
    flow.signal("ok")
    assert flow.result() == received("ok")


@pytest.mark.parametrize("after_ms, value", [(1000, received("ok")), (61_000, None)])
def test_a_loser_that_is_awaited_again_takes_a_signal_that_came_in_time(deploy, after_ms, value):
    flow = deploy(["keep", receive("ok", timeout="1m"), run("f"), receive("later")])
    flow.start()
    flow.advance(after_ms)
    flow.signal("ok")
    flow.advance(60_000)
    flow.signal("later")
    assert flow.result() == value


@pytest.mark.parametrize("loser", [receive("ok"), BRANCHES["function"]], ids=["plain", "branch"])
def test_a_signal_that_an_older_sdk_gave_to_a_loser_stays_consumed(deploy, broker, loser):
    flow = deploy(seq(*[["either", loser, ROUND[2]]] * 3))
    flow.start()
    flow.advance(60_000)
    record = flow.record()
    record["tail"].append({"at": record["tail"][-1]["at"], "signal": "ok", "value": "lost"})
    del record["pending"]["receive:ok#1"]
    broker.put(flow.queue, "r", record)
    flow.advance(60_000)
    flow.signal("ok", "new")
    assert flow.result() == [None, None, received("ok", "new")]


@pytest.mark.parametrize("branch", BRANCHES.values(), ids=BRANCHES)
def test_a_losing_branch_leaves_the_signal_to_the_current_round(deploy, branch):
    flow = deploy(seq(*[["either", branch, ROUND[2]]] * 3, receive("replay")))
    flow.start(data="x" * 5000)  # With a page, the worker caches the code.
    flow.advance(120_000)
    flow.push(signal_message("ok", "approved"), signal_message("replay"))
    assert flow.state() == ("completed", None)
    assert ["approved" in str(each) for each in flow.result()] == [False, False, True, False]


def test_a_losing_branch_acts_once_on_a_signal_that_nothing_else_awaits(deploy):
    payments = []
    branch = seq(receive("ok"), run("pay", lambda step: payments.append(step.key)))
    flow = deploy(seq(["either", branch, run("f")], receive("next"), ["either", branch, ROUND[2]]))
    flow.start()
    flow.push(signal_message("ok"), signal_message("next"))
    flow.advance(60_000)
    assert (flow.state(), len(payments)) == (("completed", None), 1)


def test_a_branch_that_is_awaited_keeps_its_place(deploy):
    loser = ["either", BRANCHES["function"], run("f")]
    kept = ["keep", BRANCHES["function"], run("f"), run("f")]
    flow = deploy(["all", BRANCHES["function"], kept, ["last", loser, receive("ok")]])
    flow.start()
    flow.settle()
    flow.push(*(signal_message("ok", number) for number in range(3)))
    assert flow.result() == [received("ok", number) for number in range(3)]


@pytest.mark.parametrize("form", ["poll", "keep"])
def test_a_loser_finds_its_signal_in_the_backlog_and_takes_it_once(deploy, form):
    loser = [form, receive("ok", timeout="1m"), run("f"), ["sleep", "work", "2m"]]
    flow = deploy(seq(loser, receive("ok")))
    flow.start()
    flow.push(*FLOOD, signal_message("ok", large := "x" * 40_000), signal_message("ok", 2))
    flow.advance(120_000)
    assert flow.result() == [received("ok", large), received("ok", 2)]


def test_a_signal_that_a_loser_leaves_overtakes_none_in_the_backlog(deploy):
    flow = deploy(seq(ROUND, receive("go"), *[receive("item", "ok")] * 104))
    flow.start()
    flow.advance(60_000)
    signals = [*FLOOD, signal_message("ok"), signal_message("item", "last")]
    flow.push(*signals, signal_message("go"))
    assert flow.result()[2:] == [received(each["name"], each["value"]) for each in signals]


def test_a_signal_that_a_losing_branch_took_between_rounds_is_indexed_for_an_alert(deploy):
    flow = deploy(seq(["either", BRANCHES["function"], run("f")], receive("next"), ROUND))
    flow.start()
    flow.settle()
    flow.push(signal_message("ok"), signal_message("next"))
    flow.advance(60_000)
    assert (flow.state(), flow.keys(".index")) == (("completed", None), ["missed/r"])
    assert 'signal "ok"' in flow.broker.value(f"{flow.queue}.index", "missed/r")["message"]


@pytest.mark.parametrize("loser", [receive("ok"), *BRANCHES.values()], ids=["plain", *BRANCHES])
def test_a_restart_keeps_the_signal_of_a_loser_or_indexes_it_for_an_alert(deploy, loser):
    flow = deploy(["restart", seq(["either", loser, ROUND[2]], receive("next"))])
    flow.start()
    flow.advance(60_000)
    flow.push(signal_message("ok"), signal_message("next"))
    is_kept = any(entry.get("signal") == "ok" for entry in flow.record()["tail"])
    assert is_kept == (loser[0] == "receive") != ("missed/r" in flow.keys(".index"))


@pytest.mark.parametrize("form", ["keep", "again"])
def test_a_losing_branch_that_is_awaited_again_raises_no_alert(deploy, form):
    kept = [form, BRANCHES["callback"], ROUND[2], ["sleep", "work", "1m"]]
    flow = deploy(["restart", seq(kept, ROUND)])
    flow.start()
    flow.advance(61_000)
    flow.signal("ok")
    flow.advance(200_000)
    assert flow.record()["uid"].endswith(".1")
    assert flow.keys(".index") == ["open/1/r"]
