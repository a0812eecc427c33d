"""The time series and status pages, after a known workload and a restart."""

from datetime import datetime

import pytest
from queen_testing import Broker, Processes, eventually

HOUR_MS = 3_600_000
CARTS, IDLE, MAIL, OLD = "shop.carts", "shop.idle", "mail.out", "shop.old"


def millis(time):
    return round(datetime.fromisoformat(time).timestamp() * 1000)


def values(row, fields):
    return [row[field] for field in fields.split()]


def totals(rows, fields):
    """The workload can span several buckets."""
    return [sum(row[field] or 0 for row in rows) for field in fields.split()]


def series(node, path, **query):
    return node.api(path, **{"from": node.start_ms - HOUR_MS}, **query)


@pytest.fixture(scope="module")
def node():
    with Processes(in_memory=True) as processes:
        node = Broker(processes, QUEEN_CLOCK="manual")
        node.push(OLD, [1], "first")
        node.start_ms = millis(node.records(OLD, "first")[0]["ts"])
        node.advance(2 * HOUR_MS)
        node.push(OLD, [1], "second")
        node.configure(CARTS, leaseTime=86400)
        node.configure(IDLE)
        node.push(CARTS, range(5))
        node.push(CARTS, range(6))
        node.push(MAIL, range(2))
        group = {"consumerGroup": "g", "subscriptionMode": "all"}
        for status in "completed", "completed", "completed", "dlq":
            node.advance(1000)
            [message] = node.pop(CARTS, batch=1, **group)
            names = "transactionId", "partitionId", "leaseId", "consumerGroup"
            node.api("ack", {name: message[name] for name in names} | {"status": status})
        node.advance(4000)
        node.pop(CARTS, batch=2, **group)
        node.pop(IDLE, wait="true", timeout=30, **group)
        eventually(lambda: node.groups(IDLE))  # The pop can time out before it has subscribed.
        node.records(MAIL, MAIL)
        # A node scans its backlog when it starts, and later only when it has time to spare.
        node.restart(clean=True)
        node.wait_until_healthy()
        eventually(lambda: node.api("analytics/workload")["tenant"]["now"]["deadLetter"])
        yield node


def test_queue_operations_are_counted_by_queue(node):
    fields = "pushMessages pushRequests popMessages popEmpty ackRequests ackSuccess ackFailed"
    everything = series(node, "analytics/queue-ops")
    assert everything["queues"] == [MAIL, CARTS, IDLE, OLD]
    for queue, expected in [
        (CARTS, [11, 2, 6, 0, 4, 3, 1, 0]),
        (IDLE, [0, 0, 0, 1, 0, 0, 0, 0]),
        (MAIL, [2, 1, 0, 0, 0, 0, 0, 2]),
    ]:
        page = series(node, "analytics/queue-ops", queue=queue)
        assert page["queues"] == [queue]
        for rows in page["series"], [r for r in everything["series"] if r["queueName"] == queue]:
            assert totals(rows, fields + " fetchMessages") == expected
        assert len(page["series"]) == len(page["backlog"])
        assert (page["series"][0]["pushMessages"], page["backlog"][0]["pending"]) == (None, None)
        for row in page["series"]:
            assert (row["avgLagMs"] is None) == (not row["popMessages"])
    sampled = [row for row in everything["backlog"] if row["pending"] is not None]
    assert values(sampled[-1], "pending processing") == [9, 2]
    assert series(node, "analytics/queue-ops", series="false")["series"] == []


def test_group_operations_are_counted_by_group(node):
    fields = "popMessages popEmpty ackRequests ackSuccess ackFailed deadLetter"
    rows = series(node, "analytics/group-ops", queue=CARTS, group="g")["series"]
    assert totals(rows, fields) == [6, 0, 4, 3, 1, 1]
    assert set(values(rows[0], fields + " lag lagSeconds")) == {None}
    assert [row["lag"] for row in rows if row["lag"] is not None][-1] == 7
    rows = series(node, "analytics/group-ops", queue=CARTS, group="other")["series"]
    assert totals(rows, fields + " lag") == [0] * 7
    assert node.request("GET", "analytics/group-ops?group=g")[0] == 400


def test_lag_and_long_polls_are_listed_only_for_queues_that_had_them(node):
    rows = series(node, "analytics/queue-lag")
    assert ({row["queueName"] for row in rows}, totals(rows, "popCount")) == ({CARTS}, [6])
    assert max(row["maxLagMs"] for row in rows) == pytest.approx(8000, abs=2)
    assert series(node, "analytics/queue-lag", queue=MAIL) == []
    parked = series(node, "analytics/queue-parked-replicas")
    assert [values(row, "queueName parkedCount") for row in parked["series"]] == [[IDLE, 1]]
    assert len(parked["replicas"]) == 1
    assert series(node, "analytics/queue-parked-replicas", queue=MAIL)["series"] == []


def test_commit_latency_is_null_without_commits(node):
    rows = series(node, "analytics/commit-latency")["series"]
    assert rows[0]["commits"] is None and totals(rows, "commits")[0] >= 5
    for row in rows:
        if row["commits"]:
            assert row["p50Ms"] <= row["p99Ms"] <= row["maxMs"] >= row["avgMs"]
        else:
            assert values(row, "avgMs p50Ms p99Ms maxMs") == [None] * 4


def test_partitions_are_counted_by_the_age_of_their_last_write(node):
    [row] = node.api("analytics/partition-liveness", queue=OLD)["rows"]
    assert values(row, "partitions live1h live24h live7d pending") == [2, 1, 2, 2, 2]
    ages = [millis(time) - node.start_ms for time in values(row, "oldestWriteAt newestWriteAt")]
    assert ages == pytest.approx([0, 2 * HOUR_MS], abs=2)


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({}, [MAIL, CARTS, IDLE, OLD]),
        ({"queue": IDLE}, [IDLE]),
        ({"namespace": "shop"}, [CARTS, IDLE, OLD]),
        ({"task": "out"}, [MAIL]),
        ({"namespace": "shop", "limit": 2}, [CARTS, IDLE]),
    ],
)
def test_queues_are_selected_by_name_and_labels(node, query, expected):
    rows = node.api("analytics/partition-liveness", **query)["rows"]
    assert [row["queue"] for row in rows] == expected
    assert [row["name"] for row in node.api("status/queues", **query)["queues"]] == expected
    if "limit" not in query:
        assert node.api("status", **query)["queues"] == len(expected)


def test_the_workload_is_summed_by_label(node):
    page = series(node, "analytics/workload", groupBy="namespace")
    mail, shop = page["rows"]
    counts = "pushMessages pushRequests popMessages popEmpty ackRequests ackSuccess ackFailed"
    gauges = "pending processing deadLetter partitions groups queuesActive queuesTouched"
    gauges += " queuesWithoutGroup pendingWithoutGroup"
    for row, queues, window, now in [
        (mail, 1, [2, 1, 0, 0, 0, 0, 0], [2, 0, 0, 1, 0, 1, 1, 1, 2]),
        (shop, 3, [13, 4, 6, 1, 4, 3, 1], [7, 2, 1, 3, 2, 2, 3, 1, 2]),
        (page["tenant"], 4, [15, 5, 6, 1, 4, 3, 1], [9, 2, 1, 4, 2, 3, 4, 2, 4]),
    ]:
        assert (row["queues"], values(row["window"], counts)) == (queues, window)
        assert values(row["now"], gauges) == now
    assert values(shop, "key namespace task") == ["shop", "shop", "carts"]
    assert values(shop["window"], "avgLagMs maxLagMs") == pytest.approx([4333, 8000], abs=2)
    lists = values(page["tenant"]["series"], "push pop popEmpty fetch ackFailed parked")
    assert [sum(filter(None, points)) for points in lists] == [15, 6, 1, 3, 1, 1]
    assert {(len(points), points[0]) for points in lists} == {(len(page["buckets"]), None)}
    assert set(mail["series"]["avgLagMs"]) == {None}
    by_task = node.api("analytics/workload", groupBy="task", series="false")["rows"]
    assert [row["key"] for row in by_task] == ["carts", "idle", "old", "out"]
    assert not any("series" in row for row in by_task)


def test_retention_has_rows_only_if_it_is_grouped(node):
    assert "rows" not in series(node, "analytics/retention")
    rows = series(node, "analytics/retention", groupBy="namespace")["rows"]
    assert [values(row, "key totalMsgs eventCount") for row in rows] == [
        ["mail", 0, 0],
        ["shop", 0, 0],
    ]
    assert node.request("GET", "analytics/retention?groupBy=color")[0] == 400


def test_retention_counts_only_the_selected_queue(node):
    rows = series(node, "analytics/retention", groupBy="queue", queue=MAIL)["rows"]
    assert [row["key"] for row in rows] == [MAIL]


def test_node_series_sum_all_queues(node):
    page = series(node, "analytics/worker-metrics")
    fields = "totalPushMessages totalPushRequests totalPopMessages totalPopRequests"
    fields += " totalAckMessages totalAckRequests totalAckFailed totalDlq pendingMessages"
    assert values(page["summary"], fields) == [15, 5, 6, 6, 3, 4, 1, 1, 9]
    fields = "pushMessages pushRequests popMessages ackMessages ackRequests dlqCount"
    assert totals(page["timeSeries"], fields) == [15, 5, 6, 3, 4, 1]
    assert [values(row, "queueName popCount") for row in page["queues"]] == [[CARTS, 6]]
    assert [row["messagesProcessed"] for row in page["workers"]] == [21]
    [replica] = series(node, "analytics/system-metrics")["replicas"]
    metrics = [point["metrics"] for point in replica["timeSeries"] if point["sampleCount"]][-1]
    assert replica["port"] == node.port
    gauge = metrics["memory"]["rss_bytes"]
    assert 0 < gauge["min"] <= gauge["avg"] <= gauge["max"]


def test_the_status_pages_agree_on_a_queue(node):
    overview = series(node, "status", queue=CARTS)
    [listed] = node.api("status/queues", offset=1, limit=1)["queues"]
    details = node.api(f"status/queues/{CARTS}")
    [partition] = details["partitions"]
    for page in overview, listed, details["totals"], partition:
        assert values(page["messages"], "total pending processing completed") == [11, 5, 2, 4]
    assert values(listed, "pending processing completed deadLetter") == [5, 2, 4, 1]
    assert values(partition["stats"], "total pending processing completed") == [11, 5, 2, 4]
    assert (partition["cursor"]["totalConsumed"], details["partitionsTruncated"]) == (4, False)
    assert totals(overview["throughput"], "ingested processed") == [11, 3]
    counts = values(overview, "leases deadLetterQueue errors")
    assert counts == [{"active": 1}, {"total": 1}, {"ackFailed": 1}]
    assert node.request("GET", "status/queues/missing")[0] == 404


@pytest.mark.parametrize(("query", "minutes"), [("", 60), ("?interval=day", 1440)])
def test_pushes_are_counted_by_interval(node, query, minutes):
    points = node.api("status/analytics" + query)["dataPoints"]
    assert millis(points[1]["timestamp"]) - millis(points[0]["timestamp"]) == minutes * 60_000
    assert totals(points, "messages") == [15]


def test_a_longer_range_has_longer_buckets(node):
    for hours, at_limit, beyond in (1, 1, 5), (6, 5, 15), (24, 15, 60), (168, 60, 360):
        for extra_ms, minutes in (0, at_limit), (1, beyond):
            window = {"from": node.start_ms - hours * HOUR_MS - extra_ms, "to": node.start_ms}
            assert node.api("analytics/retention", **window)["bucketMinutes"] == minutes
    assert node.api("analytics/retention")["bucketMinutes"] == 1


def test_the_overview_and_the_labels_sum_their_queues(node):
    overview = node.api("resources/overview")
    assert values(overview, "queues partitions namespaces tasks") == [4, 4, 2, 4]
    fields = "total pending processing completed deadLetter"
    assert values(overview["messages"], fields) == [15, 9, 2, 4, 1]
    assert overview["lag"]["messages"] == 11 and overview["lag"]["seconds"] >= 7200
    rows = node.api("resources/namespaces")["namespaces"]
    assert [values(row, "namespace queues partitions messages") for row in rows] == [
        ["mail", 1, 1, {"total": 2, "pending": 2}],
        ["shop", 3, 3, {"total": 13, "pending": 9}],
    ]
    deepest = node.api("resources/partitions", limit=2)
    assert [values(row, "queue pending") for row in deepest["partitions"]] == [
        [CARTS, 7],
        [MAIL, 2],
    ]
    assert deepest["walked"] == 4


def test_a_node_reports_its_storage(node):
    def measured():
        status = node.api("raft/status")
        return status if status["host"]["disk"]["totalBytes"] else None

    status = eventually(measured)
    disk, store = status["host"]["disk"], status["store"]
    assert disk["usedPct"] == disk["usedBytes"] * 100 // disk["totalBytes"]
    assert values(disk, "highPct writesRefused") == [99, False]
    free_bytes = disk["totalBytes"] * 99 // 100 - disk["usedBytes"]
    assert store["mapBytes"] == store["usedBytes"] + free_bytes
    assert not {"backup", "certificates", "archive"} & set(status)
