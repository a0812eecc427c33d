"""A `receive` that has lost `Promise.race` or `asyncio.wait` swallows no signal."""

import pytest
from harness.workflows import receive, received, run, seq

ROUND = ["either", receive("ok"), ["sleep", "remind", "1m"]]


@pytest.mark.parametrize("after_ms", [60_000, 70_000], ids=["between rounds", "in a round"])
def test_a_reminder_loop_gets_its_signal(deploy, after_ms):
    flow = deploy(seq(ROUND, ["sleep", "pause", "10s"], ROUND, receive("replay")))
    flow.start()
    flow.advance(after_ms)
    flow.signal("ok")
    flow.advance(10_000)
    flow.signal("replay")
    assert flow.record()["value"][:3] == [None, None, received("ok")]


def test_more_abandoned_receives_than_active_operations_do_not_stop_a_loop(deploy):
    rounds = [["either", *[receive("ok")] * 50, run("remind")]] * 4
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


def test_a_signal_that_an_older_sdk_gave_to_a_loser_stays_consumed(deploy, broker):
    flow = deploy(seq(ROUND, ROUND, ROUND))
    flow.start()
    flow.advance(60_000)
    record = flow.record()
    record["tail"].append({"at": record["tail"][-1]["at"], "signal": "ok", "value": "lost"})
    del record["pending"]["receive:ok#1"]
    broker.put(flow.queue, "r", record)
    flow.advance(60_000)
    flow.signal("ok", "new")
    assert flow.result() == [None, None, received("ok", "new")]
