"""Slow functions leave their turn, and commit on their own."""

import pytest
from harness.driver import Throw
from harness.waiting import eventually
from harness.workflows import HOUR_MS, Hanging, receive, received, run, seq


def test_a_deadline_beats_a_running_function_whose_effects_never_commit(deploy, broker, out):
    hanging = Hanging()
    slow = run("slow", lambda step: step.push(out, 1) or hanging(step))
    flow = deploy(["race", slow, ["sleep", "deadline", "1s"]])
    flow.start()
    flow.wait_for_tasks()
    broker.advance(1000)
    assert flow.result() == {"index": 1, "value": None}
    hanging.wait_for_reasons()
    assert (broker.payloads(out, "r"), flow.keys(".tasks"), flow.timers()) == ([], [], 0)


def test_a_race_ends_with_its_faster_function(deploy):
    hanging = Hanging()
    assert deploy(["race", run("slow", hanging), run("fast")]).execute()["index"] == 1
    hanging.wait_for_reasons()


def test_a_run_has_a_record_and_takes_signals_during_its_first_function(deploy, broker, out, gate):
    slow = run("slow", lambda step: gate.hold() or step.push(out, "slow"))
    side = ["last", receive("go"), run("f", lambda step: step.push(out, "fast"))]
    flow = deploy(seq(["all", slow, side], receive("end")))
    flow.push({"type": "start"})
    flow.wait_for_tasks()
    assert broker.value(flow.queue, "r")["format"] == 2
    flow.signal("go")
    eventually(lambda: broker.payloads(out, "r"))
    gate.open()
    # An SDK that has no tasks can take the run again.
    assert (flow.record()["format"], flow.timers()) == (1, 0)
    assert (broker.payloads(out, "r"), len(gate.arrivals)) == (["fast", "slow"], 1)


def test_the_failure_of_a_task_spends_an_attempt_and_backs_off(deploy, gate):
    def function(step):
        gate.hold()
        raise Throw("down")

    flow = deploy(run("f", function, attempts=2))
    flow.start()
    flow.wait_for_tasks()
    gate.open()
    assert flow.record()["pending"]["run:f#1"]["failures"] == 1
    flow.advance(1000)
    assert (flow.state(), len(gate.arrivals)) == (("failed", "step_failed"), 2)


def test_a_task_that_has_read_an_outdated_key_executes_again(deploy, broker, queue, gate):
    def double(step):
        value = step.get(queue, "n")
        gate.hold()
        step.put(queue, "n", 2 * value)

    broker.put(queue, "n", 1)
    flow = deploy(run("double", double, attempts=1))
    flow.start()
    gate.wait_for_arrivals()
    flow.wait_for_tasks()
    broker.put(queue, "n", 5)
    gate.open()
    assert (flow.state(), broker.value(queue, "n")) == (("completed", None), 10)


def test_a_watchdog_that_overtakes_a_committed_result_repeats_nothing(deploy, broker, out, gate):
    program = run("f", lambda step: gate.hold() or step.push(out, 1))
    flow = deploy(program, work={"lease": "10m"})
    flow.start()
    flow.wait_for_tasks()
    group = f"consumer-groups/workflow/queues/{flow.queue}"
    broker.api(f"{group}/pause", {"paused": True})
    broker.advance(600_001)
    gate.open()
    flow.wait_for_tasks(0)
    assert [each["type"] for each in broker.payloads(flow.queue, "r")][-2:] == ["retry", "result"]
    broker.api(f"{group}/pause", {"paused": False})
    assert flow.state() == ("completed", None)
    assert (broker.payloads(out, "r"), len(gate.arrivals)) == ([1], 1)


def test_a_task_that_its_watchdog_has_replaced_commits_nothing(deploy, broker, out, gate):
    def function(step):
        step.push(out, number := len(gate.arrivals))
        gate.hold()
        return number

    flow = deploy(run("f", function, attempts=1))
    flow.start()
    gate.wait_for_arrivals()
    flow.wait_for_tasks()
    broker.advance(HOUR_MS + 10_000)
    gate.wait_for_arrivals(2)
    flow.settle_turns()
    gate.open()
    assert (flow.result(), broker.payloads(out, "r")) == (1, [1])


def test_the_functions_of_a_dead_worker_recover_together(deploy, connect, broker, gate):
    doomed = deploy(run("f", Hanging()), client=connect(broker, own_process=True))
    for run_id in range(20):
        doomed.start(run_id)
    doomed.wait_for_tasks(20)
    doomed.driver.kill()
    broker.advance(HOUR_MS + 10_000)
    flow = deploy(run("f", lambda step: gate.hold(), attempts=1))
    # The broker claims a partition that was busy again after a millisecond of its own clock.
    eventually(lambda: broker.advance(1) and len(gate.arrivals) == 20)
    gate.open()
    assert [flow.result(run_id) for run_id in range(20)] == [None] * 20


def test_after_three_watchdogs_a_function_stays_in_its_turn(deploy, broker):
    hanging = Hanging()
    flow = deploy(run("f", hanging, attempts=1))
    flow.start()
    for calls in range(1, 4):
        hanging.wait_for_calls(calls)
        flow.settle_turns()
        broker.advance(HOUR_MS + 10_000)
    hanging.wait_for_calls(4)
    hanging.wait_for_reasons(3)
    assert flow.call("status", "r")["pending"]["run:f#1"]["held"]
    assert [row["state"] for row in broker.waiting(flow.queue, "workflow")] == ["leased"]
    flow.call("terminate", "r")
    assert flow.state() == ("cancelled", "terminated")


def test_a_stopping_worker_hands_its_tasks_over_without_a_crash(deploy):
    hanging = Hanging()
    flow = deploy(run("f", hanging), work={"grace": "1ms"})
    flow.start()
    flow.wait_for_tasks()
    flow.stop()
    assert hanging.wait_for_reasons() == ["shutdown"]
    assert deploy(run("f")).result() == "f"


def test_a_worker_executes_no_more_functions_than_its_limit(deploy, gate):
    flow = deploy(["map", 5, lambda step: gate.hold(), {}], work={"functions": 2})
    flow.start()
    flow.wait_for_tasks(2)
    flow.signal("probe")
    eventually(lambda: len(flow.broker.value(flow.queue, "r")["tail"]) == 2)
    gate.wait_for_arrivals(2)
    assert len(gate.arrivals) == 2
    gate.open()
    assert flow.result() == [None] * 5


def test_concurrency_still_bounds_the_runs_that_execute_functions(deploy, broker, gate):
    flow = deploy(seq(run("f", lambda step: gate.hold()), receive("go")), work={"concurrency": 1})
    for run_id in "ab":
        flow.start(run_id)
        flow.signal("go", run_id=run_id)
    eventually(lambda: all(len(broker.value(flow.queue, each)["tail"]) == 2 for each in "ab"))
    assert len(flow.keys(".tasks")) == 1
    gate.open()
    assert flow.result("a") == flow.result("b") == [None, received("go")]


def test_a_deadline_beats_a_function_that_a_conflict_holds_in_its_turn(deploy, broker, queue, gate):
    def function(step):
        hanging(step) if step.get(queue, "changed") else gate.hold()

    hanging = Hanging()
    flow = deploy(["race", run("f", function), ["sleep", "deadline", "300ms"]])
    flow.start()
    gate.wait_for_arrivals()
    flow.wait_for_tasks()
    broker.put(queue, "changed", True)
    gate.open()
    hanging.wait_for_calls()
    broker.advance(300)
    assert flow.result()["index"] == 1
    hanging.wait_for_reasons()


def test_a_deadline_beats_a_map_and_starts_no_further_item(deploy, broker):
    hanging, deadline = Hanging(), ["sleep", "deadline", "1s"]
    slow, fast = ["items", 5, hanging, {"concurrency": 2}], ["items", 2, None, {}]
    flow = deploy(seq(["race", slow, deadline], ["race", fast, deadline]))
    flow.start()
    flow.wait_for_tasks(2)
    broker.advance(1000)
    assert flow.result() == [{"index": 1, "value": None}, {"index": 0, "value": [0, 1]}]
    hanging.wait_for_reasons(2)
    assert (len(hanging.calls), flow.timers()) == (2, 0)


@pytest.mark.parametrize("capacity", ["released", "on another worker"])
def test_runs_that_wait_for_the_pool_take_no_turns(deploy, broker, gate, capacity):
    slow = run("f", lambda step: gate.hold())
    flow = deploy(slow, work={"concurrency": 1, "grace": "1ms"})
    for run_id in "abc":
        flow.start(run_id)
        flow.wait_for_tasks()
    flow.settle_turns()
    assert [len(broker.payloads(flow.queue, run_id)) for run_id in "bc"] == [1, 1]
    if capacity != "released":
        flow.stop()
        deploy(run("f", lambda step: None)).advance(1010)
    gate.open()
    assert ([flow.result(run_id) for run_id in "abc"], flow.timers()) == ([None] * 3, 0)
