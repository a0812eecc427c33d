"""The error of `Promise.any` or a `TaskGroup` does not pass a compensation for its members."""

import pytest
from harness.driver import Throw
from harness.workflows import raising, receive, run

FAILING = run("pay", raising(Throw("down")), attempts=1)
CAUSES = {
    "cancelled": receive("never"),
    "step_failed": FAILING,
    "non_retryable": ["throw", "non_retryable"],
    "error": ["throw", "error"],
}


@pytest.mark.parametrize("code", CAUSES)
def test_a_group_is_compensated_unless_it_has_a_bug(deploy, code):
    refunds = []
    group = ["group", ["group", CAUSES[code]], CAUSES[code]]
    flow = deploy(["guard", group, run("refund", refunds.append, cancellable=False)])
    flow.start()
    flow.settle()
    if code == "cancelled":
        flow.call("cancel", "r")
    assert (flow.state()[1], len(refunds)) == (code, 0 if code == "error" else 1)
    if code == "step_failed":
        assert flow.record()["progress"] == flow.record()["error"]["op"]


def test_a_group_that_passed_the_compensation_under_an_older_sdk_can_be_retried(deploy, broker):
    flow = deploy(["group", FAILING])
    flow.start()
    record = flow.record()
    assert (record["format"], record["patches"]) == (3, [["queen:error-group", 1]])
    for field in "patches", "minFormat", "nextRetry":
        del record[field]
    broker.put(flow.queue, "r", {**record, "format": 2})
    flow.stop()
    flow = deploy(["guard", ["group", run("pay")], run("refund")])
    assert flow.call("check")["incompatible"] == []
    flow.call("retry", "r")
    assert flow.state() == ("completed", None)


@pytest.mark.parametrize("kind", ["non_retryable", "subclass"])
def test_a_group_that_hides_an_applications_class_fails_the_run_with_a_warning(
    deploy, broker, connect, capfd, kind
):
    flow = deploy(["group", ["group", ["throw", kind]]], client=connect(broker, own_process=True))
    flow.start()
    assert flow.state() == ("failed", "non_retryable")
    assert ("instance of Declined" in capfd.readouterr().err) == (kind == "subclass")
