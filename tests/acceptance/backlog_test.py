"""Depths, lags, the reasons for an empty pop, and reads that take several slices."""

import json
import time
from contextlib import closing

import pytest
from queen_testing import eventually
from rows import ack, column, millis_between, response_headers, values


def pop(node, queue, partition, group, batch=1, **query):
    path = f"pop/queue/{queue}/partition/{partition}"
    query |= {"consumerGroup": group, "subscriptionMode": "all", "batch": batch}
    return node.api(path, **query).get("messages", [])


@pytest.mark.parametrize("groups", ["gh", "ghi"])  # More than two groups are read from the tally.
def test_the_depth_is_that_of_the_slowest_group_in_each_partition(manual, queue, groups):
    manual.configure(queue, leaseTime=10)
    for partition, count in ("a", 5), ("b", 3), ("c", 1):
        manual.push(queue, range(count), partition)
    for group in groups[1:]:
        pop(manual, queue, "a", group, 1, autoAck="true")
        pop(manual, queue, "b", group, 2, autoAck="true")
    pop(manual, queue, "a", "g", 2, autoAck="true")
    pop(manual, queue, "a", "g", 2)
    pop(manual, queue, "b", "g", 3)
    path = f"resources/queues/{queue}/depth"
    fields = "pending processing ready partitionsPending partitionsReady unread"
    for query, totals, partitions in [
        ({}, [8, 5, 3, 3, 2, 2], [[4, 2], [3, 3], [1, 0]]),
        ({"group": "g"}, [7, 5, 2, 3, 2, 2], [[3, 2], [3, 3], [1, 0]]),
        ({"group": "h"}, [6, 0, 6, 3, 3, 2], [[4, 0], [1, 0], [1, 0]]),
    ]:
        depth = manual.api(path, **query)
        assert values(depth, fields) == totals, query
        assert [values(row, "pending processing") for row in depth["partitions"]] == partitions
    manual.advance(9999)
    assert manual.api(path)["processing"] == 5
    manual.advance(1)
    assert manual.api(path)["processing"] == 0


def test_the_lag_counts_only_what_the_filter_accepts(manual, queue):
    for number in 0, 1, 0, 1, 1, 0:
        manual.push(queue, [{"n": number}], "a")
        manual.advance(10_000)
    manual.push(queue, [{"n": 0}], "b")
    assert len(pop(manual, queue, "a", queue, 2, where="data.n = 1")) == 2
    depth = manual.api(f"resources/queues/{queue}/depth", group=queue)
    assert values(depth, "pending processing partitionsPending") == [3, 2, 1]
    [group] = manual.api("consumer-groups", q=queue)
    assert values(group, "totalLag maxTimeLag partitionsWithLag") == [3, 50, 1]
    for seconds, expected in (49, [["a", 3, 50]]), (51, []):
        rows = manual.api("consumer-groups/lagging", minLagSeconds=seconds)
        fields = "partition_name offset_lag time_lag_seconds"
        assert [values(row, fields) for row in rows if row["queue_name"] == queue] == expected
    rows = [values(row, "partition pending state") for row in manual.waiting(queue, queue)]
    assert rows == [["a", 3, "leased"], ["b", 1, "filtered"]]


@pytest.mark.parametrize("delay, window, state", [(3, 2, "delayed"), (2, 3, "window")])
def test_the_hold_that_ends_last_explains_an_empty_pop(manual, queue, delay, window, state):
    manual.configure(queue, delayedProcessing=delay, windowBuffer=window, retryDelay=5000)
    manual.pop(queue, consumerGroup="g")
    manual.push(queue, [1], "a")
    manual.push(queue + "x", [1], "a")
    now = manual.advance(2999)["now"]
    [held] = manual.waiting(queue, "g")
    assert (held["state"], millis_between(now, held["until"])) == (state, 1)
    now = manual.advance(1)["now"]
    assert column(manual.waiting(queue, "g"), "state") == ["ready"]
    [message] = pop(manual, queue, "a", "g")
    assert column(manual.waiting(queue, "g"), "leaseId") == [message["leaseId"]]
    ack(manual, message, "failed")
    assert millis_between(now, manual.waiting(queue, "g")[0]["until"]) == 5000
    assert column(manual.waiting(queue, "new"), "pending") == [1]


def test_a_fetch_stops_at_its_exact_size_and_names_bad_positions(manual, queue):
    for name in "abc":
        manual.push(queue, [1234], "p", transactionId=name)
    for fields, count, error in [
        ({"maxBytes": 9}, 1, None),
        ({"maxBytes": 10}, 2, None),
        ({"offset": 3}, 0, None),
        ({"offset": 4}, 0, "OFFSET_OUT_OF_RANGE"),
        ({"partition": "q"}, 0, "UNKNOWN_TOPIC_OR_PARTITION"),
    ]:
        entry = {"queue": queue, "partition": "p", "offset": 0} | fields
        [page] = manual.api("fetch", {"entries": [entry]})["entries"]
        assert (len(page["records"]), page.get("error")) == (count, error), fields


@pytest.mark.parametrize(
    "before, bounds, entry, awaited, expected",
    [
        ("", {}, {}, "a", "a"),  # The queue does not exist yet.
        ("x", {}, {}, "a", "a"),  # The partition does not exist yet.
        ("a", {}, {"offset": 1}, "b", "b"),
        ("a", {"minBytes": 15}, {}, "bc", "abc"),
        ("a", {"minBytes": 99}, {"maxBytes": 10}, "bc", "ab"),  # The third record exceeds maxBytes.
    ],
)
def test_a_fetch_waits_until_it_has_min_bytes(
    manual, queue, before, bounds, entry, awaited, expected
):
    def push(name):
        """Each record has 5 bytes."""
        manual.push(queue, [1234], "other" if name == "x" else "Default", transactionId=name)

    for name in before:
        push(name)
    body = {"entries": [{"queue": queue, "offset": 0} | entry]} | bounds
    with closing(manual.connect()) as waiting:
        sent_at = time.monotonic()
        waiting.send("fetch", body | {"maxWaitMs": 60_000})
        for name in awaited:
            started_at = time.monotonic()
            manual.api("fetch", body | {"maxWaitMs": 20})
            assert time.monotonic() - started_at >= 0.02 and not waiting.is_readable()
            push(name)
        [page] = json.load(waiting.http.getresponse())["entries"]
    assert column(page["records"], "transactionId") == list(expected)
    assert time.monotonic() - sent_at < 60, "the fetch ended only with its timeout"


def test_a_partition_reports_the_offsets_and_times_that_retention_leaves(manual, queue):
    trace_id, times = "01900000-0000-7000-8000-000000000001", []
    manual.configure(queue)
    for number in range(4):
        times.append(manual.advance(100_000)["now"])
        manual.push(queue, [number], "p", traceId=trace_id)
    pop(manual, queue, "p", "g", 2, autoAck="true")
    path, ages = f"resources/queues/{queue}", "createdAt oldestMessage newestMessage"
    for route in path, f"status/queues/{queue}":
        assert values(manual.api(route)["partitions"][0], ages) == [times[0], times[0], times[3]]

    manual.configure(queue, maxWaitTimeSeconds=290)
    manual.advance(60_000)
    eventually(lambda: manual.api(path)["messages"]["total"] == 3)
    pop(manual, queue, "p", "g")
    [described] = manual.api(path)["partitions"]
    [status] = manual.api(f"status/queues/{queue}")["partitions"]
    for row in described, status:
        assert values(row, ages) == [None, times[1], times[3]]
        assert values(row["stats"], "total pending processing completed") == [3, 1, 1, 1]
    assert described["offsets"] == {"start": 1, "next": 4}
    assert (status["cursor"]["totalConsumed"], status["lastActivity"]) == (2, times[3])

    entry = {"queue": queue, "partition": "p"}
    entries = [entry | {"offset": offset} for offset in (0, 1)]
    removed, kept = manual.api("fetch", {"entries": entries})["entries"]
    assert values(removed, "error logStartOffset records") == ["OFFSET_OUT_OF_RANGE", 1, []]
    assert values(kept["records"][0], "offset ts traceId") == [1, times[1], trace_id]
    entries = [entry | {"timestamp": at} for at in (0, times[2], "2200-01-01T00:00:00Z")]
    entries.append({"queue": queue, "timestamp": 0})
    *found, unknown = manual.api("fetch/offsets", {"entries": entries})["entries"]
    assert (column(found, "offset"), unknown["error"]) == ([1, 2, 4], "UNKNOWN_TOPIC_OR_PARTITION")


def test_the_counts_of_a_queue_leave_out_what_its_only_group_filters(manual, queue):
    manual.push(queue, [1, 1, 0, 1, 0], "a")
    pop(manual, queue, "a", queue, where="data = 1")
    described = manual.api(f"resources/queues/{queue}")
    [listed] = manual.api("resources/queues", namespace=queue)["queues"]
    [paged] = manual.api("resources/queues", namespace=queue, limit=1)["queues"]
    assert listed == paged and described["totals"] == listed["messages"]
    for row in described, described["partitions"][0], listed, listed["messages"]:
        assert values(row, "pending processing completed") == [2, 1, 2]
    for row in (
        manual.api(f"resources/queues/{queue}/depth", group=queue),
        manual.api(f"consumer-groups/{queue}")[queue],
        *manual.api("consumer-groups", q=queue),
    ):
        assert row["filtered"] and row["where"].replace(" ", "") == "data=1"


def test_a_conflating_group_owes_one_message_of_each_partition(manual, queue):
    for partition in "abc":
        manual.push(queue, range(3), partition)
    pop(manual, queue, "a", queue, conflation="true")
    depth = manual.api(f"resources/queues/{queue}/depth", group=queue)
    assert values(depth, "conflation ready effectivePending effectiveReady") == [True, 6, 3, 2]
    assert manual.api(f"consumer-groups/{queue}")[queue]["conflation"]
    assert column(manual.api("consumer-groups", q=queue), "conflation") == [True]


def test_a_group_is_listed_as_lagging_after_five_minutes_and_its_partitions_after_an_hour(
    manual, queue
):
    def lagging():
        return [row for row in manual.api("consumer-groups/lagging") if row["queue_name"] == queue]

    pushed_at = manual.advance(0)["now"]
    manual.push(queue, [1], "older")
    [message] = pop(manual, queue, "older", queue, leaseSeconds=86400)
    for millis, state in (300_000, "Dead"), (1000, "Lagging"):
        manual.advance(millis)
        assert column(manual.api("consumer-groups", q=queue), "state") == [state]
    manual.push(queue, [1], "newer")
    manual.advance(3_298_000)
    assert lagging() == []
    manual.advance(1_801_000)
    assert column(lagging(), "partition_name") == ["older", "newer"]
    fields = "lag_hours oldest_unconsumed_at worker_id partition_id"
    assert values(lagging()[0], fields) == [1.5, pushed_at, *values(message, "leaseId partitionId")]


def test_the_partitions_of_a_group_are_selected_by_name_and_limit(manual, queue):
    manual.push(queue, [1], "before")
    manual.pop(queue, consumerGroup=queue, subscriptionMode="new")
    for partition in "Ab", "abc", "x":
        manual.push(queue, [1], partition)
    ack(manual, pop(manual, queue, "x", queue)[0], "failed")
    manual.advance(7000)
    for query, expected, truncated in [
        ({"q": "aB"}, ["Ab", "abc"], None),
        ({"q": "aB", "limit": 2}, ["Ab", "abc"], None),
        ({"q": "aB", "limit": 1}, ["Ab"], True),
        ({"q": "aB", "limit": 1}, ["Ab"], True),
        ({"partition": "abc"}, ["abc"], None),
        ({"partition": "x"}, ["x"], None),
    ]:
        group = manual.api(f"consumer-groups/{queue}", **query)[queue]
        listed = column(group["partitions"], "partition")
        assert (listed, group.get("truncated")) == (expected, truncated), query
    assert values(group["partitions"][0], "retryCount attempts timeLagSeconds") == [1, 1, 7]
    assert manual.api(f"consumer-groups/{queue}", partition="ab") == {}


def test_groups_are_listed_with_their_start_and_paged_by_a_header(manual, queue):
    manual.push(queue, [1])
    now, start = manual.advance(1000)["now"], "2020-01-01T00:00:00.000000Z"
    manual.pop(queue, consumerGroup=f"{queue}-a", subscriptionFrom="now")
    manual.pop(queue, consumerGroup=f"{queue}-b", subscriptionFrom=start, conflation="true")
    manual.api(f"consumer-groups/{queue}-a/queues/{queue}/pause", {"paused": True})
    path = f"consumer-groups?q={queue}-&limit=1"
    [first] = manual.api(path)
    fields = "subscriptionMode subscriptionTimestamp subscriptionCreatedAt paused"
    assert values(first, fields) == ["new", now, now, True]
    path += "&after=" + response_headers(manual, path)["Queen-Next-After"]
    assert [values(row, fields) for row in manual.api(path)] == [["all", start, now, None]]
    assert "Queen-Next-After" not in response_headers(manual, path)
    for field, expected in ("conflation", "ba"), ("paused", "ab"), ("subscriptionMode", "ab"):
        for order, step in ("desc", 1), ("asc", -1):
            rows = manual.api("consumer-groups", q=f"{queue}-", sort=field, order=order)
            assert [row["name"][-1] for row in rows] == list(expected[::step]), (field, order)


def test_a_search_merges_partitions_by_time(manual, queue):
    for number, partition in enumerate("abcacb"):
        manual.push(queue, [number], partition)
        manual.advance(1)
    for limit in 2, 4:
        page = manual.api("messages", queue=queue, limit=limit, offset=1)["messages"]
        assert column(page, "data") == [4, 3, 2, 1][:limit]
    start = manual.records(queue, "a")[1]["ts"]
    page = manual.api("messages", queue=queue, **{"from": start})["messages"]
    assert column(page, "data") == [5, 4, 3]


def test_long_operations_cover_every_partition(manual, queue):
    count = 1100  # A slice has at most 1,024 rows.
    manual.configure(queue, unordered=True, retryDelay=60_000)
    manual.push(queue, range(count), "p")
    for _ in range(5):
        query = {"consumerGroup": "g", "subscriptionMode": "all", "batch": 64}
        acks = [message | {"status": "failed"} for message in manual.pop(queue, **query)]
        names = "transactionId", "partitionId", "leaseId", "status"
        acks = [{name: each[name] for name in names} for each in acks]
        manual.api("ack/batch", {"consumerGroup": "g", "acknowledgments": acks})
    counts = manual.api(f"jobs/{queue}", limit=1)["counts"]
    assert values(counts, "retrying waiting") == [320, count - 320]
    assert manual.api(f"jobs/{queue}/retry", {"all": True})["retried"] == 320
    assert len(manual.waiting(queue, "g")) == 1000
    for query, expected in ({}, 100), ({"limit": 1000}, 1000):
        assert len(manual.api(f"jobs/{queue}", **query)["jobs"]) == expected
    seek = f"consumer-groups/g/queues/{queue}/seek"
    assert manual.api(seek, {"toEnd": True, "dryRun": True})["skipped"] == count
    page = manual.api(f"jobs/{queue}", partition="p", limit=1)
    assert (page["counts"]["waiting"], page["approximate"]) == (1024, True)
    page = manual.api(f"jobs/{queue}/cancel", {"all": True})
    assert page["cancelled"] == 256 and page["nextAfter"]
    assert manual.api(seek, {"toEnd": True})["partitionsUpdated"] == count
    assert manual.api(f"resources/queues/{queue}/depth", group="g")["pending"] == 0


def test_lists_end_at_their_limits_and_totals_cover_every_partition(manual, queue):
    count = 1001
    items = [{"queue": queue, "partition": str(n), "payload": n} for n in range(count)]
    manual.api("push", {"items": items})
    pop(manual, queue, "0", "slow")
    for partition in "0", "1", "1000":
        pop(manual, queue, partition, "fast", autoAck="true")
    for group, expected in ("", [count, 1]), ("slow", [count, 1]), ("fast", [count - 3, 0]):
        query = {"group": group} if group else {}
        depth = manual.api(f"resources/queues/{queue}/depth", **query)
        assert values(depth, "pending processing") == expected, group
        assert (len(depth["partitions"]), depth["unread"]) == (1000, count - 3)
    described = manual.api(f"resources/queues/{queue}")
    assert [len(described["partitions"]), described["partitionCount"]] == [1000, count]
    assert values(described, "pending processing") == [count - 1, 1]
    status = manual.api(f"status/queues/{queue}")
    assert (len(status["partitions"]), status["partitionsTruncated"]) == (1000, True)
    for query, expected in ({}, 100), ({"limit": 1000}, 1000):
        page = manual.api("resources/partitions", queue=queue, **query)
        assert (len(page["partitions"]), page["walked"]) == (expected, count)
    assert manual.api("messages", queue=queue)["total"] == 200
    assert len(manual.api("consumer-groups/lagging", minLagSeconds=0)) == 1000
