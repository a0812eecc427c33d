"""Bad input gets a clear error and loses nothing."""

import pytest
from harness.brokers import ManualBroker
from harness.driver import SdkError
from harness.workflows import DAY_MS, Workflow
from harness.workflows import NOT_JSON, TOO_LARGE, receive, received, run, seq, signal_message


def test_nondeterministic_code_blocks_with_its_journal_intact(deploy):
    flow = deploy(seq(run("f"), ["random"]))
    flow.start()
    before = flow.record()
    flow.signal("s", 1)
    after, [op] = flow.record(), before["pending"]
    assert after["error"] == {"code": "mismatch", "message": f'the code did not request "{op}"'}
    assert (after["status"], after["pending"]) == ("blocked", before["pending"])
    assert (after["tail"][:-1], after["tail"][-1]["signal"]) == (before["tail"], "s")


def nested(depth):
    return [nested(depth - 1)] if depth else '\\"[{'


BAD_FUNCTIONS = {
    "large value": (lambda step, ns: step.put(ns, "k", "x" * (64 << 10)), "too_large"),
    "far timer": (lambda step, ns: step.schedule(ns, "t", 1, delayMs=91 * DAY_MS), "too_large"),
    "large timer": (
        lambda step, ns: step.schedule(ns, "t", "x" * (1 << 20), delayMs=1),
        "too_large",
    ),
    "deep result": (lambda step, ns: nested(101), "too_large"),
    "deep value": (lambda step, ns: step.put(ns, "k", nested(101)), "too_large"),
    "deep push": (lambda step, ns: step.push(ns, nested(101)), "too_large"),
    "deep timer": (lambda step, ns: step.schedule(ns, "t", nested(101), delayMs=1), "too_large"),
    "not JSON": (lambda step, ns: NOT_JSON, "invalid_result"),
    "large result": (lambda step, ns: TOO_LARGE, "too_large"),
    "many keys": (lambda step, ns: [step.put(ns, str(n), n) for n in range(41)], "too_large"),
    "large push": (lambda step, ns: step.push(ns, "x" * (2 << 20)), "too_large"),
    "bounded incr": (lambda step, ns: step.incr(ns, "n", max=5), "non_retryable"),
}


@pytest.mark.parametrize("misuse, code", BAD_FUNCTIONS.values(), ids=BAD_FUNCTIONS)
def test_a_function_over_a_limit_fails_alone_and_without_a_retry(deploy, broker, out, misuse, code):
    def bad(step):
        step.push(out, "bad")
        return misuse(step, out)

    flow = deploy(["all", ["catch", run("bad", bad)], run("good", lambda s: s.push(out, "good"))])
    assert flow.execute() == [{"caught": "StepFailed"}, None]
    assert [each["error"]["code"] for each in flow.journal() if "error" in each] == [code]
    assert broker.payloads(out, "r") == ["good"]


@pytest.mark.parametrize("code", ["invalid_result", "too_large"])
def test_a_bad_result_fails_the_run_and_keeps_its_effects(deploy, broker, out, code):
    value = TOO_LARGE if code == "too_large" else NOT_JSON
    flow = deploy(seq(run("f", lambda step: step.push(out, 1)), ["value", value]))
    flow.start()
    assert (flow.state(), broker.payloads(out, "r")) == (("failed", code), [1])


def test_the_client_rejects_what_the_worker_would(deploy):
    flow = deploy(receive("go"), input=True, signals=["go"], work=None)
    for text, *call in [
        ("expects an object", "start", "r", 7),
        ("limit is 2097152", "start", "r", {"x": TOO_LARGE}),
        ("1 to 200 bytes", "start", "é" * 101, {}),
        ("must not be", "start", "..", {}),
        ("1 to 200 bytes", "cancel", ""),
        ('unknown signal "og".* declares go', "signal", "r", "og", {}),
        ("expects an object", "signal", "r", "go", 7),
        ("limit is 2097152", "signal", "r", "go", {"x": TOO_LARGE}),
    ]:
        with pytest.raises(SdkError, match=text):
            flow.call(*call)
    assert (flow.call("status", "r"), flow.broker.payloads(flow.queue, "r")) == (None, [])


def test_the_input_schema_does_not_apply_to_signals(deploy):
    flow = deploy(receive("go"), input=True)
    flow.call("start", "r", {})
    flow.signal("go", 7)
    assert flow.result() == received("go", 7)


def test_pushed_input_that_is_invalid_fails_its_run(deploy):
    flow = deploy(run("f"), input=True)
    for run_id, data in {"schema": 7, "size": {"x": TOO_LARGE}}.items():
        flow.push({"type": "start", "input": data}, run_id=run_id)
        assert flow.state(run_id) == ("failed", "invalid_input")


def test_a_timed_start_blocks_only_on_input_that_a_schema_has_accepted(deploy, broker):
    at = int(broker.now_ms()) + 60_000
    flow = deploy(run("f"))
    flow.push({"type": "start", "input": 7, "at": at}, run_id="accepted")
    flow.settle()
    flow.stop()
    flow = deploy(run("f"), input=True)
    flow.push({"type": "start", "input": 7, "at": at}, run_id="rejected")
    flow.advance(61_000)
    assert flow.state("accepted") == ("blocked", "error")
    assert flow.state("rejected") == ("failed", "invalid_input")
    flow.call("terminate", "accepted")


def test_bad_messages_become_dead_letters_and_the_run_continues(deploy):
    flow = deploy(receive("go"), signals=["go"])
    flow.start()
    bad = [
        (signal_message("og", {}), 'unknown signal "og"'),
        (signal_message("go", 7), "expects an object"),
        (signal_message("go", {"x": TOO_LARGE}), "too large"),
        (signal_message("go", {"x": nested(100)}), "too large"),
        ({"type": "timer"}, '"uid"'),
        ({"type": ["start"]}, "not a workflow message"),
        (7, "not a workflow message"),
    ]
    stale = {"type": "timer", "uid": "another", "op": "receive:go#1"}
    flow.push(*(message for message, _ in bad), stale, signal_message("go", {}))
    assert flow.result() == received("go", {})
    for letter, (message, text) in zip(flow.dead_letters(), bad, strict=True):
        assert letter["data"] == message and text in letter["errorMessage"]


def test_early_signals_beyond_the_limit_wait_as_dead_letters(deploy):
    flow = deploy(seq(receive("a"), ["first", receive("b")]))
    flow.signal("a", value := "x" * 20_000)
    flow.signal("b", value)
    assert [letter["data"]["name"] for letter in flow.dead_letters()] == ["b"]
    flow.start()
    flow.call("resume", "r")
    assert flow.result() == [received("a", value), 0]


def test_a_timed_start_keeps_signals_beyond_that_limit_in_order(deploy, broker):
    flow = deploy(seq(*[receive("s")] * 3))
    flow.call("start", "r", None, at=int(broker.now_ms()) + 60_000)
    values = ["a" * 20_000, "b" * 20_000, "c"]
    flow.push(*(signal_message("s", value) for value in values))
    flow.advance(61_000)
    assert [each["value"] for each in flow.result()] == values


def test_a_duplicate_start_changes_nothing(deploy):
    flow = deploy(seq(["input"], receive("go")))
    replies = [flow.begin("start", "r", number) for number in range(5)]
    [winner] = [number for number, reply in enumerate(replies) if reply.wait()["started"]]
    flow.push({"type": "start", "input": "pushed"})
    flow.signal("go")
    assert flow.result() == flow.call("execute", "r", "late") == [winner, received("go")]


def test_a_run_id_may_need_escaping(deploy):
    flow, ids = deploy(receive("go")), ["../x", "a/b?c#d %2F", "é" * 100]
    assert all(flow.start(run_id) for run_id in ids)
    flow.settle()
    assert flow.call("check")["checked"] == len(ids)
    for run_id in ids:
        flow.signal("go", run_id, run_id)
        assert flow.result(run_id) == received("go", run_id)


def test_values_at_the_depth_limit_commit(deploy, broker, out):
    def function(step):
        step.push(out, value)
        step.put(out, "k", value)
        return value

    value = nested(100)
    assert deploy(run("f", function)).execute(data=value) == value
    assert (broker.payloads(out, "r"), broker.value(out, "k")) == ([value], value)


def test_the_limits_of_a_function_follow_the_settings_of_the_broker(processes, connect, queue, out):
    broker = ManualBroker(
        processes, QUEEN_KV_MAX_VALUE_BYTES="200000", QUEEN_TIMERS_MAX_HORIZON_S="3600"
    )
    large = run("large", lambda step: step.put(out, "k", "x" * 100_000))
    far = run("far", lambda step: step.schedule(out, "t", 1, delayMs=DAY_MS))
    flow = Workflow(connect(broker), broker, queue, seq(large, ["catch", far])).work()
    assert flow.execute() == [None, {"caught": "StepFailed"}]
    assert len(broker.value(out, "k")) == 100_000


def test_a_timeout_has_at_most_24_days(deploy):
    flow = deploy(seq(run("f", timeout="24d"), run("g", timeout="25d")))
    flow.start()
    record = flow.record()
    assert (record["status"], record["tail"][-1]["value"]) == ("blocked", "f")
    assert "at most '24d'" in record["error"]["message"]
    with pytest.raises(SdkError, match="at most '24d'"):
        flow.call("result", "r", timeout="25d")
