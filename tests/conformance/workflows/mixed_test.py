"""The SDK under test begins a run, and the other language finishes it."""

import pytest
from harness.driver import Throw
from harness.workflows import raising, receive, received, run, seq, signal_message


@pytest.fixture
def other(pytestconfig, connect, broker):
    kind = "asyncio" if pytestconfig.getoption("driver") == "typescript" else "typescript"
    return connect(broker, own_process=True, kind=kind)


def test_every_kind_of_pending_operation_ends_in_the_other_language(deploy, other):
    def program(flaky):
        race = ["race", receive("lost"), receive("won", "too")]
        failure = ["catch", run("failure", raising(Throw("no")), attempts=1)]
        waits = [["sleep", "s", "1s"], receive("go"), ["call", "c", child.name], run("f", flaky)]
        return seq(["input"], run("f"), race, failure, ["all", *waits], receive("lost"))

    data = {"text": "é😀\n" * 700, "numbers": [2**53 - 1, 0.1, None]}
    child = deploy(receive("go"), child=True)
    first = deploy(program(raising(Throw("down"))))
    first.signal("won", 1)
    first.signal("lost", 2)
    first.start(data=data)
    assert (len(first.record()["pending"]), first.record()["pages"]) == (4, 1)
    first.stop()
    second = deploy(program(lambda step: "up"), client=other)
    assert second.call("check") == {"checked": 1, "byVersion": {"1": 1}, "incompatible": []}
    second.signal("go", 3)
    child.signal("go", 4, second.child_id("c"))
    second.advance(1000)
    replayed = [data, "f", {"index": 1, "value": received("won", 1)}, {"caught": "StepFailed"}]
    waited = [None, received("go", 3), received("go", 4), "up"]
    assert first.result() == second.result() == [*replayed, waited, received("lost", 2)]


def test_a_loop_restarts_in_the_other_language(deploy, other):
    first = deploy(["count", run("f")])
    first.start(data=0)
    first.push(signal_message("next", 0), *[signal_message("unread", "x" * 5000)] * 2)
    first.settle()
    first.stop()
    second = deploy(["count", run("f", lambda step: "x" * 30_000)], client=other)
    second.push(*(signal_message("next", n) for n in range(1, 12)), signal_message("stop"))
    assert second.result() == 12
    uid = second.record()["uid"]
    assert uid.endswith(".1") and all(key.startswith(uid) for key in second.keys(".journal"))
