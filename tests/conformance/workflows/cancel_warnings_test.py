"""The log names each operation whose work a cancellation may have lost."""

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


@pytest.mark.parametrize("has_reacted", [False, True])
def test_every_operation_that_cannot_start_is_logged(deploy, broker, connect, capfd, has_reacted):
    first = seq(["catch", receive("never")], run("notify") if has_reacted else ["value", 0])
    second = seq(receive("go", cancellable=False), ["all", run("refund"), run("release")])
    flow = deploy(["all", first, second], client=connect(broker, own_process=True))
    flow.start()
    flow.call("cancel", "r")
    flow.signal("go")
    assert flow.state() == CANCELLED
    assert "keeps run:refund#1, run:release#1 from starting" in capfd.readouterr().err
