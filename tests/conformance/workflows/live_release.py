"""Deployments and rollbacks with the running SDK of 0.9.0, which CI does not have.

RELEASED=<its checkout, with the TypeScript SDK built> python3 -m pytest --driver=asyncio \
    workflows/live_release.py
"""

import os
import uuid
from pathlib import Path

import pytest
from harness.driver import Throw
from harness.sdk import Client
from harness.waiting import eventually
from harness.workflows import HOUR_MS, Hanging, receive, received, run, seq, signal_message


@pytest.fixture
def released(start_driver, broker, cleanup):
    driver = start_driver(release=Path(os.environ["RELEASED"]))
    cleanup.callback(driver.kill)
    return Client(driver, urls=[broker.url], handleSignals=False, **broker.client_options)


def test_runs_in_every_state_finish_after_an_upgrade(deploy, released, broker, out):
    def program(charge, end):
        reserve = run("reserve", lambda step: step.push(out, 1))
        work = seq(reserve, run("charge", charge), receive("go"), end)
        return ["compensate", work, seq(receive("go"), run("undo"))]

    def charge(step):
        if step.run_id == "backoff":
            raise Throw("down")
        if step.run_id == "stalled":
            step.incr(out, "text")
        if step.run_id == "executing":
            hanging(step)

    hanging = Hanging()
    broker.put(out, "text", "text")
    old = deploy(program(charge, ["hang"]), client=released)
    old.start("stalled")
    eventually(lambda: broker.advance(10_000) and broker.dead_letters(old.queue))
    for run_id in "waiting", "backoff", "blocked", "compensating":
        old.start(run_id, "x" * 5000)
    old.signal("go", run_id="blocked")
    old.signal("go", run_id="unstarted")
    assert old.state("blocked") == ("blocked", "idle")
    old.call("cancel", "compensating")
    assert old.record("compensating")["cancelled"]
    old.start("executing")
    hanging.wait_for_calls()
    released.driver.kill()
    broker.advance(HOUR_MS + 1)
    new = deploy(program(None, run("end")))
    new.start("unstarted")
    new.call("resume", "stalled")
    ids = "stalled", "waiting", "backoff", "blocked", "executing", "unstarted", "compensating"
    for run_id in ids:
        new.signal("go", run_id=run_id)
    eventually(lambda: broker.advance(1000) and new.is_idle())
    assert [new.record(run_id)["tail"][-1]["value"] for run_id in ids] == ["end"] * 6 + ["undo"]
    assert [broker.payloads(out, run_id) for run_id in ids] == [[1]] * 7
    assert new.keys(".index") == []


def test_both_share_a_run_and_the_release_finishes_it(deploy, released, broker, out):
    def program(side):
        def function(step):
            step.push(out, side)
            return uuid.uuid4().hex * 900

        return ["count", run("f", function)]

    def has_served(side):
        old.push(signal_message("next", len(sent)))
        sent.append(side)
        eventually(lambda: broker.advance(1000) and old.is_idle())
        return broker.payloads(out, "r")[-1] == side

    old, new, sent = deploy(program("old"), client=released), deploy(program("new")), []
    old.start(data=0)
    for side in ["old", "new"] * 6:
        eventually(lambda: has_served(side))
    new.stop()
    assert has_served("old") and "." in old.record()["uid"]
    new.signal("stop")
    assert old.result() == len(sent) == len(broker.payloads(out, "r"))


def test_a_task_waits_out_a_rollback_for_a_worker_without_tasks(deploy, released, broker):
    new = deploy(seq(run("f", Hanging()), receive("go")), work={"grace": "1ms"})
    new.start()
    new.wait_for_tasks()
    new.stop()
    old = deploy(seq(run("f"), receive("go")), client=released)
    for _ in range(7):  # More often than any retry limit.
        eventually(lambda: broker.waiting(old.queue, "workflow")[0]["state"] == "retry delay")
        broker.advance(1000)
    draining = deploy(seq(run("f"), receive("go")), work={"functions": 0})
    eventually(lambda: broker.advance(1000) and old.is_idle())
    draining.stop()
    old.signal("go")
    assert (old.result(), old.dead_letters()) == (["f", received("go")], [])
