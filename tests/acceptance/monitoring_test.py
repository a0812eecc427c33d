"""The topology, the list of workers and the metrics, after a known workload."""

import time

import pytest
from queen_testing import LEVEL_HEADER, MIB, Broker, Cluster, Processes, eventually
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.jobs import to_micros
from rows import response_headers, values


def ack(message, **fields):
    names = ("transactionId", "partitionId", "leaseId", "consumerGroup")
    return {name: message[name] for name in names} | fields


def select(rows, *fields):
    return sorted(tuple(row[field] for field in fields) for row in rows)


def samples(node):
    lines = node.api("/metrics/prometheus").decode().splitlines()
    return dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))


def await_samples(node, expected):
    """The node counts some values only after its response, and others in a periodic scan."""
    missing = {}

    def are_exported():
        exported = samples(node)
        missing.clear()
        for name, value in expected.items():
            if float(exported.get(name, "nan")) != value:
                missing[name] = exported.get(name)
        return not missing

    try:
        eventually(are_exported, pause_min_s=0.05, pause_max_s=0.25)
    except AssertionError as timeout:
        timeout.add_note(f"exported instead: {missing}")
        raise


@pytest.fixture(scope="module")
def node():
    """Six seconds ago, one worker completed a step and leased a message, and another failed."""
    with Processes(in_memory=True) as processes:
        node = Broker(processes, QUEEN_CLOCK="manual")
        # A restart keeps the time of the last write only while that is ahead of the wall clock.
        node.advance(86_400_000)

        def pop(queue, group, worker):
            node.connection.headers |= {"Queen-Worker": worker, **LEVEL_HEADER}
            return node.pop(queue, consumerGroup=group, subscriptionMode="all", batch=1)[0]

        node.push("shop.carts", range(4))
        node.push("mail.out", range(3))
        push = {"type": "push", "items": [{"queue": "shop.receipts", "payload": 1}] * 2}
        timer = {"op": "schedule", "queue": "shop.reminders", "timerKey": "k", "delayMs": 10**9}
        operations = [ack(pop("shop.carts", "checkout", "ada"), type="ack"), push]
        node.api("transaction", {"operations": operations, "timers": [timer | {"payload": 1}]})
        pop("shop.carts", "checkout", "ada")
        node.api("ack", ack(pop("mail.out", "sender", "bob"), status="dlq", error="bounced"))
        node.advance(6000)
        for namespace, key in ("stock", "a"), ("stock", "b"), ("users", "a"):
            node.kv("put", namespace, key, value=1, forever=True)
        yield node


def test_the_topology_has_the_backlogs_and_edges_of_its_namespace(node):
    graph = node.api("topology", namespace="shop")
    queues = select(graph["queues"], "name", "pending")
    assert queues[:2] == [("shop.carts", 3), ("shop.receipts", 2)]
    groups = select(graph["groups"], "group", "workers", "lag", "lagSeconds", "processing")
    assert groups == [("checkout", 1, 3, 6, 1)]
    assert select(graph["edges"], "from", "group", "to", "kind", "messages") == [
        ("shop.carts", "checkout", "shop.receipts", "push", 2),
        ("shop.carts", "checkout", "shop.reminders", "timer", 1),
    ]
    assert (graph["truncated"], graph["nodesMissing"], graph["windowSeconds"]) == (False, [], 10)
    graph = node.api("topology", namespace="mail")
    fields = "name", "namespace", "task", "deadLetters", "approximate"
    assert select(graph["queues"], *fields) == [("mail.out", "mail", "out", 1, False)]
    assert select(graph["groups"], "group", "deadLetters", "paused") == [("sender", 1, False)]
    assert graph["edges"] == []
    assert select(node.api("topology")["groups"], "group") == [("checkout",), ("sender",)]


def test_the_bottleneck_has_a_reason(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    for queue in "failing.q", "slow.q", "stalled.q", "paused.q":
        node.push(queue, [1], "waiting")
        node.api(f"pop/queue/{queue}/partition/busy", consumerGroup="g", subscriptionMode="all")
    node.api("consumer-groups/g/queues/paused.q/pause", {"paused": True})

    def reason(namespace):
        return (node.api("topology", namespace=namespace)["bottleneck"] or {}).get("reason")

    def work(queue, status):
        node.push(queue, [1], "busy")
        batch = node.api(f"pop/queue/{queue}/partition/busy", consumerGroup="g")
        for message in batch.get("messages", []):
            node.api("ack", ack(message, status=status))

    node.advance(4000)
    assert reason("stalled") is None
    node.advance(2000)
    assert (reason("stalled"), reason("paused")) == ("stalled", "paused")

    def have_rates():
        """Rates follow the real clock, so the work continues until they show it."""
        work("failing.q", "dlq")
        work("slow.q", "completed")
        return (reason("failing"), reason("slow")) == ("failing", "slow")

    eventually(have_rates, pause_max_s=0.3)


def test_workers_are_listed_with_their_leases_and_outcomes(node):
    workers = node.api("workers")["workers"]
    fields = "name queue group leases leasedMessages popped acked failed"
    assert select(workers, *fields.split()) == [
        ("ada", "shop.carts", "checkout", 1, 1, 2, 1, 0),
        ("bob", "mail.out", "sender", 0, 0, 1, 0, 1),
    ]
    assert ["bounced" in str(error) for _, error in select(workers, "name", "lastError")] == [0, 1]
    assert select(node.api("workers", queue="mail.out")["workers"], "name") == [("bob",)]
    assert select(node.api("workers", group="checkout")["workers"], "name") == [("ada",)]
    page = node.api("workers", limit=1)
    assert (page["total"], len(page["workers"])) == (2, 1)
    [ada] = node.api("workers", group="checkout")["workers"]
    [lease] = node.waiting("shop.carts", "checkout")
    assert values(ada, "address leaseExpiresAt") == ["127.0.0.1", lease["until"]]


def test_the_metrics_count_the_workload(node):
    """Its restart clears the workers and edges, so it stays after their tests."""

    live = {
        'queen_messages_total{op="push"}': "9",
        'queen_messages_total{op="pop"}': "3",
        'queen_kv_operations_total{op="put",result="done"}': "3",
        'queen_http_requests_total{route="/api/v1/push",method="POST",code="201"}': "2",
        'queen_raft_role{group="0",role="leader"}': "1",
        "queen_raft_storage_full": "0",
    }
    eventually(lambda: live.items() <= samples(node).items(), "the requests are counted")

    # A node scans its backlog when it starts, whereas slow scans postpone the later ones.
    node.restart(clean=True)
    node.wait_until_healthy()
    scanned = {
        "queen_leases": "1",
        "queen_timers_pending": "1",
        'queen_consumer_group_lag_messages{queue="shop.carts",group="checkout"}': "3",
        'queen_consumer_group_lag_seconds{queue="shop.carts",group="checkout"}': "6",
        'queen_consumer_group_partitions_behind{queue="shop.carts",group="checkout"}': "1",
        'queen_dlq_depth_by_queue{queue="mail.out"}': "1",
        'queen_queue_messages{queue="shop.carts"}': "3",
        'queen_queue_consumer_groups{queue="shop.carts"}': "1",
        'queen_queue_consumer_groups{queue="shop.receipts"}': "0",
    }
    eventually(lambda: scanned.items() <= samples(node).items(), "the backlog is scanned")
    eventually(lambda: node.metric("queen_kv_rows") >= 3, "the keys are counted")
    assert node.metric("queen_dlq_last_failure_timestamp_seconds") > 0
    assert node.metric("queen_backlog_scan_age_seconds") > 0


def test_a_former_leader_drops_its_measurements_before_its_next_scan(processes):
    cluster = Cluster(processes, METRICS_FLUSH_MS="3600000")
    leader = cluster.leader()

    def exported():
        text = leader.api("/metrics/prometheus").decode()
        return [name in text for name in ("queen_consumer_group_lag_complete", "queen_kv_rows")]

    eventually(lambda: all(exported()), "the leader has scanned")
    successor = (cluster.nodes.index(leader) + 1) % 3 + 1
    leader.api("admin/groups/0/transfer", {"to": successor})
    eventually(lambda: not any(exported()), "the former leader exports no measurements")


def test_kv_namespaces_are_listed_with_their_sizes(node):
    namespaces = node.api("resources/kv/namespaces")["namespaces"]
    assert select(namespaces, "namespace", "keys") == [("stock", 2), ("users", 1)]


class PinnedBroker(FaultyBroker):
    """Statistics follow the wall clock, which this node sets back to its minute at each request."""

    minute_s = 0

    def api(self, *request, **query):
        self.set("clock_ahead_s", self.minute_s and self.minute_s - int(time.time()))
        return super().api(*request, **query)

    def start_next_minute(self):
        """Moves the manual clock to second 1 of it, and waits until the node counts there."""
        now_ms = to_micros(self.advance(0)["now"]) // 1000
        self.minute_s = (self.minute_s or int(time.time()) // 60 * 60 + 60) + 60
        self.minute = self.advance(self.minute_s * 1000 + 1000 - now_ms)["now"][:17] + "00.000000Z"

        def is_sampled():
            [replica] = self.api("analytics/system-metrics")["replicas"]
            return any(point["timestamp"] == self.minute for point in replica["timeSeries"])

        eventually(is_sampled, pause_min_s=0.1, pause_max_s=0.25)


@pytest.fixture(scope="module")
def busy():
    """Its clock is at second 10 of a minute, and its clients have worked only since second 1."""
    with Processes(in_memory=True) as processes:
        node = PinnedBroker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
        await_samples(node, {"queen_consumer_group_lag_complete": 1})
        node.start_next_minute()
        group = {"consumerGroup": "g", "subscriptionMode": "all"}
        node.configure("q", maxStoredBytes=MIB, leaseTime=3600)
        for partition, count in ("a", 7), ("b", 2):
            node.push("q", range(count), partition)
        node.advance(2000)
        first = node.api("pop/queue/q/partition/a", batch=3, **group)["messages"]
        node.api("transaction", {"operations": [ack(first[-1], type="ack", through=True)]})
        node.advance(4000)
        node.api("pop/queue/q/partition/a", batch=1, **group)
        for _ in range(2):
            node.api("pop/queue/q/partition/a", **group)
        node.api("fetch", {"entries": [{"queue": "q", "partition": "a", "offset": 2}]})
        node.api("transaction?explain=true", {"operations": [{"type": "push", "queue": "q"}]})
        node.api("pop/queue/q", explain="true", **group)

        check = {"op": "check", "ns": "n", "key": "k", "expect": 7, "required": True}
        node.api("transaction", {"kv": [check]})
        node.kv("get", "n", "k")
        node.kv("put", "n", "k", value=1, forever=True)
        node.api("kv", {"operations": [{"op": "getPrefix", "ns": "n", "prefix": "k"}]})
        for owner in "abc":
            lock = {"op": "acquire", "name": "l", "ttlSeconds": 3600, "owner": owner}
            node.api("locks", {"operations": [lock]})
        node.advance(3000)
        await_samples(node, {'queen_consumer_group_lag_seconds{queue="q",group="g"}': 9})
        yield node


def test_rates_cover_the_elapsed_part_of_the_current_minute(busy):
    [*_, row] = busy.api("analytics/queue-ops", queue="q")["series"]
    rates = "pushPerSecond popPerSecond ackPerSecond"
    assert values(row, rates + " emptyPerSecond fetchPerSecond") == [0.9, 0.4, 0.3, 0.2, 0.5]
    counts = "transactions partitionsCreated partitionsDeleted partitionCount"
    assert values(row, "bucket " + counts) == [busy.minute, 1, 2, 0, 2]
    page = busy.api("analytics/worker-metrics")
    assert values(page["timeSeries"][-1], rates) == [0.9, 0.4, 0.3]
    assert values(page["timeSeries"][-1], "popRequests avgLagMs maxLagMs") == [4, 3000, 6000]
    rates = "ingestedPerSecond processedPerSecond"
    assert values(busy.api("status")["throughput"][-1], rates) == [0.9, 0.3]
    # The overview also covers the previous minute.
    assert values(busy.api("resources/overview")["throughput"], rates) == [0.13, 0.04]
    assert busy.api("analytics/partition-liveness")["rows"][0]["created24h"] == 2
    [*_, row] = busy.api("analytics/group-ops", queue="q", group="g")["series"]
    assert values(row, "lag lagSeconds popEmpty") == [6, 9, 2]
    workload = busy.api("analytics/workload")["tenant"]
    assert values(workload["window"], "transactions partitionsCreated fetchMessages") == [1, 2, 5]
    assert [workload["series"][name][-1] for name in ("avgLagMs", "maxLagMs")] == [3000, 6000]
    points = busy.api("status/analytics", interval="minute")["dataPoints"]
    assert points[-1] == {"timestamp": busy.minute, "messages": 9}
    assert busy.api("/metrics")["messages"]["total"] >= 9


def test_the_metrics_count_outcomes_and_waiting_pops(busy):
    stored_bytes = eventually(lambda: busy.api("resources/queues/q")["storedBytes"])
    expected = {
        'queen_messages_total{op="ack"}': 3,
        'queen_transactions_total{verdict="committed"}': 1,
        'queen_transactions_total{verdict="kv_precondition"}': 1,
        'queen_votes_total{kind="kv",vote="no"}': 1,
        'queen_votes_total{kind="lease",vote="no"}': 0,
        'queen_kv_operations_total{op="get",result="refused"}': 1,
        'queen_kv_operations_total{op="getPrefix",result="done"}': 1,
        'queen_lock_operations_total{op="acquire",result="done"}': 1,
        'queen_lock_operations_total{op="acquire",result="refused"}': 2,
        'queen_http_request_duration_seconds_count{route="/api/v1/locks"}': 3,
        'queen_http_request_duration_seconds_bucket{route="/api/v1/locks",le="+Inf"}': 3,
        'queen_consumer_group_overdue_seconds{queue="q",group="g"}': 9,
        'queen_queue_max_stored_bytes{queue="q"}': MIB,
        'queen_queue_stored_bytes{queue="q"}': stored_bytes,
        "queen_consumer_group_lag_cursors": 2,
        'queen_raft_admit_total{outcome="refused"}': 0,
        'queen_raft_term{group="0"}': busy.health()["raft"]["term"],
        "queen_http_parked_pops": 0,
    }
    await_samples(busy, expected)
    waiting = busy.connect()
    waiting.send("pop/queue/q/partition/none?consumerGroup=g&wait=true&timeout=60000")
    await_samples(busy, {"queen_http_parked_pops": 1})
    waiting.close()
    content_type = response_headers(busy, "/metrics/prometheus")["Content-Type"]
    assert content_type.startswith("text/plain; version=0.0.4")


def test_a_scrape_refreshes_the_actor_counts_for_the_next(busy):
    name = 'queen_actors{kind="partition"}'
    restarts = 'queen_actor_restarts_total{kind="tenant-group"}'
    mailbox = 'queen_mailbox_messages{kind="applier"}'
    await_samples(busy, {'queen_actors{kind="raft"}': 1, restarts: 0, mailbox: 0})
    assert float(samples(busy)[name]) < 10
    for partition in range(10):
        busy.push("other", [1], str(partition))
    eventually(lambda: float(samples(busy)[name]) >= 10)


def test_the_metrics_and_the_node_reports_agree_on_the_machine(busy):
    exported = {name: float(value) for name, value in samples(busy).items()}
    status = busy.api("raft/status")
    [replica] = busy.api("analytics/system-metrics")["replicas"]
    gauges = replica["timeSeries"][-1]["metrics"]
    total = exported['queen_disk_bytes{kind="total"}']
    for reported in status["host"]["disk"]["totalBytes"], gauges["disk"]["total_bytes"]["last"]:
        assert reported == pytest.approx(total, rel=0.001)
    assert exported["queen_disk_limit_bytes"] == pytest.approx(total * 0.99, rel=0.001)
    assert 0 < exported['queen_disk_bytes{kind="used"}'] < total
    memory = gauges["memory"]
    assert MIB < exported["process_resident_memory_bytes"] < memory["virtual_bytes"]["last"]
    assert 0 < status["host"]["anonBytes"] < status["host"]["rssBytes"]
    assert 0 < gauges["raft"]["log_files"]["last"] < gauges["raft"]["log_bytes"]["last"]
    for name in (
        "process_cpu_seconds_total",
        "process_open_fds",
        "queen_uptime_seconds",
        "queen_http_connections",
        "queen_log_bytes",
        "queen_log_entries_total",
        "queen_log_fsync_entries_sum",
        'queen_votes_total{kind="partition",vote="yes"}',
        'queen_lane_cpu_seconds_total{lane="log"}',
    ):
        assert exported[name] > 0, name
    for kind in "log", "committed", "applied":
        index = exported[f'queen_raft_index{{kind="{kind}"}}']
        assert 0 < index == exported[f'queen_raft_group_index{{group="0",kind="{kind}"}}']
        assert index <= status["lastLogIndex"]


def test_the_next_minute_reports_the_last_one_and_what_retention_removed(busy):
    """Stays after the other tests of this node, because it ends their minute."""
    options = {"retentionSeconds": 1, "completedRetentionSeconds": 2, "maxWaitTimeSeconds": 3}
    busy.configure("maxWaitTimeSeconds", retentionEnabled=False, retentionSeconds=5)
    for option, count in options.items():
        busy.configure(option, **{option: 20})
        busy.push(option, range(count))
    busy.pop("completedRetentionSeconds", autoAck="true")
    await_samples(busy, {'queen_queue_retention_seconds{queue="maxWaitTimeSeconds"}': 20})
    busy.start_next_minute()
    expected = {
        'queen_queue_pop_lag_milliseconds{queue="q",stat="avg"}': 3000,
        'queen_queue_pop_lag_milliseconds{queue="q",stat="max"}': 6000,
        'queen_consumer_group_acked_messages{queue="q",group="g"}': 3,
        'queen_queue_fetched_messages{queue="q"}': 5,
        'queen_messages_total{op="ack"}': 5,
    }
    await_samples(busy, expected)
    eventually(lambda: busy.api("analytics/retention")["totals"]["totalMsgs"] == 6)
    page = busy.api("analytics/retention", groupBy="queue")
    fields = "retentionMsgs completedRetentionMsgs evictionMsgs"
    assert values(page["totals"], fields + " eventCount") == [1, 2, 3, 3]
    assert {row["key"]: row["totalMsgs"] for row in page["rows"] if row["totalMsgs"]} == options
    assert sum(row["totalMsgs"] for row in page["series"]) == 6
