"""What docs/monitoring promises, with a real Prometheus that scrapes three nodes."""

import json
import re
import shutil
import subprocess
import time
from collections import Counter
from contextlib import contextmanager

import pytest
from lab import FaultyNode
from outbox_scenarios import report
from prometheus import BOARD, RULES, Prometheus, tool
from queen_testing import Cluster, Processes, eventually
from queen_testing.threads import repeating
from workers import Worker

BEGIN = time.time()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    # Queues are looked at all the time, two large bodies are too many, and a leader
    # stays one whose disk is slow.
    with Processes(tmp_path_factory.mktemp("nodes")) as processes:
        yield Cluster(processes, 3, FaultyNode, METRICS_FLUSH_MS="1000",
                      QUEEN_RAFT_ADMIT_MAX_MB="1", QUEEN_RAFT_ELECTION_MS="4000")


@pytest.fixture(scope="module")
def prometheus(cluster, tmp_path_factory):
    with Processes(tmp_path_factory.mktemp("prometheus")) as processes:
        yield Prometheus(processes, cluster.nodes)


@pytest.fixture(scope="module")
def workers(cluster, prometheus):
    """One at each node; they go on while the tests run."""
    started = [Worker(node) for node in cluster.nodes]
    yield started
    for worker in started:
        worker.end()


def test_the_rules_hold_at_their_real_times():
    subprocess.run([tool("promtool"), "check", "rules", RULES], check=True)
    subprocess.run([tool("promtool"), "test", "rules", "alerts_test.yml"], check=True,
                   cwd=RULES.parents[2] / "tests/monitoring")


# -- the numbers ------------------------------------------------------------------


def counted(prometheus, op):
    """What all nodes counted, also before they were started again."""
    total = 0
    for node in prometheus.query(f'queen_messages_total{{op="{op}"}}[1h]'):
        last = 0
        for _, value in node["values"]:
            value = int(value)
            total += value - last if value >= last else value
            last = value
    return total


def test_the_numbers_of_three_nodes_add_up_to_what_clients_did(cluster, prometheus, workers):
    def all_went_on(who, rounds=10):
        before = {worker: worker.rounds for worker in who}
        eventually(lambda: all(worker.rounds >= before[worker] + rounds for worker in who),
                   "the workers go on")

    def scraped():
        """Prometheus has looked at every node from now on."""
        now = time.time()
        newer = f"count(timestamp(queen_uptime_seconds) > {now})"
        eventually(lambda: [node["value"][1] for node in prometheus.query(newer)] == ["3"],
                   "Prometheus looks at all nodes")

    all_went_on(workers)
    leader = eventually(cluster.current_leader, "somebody leads")
    other = workers[leader.number - 1]
    # Clients leave a node that is about to end, and Prometheus sees what it did.
    other.pause()
    scraped()
    leader.stop()
    eventually(cluster.current_leader, "another one leads")
    all_went_on([worker for worker in workers if worker is not other])
    leader.start()
    cluster.wait_until_healthy()
    # A counter's reset shows only in a sample that is lower than the one before.
    scraped()
    other.go_on()
    all_went_on(workers)
    for worker in workers:
        worker.pause()
    scraped()

    told = sum((worker.done for worker in workers), Counter())
    assert told["push"] > 0 and told["pop"] > 0 and told["ack"] > 0
    assert {op: counted(prometheus, op) for op in told} == told
    for node in cluster.nodes:
        client = node.connect()
        _, ops = client.attempt("/api/v1/analytics/queue-ops?queue=orders")
        assert ops["nodesMissing"] == []
        assert sum(one["pushMessages"] or 0 for one in ops["series"]) == told["push"]
        assert sum(one["popMessages"] or 0 for one in ops["series"]) == told["pop"]
        assert sum(one["ackSuccess"] or 0 for one in ops["series"]) == told["ack"]
        _, work = client.attempt("/api/v1/analytics/worker-metrics")
        assert work["summary"]["totalPushMessages"] == told["push"]
        assert work["summary"]["totalPopMessages"] == told["pop"]
        assert work["summary"]["totalAckMessages"] == told["ack"]
    for worker in workers:
        worker.go_on()


# -- alerts -----------------------------------------------------------------------


def items(queue, *payloads):
    return {"items": [{"queue": queue, "payload": payload} for payload in payloads]}


def too_much(node):
    """Clients whose bodies are more than the node takes at once."""
    def push(_):
        node.connection.attempt("push", items("films", "x" * 700_000))
        time.sleep(0.05)

    return repeating(3, push)


@contextmanager
def slow_disks(nodes):
    for node in nodes:
        node.slow_syncs(1500)
    yield
    for node in nodes:
        node.slow_syncs(0)


def test_alerts_tell_of_groups_and_slow_disks(cluster, prometheus, workers):
    client = cluster.nodes[1].connect()
    # A worker that took one message and nothing since.
    client.call("/api/v1/push", items("mail", *range(10)))
    client.call("/api/v1/pop/queue/mail?consumerGroup=sender&subscriptionMode=all&batch=1")
    # A message that nobody can work on; the queue has been seen without it.
    client.call("/api/v1/push", items("bills", 1))
    eventually(lambda: prometheus.query('queen_dlq_depth_by_queue{queue="bills"}'), "bills is seen")
    message = client.call("/api/v1/pop/queue/bills?subscriptionMode=all")["messages"][0]
    client.call("/api/v1/ack", {
        "transactionId": message["transactionId"], "partitionId": message["partitionId"],
        "leaseId": message["leaseId"], "status": "dlq", "error": "no address"})
    prometheus.wait_for("QueenDeadLettersGrow")

    client.call("/api/v1/timers", {"operations": [
        {"op": "schedule", "queue": "reminders", "timerKey": str(n), "every": 1000,
         "delayMs": 100 * n, "payload": n} for n in range(10)]})
    with slow_disks(cluster.nodes), too_much(cluster.nodes[1]):
        prometheus.wait_for("QueenLogSyncsSlow", "QueenTimersOverdue", "QueenCallsRefused",
                            "QueenGroupStandsStill", "QueenGroupFarBehind")
    client.call("/api/v1/consumer-groups/sender/queues/mail/seek", {"toEnd": True})
    prometheus.wait_for_end_of("QueenLogSyncsSlow", "QueenTimersOverdue", "QueenCallsRefused",
                               "QueenGroupStandsStill", "QueenGroupFarBehind",
                               "QueenDeadLettersGrow")


def test_a_full_queue_is_counted_and_alerts(cluster, prometheus):
    client = cluster.nodes[0].connect()
    client.call("/api/v1/configure", {"queue": "uploads", "options": {"maxStoredBytes": 1 << 20}})
    for _ in range(4):
        client.call("/api/v1/push", items("uploads", "x" * 300_000))
    eventually(lambda: client.attempt("/api/v1/push", items("uploads", 1))[0] == 429, "it is full")
    eventually(lambda: prometheus.query('queen_queue_full_total{queue="uploads"} >= 1'),
               "the rejection is counted")
    prometheus.wait_for("QueenQueueNearlyFull")
    client.call("/api/v1/configure", {"queue": "uploads", "options": {"maxStoredBytes": 0}})
    prometheus.wait_for_end_of("QueenQueueNearlyFull")


def test_alerts_tell_of_lost_nodes_and_full_disks(cluster, prometheus, workers, tmp_path):
    _, second, third = cluster.nodes
    second.stop()
    third.stop()
    prometheus.wait_for("QueenNodeDown", "QueenNoLeader")
    disk = shutil.disk_usage(tmp_path)
    used = 100 * disk.used // (disk.used + disk.free)
    second.start(QUEEN_RAFT_DISK_HIGH_PCT="1")
    third.start(QUEEN_RAFT_DISK_HIGH_PCT=str(min(100, used + 5)))
    prometheus.wait_for("QueenDiskFull", "QueenDiskSoonFull")
    prometheus.wait_for_end_of("QueenNodeDown", "QueenNoLeader")
    for node in (second, third):
        node.restart(clean=True)
        cluster.wait_until_healthy()
    prometheus.wait_for_end_of("QueenDiskFull", "QueenDiskSoonFull")
    eventually(lambda: not prometheus.firing(), "no alert is left")


# -- the board --------------------------------------------------------------------


def panels():
    for panel in json.loads(BOARD.read_text())["panels"]:
        if panel["type"] != "row":
            yield panel


def test_histogram_bounds_are_round_numbers(cluster):
    text = cluster.nodes[0].connect().attempt("/metrics/prometheus")[1].decode()
    bounds = {float(bound) for bound in re.findall(r'[{,]le="([^"]+)"', text)}
    assert 0.1 in bounds and bounds == {round(bound, 6) for bound in bounds}


def test_every_panel_has_a_title_a_unit_and_a_place_of_its_own():
    taken = set()
    for panel in panels():
        assert panel["title"] and panel["fieldConfig"]["defaults"]["unit"] and panel["targets"]
        at = panel["gridPos"]
        cells = {(x, y) for x in range(at["x"], at["x"] + at["w"])
                 for y in range(at["y"], at["y"] + at["h"])}
        assert not taken & cells and at["x"] + at["w"] <= 24, panel["title"]
        taken |= cells


def test_every_query_of_the_board_has_an_answer(cluster, prometheus, workers):
    client = cluster.nodes[0].connect()
    client.call("/api/v1/transaction", {
        "kv": [{"op": "incr", "ns": "stats", "key": "paid", "delta": 1, "forever": True}],
        "operations": [{"type": "push", "items": [{"queue": "receipts", "payload": 1}]}]})
    client.call("/api/v1/locks", {"operations": [
        {"op": "acquire", "name": "report", "owner": "me", "ttlSeconds": 30}]})
    cluster.nodes[0].configure("wf.invoice")
    report(cluster.nodes[0])

    def has_answer(query):
        """At any time since the beginning: what was, the board shows too."""
        found = prometheus.ask("query_range", query=query, start=BEGIN, end=time.time(), step=1)
        return any(value != "NaN" for series in found["result"] for _, value in series["values"])

    for panel in panels():
        for target in panel["targets"]:
            query = target["expr"].replace("$__rate_interval", "10s").replace("$job", "queen")
            eventually(lambda query=query: has_answer(query), f"{panel['title']}: {query}")
