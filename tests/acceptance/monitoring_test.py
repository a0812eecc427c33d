"""The topology, the list of workers and the metrics, after a known workload."""

import pytest
from queen_testing import Broker, Cluster, Processes, eventually


def ack(message, **fields):
    names = ("transactionId", "partitionId", "leaseId", "consumerGroup")
    return {name: message[name] for name in names} | fields


def select(rows, *fields):
    return sorted(tuple(row[field] for field in fields) for row in rows)


@pytest.fixture(scope="module")
def node():
    """Six seconds ago, one worker completed a step and leased a message, and another failed."""
    with Processes(in_memory=True) as processes:
        node = Broker(processes, QUEEN_CLOCK="manual")
        # A restart keeps the time of the last write only while that is ahead of the wall clock.
        node.advance(86_400_000)

        def pop(queue, group, worker):
            node.connection.headers["Queen-Worker"] = worker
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
    assert (graph["truncated"], graph["nodesMissing"]) == (False, [])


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


def test_the_metrics_count_the_workload(node):
    """Its restart clears the workers and edges, so it stays after their tests."""

    def samples():
        lines = node.api("/metrics/prometheus").decode().splitlines()
        return dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))

    live = {
        'queen_messages_total{op="push"}': "9",
        'queen_messages_total{op="pop"}': "3",
        'queen_kv_operations_total{op="put",result="done"}': "3",
        'queen_http_requests_total{route="/api/v1/push",method="POST",code="201"}': "2",
        'queen_raft_role{group="0",role="leader"}': "1",
        "queen_raft_storage_full": "0",
    }
    eventually(lambda: live.items() <= samples().items(), "the requests are counted")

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
    eventually(lambda: scanned.items() <= samples().items(), "the backlog is scanned")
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
