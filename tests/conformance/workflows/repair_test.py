"""Runs continue after an outage, a purge or a restore."""

import json

import pytest
from harness.driver import SdkError, Throw
from harness.workflows import DAY_MS, raising, receive, received, run, seq, signal_message

FAILED = "failed", "step_failed"


class Provider:
    """A function that fails until the outage ends."""

    def __init__(self):
        self.is_down, self.keys = True, []

    def __call__(self, step):
        self.keys.append(step.key)
        if self.is_down:
            raise Throw(f"outage for {step.run_id}")
        return "paid"


def test_a_retry_grants_new_attempts_under_the_same_key_and_repeats_nothing(deploy):
    provider, mails = Provider(), []
    flow = deploy(seq(run("mail", mails.append), run("pay", provider, attempts=2), receive("go")))
    flow.start(data="x" * 5000)
    for attempts in 2, 4:
        flow.advance(1000)
        assert (flow.state(), len(provider.keys)) == (FAILED, attempts)
        provider.is_down = attempts < 4
        flow.call("retry", "r")
    assert (flow.state(), flow.keys(".index")) == (("running", None), ["open/1/r"])
    flow.advance(8 * DAY_MS)  # The failed run would have expired, with its journal.
    assert flow.call("check")["incompatible"] == []
    flow.signal("go")
    assert flow.result() == [None, "paid", received("go")]
    assert (len(mails), len(set(provider.keys))) == (1, 1)


@pytest.mark.parametrize("call", ["cancel", "terminate"])
def test_a_run_that_was_stopped_after_its_failure_is_not_retried(deploy, call):
    flow = deploy(run("pay", Provider(), attempts=1))
    flow.start()
    flow.settle()
    flow.call(call, "r")
    assert (flow.state(), flow.keys(".cancel")) == (FAILED, [])
    [refused] = flow.call("retryAll")["refused"]
    assert call in refused["reason"]


def test_a_cancellation_that_no_worker_has_seen_prevents_a_retry(deploy):
    flow = deploy(run("pay", Provider(), attempts=1))
    flow.start()
    flow.settle()
    flow.stop()
    flow.call("cancel", "r")
    [refused] = flow.call("retryAll")["refused"]
    assert refused["reason"] == "a request to cancel it is pending"


def test_a_failed_run_keeps_signals_for_a_retry_until_its_retention_ends(deploy):
    provider = Provider()
    flow = deploy(seq(run("pay", provider, attempts=1), receive("go")))
    for run_id in "r", "abandoned":
        flow.start(run_id)
    flow.advance(6 * DAY_MS)
    for run_id in "r", "abandoned":
        flow.signal("go", run_id=run_id)
    flow.settle()
    provider.is_down = False
    flow.call("retry", "r")
    assert flow.result() == ["paid", received("go")]
    flow.advance(2 * DAY_MS)
    assert (flow.record("abandoned"), flow.keys(".values")) == (None, [])


def test_a_retry_renews_the_deadline_of_its_function(deploy, gate):
    provider = Provider()
    pay = run("pay", lambda step: provider(step) and gate.hold(), attempts=1)
    flow = deploy(["race", pay, ["sleep", "deadline", "1m"]])
    flow.start()
    flow.advance(DAY_MS)
    provider.is_down = False
    flow.call("retry", "r")
    gate.wait_for_arrivals()
    flow.settle_turns()
    gate.open()
    assert flow.result()["index"] == 0


def test_a_retry_covers_every_function_that_the_outage_failed(deploy):
    provider = Provider()
    flow = deploy(["all", *[run("pay", provider, attempts=1)] * 3, run("other")])
    flow.start()
    assert flow.state() == FAILED
    provider.is_down = False
    flow.call("retry", "r")
    assert flow.result() == ["paid"] * 3 + ["other"]


@pytest.mark.parametrize("form", ["all", "race"])
def test_a_retry_repeats_no_task_that_committed_behind_the_failure(
    deploy, broker, out, new_gate, form
):
    def pause(paused):
        broker.api(f"consumer-groups/workflow/queues/{flow.queue}/pause", {"paused": paused})

    provider, gates = Provider(), [new_gate(), new_gate()]
    pay = run("pay", lambda step: gates[0].hold() or provider(step), attempts=1)
    flow = deploy([form, pay, run("mail", lambda step: gates[1].hold() or step.push(out, 1))])
    flow.start()
    flow.wait_for_tasks(2)
    pause(True)
    for gate, left in zip(gates, [1, 0]):
        gate.open()
        flow.wait_for_tasks(left)
    pause(False)
    assert flow.state() == FAILED
    provider.is_down = False
    flow.call("retry", "r")
    assert (flow.state(), broker.payloads(out, "r")) == (("completed", None), [1])


def test_a_failure_keeps_its_class_stack_and_earlier_attempts(deploy):
    flow = deploy(run("pay", Provider(), attempts=3))
    flow.start()
    flow.advance(3000)
    record = flow.record()
    start, failure = record["tail"]
    assert [round(each["at"] - start["at"], -2) for each in failure["attempts"]] == [0, 1000]
    for error in record["error"], failure["error"], failure["attempts"][0]["error"]:
        assert error["name"] in ("Error", "OSError")
        assert "/drivers/" in error["stack"].split("\n")[0]


def test_a_retry_says_why_it_is_refused(deploy, broker):
    def refusal(flow, run_id):
        before = flow.record(run_id)
        with pytest.raises(SdkError) as raised:
            flow.call("retry", run_id)
        assert flow.record(run_id) == before
        return str(raised.value)

    failing = run("f", raising(Throw("down")), attempts=1)
    child = deploy(failing, child=True)
    for text, program in {
        "may have compensated": ["compensate", failing, run("undo")],
        "not in a function": ["throw", "non_retryable"],
        "it is running": receive("go"),
        "had an open child": ["all", failing, ["call", "c", "without-worker"]],
        "that failed is a child": ["call", "c", child.name],
    }.items():
        flow = deploy(program)
        flow.start(text)
        flow.settle()
        child.settle()
        flow.advance(25_010)  # A run that fails waits this long for a child.
        assert text in refusal(flow, text)
        flow.stop()
    assert "it is a child" in refusal(child, flow.child_id("c", text))
    assert "does not exist" in refusal(flow, "absent")


def test_a_worker_refuses_the_retry_of_a_compensated_run_that_has_no_verdict(deploy, broker):
    provider = Provider()
    flow = deploy(["compensate", run("pay", provider, attempts=1), run("undo")])
    flow.start()
    record = flow.record()
    reason = record.pop("noRetry")  # As version 0.9 stored it.
    broker.put(flow.queue, "r", record)
    flow.call("retry", "r")
    assert (flow.state(), flow.record()["noRetry"], len(provider.keys)) == (FAILED, reason, 1)
    assert flow.keys(".index") == ["failed/r"]


def test_failed_and_blocked_runs_are_repaired_in_pages_with_a_preview(deploy):
    provider = Provider()
    flow = deploy(seq(run("pay", provider, attempts=1), ["throw", "error"]))
    for run_id in "a1", "a2", "b":
        flow.start(run_id)
    flow.settle()
    provider.is_down = False
    preview = flow.call("retryAll", error="outage for a", dryRun=True)
    assert preview == {"ids": ["a1", "a2"], "refused": [], "nextAfter": None}
    first = flow.call("retryAll", error="step_failed", limit=2)
    assert (first["ids"], flow.state("b")) == (["a1", "a2"], FAILED)
    assert flow.call("retryAll", after=first["nextAfter"])["ids"] == ["b"]
    assert flow.state("b") == ("blocked", "error")
    flow.stop()
    flow = deploy(run("pay"))
    ids = flow.call("resumeAll")["ids"]
    assert [flow.result(run_id) for run_id in ids] == ["paid"] * 3


def test_starting_again_replaces_only_a_run_that_has_ended(deploy):
    flow = deploy(seq(["input"], receive("go")))
    flow.start(data=1)
    uid = flow.record()["uid"]
    assert not flow.call("start", "r", 2, again=True)["started"]
    flow.call("terminate", "r")
    flow.settle()
    flow.stop()
    flow.call("terminate", "r")  # Neither must reach the next run.
    flow.signal("go", "stale")
    assert flow.call("start", "r", 3, again=True)["started"]
    flow.work().signal("go")
    assert flow.result() == [3, received("go")]
    assert flow.record()["uid"] != uid


def test_resume_replaces_the_messages_that_were_deleted_with_the_queue(deploy, broker):
    child = deploy(receive("go"), child=True)
    flow = deploy(["all", ["sleep", "a", "1d"], ["sleep", "b", "3d"], ["call", "c", child.name]])
    flow.start()
    child_id = flow.child_id("c")
    flow.stop()
    child.signal("go", run_id=child_id)
    child.advance(2 * DAY_MS)
    broker.connection.call(f"/api/v1/resources/queues/{flow.queue}", method="DELETE")
    flow.work().call("resume", "r")
    flow.settle()
    child.settle()
    assert list(flow.record()["pending"]) == ["sleep:b#1"]
    flow.advance(DAY_MS)
    assert flow.result() == [None, None, received("go")]


def test_a_retry_repeats_the_failed_items_of_a_map_that_is_wider_than_its_concurrency(deploy):
    def load(step):
        calls.append(step.item)
        assert step.key.endswith(f"#{step.item + 1}")
        if step.item in failing:
            raise Throw("down")
        return step.item

    calls, flow = [], deploy(["every", 7, load, {"concurrency": 2, "attempts": 1}])
    failing = [0, 1, 4, 5]
    flow.start()
    for still_failing in [1, 4, 5], []:
        assert flow.state() == FAILED
        calls, repeated, failing = [], failing, still_failing
        flow.call("retry", "r")
        flow.settle()
        assert sorted(calls) == repeated
    assert flow.result() == list(range(7))


@pytest.mark.parametrize("place", ["journal", "backlog", "after the failure", "queue"])
def test_a_retry_never_applies_a_request_that_got_run_ended(deploy, place):
    def expect_ended():
        with pytest.raises(SdkError, match="ended without a reply"):
            flow.call("request", "r", "ask", None, key="k", timeout="100s")

    provider = Provider()
    flow = deploy(["last", receive("go"), run("sync", provider, attempts=1), receive("ask")])
    flow.start()
    if place == "backlog":
        flow.signal("noise", "x" * 140_000)
    if place in ("journal", "backlog"):
        with pytest.raises(SdkError, match="has not replied"):
            flow.call("request", "r", "ask", None, key="k", timeout="1ms")
    flow.signal("go")
    assert flow.state() == FAILED
    if place == "queue":
        flow.stop()
    expect_ended()
    provider.is_down = False
    flow.call("retry", "r")
    assert (flow.work() if place == "queue" else flow).state() == ("running", None)
    expect_ended()
    flow.signal("ask", "new")
    assert flow.result() == received("ask", "new")


@pytest.mark.parametrize("sender", ["sdk", "http"])
def test_an_older_resume_does_not_revive_a_request_that_got_run_ended(deploy, broker, sender):
    provider = Provider()
    flow = deploy(["last", run("sync", provider, attempts=1), receive("ask")])
    flow.start()
    for key in "first failure", "second failure":
        uid = flow.record()["uid"]
        flow.stop()
        flow.push(signal_message("noise"), {"type": "retry", "uid": uid})
        with pytest.raises(SdkError, match="ended without a reply"):
            flow.call("request", "r", "ask", None, key=key, timeout="100s")
        provider.is_down = key == "first failure"
        flow.call("retry", "r")
        if sender == "http":
            broker.advance(1)
            flow.push({**signal_message("ask", f"after the {key}"), "replyTo": f"after the {key}"})
        else:
            with pytest.raises(SdkError, match="has not replied"):
                flow.call("request", "r", "ask", f"after the {key}", timeout="1ms")
        flow.work()
    assert flow.result() == received("ask", "after the second failure")


@pytest.mark.parametrize("repair", ["retry", "start again"])
def test_a_replayed_request_applies_only_if_it_was_sent_after_the_last_end(deploy, repair):
    provider = Provider()
    program = ["last", receive("go"), run("sync", provider, attempts=1)]
    flow = deploy([*program, receive("go")], signals=["go"])
    flow.start()
    flow.push({**signal_message("ask", "ended"), "replyTo": "k"}, signal_message("go", {}))
    assert flow.state() == FAILED
    provider.is_down = False
    if repair == "retry":
        flow.call("retry", "r")
    else:
        flow.call("start", "r", None, again=True)
        flow.signal("go", {})
    with pytest.raises(SdkError, match="has not replied"):
        deploy(program, work=None).call("request", "r", "ask", "new", timeout="1ms")
    assert len(flow.dead_letters()) == 2
    flow.stop()
    flow = deploy([*program, receive("go"), receive("ask")])
    flow.call("resume", "r")
    flow.signal("go")
    assert flow.result() == received("ask", "new")
    assert flow.broker.value(f"{flow.queue}.replies", "1/r/k") == {"ended": True}


@pytest.mark.parametrize("is_dead_letter", [True, False])
def test_a_run_that_waits_to_start_again_refuses_an_earlier_request(deploy, broker, is_dead_letter):
    request = {**signal_message("ask", "ended"), "replyTo": "k"}
    flow = deploy(receive("go"), signals=["go"])
    flow.start()
    flow.push(*[request] * is_dead_letter, signal_message("go", {}))
    flow.result()
    flow.stop()
    flow = deploy(receive("ask"), work=None)
    if not is_dead_letter:
        flow.push(request)
    flow.call("start", "r", None, again=True, at=int(broker.now_ms()) + 60_000)
    flow.work().settle()
    flow.call("resume", "r")
    flow.signal("ask", "new")
    flow.advance(60_000)
    assert flow.result() == received("ask", "new")
    assert broker.value(f"{flow.queue}.replies", "1/r/k") == {"ended": True}


@pytest.mark.parametrize("key", ["1~k", "without a key"])
@pytest.mark.parametrize("start", ["timed", "dead letter"])
def test_a_run_that_waits_to_start_again_keeps_an_older_clients_request(deploy, broker, start, key):
    flow = deploy(receive("ask"))
    flow.start()
    flow.signal("ask", "first")
    flow.result()
    flow.stop()
    flow.call("start", "r", None, again=True, at=int(broker.now_ms()) + 60_000)
    if start == "dead letter":
        [message] = broker.api(f"pop/queue/{flow.queue}", consumerGroup="workflow")["messages"]
        names = "transactionId", "partitionId", "leaseId", "consumerGroup"
        broker.api("ack", {**{name: message[name] for name in names}, "status": "dlq"})
    broker.advance(1)
    flow.push({**signal_message("ask", "second"), "replyTo": key})
    assert len(flow.work().dead_letters()) == (start == "dead letter")
    flow.call("resume", "r")
    flow.advance(60_000)
    assert flow.result() == received("ask", "second")


@pytest.mark.parametrize("failed_under", ["0.10", "current"])
def test_a_request_gets_run_ended_only_once_no_older_worker_can_retry(deploy, broker, failed_under):
    flow = deploy(seq(run("sync", Provider(), attempts=1), receive("ask")))
    flow.start(data=[0.1, 2**60])
    record = flow.record()
    flow.stop()
    assert record["format"] == 2
    if failed_under == "0.10":
        del record["heldRequests"], record["nextRetry"]
        broker.put(flow.queue, "r", record)
    else:
        record |= {"format": 3, "minFormat": 3}
    with pytest.raises(SdkError, match="run:sync#1" if failed_under == "0.10" else "ended without"):
        flow.call("request", "r", "ask", None, timeout="100s")
    assert broker.value(flow.queue, "r") == record
    if failed_under == "current":
        flow.work().advance(8 * DAY_MS)
        assert flow.record() is None


@pytest.mark.parametrize("call", ["request", "retry", "start"])
def test_a_client_that_rewrites_a_record_keeps_the_text_of_its_journal(deploy, broker, call):
    flow = deploy(run("sync", Provider(), attempts=1))
    if call == "start":
        flow.signal("early", "amounts")
    else:
        flow.start(data="amounts")
    body = json.dumps({"value": flow.record(), "forever": True})
    flow.stop()
    amounts, path = '{"20":10.50,"3":[1.0,0.12345678901234567891,"7"]}', f"kv/{flow.queue}/r"
    http, headers = broker.connection.http, broker.connection.headers
    http.request("PUT", f"/api/v1/{path}", body.replace('"amounts"', amounts), headers)
    version = json.load(http.getresponse())["version"]
    if call == "request":
        with pytest.raises(SdkError, match="ended without"):
            flow.call("request", "r", "ask", None, timeout="100s")
    else:
        flow.call(call, "r", *[None] * (call == "start"))
    assert broker.api(path)["version"] > version
    broker.connection.send(path)
    assert amounts in http.getresponse().read().decode()


@pytest.mark.parametrize("place", ["backlog", "before the start"])
def test_a_waiting_request_applies_once_although_its_key_is_repeated(deploy, place):
    paid = []
    serve = ["answer", "ask", run("pay", paid.append)]
    flow = deploy(seq(receive("go"), serve, serve))
    if place == "backlog":
        flow.start()
        flow.signal("noise", "x" * 140_000)
    flow.push(*[{**signal_message("ask"), "replyTo": "k"}] * 2)
    flow.start()
    flow.signal("go")
    assert (flow.state(), len(paid)) == (("running", None), 1)
    assert not any("?" in key for key in flow.keys(".values"))


@pytest.mark.parametrize("is_announced", [True, False], ids=["current", "failed under 0.10"])
def test_a_retry_completes_a_received_request_only_if_its_caller_knew(deploy, broker, is_announced):
    provider = Provider()
    flow = deploy(["answer", "ask", run("pay", provider, attempts=1)])
    flow.start()
    with pytest.raises(SdkError, match="failed: run:pay#1"):
        flow.call("request", "r", "ask", None, key="k", timeout="100s")
    if not is_announced:
        record = flow.record()
        del record["heldRequests"], record["nextRetry"]
        broker.put(flow.queue, "r", record)
    provider.is_down = False
    flow.call("retry", "r")
    if is_announced:
        assert flow.call("request", "r", "ask", None, key="k", timeout="100s") == "paid"
    else:
        assert "RunEnded" in flow.record()["noRetry"] and len(provider.keys) == 1


@pytest.mark.parametrize("moment", ["failed", "working", "answered"])
def test_a_held_request_applies_once_although_its_key_is_repeated_a_day_later(deploy, moment):
    def ask(timeout="100s"):
        return flow.call("request", "r", "ask", None, key="k", timeout=timeout)

    provider = Provider()
    serve = ["answer", "ask", ["last", run("pay", provider, attempts=1), receive("go")]]
    flow = deploy(seq(serve, serve))
    flow.start()
    with pytest.raises(SdkError, match="failed: run:pay#1"):
        ask()
    flow.advance(DAY_MS)
    for _ in range(2 if moment == "failed" else 0):
        with pytest.raises(SdkError, match="failed: run:pay#1"):
            ask()
        flow.settle()
    provider.is_down = False
    flow.call("retry", "r")
    if moment == "working":
        with pytest.raises(SdkError, match="has not replied"):
            ask("1ms")
    flow.signal("go")
    flow.settle()
    assert ask() == received("go")
    assert (flow.state(), len(provider.keys)) == (("running", None), 2)


def test_a_key_that_gets_run_ended_after_a_late_retry_does_not_apply(deploy):
    provider = Provider()
    flow = deploy(seq(receive("go"), run("sync", provider, attempts=1), receive("ask")))
    flow.start()
    with pytest.raises(SdkError, match="has not replied"):
        flow.call("request", "r", "ask", None, key="k", timeout="1ms")
    flow.signal("go")
    flow.advance(DAY_MS)
    provider.is_down = False
    flow.call("retry", "r")
    flow.settle()
    with pytest.raises(SdkError, match="ended without a reply"):
        flow.call("request", "r", "ask", None, key="k", timeout="100s")
    assert flow.state() == ("running", None)


def test_the_purge_of_a_failure_spares_the_result_of_its_retry(deploy, broker):
    provider, large = Provider(), "x" * 40_000
    flow = deploy(["last", run("pay", provider, attempts=1), ["input"]])
    flow.start(data=large)
    flow.advance(6 * DAY_MS)
    flow.stop()
    provider.is_down = False
    (purge,) = broker.api(f"timers/{flow.queue}")["rows"]
    flow.call("retry", "r")
    # A worker of 0.10.0 would obey the purge, so the client cancels it.
    assert broker.api(f"timers/{flow.queue}")["rows"] == []
    broker.advance(2 * DAY_MS)
    # A client of 0.10.0 does not.
    uid = purge["timerKey"].removesuffix(":purge")
    flow.push({"type": "purge", "uid": uid, "pages": 0, "values": uid})
    flow.work(functions=0).settle()
    assert flow.result() == large
    flow.advance(8 * DAY_MS)
    assert flow.keys(".values") == []


def test_a_seek_applies_skipped_signals_and_repeats_none(deploy, broker):
    flow = deploy(seq(*[receive("s")] * 4))
    seek = f"consumer-groups/workflow/queues/{flow.queue}/seek"
    flow.push({"type": "start"}, signal_message("s", 1))
    flow.settle()
    flow.stop()
    flow.signal("s", "skipped")
    broker.api(seek, {"toEnd": True})
    flow.work().signal("s", 2)
    flow.settle()
    broker.api(seek, {"timestamp": "2020-01-01T00:00:00Z"})
    flow.signal("s", 3)
    assert [each["value"] for each in flow.result()] == [1, 2, "skipped", 3]


@pytest.mark.parametrize("call", ["retryAll", "resumeAll"])
def test_an_empty_filter_selects_no_run(deploy, call):
    with pytest.raises(SdkError, match="not empty"):
        deploy(run("f"), work=None).call(call, error="")


def test_a_seek_does_not_repeat_a_run_that_has_expired(deploy, broker):
    calls = []
    flow = deploy(run("f", calls.append), retention="1m")
    flow.execute()
    flow.advance(61_000)
    broker.api(
        f"consumer-groups/workflow/queues/{flow.queue}/seek", {"timestamp": "2020-01-01T00:00:00Z"}
    )
    assert (flow.record(), len(calls)) == (None, 1)


def test_a_seek_does_not_repeat_a_scheduled_run_that_has_expired(deploy, broker):
    calls = []
    flow = deploy(run("f", calls.append), retention="1m")
    flow.call("schedule", "daily", None, every="1d")
    flow.advance(DAY_MS + 10)
    flow.advance(61_000)
    broker.api(
        f"consumer-groups/workflow/queues/{flow.queue}/seek", {"timestamp": "2020-01-01T00:00:00Z"}
    )
    flow.settle()
    flow.call("unschedule", "daily")
    assert len(calls) == 1


@pytest.mark.parametrize("cause", ["failure", "cancellation", "code"])
def test_the_retry_of_a_compensation_repeats_none_of_the_work_before_it(deploy, cause):
    reserve, refund = Provider(), Provider()
    trigger = {
        "failure": run("charge", Provider(), attempts=1),
        "cancellation": receive("never"),
        "code": seq(run("check"), ["throw", "non_retryable"]),
    }[cause]
    work = run("reserve", reserve, attempts=2, cancellable=cause != "cancellation")
    undo = run("refund", refund, attempts=3, cancellable=cause != "code")
    flow = deploy(["compensate", ["all", work, trigger], undo])
    flow.start()
    flow.settle()
    if cause == "cancellation":
        flow.call("cancel", "r")
    for calls in 3, 6:
        flow.advance(4000)
        record = flow.record()
        assert (record["error"]["op"], record["format"]) == ("run:refund#1", 3)
        assert (len(reserve.keys), len(refund.keys)) == (2, calls)
        reserve.is_down, refund.is_down = False, calls < 6
        flow.call("retry", "r")
    assert flow.journal()[-1]["value"] == "paid"
    assert len(reserve.keys) == 2
