"""After any time without workers, a message applies once or becomes a dead letter."""

import pytest
from harness.waiting import eventually
from harness.workflows import DAY_MS, HOUR_MS, receive, received, run, seq, signal_message

BEYOND_MARKS_MS = 15 * DAY_MS
# With the default retention, the key `ended/<id>` outlasts that time.
RETENTIONS = pytest.mark.parametrize(
    "options, is_end_known", [({"retention": "1h"}, False), ({}, True)]
)


def seek(flow, group="workflow"):
    path = f"consumer-groups/{group}/queues/{flow.queue}/seek"
    flow.broker.api(path, {"timestamp": "2020-01-01T00:00:00Z"})
    flow.broker.advance(1)  # Later messages get a later time.


def stop_and_seek(flow):
    flow.settle()
    flow.stop()
    seek(flow)


def alerts_of(flow):
    return [each for each in flow.broker.api("needs")["needs"] if flow.name in str(each)]


@RETENTIONS
def test_an_old_start_without_a_record_waits_for_the_operator_after_a_seek(
    deploy, broker, options, is_end_known
):
    calls = []
    flow = deploy(run("f", lambda step: calls.append(step.run_id)), work=None, **options)
    flow.start("done")
    broker.advance(1)
    flow.work().settle()
    flow.stop()
    flow.start("queued")
    flow.push({"type": "start"}, run_id="pushed")
    seek(flow)
    flow.push({"type": "start"}, run_id="later")
    broker.advance(BEYOND_MARKS_MS)
    letters = flow.work().dead_letters()
    assert sorted(each["partition"] for each in letters) == (
        ["pushed"] if is_end_known else ["done", "pushed"]
    )
    assert "unknown outcome" in letters[0]["errorMessage"]
    eventually(lambda: "workflow-stalled" in str(alerts_of(flow)))
    flow.call("resume", "pushed")
    flow.settle()
    assert sorted(calls) == ["done", "later", "pushed", "queued"]


def test_old_messages_apply_if_only_another_group_was_moved(deploy, broker):
    flow = deploy(receive("s"), work=None)
    flow.push(signal_message("s", 1), {"type": "start"})
    seek(flow, "audit")
    broker.advance(BEYOND_MARKS_MS)
    assert (flow.work().dead_letters(), flow.result()) == ([], received("s", 1))


def test_the_broker_records_a_rewind_until_the_queue_is_deleted(deploy, broker):
    def rewound_at():
        return broker.value(f"{flow.queue}.probe", "rewinds")["rewoundAt"]

    flow = deploy(run("f"), work=None)
    flow.start()
    path = f"consumer-groups/workflow/queues/{flow.queue}"
    broker.api(f"{path}/seek", {"toEnd": True})
    broker.api(f"{path}/seek", {"timestamp": "2020-01-01T00:00:00Z", "dryRun": True})
    assert rewound_at() is None
    broker.api(f"{path}/partitions/r/seek", {"offset": 0})
    assert rewound_at()
    broker.api(f"resources/queues/{flow.queue}", method="DELETE")
    assert rewound_at() is None


@pytest.mark.parametrize("deletes_metadata", ["true", "false"])
@RETENTIONS
def test_an_old_start_does_not_repeat_after_its_cursor_is_deleted(
    deploy, broker, deletes_metadata, options, is_end_known
):
    """Unlike after a seek, the broker delivers the start as a first attempt."""
    calls = []
    flow = deploy(run("f", lambda step: calls.append(step.run_id)), work=None, **options)
    flow.push({"type": "start"})
    broker.advance(1)
    flow.work().settle()
    flow.stop()
    path = f"consumer-groups/workflow/queues/{flow.queue}"
    broker.api(path, method="DELETE", deleteMetadata=deletes_metadata)
    broker.advance(BEYOND_MARKS_MS)
    flow.work()
    if is_end_known:
        eventually(lambda: len(flow.keys(".seen")) == 2)  # The end, and the ignored start.
        assert flow.dead_letters() == []
    else:
        [letter] = eventually(flow.dead_letters)
        assert "unknown outcome" in letter["errorMessage"]
    assert calls == ["r"]


@pytest.mark.parametrize("is_rewound", [False, True])
def test_a_child_with_an_old_start_needs_a_resume_only_after_a_seek(deploy, broker, is_rewound):
    child = deploy(run("f"), child=True, work=None)
    flow = deploy(["call", "c", child.name])
    flow.start()
    child_id = flow.child_id("c")
    if is_rewound:
        seek(child)
    broker.advance(BEYOND_MARKS_MS)
    child.work()
    if is_rewound:
        eventually(child.dead_letters)
        child.call("resume", child_id)
    assert flow.result() == "f"


def test_old_signals_of_an_open_run_apply_once(deploy, broker):
    flow = deploy(seq(*[receive("s")] * 4))
    flow.signal("s", 1)
    flow.start()
    flow.signal("s", 2)
    stop_and_seek(flow)
    flow.signal("s", 3)
    flow.signal("s", 4)
    broker.advance(BEYOND_MARKS_MS)
    assert [each["value"] for each in flow.work().result()] == [1, 2, 3, 4]


@pytest.mark.parametrize("outage_ms", [HOUR_MS, BEYOND_MARKS_MS])
def test_the_messages_of_an_expired_run_do_not_reach_its_successor(deploy, broker, outage_ms):
    flow = deploy(seq(receive("s"), receive("s")), retention="1m")
    flow.start(data="old")
    flow.signal("s")
    flow.call("cancel", "r")
    stop_and_seek(flow)
    broker.advance(outage_ms)
    assert flow.start(data="new")
    assert [entry.get("value") for entry in flow.work().journal()] == ["new"]
    stop_and_seek(flow)
    broker.advance(outage_ms)
    assert [entry.get("value") for entry in flow.work().journal()] == ["new"]


@pytest.mark.parametrize("is_recreated", [False, True])
def test_an_old_scheduled_run_does_not_start_again(deploy, broker, is_recreated):
    calls = []
    flow = deploy(run("f", calls.append))
    flow.call("schedule", "monthly", None, every="30d")
    flow.advance(30 * DAY_MS + 10)
    stop_and_seek(flow)
    if is_recreated:
        flow.call("unschedule", "monthly")
        flow.call("schedule", "monthly", None, every="30d")
    broker.advance(30 * DAY_MS + BEYOND_MARKS_MS)
    flow.work().settle()
    flow.call("unschedule", "monthly")
    assert len({step.run_id for step in calls}) == len(calls) == 2
