"""How runs fail, block, stall and are cancelled."""

import time

import pytest
from harness.driver import SdkError, Throw, non_retryable
from harness.proxy import is_commit, lose_response, on_first
from harness.waiting import FULL_SIZE, eventually
from harness.workflows import DAY_MS, HOUR_MS, Hanging, raising, receive, run, seq, signal_message


@pytest.fixture
def rejected(broker, out):
    """A function that increments text. The broker rejects its commit until its `key` is changed."""

    def function(step):
        step.incr(out, function.key)

    function.key = "text"
    put = {"op": "put", "ns": out, "key": "text", "value": "text", "forever": True}
    assert broker.api("transaction", {"kv": [put]})["success"]
    return function


def wait_until_stalled(flow):
    """Skips the delays between the deliveries of a turn, and returns the dead letters."""

    def is_idle():
        waiting = flow.broker.waiting(flow.queue, "workflow")
        if any(row["state"] == "retry delay" for row in waiting):
            flow.broker.advance(60_000)
        return flow.is_idle()

    eventually(is_idle)
    return flow.dead_letters()


def test_a_turn_runs_again_after_a_lost_lease_and_commits_once(deploy, broker, out):
    def function(step):
        calls.append(step.key)
        step.push(out, count := len(calls))
        if count == 1:
            broker.advance(HOUR_MS + 10_000)
        return count

    def runs_again():
        # A worker may hand an expired message back until it can run it in isolation.
        if any(row["state"] == "retry delay" for row in broker.waiting(flow.queue, "workflow")):
            broker.advance(1000)
        return len(calls) == 2

    calls = []
    flow = deploy(run("f", function, attempts=1), work={"concurrency": 1, "functions": 0})
    flow.start()
    eventually(runs_again)
    assert flow.result() == 2
    assert broker.payloads(out, "r") == [2]


def test_a_start_whose_response_is_lost_reports_that_it_started(deploy, proxy):
    proxy.rule = on_first(is_commit, lose_response)
    flow = deploy(run("f"))
    assert flow.start()
    assert flow.result() == "f"


@pytest.mark.parametrize(
    "program, code, text",
    [
        (["throw", "non_retryable"], "non_retryable", "thrown"),
        (run("f", raising(non_retryable("no"))), "step_failed", "run:f#1 failed: no"),
        (run("f", raising(Throw("down")), attempts=1), "step_failed", "run:f#1 failed: .*down"),
    ],
)
def test_a_final_error_fails_the_run_and_its_parent_can_catch_that(deploy, program, code, text):
    flow = deploy(program, child=True)
    with pytest.raises(SdkError, match=text):
        flow.execute()
    assert (flow.state(), flow.keys(".index")) == (("failed", code), ["failed/r"])
    assert deploy(["catch", ["call", "c", flow.name]]).execute() == {"caught": "StepFailed"}


def test_a_hanging_function_times_out_and_the_code_compensates(deploy):
    hanging = Hanging()
    flow = deploy(["compensate", run("f", hanging, attempts=2, timeout="20ms"), run("undo")])
    flow.start()
    flow.advance(1000)
    _, failure, undo = flow.journal()
    assert (failure["error"]["code"], undo["value"]) == ("timeout", "undo")
    assert hanging.wait_for_reasons(2) == ["timeout"] * 2
    assert flow.state() == ("failed", "step_failed")


@pytest.mark.parametrize(
    "bug, code",
    [(["throw", "error"], "error"), (["hang"], "idle")],
)
def test_a_bug_blocks_the_run_until_a_retry_meets_corrected_code(deploy, broker, out, bug, code):
    first = run("f", lambda step: step.push(out, 1))
    flow = deploy(seq(first, bug))
    flow.start()
    assert (flow.state(), flow.keys(".index")) == (("blocked", code), ["blocked/r", "open/1/r"])
    assert broker.payloads(out, "r") == [1]
    for millis, retries in (9000, 0), (1000, 1), (19_000, 1):
        flow.advance(millis)
        assert flow.record()["retries"] == retries
    flow.stop()
    flow = deploy(seq(first, run("g")))
    flow.advance(1000)
    assert flow.result() == [None, "g"]
    assert (broker.payloads(out, "r"), flow.keys(".index"), flow.timers()) == ([1], [], 0)


def test_a_turn_that_crashes_five_workers_stalls_until_it_is_resumed(deploy, connect, broker):
    hanging = Hanging()
    flow = deploy(run("f"), work=None)
    flow.start()
    for crashes in range(1, 6):
        client = connect(broker, own_process=True)
        doomed = deploy(run("f", hanging), client=client, work={"functions": 0})
        hanging.wait_for_calls(crashes)
        doomed.driver.kill()
        broker.advance(HOUR_MS + 10_000)
    flow.work()
    assert (len(flow.dead_letters()), flow.state()) == (1, ("running", None))
    flow.call("resume", "r")
    assert flow.result() == "f"
    assert hanging.calls == [f"{flow.record()['uid']}:run:f#1"] * 5


def test_a_turn_that_the_broker_rejects_stalls_until_it_is_resumed(deploy, rejected):
    flow = deploy(seq(run("a"), run("b", rejected)))
    flow.start()
    assert (len(wait_until_stalled(flow)), flow.state()) == (1, ("running", None))
    rejected.key = "fresh"
    flow.call("resume", "r")
    assert (flow.result(), flow.dead_letters()) == (["a", None], [])


def test_cancelling_aborts_a_running_function_and_discards_its_effects(deploy, broker, out):
    def function(step):
        step.push(out, 1)
        hanging(step)

    hanging = Hanging()
    flow = deploy(run("f", function))
    flow.start()
    hanging.wait_for_calls()
    flow.call("cancel", "r")
    cancelled_at = time.monotonic()
    assert hanging.wait_for_reasons() == ["cancelled"]
    # Only a full-size run has the machine to itself.
    assert time.monotonic() - cancelled_at < (1 if FULL_SIZE else 20)
    with pytest.raises(SdkError, match="the run was cancelled"):
        flow.result()
    assert (len(hanging.calls), broker.payloads(out, "r"), flow.keys(".cancel")) == (1, [], [])


def test_cancelling_reaches_every_open_operation_and_child_once(deploy, gate):
    hanging = Hanging()
    child = deploy(run("f", hanging), child=True)
    waits = [["sleep", "s", "1d"], receive("go", timeout="1d"), ["call", "c", child.name]]
    undo = seq(run("undo", lambda step: gate.hold()), run("notify"))
    flow = deploy(seq(["all", *(["catch", each] for each in waits)], undo))
    flow.start()
    hanging.wait_for_calls()
    flow.call("cancel", "r")
    gate.wait_for_arrivals()
    assert hanging.wait_for_reasons() == ["cancelled"]
    flow.call("cancel", "r")
    gate.open()
    assert flow.result() == [[{"caught": "Cancelled"}] * 3, [None, "notify"]]
    assert child.state(flow.child_id("c")) == ("cancelled", "cancelled")
    assert (len(gate.arrivals), flow.timers()) == (1, 0)


def test_a_run_that_is_cancelled_while_queued_executes_no_function(deploy):
    calls = []
    flow = deploy(run("f", calls.append), work=None)
    flow.start()
    flow.call("cancel", "r")
    assert (flow.work().state(), calls) == (("cancelled", "cancelled"), [])


@pytest.mark.parametrize("wait, status", [(["sleep", "s", "1d"], "running"), (["hang"], "blocked")])
def test_terminating_runs_no_code(deploy, wait, status):
    calls = []
    flow = deploy(["compensate", wait, run("undo", calls.append)])
    flow.start()
    assert flow.record()["status"] == status
    flow.call("terminate", "r")
    assert flow.state() == ("cancelled", "terminated")
    assert (calls, flow.timers(), flow.keys(".index"), flow.keys(".cancel")) == ([], 0, [], [])


def test_a_run_compensates_if_the_hint_is_first_seen_in_the_middle_of_a_batch(deploy):
    # The early cancel hides the watched hint from the start's turn, and the function restores it.
    restore_hint = run("f", lambda step: step.put(f"{flow.queue}.cancel", "r", "cancel"))
    program = ["compensate", seq(restore_hint, receive("go"), run("g")), run("undo")]
    flow = deploy(program, work=None)
    flow.call("cancel", "r")
    # Unlike other runs, a child does not wait for a later stop after a hint was deleted.
    parent = {"workflow": flow.name, "id": "expired", "uid": "u", "op": "call:c#1"}
    flow.push({"type": "start", "parent": parent}, signal_message("go"), {"type": "cancel"})
    assert flow.work(batch=10).state() == ("cancelled", "cancelled")
    assert flow.journal()[-1]["value"] == "undo"


def test_a_top_level_run_compensates_if_the_hint_is_first_seen_in_the_middle_of_a_batch(deploy):
    restore_hint = run("f", lambda step: step.put(f"{flow.queue}.cancel", "r", "cancel"))
    program = ["compensate", seq(restore_hint, receive("go"), run("g")), run("undo")]
    flow = deploy(program, work=None)
    flow.call("cancel", "r")
    flow.push({"type": "start"})
    # This stands for the timer that starts the run, whose uid is the id of the start message.
    listing = flow.broker.api("messages", queue=flow.queue)["messages"]
    uid = max(listing, key=lambda message: message["offset"])["id"]
    flow.push({"type": "retry", "uid": uid}, signal_message("go"), {"type": "cancel"})
    assert flow.work(batch=10).state() == ("cancelled", "cancelled")
    assert flow.journal()[-1]["value"] == "undo"


def test_signals_cannot_fail_a_blocked_run(deploy):
    flow = deploy(["throw", "error"])
    flow.start(data=0)
    flow.push(*[signal_message("s", "x" * 32_000)] * 33, signal_message("stop"))
    assert flow.state() == ("blocked", "error")
    assert flow.dead_letters() == []
    flow.stop()
    flow = deploy(["restart", ["last", *[receive("s")] * 16, ["value", 1]]])
    flow.call("resume", "r")
    assert (flow.result(), flow.dead_letters()) == ([1, 1], [])


def test_retention_spares_a_run_that_has_no_worker_or_is_stalled(deploy, broker, rejected):
    flow = deploy(run("f", rejected), work=None)
    flow.start()
    broker.advance(2 * HOUR_MS)
    assert len(wait_until_stalled(flow.work())) == 1
    flow.advance(8 * DAY_MS)
    rejected.key = "fresh"
    flow.call("resume", "r")
    assert flow.state() == ("completed", None)


@pytest.mark.parametrize(
    "target, method, code, caught",
    [
        ("child", "cancel", "cancelled", "StepFailed"),
        ("child", "terminate", "terminated", "StepFailed"),
        ("parent", "cancel", "cancelled", "Cancelled"),
    ],
)
def test_a_child_that_stalled_in_its_first_turn_can_be_stopped(
    deploy, rejected, target, method, code, caught
):
    child = deploy(run("f", rejected), child=True)
    parent = deploy(["catch", ["call", "c", child.name]])
    parent.start()
    child_id = parent.child_id("c")
    assert len(wait_until_stalled(child)) == 1
    flow, run_id = (child, child_id) if target == "child" else (parent, "r")
    flow.call(method, run_id)
    assert parent.result() == {"caught": caught}
    assert child.state(child_id) == ("cancelled", code)
    child.call("resume", child_id)
    assert (child.state(child_id), child.dead_letters()) == (("cancelled", code), [])


def test_a_branch_may_fail_before_its_first_operation_and_be_awaited_later(deploy):
    flow = deploy(["catch", ["branch", ["throw", "non_retryable"], receive("go")]])
    flow.start()
    assert flow.state() == ("running", None)
    flow.signal("go")
    assert flow.result() == {"caught": "NonRetryable"}


def test_a_task_whose_commit_is_rejected_stalls_like_a_turn(deploy, rejected, gate):
    flow = deploy(run("f", lambda step: gate.hold() or rejected(step)))
    flow.start()
    flow.wait_for_tasks()
    gate.open()
    assert len(wait_until_stalled(flow)) == 1
    rejected.key = "fresh"
    flow.call("resume", "r")
    assert flow.state() == ("completed", None)


def test_a_signal_that_overtakes_a_dead_letter_does_not_get_its_key(deploy, rejected):
    def pay(step):
        payees.setdefault(step.key, set()).add(payee := step.seen[-1]["value"])
        if payee == "ann":
            rejected(step)

    payees = {}
    flow = deploy(seq(*[receive("pay"), run("pay", pay)] * 2))
    flow.start()
    for payee in "ann", "bob":
        flow.signal("pay", payee)
        wait_until_stalled(flow)
    rejected.key = "fresh"
    flow.call("resume", "r")
    assert (flow.state(), list(payees.values())) == (("completed", None), [{"ann"}, {"bob"}])


@pytest.mark.parametrize("before", [["input"], receive("go"), ["sleep", "s", "0s"]])
def test_a_cancellation_compensates_for_a_function_whose_turn_is_dead(deploy, rejected, before):
    released = []
    release = run("release", released.append, cancellable=False)
    flow = deploy(seq(before, ["guard", run("reserve", rejected), release]))
    flow.start()
    if before[0] == "receive":
        flow.signal("go")
    wait_until_stalled(flow)
    flow.call("cancel", "r")
    assert (flow.state()[0], len(released)) == ("cancelled", 1)


def test_a_caller_learns_that_a_dead_turn_may_have_acted_on_its_request(deploy, rejected):
    flow = deploy(["answer", "ask", run("withdraw", rejected)])
    flow.start()
    flow.push({**signal_message("ask"), "replyTo": "k"})
    wait_until_stalled(flow)
    flow.call("terminate", "r")
    with pytest.raises(SdkError, match="may have acted"):
        flow.call("request", "r", "ask", None, key="k", timeout="2m")


@pytest.mark.parametrize("stop", ["cancel", "terminate"])
def test_a_replay_does_not_execute_the_dead_start_of_a_stopped_run(deploy, broker, stop):
    flow = deploy(run("f"), work=None, retention="1d")
    flow.start()
    group = {"consumerGroup": "workflow", "subscriptionMode": "all"}
    [start] = broker.api(f"pop/queue/{flow.queue}", **group)["messages"]
    broker.api("ack", {**start, "status": "dlq", "consumerGroup": "workflow"})
    flow.work().call(stop, "r")
    assert flow.state()[0] == "cancelled"
    flow.advance(30 * DAY_MS)
    flow.call("resume", "r")
    assert (flow.record(), flow.dead_letters()) == (None, [])
