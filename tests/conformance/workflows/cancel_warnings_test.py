"""The log names each operation whose work a cancellation may have lost, or does not stop."""

import re

import pytest
from harness.workflows import Hanging, receive, run, seq

CANCELLED = "cancelled", "cancelled"


@pytest.mark.parametrize("place", ["turn", "task", "map"])
def test_every_function_that_loses_its_result_is_logged(deploy, broker, connect, capfd, place):
    hanging = Hanging()
    calls = ["all", run("f", hanging), run("f", hanging)]
    flow = deploy(
        ["every", 2, hanging, {"concurrency": 2}] if place == "map" else calls,
        client=connect(broker, own_process=True),
        work={"functions": 0} if place == "turn" else {},
    )
    flow.start()
    hanging.wait_for_calls(2)
    flow.wait_for_tasks(0 if place == "turn" else 2)
    flow.call("cancel", "r")
    assert flow.state() == CANCELLED
    ops = sorted(key.partition(":")[2] for key in hanging.calls)
    assert f"ends {', '.join(ops)} without a result" in capfd.readouterr().err


def test_every_operation_that_cannot_start_is_logged(deploy, broker, connect, capfd):
    first = ["catch", receive("never")]
    second = seq(receive("go", cancellable=False), ["all", run("refund"), run("release")])
    flow = deploy(["all", first, second], client=connect(broker, own_process=True))
    flow.start()
    flow.call("cancel", "r")
    flow.signal("go")
    assert flow.state() == CANCELLED
    assert "keeps run:refund#1, run:release#1 from starting" in capfd.readouterr().err


def test_unprotected_work_after_a_cancellation_is_logged_once(deploy, broker, connect, capfd):
    signals = seq(receive("go"), run("undo", cancellable=False), receive("go"), run("notify"))
    work = ["all", run("pay"), ["call", "child", "absent"], ["sleep", "s", "1d"], signals]
    flow = deploy(seq(["catch", receive("never")], work), client=connect(broker, own_process=True))
    flow.start()
    flow.call("cancel", "r")
    for _ in range(2):
        flow.signal("go")
        flow.settle()
    logged = re.findall(r'run "r": (.*) will run although', capfd.readouterr().err)
    assert logged == ["run:pay#1, call:child#1", "run:notify#1"]


def test_a_late_success_commits_nothing_and_is_logged(deploy, broker, connect, capfd, gate):
    def charge(step):
        step.put("charges", step.key, True)
        keys.append(step.key)
        gate.hold(step.aborted())

    keys = []
    flow = deploy(
        ["catch", run("charge", charge)],
        client=connect(broker, own_process=True),
        work={"grace": "10m"},
    )
    flow.start()
    flow.wait_for_tasks()
    flow.call("cancel", "r")
    gate.wait_for_arrivals()
    gate.open()
    assert (flow.result(), broker.value("charges", keys[0])) == ({"caught": "Cancelled"}, None)
    assert "ends run:charge#1 without a result" in capfd.readouterr().err


@pytest.mark.parametrize("child_ends", [True, False])
def test_a_child_that_outlasts_its_grace_is_logged(deploy, broker, connect, capfd, child_ends):
    child = deploy(receive("never", cancellable=child_ends), child=True)
    flow = deploy(["call", "c", child.name], client=connect(broker, own_process=True))
    flow.start()
    flow.settle()
    child.settle()
    flow.call("cancel", "r")
    flow.settle()
    child.settle()
    flow.advance(25_010)
    assert flow.state() == CANCELLED
    assert ("no longer waits for call:c#1" in capfd.readouterr().err) != child_ends
