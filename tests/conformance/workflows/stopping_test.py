"""A termination is final, and a compensation follows what it undoes."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.driver import retry_after
from harness.proxy import rejection
from harness.waiting import eventually
from harness.workflows import DAY_MS, HOUR_MS, Hanging, Workflow, receive, received, run, seq
from queen_testing import Broker

TERMINATED = "cancelled", "terminated"
CANCELLED = "cancelled", "cancelled"
EXEMPT = {"cancellable": False}


def stage_cancel(sdk, broker, queue, flow):
    def handler(message, step):
        step.send("step.workflow", workflow=flow.handle, method="cancel", args=["r"])

    broker.push(queue, [1])
    sdk.worker(queue, handler).wait_for("committed")


@pytest.mark.parametrize(
    "calls", ["terminate", "cancel terminate", "terminate cancel", "terminate step"]
)
def test_a_termination_outlasts_an_outage_and_any_cancellation(deploy, sdk, broker, queue, calls):
    executed = []
    program = ["compensate", run("f", executed.append), run("undo", executed.append)]
    flow = deploy(program, work=None)
    flow.start()
    for call in calls.split():
        stage_cancel(sdk, broker, queue, flow) if call == "step" else flow.call(call, "r")
    broker.advance(2 * DAY_MS)
    assert (flow.work().state(), executed, flow.keys(".cancel")) == (TERMINATED, [], [])


def test_a_worker_whose_watch_has_not_caught_up_still_sees_a_termination(deploy, proxy, gate):
    def hold_long_polls(request):
        if b'"timeoutMs"' in request.body and request.json["timeoutMs"]:
            gate.hold()

    executed = []
    flow = deploy(run("f", executed.append), work=None)
    flow.start()
    flow.call("terminate", "r")
    proxy.rule = hold_long_polls
    assert (flow.work().state(), executed) == (TERMINATED, [])


def delay_news_of(run_id, delivery, watch):
    """A proxy rule that holds the run's messages, and the changes of its hint."""

    def rule(request):
        response = request.forward()
        if run_id.encode() in response.raw:
            (watch if "watch" in request.target else delivery).hold()
        return response

    return rule


def test_a_child_whose_watch_lags_starts_no_function_after_it_has_lost_a_race(
    deploy, connect, broker, new_proxy, gate
):
    def hold_hints(request):
        response = request.forward()
        if "watch" in request.target and b":call:" in response.raw:
            gate.hold()
        return response

    def book(step):
        calls.append(step)
        raise retry_after(60_000)

    calls, proxy = [], new_proxy(broker)
    proxy.rule = hold_hints
    child = deploy(run("book", book), child=True, client=connect(proxy))
    flow = deploy(["race", ["call", "c", child.name], ["sleep", "deadline", "10m"]])
    flow.start()
    child_id = flow.child_id("c")
    child.settle()
    pause = f"consumer-groups/workflow/queues/{child.queue}/pause"
    broker.api(pause, {"paused": True})
    flow.advance(HOUR_MS)
    assert flow.result()["index"] == 1
    broker.api(pause, {"paused": False})
    assert (child.state(child_id), len(calls)) == (CANCELLED, 1)


def test_no_function_starts_once_terminate_has_returned(connect, processes, new_proxy, new_gate):
    node, delivery, executed = Broker(processes), new_gate(), []
    proxy = new_proxy(node)
    proxy.rule = delay_news_of("mistake", delivery, new_gate())
    program = run("f", lambda step: executed.append(step.run_id))
    Workflow(connect(proxy, own_process=True), node, "pay", program).work()
    flow = Workflow(connect(node), node, "pay", program)
    flow.execute("earlier")
    flow.start("mistake")
    delivery.wait_for_arrivals()
    flow.call("terminate", "mistake")
    delivery.open()
    assert (flow.state("mistake"), executed) == (TERMINATED, ["earlier"])


def test_a_worker_that_lost_its_lease_starts_no_function_of_a_terminated_run(
    deploy, connect, broker, proxy, gate, new_gate
):
    executed = []
    flow = deploy(run("f", executed.append), client=connect(broker), work=None)
    flow.start("mistake")
    proxy.rule = delay_news_of("mistake", gate, new_gate())
    deploy(run("f", executed.append), work={"concurrency": 1})
    gate.wait_for_arrivals()
    flow.call("terminate", "mistake")
    broker.advance(HOUR_MS + 10_000)
    flow.work()
    eventually(lambda: broker.advance(1000) and flow.is_idle())
    assert (flow.state("mistake"), flow.keys(".cancel")) == (TERMINATED, [])
    proxy.rule = None
    gate.open()
    eventually(proxy.commits)
    assert executed == []


def test_a_worker_terminates_a_run_of_a_newer_version(deploy):
    new = deploy(receive("go", timeout="1d"), version=2)
    new.start()
    new.settle()
    new.stop()
    new.signal("go")
    new.call("terminate", "r")
    assert (deploy(receive("go")).state(), new.timers()) == (TERMINATED, 0)


@pytest.mark.parametrize("functions", [0, 1], ids=["turn", "task"])
def test_a_termination_does_not_wait_for_a_full_queue(deploy, broker, proxy, out, gate, functions):
    broker.fill(out)
    flow = deploy(
        run("f", lambda step: step.push(out, 1) or gate.hold()), work={"functions": functions}
    )
    flow.start()
    flow.wait_for_tasks(functions)
    gate.open()
    eventually(lambda: sum(out.encode() in each.body for each in proxy.commits()) >= 3)
    flow.call("terminate", "r")
    eventually(lambda: broker.advance(100) and flow.is_idle())  # A hand-back may have a delay.
    assert flow.state() == TERMINATED
    broker.make_room(out)
    assert broker.payloads(out, "r") == []


@pytest.mark.parametrize("functions", [0, 1], ids=["turn", "task"])
def test_no_effect_commits_after_a_termination_that_the_worker_has_not_seen(
    deploy, broker, proxy, out, gate, new_gate, functions
):
    def hold_effects(request):
        if out.encode() in request.body and b'"check"' in request.body:
            commit.hold()

    commit = new_gate()
    flow = deploy(
        run("f", lambda step: step.push(out, 1) or gate.hold()), work={"functions": functions}
    )
    flow.start()
    flow.wait_for_tasks(functions)
    proxy.rule = hold_effects
    gate.open()
    commit.wait_for_arrivals()
    flow.call("terminate", "r")
    commit.open()
    assert (flow.state(), broker.payloads(out, "r")) == (TERMINATED, [])


def test_a_termination_revokes_more_tasks_than_one_transaction_can(deploy):
    hanging = Hanging()
    flow = deploy(["map", 70, hanging, {"concurrency": 70}])
    flow.start()
    flow.wait_for_tasks(70)
    flow.call("terminate", "r")
    assert (flow.state(), flow.timers(), flow.keys(".cancel")) == (TERMINATED, 0, [])
    hanging.wait_for_reasons(70)


@pytest.mark.parametrize("has_hint", [True, False], ids=["client", "push"])
def test_a_compensation_waits_for_a_function_that_ignores_its_abort(deploy, gate, has_hint):
    def charge(step):
        gate.hold(step.aborted())
        events.append("charged")

    events = []
    refund = run("refund", lambda step: events.append("refunded"))
    flow = deploy(["compensate", run("charge", charge), refund], work={"grace": "10m"})
    flow.start()
    flow.wait_for_tasks()
    flow.call("cancel", "r") if has_hint else flow.push({"type": "cancel"})
    gate.wait_for_arrivals()
    flow.settle_turns()
    gate.open()
    assert (flow.state(), events) == (("cancelled", "cancelled"), ["charged", "refunded"])
    assert flow.keys(".cancel") == []


@pytest.mark.parametrize("has_hint", [True, False], ids=["client", "push"])
def test_a_cancellation_without_a_compensation_waits_for_no_function(deploy, gate, has_hint):
    flow = deploy(run("f", lambda step: gate.hold(step.aborted())), work={"grace": "10m"})
    flow.start()
    flow.wait_for_tasks()
    flow.call("cancel", "r") if has_hint else flow.push({"type": "cancel"})
    assert (flow.state(), flow.timers(), flow.keys(".cancel")) == (("cancelled",) * 2, 0, [])
    gate.wait_for_arrivals()
    gate.open()


@pytest.mark.parametrize("rival", ["signal", "timer"])
def test_nothing_wins_a_race_while_a_cancellation_waits_for_a_function(deploy, broker, gate, rival):
    paid = []
    review = run("review", lambda step: gate.hold())
    race = ["race", review, receive("approve"), ["sleep", "deadline", "1m"]]
    flow = deploy(seq(["compensate", race, run("undo")], run("pay", paid.append, **EXEMPT)))
    flow.start()
    flow.wait_for_tasks()
    flow.call("cancel", "r")
    flow.signal("approve") if rival == "signal" else broker.advance(60_010)
    flow.settle_turns()
    gate.open()
    assert (flow.state(), paid) == (CANCELLED, [])


def test_a_task_that_commits_behind_a_cancellation_is_compensated(deploy, broker, gate):
    charge = run("charge", lambda step: gate.hold())
    flow = deploy(seq(charge, ["compensate", receive("never"), run("refund")]))
    flow.start()
    flow.wait_for_tasks()
    pause = f"consumer-groups/workflow/queues/{flow.queue}/pause"
    broker.api(pause, {"paused": True})
    flow.push({"type": "cancel"})
    gate.open()
    flow.wait_for_tasks(0)
    broker.api(pause, {"paused": False})
    assert flow.journal()[-1]["value"] == "refund"


def test_a_cancellation_waits_for_a_function_only_for_the_grace_period(deploy, gate):
    program = seq(["cancelled"], ["catch", ["map", 1, lambda step: gate.hold(), {}]], ["cancelled"])
    flow = deploy(program, work={"grace": "1ms"})
    flow.start()
    gate.wait_for_arrivals()
    flow.call("cancel", "r")
    assert flow.result() == [False, {"caught": "Cancelled"}, True]


@pytest.mark.parametrize("child_ends", [True, False])
def test_a_parent_compensates_after_its_child_or_after_the_grace_period(deploy, child_ends):
    child = deploy(["compensate", receive("never"), receive("undone")], child=True)
    flow = deploy(["compensate", ["call", "c", child.name], run("undo")])
    flow.start()
    child_id = flow.child_id("c")
    child.settle()
    flow.call("cancel", "r")
    flow.advance(24_000, child)
    assert flow.state() == child.state(child_id) == ("running", None)
    child.signal("undone", run_id=child_id) if child_ends else flow.advance(1000)
    child.settle()
    assert (flow.state(), flow.timers()) == (("cancelled", "cancelled"), 0)
    assert flow.journal()[-1]["value"] == "undo"


def test_a_cancellation_spares_the_compensation_of_a_failure(deploy):
    refusal = seq(receive("refuse"), ["throw", "non_retryable"])
    flow = deploy(["compensate", refusal, run("release", cancellable=False)], work=None)
    flow.start()
    flow.signal("refuse")
    flow.call("cancel", "r")
    assert flow.work().state() == ("failed", "non_retryable")
    assert flow.journal()[-1]["value"] == "release"


def test_a_stop_reaches_only_a_run_that_was_started_before_it(deploy):
    def send(run_id):
        for call in run_id.split():
            flow.call(call, run_id, *{"start": [None], "signal": ["s"]}.get(call, []))

    executed = set()
    flow = deploy(run("f", lambda step: executed.add(step.run_id)), work=None)
    spared = {"terminate start", "cancel cancel start", "signal terminate signal start"}
    stopped = {"signal start terminate", "signal terminate start terminate"}
    with ThreadPoolExecutor(5) as pool:  # Without a worker, a termination takes a second.
        list(pool.map(send, spared | stopped))
    flow.work()
    assert {flow.state(run_id) for run_id in spared} == {("completed", None)}
    assert {flow.state(run_id) for run_id in stopped} == {TERMINATED}
    assert (executed, flow.keys(".cancel")) == (spared, [])


@pytest.mark.parametrize("kind", ["run", "sleep", "receive", "call"])
@pytest.mark.parametrize("has_loser", [False, True])
def test_a_cancellation_spares_an_exempt_operation_and_stops_the_next(deploy, kind, has_loser):
    def refund(step):
        if errors:
            raise errors.pop()

    errors, charges = [retry_after(60_000)], []
    child = deploy(["sleep", "refund", "1m"], child=True)
    exempt = {
        "run": run("refund", refund, **EXEMPT),
        "sleep": ["sleep", "refund", "1m", EXEMPT],
        "receive": receive("refund", timeout="1m", **EXEMPT),
        "call": ["call", "refund", child.name, None, EXEMPT],
    }[kind]
    first = ["either", run("f"), ["sleep", "loser", "1d"]] if has_loser else run("f")
    flow = deploy(seq(first, exempt, ["compensate", run("charge", charges.append), run("undo")]))
    flow.start()
    flow.settle()
    flow.call("cancel", "r")
    assert (flow.state(), flow.record()["format"]) == (("running", None), 3)
    child.advance(60_010)
    assert (flow.state(), charges) == (CANCELLED, [])
    ended = [each["op"] for each in flow.journal() if "op" in each and "error" not in each]
    assert ended == ["run:f#1", f"{kind}:refund#1", "run:undo#1"]


@pytest.mark.parametrize("asks", [False, True])
def test_a_cancellation_outlasts_a_restart_unless_the_code_has_asked_for_it(deploy, asks):
    steps = run("f"), receive("go", **EXEMPT), ["cancelled"] if asks else ["value", 0]
    flow = deploy(["restart", seq(*steps)])
    flow.start()
    flow.settle()
    flow.call("cancel", "r")
    flow.signal("go")
    assert flow.state() == (("running", None) if asks else CANCELLED)


@pytest.mark.parametrize("stop", ["terminate", "cancel", "fail"])
def test_a_stop_reaches_more_queued_children_than_one_transaction_can(deploy, stop):
    paid = []
    child = deploy(run("pay", paid.append), child=True, work=None)
    failure = seq(receive("fail"), ["throw", "non_retryable"])
    flow = deploy(["all", failure, *[["call", "c", child.name]] * 60])
    flow.start()
    flow.settle()
    flow.signal(stop) if stop == "fail" else flow.call(stop, "r")
    flow.advance(25_010)
    assert flow.record()["endedAt"]
    child.work().settle()
    assert (paid, len(child.keys("")), child.keys(".index")) == ([], 60, [])


@pytest.mark.parametrize("stop", ["terminate", "cancel"])
def test_a_stop_reaches_a_grandchild_without_the_workers_above_it(deploy, sdk, broker, queue, stop):
    calls = []
    pay, undo = (run(name, lambda _, name=name: calls.append(name)) for name in ("pay", "undo"))
    leaf = Workflow(sdk, broker, f"{queue}-leaf", ["compensate", seq(receive("go"), pay), undo])
    child = deploy(["call", "c", leaf.work().name], child=True)
    flow = deploy(["call", "c", child.name])
    flow.start()
    leaf_id = child.child_id("c", child_id := flow.child_id("c"))
    leaf.settle()
    flow.stop()
    child.stop()
    flow.call(stop, "r")
    leaf.signal("go", run_id=leaf_id)
    state, expected_calls = (CANCELLED, ["undo"]) if stop == "cancel" else (TERMINATED, [])
    assert (leaf.state(leaf_id), calls) == (state, expected_calls)
    assert child.work().state(child_id) == flow.work().state() == state
    leaf.stop()


def test_a_run_fails_only_after_its_child_has_compensated(deploy):
    child = deploy(["compensate", receive("never"), receive("undone")], child=True)
    flow = deploy(
        ["all", ["call", "c", child.name], seq(receive("go"), ["throw", "non_retryable"])]
    )
    flow.start()
    child_id = flow.child_id("c")
    child.settle()
    flow.signal("go")
    flow.advance(60_000, child)
    assert flow.state() == ("running", None)
    child.signal("undone", run_id=child_id)
    assert (child.state(child_id), flow.state()) == (CANCELLED, ("failed", "non_retryable"))


@pytest.mark.parametrize("has_reacted", [True, False])
def test_a_cancellation_does_not_end_a_failing_runs_wait_for_its_child(deploy, has_reacted):
    calls = []
    program = ["compensate", receive("never"), seq(receive("go"), run("undo", calls.append))]
    child = deploy(program, child=True)
    failure = seq(receive("fail"), ["throw", "non_retryable"])
    flow = deploy(["all", ["call", "c", child.name], failure])
    flow.start()
    child_id = flow.child_id("c")
    child.settle()
    if not has_reacted:
        child.stop()
    flow.signal("fail")
    flow.settle()
    if has_reacted:
        child.settle()
    flow.call("cancel", "r")
    flow.advance(60_000)
    assert flow.state()[0] == ("running" if has_reacted else "failed")
    if not has_reacted:
        child.work()
    else:
        child.signal("go", run_id=child_id)
    assert child.state(child_id) == (CANCELLED if has_reacted else TERMINATED)
    assert (len(calls), flow.state()) == (has_reacted, ("failed", "non_retryable"))


@pytest.mark.parametrize("rival", [["sleep", "deadline", "10m"], receive("go")])
def test_a_run_that_fails_after_a_race_cancels_the_protected_child_that_lost(deploy, rival):
    child = deploy(receive("never"), child=True)
    race = ["race", ["call", "c", child.name, None, EXEMPT], rival]
    flow = deploy(seq(race, ["throw", "non_retryable"]))
    flow.start()
    child_id = flow.child_id("c")
    child.settle()
    flow.signal("go")
    flow.advance(HOUR_MS, child)
    assert (child.state(child_id), flow.state()) == (CANCELLED, ("failed", "non_retryable"))


def test_no_function_of_a_descendant_starts_once_a_run_has_failed(
    deploy, connect, broker, queue, new_proxy, gate
):
    def delay_news_of_failure(request):
        response = request.forward()
        if f'"ns":"{flow.queue}"'.encode() in request.body:
            gate.hold()
        return response

    paid, proxy = [], new_proxy(broker)
    payment = seq(receive("go", **EXEMPT), run("pay", paid.append, **EXEMPT))
    leaf = Workflow(connect(proxy), broker, f"{queue}-leaf", payment).work()
    child = deploy(["call", "c", leaf.name, None, EXEMPT], child=True)
    failure = seq(receive("fail"), ["throw", "non_retryable"])
    flow = deploy(["all", ["call", "c", child.name], failure])
    flow.start()
    leaf_id = child.child_id("c", flow.child_id("c"))
    leaf.settle()
    child.stop()
    flow.signal("fail")
    flow.advance(24_000)
    proxy.rule = delay_news_of_failure
    leaf.signal("go", run_id=leaf_id)
    gate.wait_for_arrivals()
    broker.advance(1010)
    eventually(lambda: broker.value(flow.queue, "r")["status"] == "failed")
    gate.open()
    leaf.settle()
    assert paid == []
    leaf.stop()


def test_a_worker_that_may_not_read_an_ancestor_says_so_once(
    deploy, connect, broker, new_proxy, capfd
):
    def deny_parent(request):
        if f'"ns":"{flow.queue}"'.encode() in request.body:
            return rejection(403, "scope_denied")

    proxy = new_proxy(broker)
    child = deploy(run("f"), child=True, client=connect(proxy, own_process=True))
    flow = deploy(seq(*[["call", "c", child.name]] * 2))
    proxy.rule = deny_parent
    assert flow.execute() == ["f", "f"]
    assert capfd.readouterr().err.count(f'add "{flow.queue}" and "{flow.queue}.*" to') == 1


@pytest.mark.parametrize("delay_ms", [0, 60_000], ids=["in time", "behind the grace timer"])
def test_a_child_that_completes_during_a_cancellation_is_compensated(deploy, broker, delay_ms):
    child = deploy(receive("go", **EXEMPT), child=True)
    flow = deploy(seq(["call", "c", child.name], ["compensate", receive("never"), run("refund")]))
    flow.start()
    child_id = flow.child_id("c")
    flow.call("cancel", "r")
    flow.settle()
    flow.stop()
    child.advance(delay_ms)
    child.signal("go", run_id=child_id)
    child.settle()
    assert (flow.work().state(), flow.timers()) == (CANCELLED, 0)
    assert flow.journal()[-1]["value"] == "refund"


def test_a_waiting_signal_does_not_overtake_a_pending_cancellation(deploy):
    paid = []
    flow = deploy(seq(receive("go", **EXEMPT), receive("pay"), run("pay", paid.append, **EXEMPT)))
    flow.start()
    flow.call("cancel", "r")
    flow.signal("pay")
    flow.signal("go")
    assert (flow.state(), paid) == (CANCELLED, [])


def test_a_restart_lets_no_waiting_signal_overtake_a_pending_cancellation(deploy):
    paid = []
    steps = receive("pay"), run("pay", paid.append, **EXEMPT), receive("go", **EXEMPT)
    flow = deploy(["restart", seq(*steps)])
    flow.start()
    flow.signal("pay")
    flow.settle()
    flow.call("cancel", "r")
    flow.signal("pay")
    flow.signal("go")
    assert (flow.state(), len(paid)) == (CANCELLED, 1)


def test_later_operations_work_in_every_branch_once_one_has_received_the_cancellation(deploy):
    hotel = ["last", ["catch", receive("never")], run("hotel")]
    flight = seq(receive("go", **EXEMPT), receive("released"), run("flight"))
    flow = deploy(["all", hotel, flight])
    flow.start()
    flow.call("cancel", "r")
    for name in "go", "released":
        flow.signal(name)
    assert flow.result() == ["hotel", [received("go"), received("released"), "flight"]]


@pytest.mark.parametrize("successor", ["again", "again without workers", "expiry"])
def test_a_termination_outlasts_its_record(deploy, successor):
    deleted = []
    undo = seq(receive("go"), run("delete", deleted.append))
    child = deploy(["compensate", receive("never"), undo], child=True)
    flow = deploy(["call", "c", child.name], retention="1h")
    flow.start()
    child_id = flow.child_id("c")
    child.settle()
    flow.call("cancel", "r")
    flow.advance(25_010, child)
    if successor == "again without workers":
        flow.stop()
    flow.call("terminate", "r")
    if successor == "expiry":
        flow.advance(2 * HOUR_MS)
    else:
        assert flow.call("start", "r", None, again=True)["started"]
    child.signal("go", run_id=child_id)
    assert (child.state(child_id), deleted) == (TERMINATED, [])
