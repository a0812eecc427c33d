"""Retries, dead letters, and the options that change them."""

import pytest
from harness.driver import SdkError, Throw, non_retryable, retry_after
from harness.sdk import defined
from harness.waiting import eventually
from queen_testing import token


def fail(message, step):
    raise Throw(f"no {message.data}")


def test_errors_back_off_and_end_as_a_dead_letter(sdk, broker, queue):
    calls = []

    def handler(message, step):
        calls.append(message.data)
        fail(message, step)

    broker.push(queue, "ab")
    worker = sdk.worker(defined(queue, retryLimit=2), handler)
    # The next message starts at the initial backoff.
    for count, (expected, longest_ms) in enumerate([("a", 1000), ("aa", 2000), ("aaab", 1000)], 1):
        worker.wait_for("retried", count)
        assert "".join(calls) == expected
        assert 0.8 * longest_ms <= broker.remaining_ms(queue, "retry delay") <= longest_ms
        if count < 3:
            broker.skip_retry_delay(queue)
    (letter,) = broker.dead_letters(queue)
    assert letter["errorMessage"].endswith("no a") and worker.reported("dead_lettered") == ["a"]


def test_retry_after_spends_no_retry_and_holds_only_its_partition(sdk, broker, queue, out):
    def handler(message, step):
        if message.data == "waits" and message.deliveryAttempt < 3:
            raise retry_after(600_000, "the bank is closed")
        step.push(out, message.data, partition="p")

    broker.push(queue, ["waits"])
    broker.push(queue, ["free"], "other")
    worker = sdk.worker(defined(queue, retryLimit=0), handler)
    worker.wait_for("committed")
    for count in 1, 2:
        worker.wait_for("retried", count)
        assert broker.skip_retry_delay(queue) == 600_000
    worker.wait_for("committed", 2)
    assert (broker.payloads(out), broker.dead_letters(queue)) == (["free", "waits"], [])
    assert "the bank is closed" in worker.errors("retried")[0]


def test_a_dead_letter_has_the_cause_of_its_error(sdk, broker, queue):
    def handler(message, step):
        raise Throw("fetch failed", cause="connection refused")

    broker.push(queue, [1])
    sdk.worker(defined(queue, retryLimit=0), handler).wait_for("dead_lettered")
    error = broker.dead_letters(queue)[0]["errorMessage"]
    assert "fetch failed: caused by: " in error and error.endswith("connection refused")


@pytest.mark.parametrize(
    "error, retry_limit", [(Throw("card declined"), 0), (non_retryable("card declined"), 100)]
)
def test_a_dead_letter_writes_nothing_and_its_partition_continues(
    sdk, broker, queue, out, counter, error, retry_limit
):
    def handler(message, step):
        step.state += 1
        step.push(out, [message.data, step.state])
        if message.data == "bad":
            raise error

    broker.push(queue, ["a", "b", "bad", "c", "d"])
    worker = sdk.worker(defined(queue, retryLimit=retry_limit), handler, state=counter)
    worker.wait_for("committed", 4)
    assert broker.payloads(out) == [["a", 1], ["b", 2], ["c", 3], ["d", 4]]
    (letter,) = broker.dead_letters(queue)
    assert letter["data"] == "bad" and letter["errorMessage"].endswith("card declined")
    assert worker.kinds() == {"committed", "dead_lettered"}


def test_a_step_that_can_never_commit_is_dead_lettered_at_once(sdk, broker, queue, out):
    def puts(prefix, count, value=1):
        put = {"op": "step.put", "ns": queue, "value": value}
        return [{**put, "key": f"{prefix}{index}"} for index in range(count)]

    def step(*operations):
        return {"ops": [{"op": "step.incr", "ns": queue, "key": "steps", "delta": 1}, *operations]}

    output = {"queue": {"name": out}, "data": 1}
    hopeless = [
        "not an object",
        step(*puts("wide", 64)),
        step(*puts("large", 1, "x" * 70_000)),
        step({"op": "step.push", **output, "headers": {"queen-x": ""}}),
        step({"op": "step.schedule", **output, "key": "far", "delayMs": 999 * 86400_000}),
    ]
    payloads = [step(*puts("a", 40)), step(*puts("b", 40))]
    for payload in hopeless:
        payloads += [payload, step()]
    broker.push(queue, payloads)
    worker = sdk.worker({"name": queue, "schema": True})
    worker.wait_for("committed", 7)
    assert (broker.dead_payloads(queue), broker.value(queue, "steps")) == (hopeless, 7)
    assert len(broker.api("resources/kv/list", {"namespace": queue, "limit": 1000})["rows"]) == 81
    assert worker.kinds() == {"committed", "dead_lettered"}
    reasons = ["object", "6", "large", "queen-", "horizon"]
    for letter, reason in zip(broker.dead_letters(queue), reasons):
        assert reason in letter["errorMessage"]


def test_a_bad_partition_does_not_affect_those_in_its_pop_or_commit(
    sdk, broker, queue, out, counter
):
    def handler(message, step):
        headers = {"Bad Name": ""} if message.data == 3 else {}
        step.push(out, message.data, partition="p", headers=headers)
        step.state += 1

    broker.push_spread(queue, range(6), partitions=6)
    broker.push(queue, ["no valid state key"], "x" * 600)
    worker = sdk.worker(defined(queue, retryLimit=0), handler, state=counter)
    worker.wait_for("committed", 5)
    worker.wait_for("dead_lettered", 2)
    assert sorted(broker.payloads(out)) == [0, 1, 2, 4, 5]


def test_a_hung_handler_times_out_while_other_steps_commit(sdk, broker, queue, out):
    def push(data):
        return {"op": "step.push", "queue": {"name": out}, "data": data, "partition": "p"}

    def settled():
        # On a busy machine the other handlers can time out too.
        if any(payload != hung for payload in worker.reported("retried")):
            broker.advance(300_000)
        return hung in worker.reported("retried") and len(worker.reported("committed")) == 2

    hung = {"ops": [push("hung"), {"op": "step.aborted"}]}
    broker.push(queue, [{"ops": [push("first")]}, hung])
    broker.push(queue, [{"ops": [push("free")]}], "other")
    worker = sdk.worker(defined(queue, retryLimit=100), timeoutMs=500)
    eventually(settled)
    assert sorted(broker.payloads(out)) == ["first", "free"]
    assert "time" in worker.errors("retried")[0]


def test_a_handler_can_stage_nothing_after_its_timeout(sdk, broker, queue, out):
    reasons, ended = [], []

    def handler(message, step):
        reasons.append(step.aborted())
        try:
            step.push(out, "late")
        finally:
            ended.append(message)

    broker.push(queue, [1])
    worker = sdk.worker(defined(queue, retryLimit=0), handler, timeoutMs=100)
    worker.wait_for("dead_lettered")
    eventually(lambda: ended)
    assert (reasons, broker.payloads(out)) == (["timeout"], [])


def test_nothing_of_its_partition_starts_while_a_timed_out_handler_runs(
    sdk, broker, proxy, queue, gate
):
    started = []

    def handler(message, step):
        started.append(message.data)
        if len(started) == 1:
            gate.hold()

    def handed_back():
        if broker.states(queue) == ["retry delay"]:
            broker.advance(300_000)
        return len(started) > 1 or any(b'"retry"' in request.body for request in proxy.requests)

    def finished():
        if broker.states(queue) == ["retry delay"]:
            broker.advance(300_000)
        return "cancelled" in worker.reported("committed")

    broker.push(queue, ["pro", "cancelled"])
    worker = sdk.worker(defined(queue, retryLimit=100), handler, timeoutMs=500)
    eventually(handed_back)
    assert started == ["pro"]
    gate.open()
    eventually(finished)
    assert worker.reported("committed") == ["pro", "cancelled"]


def test_retry_forever_keeps_the_place_and_backs_off_to_the_ceiling(sdk, broker, queue, out):
    def handler(message, step):
        if message.data == "stuck" and message.deliveryAttempt <= 4:
            fail(message, step)
        if message.data == "invalid":
            raise non_retryable("invalid")
        step.push(out, message.data)

    broker.push(queue, ["stuck", "invalid", "next"])
    options = {"retryForever": True, "backoffMs": 1000, "backoffMaxMs": 4000}
    worker = sdk.worker(defined(queue, retryLimit=1), handler, **options)
    for count, longest_ms in enumerate([1000, 2000, 4000, 4000], 1):
        worker.wait_for("retried", count)
        assert (broker.payloads(out), broker.dead_letters(queue)) == ([], [])
        assert 0.8 * longest_ms <= broker.skip_retry_delay(queue) <= longest_ms
    worker.wait_for("committed", 2)
    assert (broker.payloads(out), broker.dead_payloads(queue)) == (["stuck", "next"], ["invalid"])


def test_retry_forever_starts_each_message_at_the_initial_backoff(sdk, broker, queue):
    failures = ["first", "first", "second"]

    def handler(message, step):
        if message.data in failures:
            failures.remove(message.data)
            fail(message, step)

    broker.push(queue, ["first", "second"])
    worker = sdk.worker(queue, handler, retryForever=True, backoffMs=1000)
    for count, longest_ms in enumerate([1000, 2000, 1000], 1):
        worker.wait_for("retried", count)
        assert 0.8 * longest_ms <= broker.skip_retry_delay(queue) <= longest_ms
    worker.wait_for("committed", 2)


@pytest.mark.parametrize("cause", ["retries", "non_retryable", "rejected commit"])
def test_on_dead_letter_commits_its_effects_with_the_dead_letter(
    sdk, broker, queue, out, counter, cause
):
    keys, hooks = set(), []

    def handler(message, step):
        step.state += 100
        step.push(out, message.data)
        if message.data == "bad":
            keys.add(step.key)
            if cause == "rejected commit":
                return step.incr(queue, "seats", 2, max=1)
            raise (Throw if cause == "retries" else non_retryable)("declined")

    def compensate(message, error, step):
        hooks.append((message.data, step.key, error))
        step.state += 1
        step.push(out, "compensated")

    broker.push(queue, ["before", "bad", "after"])
    source = defined(queue, retryLimit=1)
    worker = sdk.worker(source, handler, state=counter, onDeadLetter=compensate)
    if cause != "non_retryable":
        worker.wait_for("retried")
        assert hooks == []
        broker.skip_retry_delay(queue)
    worker.wait_for("committed", 2)
    assert broker.payloads(out) == ["before", "compensated", "after"]
    assert (broker.value(queue, "p"), broker.dead_payloads(queue)) == (201, ["bad"])
    assert {(data, key) for data, key, _ in hooks} == {("bad", *keys)}
    assert ("limit" if cause == "rejected commit" else "declined") in hooks[0][2]


def test_on_dead_letter_runs_after_a_timeout(sdk, broker, queue, out):
    def compensate(message, error, step):
        step.push(out, error)

    broker.push(queue, [{"ops": [{"op": "step.aborted"}]}])
    worker = sdk.worker(defined(queue, retryLimit=0), timeoutMs=500, onDeadLetter=compensate)

    def dead_lettered():
        # The hook has the same timeout, which it can miss on a busy machine.
        if "retry delay" in broker.states(queue):
            broker.skip_retry_delay(queue)
        return worker.reported("dead_lettered")

    eventually(dead_lettered)
    (error,) = broker.payloads(out)
    assert "time" in error and len(broker.dead_letters(queue)) == 1


def test_on_dead_letter_follows_a_lowered_retry_limit(sdk, broker, queue, out):
    def handler(message, step):
        broker.configure(queue, retryLimit=0)
        fail(message, step)

    def compensate(message, error, step):
        step.push(out, "compensated")

    broker.configure(queue, retryLimit=5)
    broker.push(queue, [1])
    sdk.worker(queue, handler, onDeadLetter=compensate).wait_for("dead_lettered")
    assert (broker.dead_payloads(queue), broker.payloads(out)) == ([1], ["compensated"])


def test_a_failing_on_dead_letter_keeps_the_message(sdk, broker, queue, out):
    def compensate(message, error, step):
        step.push(out, message.deliveryAttempt)
        if message.deliveryAttempt == 1:
            raise Throw("the hook broke")

    broker.push(queue, [1])
    worker = sdk.worker(defined(queue, retryLimit=0), fail, onDeadLetter=compensate)
    worker.wait_for("retried")
    assert (broker.dead_letters(queue), broker.payloads(out)) == ([], [])
    broker.skip_retry_delay(queue)
    worker.wait_for("dead_lettered")
    assert (broker.dead_payloads(queue), broker.payloads(out)) == ([1], [2])


def test_an_invalid_filter_ends_the_worker(sdk, queue):
    with pytest.raises(SdkError) as raised:
        sdk.worker(queue, where="???").run.wait()
    assert raised.value.status == 400


@pytest.mark.parametrize("status", [401, 403])
def test_refused_access_ends_the_worker(connect, broker, queue, tmp_path, status):
    (tmp_path / "token").write_text("invalid" if status == 401 else token("read-only"))
    with pytest.raises(SdkError) as raised:
        connect(broker, tokenFile=str(tmp_path / "token")).worker(queue).run.wait()
    assert raised.value.status == status
