"""Depths, lags, the reasons for an empty pop, and reads that take several slices."""

import pytest
from rows import ack, column, millis_between, values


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


def test_a_search_merges_partitions_by_time(manual, queue):
    for number, partition in enumerate("abcacb"):
        manual.push(queue, [number], partition)
        manual.advance(1)
    for limit in 2, 4:
        page = manual.api("messages", queue=queue, limit=limit, offset=1)["messages"]
        assert column(page, "data") == [4, 3, 2, 1][:limit]
    time = manual.records(queue, "a")[1]["ts"]
    page = manual.api("messages", queue=queue, **{"from": time})["messages"]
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
    seek = f"consumer-groups/g/queues/{queue}/seek"
    assert manual.api(seek, {"toEnd": True, "dryRun": True})["skipped"] == count
    page = manual.api(f"jobs/{queue}", partition="p", limit=1)
    assert (page["counts"]["waiting"], page["approximate"]) == (1024, True)
    page = manual.api(f"jobs/{queue}/cancel", {"all": True})
    assert page["cancelled"] == 256 and page["nextAfter"]
    assert manual.api(seek, {"toEnd": True})["partitionsUpdated"] == count
    assert manual.api(f"resources/queues/{queue}/depth", group="g")["pending"] == 0
