"""The SDK under test begins a run, and the other language finishes it."""

import itertools

import pytest
from harness.driver import SdkError, Throw
from harness.waiting import FULL_SIZE, eventually
from harness.workflows import DAY_MS, HOUR_MS, raising, receive, received, run, seq, signal_message


@pytest.fixture(scope="module")
def other(pytestconfig, start_driver, lasting_client, secured_broker):
    kind = "asyncio" if pytestconfig.getoption("driver") == "typescript" else "typescript"
    driver = start_driver(kind)
    yield lasting_client(driver, secured_broker)
    driver.kill()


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


def test_large_values_a_backlog_and_a_retry_continue_in_the_other_language(deploy, other):
    def program(flaky):
        steps = run("large", lambda step: large), receive("go"), run("f", flaky, attempts=1)
        return seq(["input"], *steps, receive("s"), receive("s"), ["refuse", "ask"])

    large = "é😀" * 30_000
    first = deploy(program(raising(Throw("down"))))
    first.start(data=large)
    first.push(signal_message("s", large), signal_message("s", large + "2"), signal_message("go"))
    assert first.state() == ("failed", "step_failed")
    first.stop()
    second = deploy(program(lambda step: "up"), client=other)
    first.call("retry", "r")
    with pytest.raises(SdkError, match="refused"):
        first.call("request", "r", "ask", None, timeout="2m")
    signals = [received("s", large), received("s", large + "2")]
    assert first.result() == second.result() == [large, large, received("go"), "up", *signals, None]


def test_workers_of_both_languages_take_turns_on_one_long_run(deploy, other):
    program = ["count", run("f", lambda step: "x" * 1500)]
    flow = deploy(program)
    deploy(program, client=other)
    flow.start(data=0)
    for number in range(20):
        flow.signal("next", number)
        flow.settle()
    flow.signal("stop")
    assert flow.result() == 20


def test_large_results_survive_kills_in_both_languages(deploy, connect, broker):
    def function(step):
        if step.item == deaths[0]:
            deaths.pop(0)
            step.aborted()
        return str(step.item % 10) * 100_000

    def check(step):
        return [each == str(n % 10) * 100_000 for n, each in enumerate(step.seen[0])]

    count = 200 if FULL_SIZE else 4
    deaths = [*range(2, count, 10), None]
    program = ["last", ["map", count, function, {"concurrency": 1}], run("check", check)]
    for left, kind in zip(range(len(deaths), 0, -1), itertools.cycle(["typescript", "asyncio"])):
        flow = deploy(program, client=connect(broker, own_process=True, kind=kind))
        flow.start()
        if left > 1:
            eventually(lambda: len(deaths) < left)
            flow.wait_for_tasks()
            flow.driver.kill()
            broker.advance(HOUR_MS + 10_000)
    assert flow.result() == [True] * count
    flow.advance(8 * DAY_MS)
    assert flow.keys(".values") == []
