"""Where `queenctl tail` starts, and what it leaves behind."""

import json

import pytest

GROUP = "consumer-groups/queenctl-tail"
TEMPORARY = "tail q --cg queenctl-tail --auto-ack --limit 1"
POPPED = {"messages": [{"data": 1}]}
LEFTOVER = {"q": {"partitions": [{}]}}
TIME = "2020-01-01T00:00:00.000000Z"


@pytest.mark.parametrize(
    "flags, seek",
    [
        ("", {"timestamp": "1970-01-01T00:00:00.000000Z"}),
        ("--follow", {"toEnd": True}),
        ("--from now", {"toEnd": True}),
        (f"--from {TIME}", {"timestamp": TIME}),
    ],
)
def test_a_leftover_temporary_group_is_reset_and_then_deleted(scripted, flags, seek):
    result = scripted(f"{TEMPORARY} {flags}", LEFTOVER, {}, POPPED, {})
    assert result.calls[1::2] == [f"POST {GROUP}/queues/q/seek", f"DELETE {GROUP}/queues/q"]
    assert (result.bodies[1], result.stderr) == (seek, "")


def test_a_temporary_group_that_cannot_be_deleted_is_reported(scripted):
    result = scripted(f"{TEMPORARY} --from beginning", {"q": {}}, POPPED, (403, {}, {}))
    assert "failed to delete consumer group" in result.stderr
    assert result.queries[1]["subscriptionMode"] == "all"
    assert "subscriptionFrom" not in result.queries[1]


def test_records_of_all_pages_are_merged_by_time(scripted):
    pages = [{"partitions": [{"partition": name, "id": name * 2}]} for name in "ab"]
    pages[0]["nextAfter"] = "a"
    fields = {"transactionId": "t", "producerSub": "s", "headers": {"a": "b"}, "traceId": "r"}
    entries = [
        {"queue": "q", "partition": name, "highWatermark": 9}
        | {"records": [fields | {"offset": 5, "ts": time, "payload": name}]}
        for name, time in ("a2", "b1")
    ]
    offsets = {"entries": [{"offset": 4}, {"offset": 5}]}
    result = scripted(f"tail q --from {TIME} --limit 1", *pages, offsets, {"entries": entries})
    assert result.queries[1]["after"] == "a"
    assert [entry["timestamp"] for entry in result.bodies[2]["entries"]] == [TIME] * 2
    assert [entry["offset"] for entry in result.bodies[3]["entries"]] == [4, 5]
    expected = {"queue": "q", "partition": "b", "partitionId": "bb", "createdAt": "1"}
    assert json.loads(result.stdout) == fields | expected | {"retryCount": 0, "data": "b"}


@pytest.mark.parametrize("entries, error", [([], "wrong number"), ([{}], "missing highWatermark")])
def test_an_invalid_fetch_response_is_an_error(scripted, entries, error):
    partitions = {"partitions": [{"partition": "p"}]}
    assert error in scripted("tail q", partitions, {"entries": entries}, code=2).stderr
