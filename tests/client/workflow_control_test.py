"""The requests that `queenctl workflow` sends to start, stop and repair runs."""

import json

import pytest

QUEUED, COMMITTED = [{"status": "queued"}], {"success": True}
STEP_FAILED = {"code": "step_failed"}
UNKNOWN_QUEUE = 404, {"code": "not_found", "error": "no queue"}, {}


def stored(status, **fields):
    return {"value": {"format": 1, "uid": "u", "status": status, **fields}, "version": 7}


def conflict(status, **fields):
    return {"reason": "kv_precondition", **stored(status, **fields)}


def index(status, *runs, **error):
    return {"rows": [{"key": f"{status}/{run}", "value": {"error": error}} for run in runs]}


def test_names_of_the_maximum_length_are_accepted(scripted):
    name, run, signal = "0_-z" * 12, "r" * 200, "s" * 100
    result = scripted(f"workflow signal {name} {run} {signal}", stored("running"), QUEUED)
    item = {"queue": f"wf.{name}", "partition": run, "transactionId": None}
    assert result.bodies[1]["items"] == [item | {"payload": {"type": "signal", "name": signal}}]
    assert "has not started" not in result.stderr
    result = scripted("workflow signal w r s -o json", stored("unstarted"), QUEUED)
    assert json.loads(result.stdout) == {"workflow": "w", "id": "r", "result": "signal sent"}
    assert "has not started" in result.stderr


def test_invalid_arguments_send_no_request(scripted):
    for arguments, message in {
        f"show {'w' * 49} r": "invalid workflow name",
        "show _w r": "invalid workflow name",
        "show -- -w r": "invalid workflow name",
        "show w.x r": "invalid workflow name",
        f"show w {'r' * 201}": "1 to 200 bytes",
        "show w .": "cannot be",
        f"signal w r {'s' * 101}": "signal name",
        "signal w r ''": "signal name",
        "signal w r s --key=": "--key must not be empty",
        "start w r --data 1 --file -": "not both",
        "start w r --timeout 1s": "requires --wait",
        "resume w r --all": "either a run id or --all",
        "resume w r --error x": "--error requires --all",
        "resume w r --limit 1": "--limit requires --all",
        "accept-keys w r --all": "either a run id or --all",
    }.items():
        assert message in scripted(f"workflow {arguments}", code=1).stderr


def test_an_early_signal_creates_a_deleted_queue_again(scripted):
    result = scripted("workflow signal w r s", {}, UNKNOWN_QUEUE, {"rows": [{}]}, {}, QUEUED)
    retention = {"retentionEnabled": True, "completedRetentionSeconds": 3600}
    options = {"retryLimit": 3, "deliveryLimit": 5, "idlePartitionSeconds": 3600, **retention}
    assert result.bodies[3] == {"queue": "wf.w", "options": options}
    assert "created again" in result.stderr and "has not started" in result.stderr
    denied = 403, {"code": "forbidden", "error": "forbidden"}, {}
    assert "unknown workflow" in scripted("workflow runs w", UNKNOWN_QUEUE, denied, code=1).stderr
    scripted("workflow runs w", denied, code=3)


@pytest.mark.parametrize("size, record_format", [(32 << 10, 1), ((32 << 10) + 1, 2), (2 << 20, 2)])
def test_an_input_above_32_kib_needs_format_2(scripted, size, record_format):
    value = json.dumps("x" * (size - 2))
    result = scripted("workflow start w r --file -", {}, COMMITTED, stdin=value)
    assert result.bodies[1]["kv"][0]["value"]["format"] == record_format


@pytest.mark.parametrize("hint", ["cancel", "terminate"])
def test_again_counts_generations_and_clears_the_requests_of_the_former_run(scripted, hint):
    ended = conflict("cancelled", generation=4, hasChildren=True)
    responses = {}, conflict("unstarted"), ended, {"value": hint}, COMMITTED
    put, *others = scripted("workflow start w r --again", *responses).bodies[4]["kv"]
    assert (put["expect"], put["value"]["generation"], put["value"]["uid"]) == (7, 5, None)
    assert [(each["op"], each["ns"], each["key"]) for each in others] == [
        ("delete", "wf.w.index", "failed/r"),
        ("delete", "wf.w.cancel", "r"),
        *[("put", "wf.w.seen", "terminated/u")] * (hint == "terminate"),
    ]


def test_without_again_a_run_that_has_ended_is_kept(scripted):
    scripted("workflow start w r", {}, conflict("completed"), code=4)
    start = "workflow start w r --wait"
    result = scripted(start, {}, conflict("cancelled"), stored("cancelled"), code=2)
    assert "already exists" in result.stderr and '"r" cancelled' in result.stderr
    assert scripted(start, {}, COMMITTED, stored("completed")).stdout == "null\n"
    assert "has no run" in scripted(start, {}, COMMITTED, {}, code=1).stderr


def test_only_terminate_reaches_the_children_of_a_run_that_has_ended(scripted):
    parent = stored("completed", hasChildren=True)
    result = scripted("workflow terminate w r --yes", parent, COMMITTED, stored("completed"))
    assert result.bodies[1]["operations"][0]["payload"] == {"type": "terminate"}
    scripted("workflow cancel w r", parent, code=4)
    scripted("workflow terminate w r --yes", stored("completed"), code=4)
    unstarted, handled = stored("unstarted"), {"messages": [{"status": "completed"}]}
    scripted("workflow cancel w r", unstarted, handled, {"messages": []}, unstarted, code=1)
    scripted("workflow cancel w r", unstarted, handled, {"messages": [{}]}, COMMITTED)
    scripted("workflow cancel w r", {}, {"messages": []}, stored("running"), COMMITTED)


def test_a_retry_passes_only_a_cancellation_that_the_run_has_handled(scripted):
    failed = stored("failed", error=STEP_FAILED, cancelled=True)
    scripted("workflow retry w r", failed, failed, {"value": "cancel"}, COMMITTED)
    for responses, reason in [
        ([failed, {"value": "terminate"}], "terminate it is pending"),
        ([{}], "does not exist"),
        ([stored("failed", format=4)], "newer queenctl"),
    ]:
        assert reason in scripted("workflow retry w r", failed, *responses, code=4).stderr


def test_resume_reports_unknown_signals_and_remaining_dead_letters(scripted):
    reasons = "declined", 'unknown signal "a"', 'unknown signal "b"'
    letters = {"messages": [{"errorMessage": reason} for reason in reasons]}
    result = scripted("workflow resume w r", {}, {}, letters, {"moved": 2, "remaining": 1})
    assert result.bodies[3] == {"queue": "wf.w", "partition": "r", "consumerGroup": "workflow"}
    assert result.queries[2] == result.bodies[3]
    assert [reason in result.stderr for reason in reasons] == [False, True, True]
    assert "replayed 2 dead letters" in result.stderr and "letters remain" in result.stderr
    result = scripted("workflow resume w r", stored("blocked"), {}, {}, {"moved": 0}, QUEUED)
    assert "remain" not in result.stderr


def test_resume_all_takes_blocked_and_stalled_runs_once(scripted):
    running = stored("running")
    responses = [{}, index("blocked", "a", message="a timeout")]
    responses.append({"messages": [{"partition": run} for run in "abc"]})
    for reason in "second timeout", "declined", "c timeout":
        responses += [running, {"messages": [{"errorMessage": reason}, {"errorMessage": "older"}]}]
    responses += [{}, {}, {}, running, QUEUED, {}, stored("completed")]
    result = scripted("workflow resume w --all --error timeout --limit 2 --yes", *responses)
    assert json.loads(result.stdout) == [
        {"id": run, "result": "resume requested", "error": f"{run} timeout"} for run in "ac"
    ]
    assert result.calls[-5::3] == ["POST dlq/replay"] * 2 and "more runs" not in result.stderr


def test_retry_all_reports_a_run_that_changed_after_its_selection(scripted):
    failed = stored("failed", error=STEP_FAILED)
    selection = {}, index("failed", "a", "b"), failed, failed
    assert "retries 2 runs of w" in scripted("workflow retry w --all", *selection, code=1).stderr
    repairs = {}, stored("queued"), failed, {}, COMMITTED
    rows = json.loads(scripted("workflow retry w --all --yes", *selection, *repairs).stdout)
    assert [row["result"] for row in rows] == ["skipped: it is queued", "retry requested"]


def test_accept_keys_counts_the_runs_of_each_workflow(scripted):
    queues = {"queues": [{"name": name} for name in ("wf.a", "my.wf.x", "wf.a.x", "wf.b")]}
    waiting = index("blocked", "r", "s", code="ambiguous_key")
    result = scripted(
        "workflow accept-keys --all --yes", queues, {}, waiting, QUEUED, QUEUED, {}, {}
    )
    rows = [{"workflow": "a", "continued": 2}, {"workflow": "b", "continued": 0}]
    assert json.loads(result.stdout) == rows
    scripted("workflow accept-keys --all", {}, code=4)
    scripted("workflow accept-keys w r", stored("failed", error=STEP_FAILED), QUEUED)
    scripted("workflow accept-keys w r", stored("completed"), code=4)
    for command in "accept-keys", "dismiss":
        assert "has no run" in scripted(f"workflow {command} w r", {}, code=1).stderr
