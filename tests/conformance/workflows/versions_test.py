"""Changing the code of open runs."""

import pytest
from harness.waiting import eventually
from harness.workflows import receive, received, run, seq, signal_message

ORIGINAL = seq(receive("a"), run("f"), receive("b"))
GUARDED = seq(receive("a"), ["since", 2, run("new")], run("f"), receive("b"))


def incompatible(flow):
    return {each["id"]: each["error"]["code"] for each in flow.call("check")["incompatible"]}


def test_an_unguarded_operation_is_reported_then_blocks_and_a_guard_repairs_it(deploy):
    old, calls, affected = deploy(ORIGINAL), [], [f"r{number}" for number in range(35)]
    old.start("early")
    old.start("r0", "x" * 5000)  # Its journal has a page.
    for run_id in affected:
        old.push({"type": "start"}, {"type": "signal", "name": "a", "value": 1}, run_id=run_id)
    before = old.record("r0")
    old.stop()

    program = seq(receive("a"), run("new", calls.append), run("f"), receive("b"))
    unguarded = deploy(program, work=None)
    assert incompatible(unguarded) == dict.fromkeys(affected, "mismatch")
    assert old.record("r0") == before
    unguarded.work()
    for run_id in affected[:3]:
        unguarded.signal("b", run_id, run_id)
        assert unguarded.state(run_id) == ("blocked", "mismatch")
    unguarded.stop()

    guarded = deploy(GUARDED, version=2)
    assert guarded.call("check") == {"checked": 36, "byVersion": {"1": 36}, "incompatible": []}
    guarded.advance(10_000)
    for run_id in affected[:3]:
        assert guarded.result(run_id) == [received("a", 1), None, "f", received("b", run_id)]
    assert calls == []


def test_an_old_worker_leaves_newer_runs_to_the_new_one_beside_it(deploy, broker):
    def states():
        return [row["state"] for row in broker.waiting(new.queue, "workflow")]

    def completes():
        broker.advance(1000)
        return new.call("status", "r")["status"] == "completed"

    new = deploy(GUARDED, version=2)
    new.start()
    before = new.record()
    new.stop()
    old = deploy(ORIGINAL)
    assert incompatible(old) == {"r": "version_too_new"}
    old.start("old")
    old.signal("a")
    for _ in range(7):  # More often than any retry limit.
        eventually(lambda: states() == ["retry delay"])
        broker.advance(1000)
    assert broker.value(new.queue, "r") == before
    new.work()
    for name, run_id in ("b", "r"), ("a", "old"), ("b", "old"):
        old.signal(name, run_id=run_id)
    eventually(completes)
    assert old.result() == [received("a"), "new", "f", received("b")]
    assert list(filter(None, new.result("old"))) == [received("a"), "f", received("b")]
    assert new.dead_letters() == []


def test_a_run_below_the_oldest_version_is_blocked(deploy):
    old = deploy(ORIGINAL)
    old.start()
    old.settle()
    old.stop()
    new = deploy(ORIGINAL, version=2, oldestVersion=2)
    assert incompatible(new) == {"r": "version_too_old"}
    new.signal("a")
    assert new.state() == ("blocked", "version_too_old")


def test_a_loop_adopts_a_patch_from_its_next_iteration_on(deploy, broker, connect, capfd):
    def months(*steps):
        return seq(*[["last", receive("month"), *steps]] * 3)

    old = deploy(months(["value", None]))
    old.start()
    old.signal("month")
    old.settle()
    old.stop()
    program = months(["patched", "tax", run("tax")])
    new = deploy(program, version=2, client=connect(broker, own_process=True))
    assert incompatible(new) == {}
    new.signal("month")
    assert new.record()["version"] == 1
    assert (incompatible(new), incompatible(old)) == ({}, {"r": "version_too_new"})
    new.signal("month")
    assert new.result() == [None, "tax", "tax"]
    assert '"tax" became true after earlier rounds' in capfd.readouterr().err


def test_a_new_or_restarted_run_has_every_patch(deploy):
    flow = deploy(["restart", ["patched", "p", ["last", receive("go"), run("f")]]])
    flow.signal("go")
    flow.signal("go")
    assert flow.execute() == ["f", "f"]


def test_a_patch_that_only_blocked_its_run_can_be_rolled_back_or_corrected(deploy):
    old = deploy(seq(receive("go")))
    for run_id in "back", "forward":
        old.start(run_id)
    old.settle()
    old.stop()
    bad = deploy(seq(receive("go"), ["patched", "p", ["throw", "error"]]), version=2)
    for run_id in "back", "forward":
        bad.signal("go", run_id=run_id)
        bad.call("resume", run_id)
        assert bad.state(run_id) == ("blocked", "error")
    bad.stop()
    old.work().call("resume", "back")
    assert old.result("back") == [received("go")]
    old.stop()
    deploy(seq(receive("go"), ["patched", "q", run("f")]), version=3).call("resume", "forward")
    assert old.result("forward") == [received("go"), "f"]


def recursion(first, *rest):
    return ["last", first, seq(recursion(*rest))] if rest else ["last", first]


@pytest.mark.parametrize("loop", [seq, recursion])
@pytest.mark.parametrize("asks, version", [("twice", 2), ("task", 1)])
def test_a_moved_operation_runs_once_in_every_round(deploy, asks, version, loop):
    old = deploy(seq(*[seq(run("charge"), receive("go"))] * 4))
    old.start()
    old.settle()
    old.signal("go")
    old.settle()
    old.stop()
    new = deploy(
        loop(*[["moved", "later", run("charge"), receive("go"), asks]] * 4), version=version
    )
    for _ in range(3):
        assert incompatible(new) == {}
        new.signal("go")
        new.settle()
    events = [entry.get("signal") or entry["value"] for entry in new.journal()[1:]]
    assert events == ["charge", "go"] * 2 + ["go", "charge"] * 2


@pytest.mark.parametrize("asks", ["twice", "task"])
@pytest.mark.parametrize("is_between", [True, False])
def test_an_operation_that_moves_in_concurrent_branches_runs_once(deploy, is_between, asks):
    def deploy_version(version):
        def branch(name):
            steps = run(name, lambda step: paid.append(name)), receive(f"ship {name}")
            moved = ["moved", "later", *steps, asks if version == 2 else "once"]
            return seq(receive(f"order {name}"), seq(*steps) if version == 1 else moved)

        return deploy(["all", branch("ann"), branch("bob"), receive("end")], version=version)

    paid = []
    flow = deploy_version(1)
    flow.start()
    flow.signal("order ann")
    flow.signal("noise" if is_between else "ship ann")
    flow.settle()
    flow.stop()
    flow = deploy_version(2)
    for name in "order bob", "ship ann", "ship bob", "end":
        flow.signal(name)
    if is_between:
        flow.advance(60_000)
        assert (flow.state(), paid) == (("blocked", "mismatch"), ["ann"])
        assert len(flow.call("check")["incompatible"]) == 1
        flow.stop()
        flow = deploy_version(3)
        flow.call("resume", "r")
    assert (flow.state(), paid) == (("completed", None), ["ann", "bob"])


def test_a_loop_blocks_at_a_second_place_that_an_unpatched_round_has_not_reached(deploy):
    """A second loop over the same items asks in the same order, and would charge one again."""

    def deploy_rounds(version, *asks):
        return deploy(seq(*[["moved", "later", *steps, each] for each in asks]), version=version)

    steps = run("charge"), receive("go")
    flow = deploy(seq(*steps * 2))
    flow.start()
    flow.settle()
    flow.stop()
    flow = deploy_rounds(2, "once", "twice")
    flow.signal("go")
    flow.signal("go")
    assert flow.state() == ("blocked", "mismatch")
    flow.stop()
    flow = deploy_rounds(3, "once", "once")
    flow.call("resume", "r")
    events = [entry.get("signal") or entry["value"] for entry in flow.journal()[1:]]
    assert events == ["charge", "go", "go", "charge"]


def test_a_loop_does_not_repeat_an_operation_that_has_moved_into_it(deploy):
    old = deploy(seq(run("charge"), *[receive("go")] * 3))
    old.start()
    old.settle()
    old.stop()
    rounds = [["last", receive("go"), ["patched", "later", run("charge")]]] * 3
    new = deploy(["last", ["moved", "later", run("charge"), seq(), "once"], *rounds], version=2)
    for _ in rounds:
        new.signal("go")
    assert new.result() is None


@pytest.mark.parametrize("value", [{}, 7, "x" * 40_000], ids=["valid", "invalid", "large"])
def test_check_validates_the_signals_in_the_backlog(deploy, value):
    flow = deploy(receive("go"))
    flow.start()
    large = signal_message("item", {"text": "x" * 140_000})
    flow.push(large, *[signal_message("item", {})] * 64, signal_message("item", value))
    assert flow.record()["backlog"]["arrivals"] == 65
    found = deploy(receive("go"), signals=["go", "item"], work=None).call("check")["incompatible"]
    assert ("a schema rejects" in str(found)) == bool(found) == (value != {})


@pytest.mark.parametrize("old, new", [({"timeout": "1m"}, {}), ({}, {"timeout": "1m"})])
def test_an_open_receive_times_out_only_if_old_and_new_code_have_a_timeout(deploy, old, new):
    flow = deploy(receive("go", **old))
    flow.start()
    flow.settle()
    flow.stop()
    flow = deploy(receive("go", **new))
    flow.advance(120_000)
    flow.signal("go")
    assert flow.result() == {"name": "go", "value": None}


def test_check_validates_the_input_of_a_run_that_waits_for_its_start_time(deploy, broker):
    flow = deploy(receive("go"))
    for run_id, value in ("good", {}), ("bad", 7):
        flow.push({"type": "start", "input": value, "at": 4_000_000_000_000}, run_id=run_id)
    flow.settle()
    report = deploy(receive("go"), input=True, work=None).call("check")
    assert (report["checked"], [each["id"] for each in report["incompatible"]]) == (0, ["bad"])


def test_check_validates_the_input_of_a_schedule(deploy):
    flow = deploy(receive("go"))
    for name, value in ("good", {}), ("bad", 7):
        flow.call("schedule", name, value, every="1h")
    report = deploy(receive("go"), input=True, work=None).call("check")
    assert [each["id"] for each in report["incompatible"]] == ["bad@schedule"]
    for name in "good", "bad":
        flow.call("unschedule", name)


def test_a_restart_whose_value_the_schema_rejects_blocks_the_run_until_it_is_corrected(deploy):
    flow = deploy(["restart", receive("go")], input=True)
    flow.start(data={})
    flow.signal("go", 1)
    flow.signal("go", 2)
    assert flow.state() == ("blocked", "error")
    assert "ctx.restart() is refused" in str(flow.call("check")["incompatible"])
    flow.stop()
    flow = deploy(["restart", receive("go")])
    flow.call("resume", "r")
    assert [each["value"] for each in flow.result()] == [1, 2]


def test_a_stricter_schema_blocks_a_run_whose_first_turn_after_a_restart_it_gets(deploy, broker):
    flow = deploy(["input"])
    flow.execute(data=7)
    record = flow.record()
    flow.stop()
    del record["value"]
    record.update(uid=f"{record['uid']}.1", status="running", endedAt=None)
    broker.put(flow.queue, "r", record)
    flow = deploy(["input"], input=True)
    flow.push({"type": "continue", "uid": record["uid"]})
    assert flow.state() == ("blocked", "error")
    flow.stop()
    flow = deploy(["input"])
    flow.call("resume", "r")
    assert flow.result() == 7
