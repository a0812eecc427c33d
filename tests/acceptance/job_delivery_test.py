"""No job is skipped, repeated or miscounted: group starts, shared names and full queues."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from queen_testing import MIB, Broker, Cluster, Processes, eventually
from queen_testing.jobs import ack
from queen_testing.releases import broker_at_level_10

HOUR_MS = 3_600_000
DEFAULT_GROUP = "__QUEUE_MODE__"
BEGINNING = {"timestamp": "1970-01-01T00:00:00Z"}


@pytest.fixture(scope="module")
def node():
    with Processes(in_memory=True) as processes:
        yield Broker(processes, secure=True, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")


def data(messages):
    return sorted(each["data"] for each in messages)


def settle(node, messages, status="completed"):
    result = node.api("transaction", {"operations": [ack(each, status) for each in messages]})
    assert result["success"], result


def counts(node, queue):
    return node.api(f"resources/queues/{queue}")["messages"]


def seek(node, queue, target):
    node.api(f"consumer-groups/audit/queues/{queue}/seek", target)


@pytest.mark.parametrize("unordered", [True, False])
@pytest.mark.parametrize("target, expected", [(BEGINNING, [1, 2]), ({"toEnd": True}, [2])])
def test_a_group_that_a_seek_created_gets_later_partitions(
    node, queue, unordered, target, expected
):
    node.configure(queue, unordered=unordered, retentionEnabled=True, completedRetentionSeconds=60)
    node.push(queue, [1], "before")
    seek(node, queue, target)
    node.push(queue, [2, 3], "after")
    settle(node, node.pop(queue, subscriptionMode="all"))
    node.advance(3 * HOUR_MS)
    first_pop = {"consumerGroup": "audit", "subscriptionMode": "new", "where": "data < 3"}
    assert data(node.pop(queue, **first_pop)) == expected


def test_a_group_that_a_seek_created_keeps_its_start_in_a_pop_by_labels(node, queue):
    node.configure(queue, unordered=True, namespace=queue)
    node.push(queue, [1])
    seek(node, queue, {"toEnd": True})
    node.push(queue, [2])
    popped = node.api("pop", namespace=queue, consumerGroup="audit", subscriptionMode="new")
    assert data(popped["messages"]) == [2]


def test_a_seek_that_fails_creates_no_group(node, queue):
    node.configure(queue, unordered=True)
    path = f"/api/v1/consumer-groups/audit/queues/{queue}/seek"
    assert node.request("POST", path, BEGINNING)[0] == 404
    assert node.groups(queue) == []


def test_a_group_with_only_a_cursor_keeps_and_gets_its_jobs(node, queue):
    node.configure(queue, unordered=True)
    for number in 1, 2:
        node.push(queue, [number], "p", transactionId=str(number))
    node.api(f"consumer-groups/audit/queues/{queue}/partitions/p%2F1/seek", {"toEnd": True})
    settle(node, node.pop(queue, subscriptionMode="all"))
    node.advance(3 * HOUR_MS)
    assert data(node.pop(queue, consumerGroup="audit")) == [2]


def test_a_second_group_must_state_its_start_through_any_node(processes):
    cluster = Cluster(processes, 3)
    for number, member in enumerate(cluster.nodes):
        queue = f"jobs{number}"
        member.configure(queue, unordered=True)
        member.push(queue, [1])
        explained = member.api(f"pop/queue/{queue}", consumerGroup="first", explain="true")
        assert [row["state"] for row in explained["partitions"]] == ["ready"]
        assert data(member.pop(queue, consumerGroup="first")) == [1]
        status, refusal = member.request("GET", f"pop/queue/{queue}?consumerGroup=second")
        assert (status, refusal["code"]) == (400, "start_required")


def is_refused(node, queue, group=DEFAULT_GROUP):
    with closing(node.connect()) as connection:
        status, response = connection.request(f"pop/queue/{queue}?consumerGroup={group}")
    assert status < 300 or response["code"] == "start_required", response
    return status == 400


def test_the_default_group_reads_a_job_queue_from_its_first_pop_until_its_deletion(node, queue):
    group = f"consumer-groups/{DEFAULT_GROUP}/queues/{queue}"
    node.configure(queue, unordered=True)
    assert node.pop(queue) == []
    assert is_refused(node, queue, "second")
    for paused in True, False:
        node.api(f"{group}/pause", {"paused": paused})
    assert is_refused(node, queue, "second")
    assert node.request("DELETE", group)[0] == 200
    assert not is_refused(node, queue, "second")
    assert is_refused(node, queue)


def test_a_pause_outlasts_the_default_groups_first_pop(node, queue):
    pause = f"consumer-groups/{DEFAULT_GROUP}/queues/{queue}/pause"
    node.configure(queue, unordered=True)
    node.push(queue, [1])
    node.api(pause, {"paused": True})
    assert node.pop(queue) == []
    rows = node.api("consumer-groups")
    assert [row["paused"] for row in rows if row["queueName"] == queue] == [True]
    node.api(pause, {"paused": False})
    assert data(node.pop(queue)) == [1]


def test_the_default_group_stays_a_reader_without_cursors(processes):
    node = Broker(processes)
    node.configure("jobs", unordered=True)
    assert node.pop("jobs") == node.pop("jobs", consumerGroup="g", subscriptionMode="new") == []
    node.restart()
    assert not is_refused(node.wait_until_healthy(), "jobs")


def test_the_default_group_is_not_refused_in_a_queue_from_before_level_11(processes):
    node = broker_at_level_10(processes)
    node.configure("old", unordered=True)
    assert node.pop("old") == node.pop("old", consumerGroup="g") == []
    node.api("admin/format", {"level": 11})
    node.configure("new", unordered=True)
    assert node.pop("new", consumerGroup="g") == []
    node.restart()
    node.wait_until_healthy()
    assert [is_refused(node, queue) for queue in ("old", "new")] == [False, True]


def test_only_one_of_simultaneous_first_pops_joins_a_job_queue(processes):
    node = Broker(processes)
    groups = [DEFAULT_GROUP, *"abcdefg"]
    with ThreadPoolExecutor(len(groups)) as pool:
        for queue in (f"jobs{number}" for number in range(30)):
            node.configure(queue, unordered=True)
            pops = [pool.submit(is_refused, node, queue, group) for group in groups]
            assert [pop.result() for pop in pops].count(False) == 1


def test_the_first_group_gets_the_waiting_jobs_in_a_pop_by_labels(node, queue):
    node.configure(queue, unordered=True, namespace=queue)
    node.push(queue, [1])
    assert data(node.api("pop", namespace=queue, consumerGroup="first")["messages"]) == [1]
    assert not node.api("pop", namespace=queue, consumerGroup="second", subscriptionMode="new")


@pytest.mark.parametrize(
    "unordered, start",
    [(False, {"subscriptionMode": "new"}), (True, {"subscriptionFrom": "now"})],
)
def test_messages_before_the_start_of_every_group_are_not_pending(node, queue, unordered, start):
    node.configure(queue, unordered=unordered)
    node.push(queue, [1])
    assert counts(node, queue)["pending"] == 1
    assert node.pop(queue, consumerGroup="late", **start) == []
    assert counts(node, queue)["pending"] == 0
    assert [row["status"] for row in node.api("messages", queue=queue)["messages"]] == ["completed"]


def test_two_jobs_with_one_name_are_leased_one_at_a_time(node, queue):
    node.configure(queue, unordered=True)
    node.push(queue, [1], "acme", transactionId="eu/x")
    node.push(queue, [2], "acme/eu", transactionId="x")
    for expected in 1, 2:
        messages = node.pop(queue)
        assert data(messages) == [expected]
        settle(node, messages)


@pytest.mark.parametrize("unordered", [True, False])
def test_a_full_queue_recognizes_duplicates(node, queue, unordered):
    node.configure(queue, unordered=unordered, maxStoredBytes=MIB)
    node.push(queue, ["x" * MIB], "p", transactionId="known")
    known = {"queue": queue, "partition": "p", "transactionId": "known", "payload": 0}
    new = known | {"transactionId": "new"}
    rejections = node.metric("queen_queue_full_total")

    assert node.api("push", {"items": [known]})[0]["status"] == "duplicate"
    operations = [{"type": "push", **item} for item in (new, known)]
    assert node.api("transaction", {"operations": operations})["reason"] == "duplicate"
    timer = {"op": "schedule", "queue": queue, "partition": "p", "timerKey": "t", "txn": "known"}
    node.api("timers", {"operations": [timer | {"delayMs": 1, "data": 0}]})
    node.advance(1000)
    assert not node.api(f"timers/{queue}/t")["found"]

    status, response = node.request("POST", "/api/v1/push", {"items": [known, new]})
    assert (status, response["queue"]) == (429, queue)
    assert counts(node, queue)["total"] == 1
    eventually(lambda: node.metric("queen_queue_full_total") == rejections + 1)


def test_a_delivery_limit_of_one_dead_letters_only_a_message_that_expired_alone(node, queue):
    node.configure(queue, deliveryLimit=1, leaseTime=30)
    node.push(queue, [1, 2, 3])
    deliveries = [([1, 2, 3], None), ([1], "retry"), ([1], "completed"), ([2], None), ([3], None)]
    for expected, status in deliveries:
        messages = eventually(lambda: node.pop(queue))
        assert data(messages) == expected
        if status:
            settle(node, messages, status)
        node.advance(31_000)
    assert data(node.dead_letters(queue)) == [2]


def test_a_purge_creates_no_group_that_blocks_retention(processes, broker, queue):
    broker.configure(queue, unordered=True)
    assert processes.queenctl(broker, "queue", "purge", queue, "--yes").returncode == 0
    broker.push(queue, [1])
    assert processes.queenctl(broker, "queue", "purge", queue, "--yes").returncode == 1
    assert broker.groups(queue) == []


def test_a_group_whose_jobs_were_removed_is_still_described_and_stable(node, queue):
    node.configure(queue, unordered=True)
    node.push(queue, [1])
    settle(node, node.pop(queue, consumerGroup=queue))
    node.advance(24 * HOUR_MS)
    eventually(lambda: node.api(f"consumer-groups/{queue}")[queue]["partitions"] == [])
    node.push(queue, [2])
    assert data(node.pop(queue, consumerGroup=queue)) == [2]
    assert [row["state"] for row in node.api("consumer-groups") if row["name"] == queue] == [
        "Stable"
    ]


def test_settings_that_void_a_protection_get_a_warning(node, queue):
    options = {"unordered": True, "retryDelayMax": 0}
    (warning,) = node.api("configure", {"queue": queue, "options": options})["warnings"]
    assert "retryDelayMax" in warning
    path = f"/api/v1/consumer-groups/g/queues/{queue}/flow"
    for policy in {"perKey": {"concurrency": 1}}, {"keys": {"acme": {"priority": 1}}}:
        assert "keySeparator" in node.request("PUT", path, policy)[1]["warnings"][0]
        assert "warnings" not in node.request("PUT", path, policy | {"keySeparator": "/"})[1]


def test_a_partition_filter_matches_the_partition_that_the_producer_named(node, queue):
    node.configure(queue, unordered=True)
    for number, partition in enumerate(["acme", "acme2", "acme/eu"]):
        node.push(queue, [number], partition, transactionId="a/b")
    settle(node, node.pop(queue), "dlq")
    for route in "messages", "dlq":
        for partition in "acme", "acme/a/b":
            rows = node.api(route, queue=queue, partition=partition)["messages"]
            assert [row["partition"] for row in rows] == ["acme/a/b"]
    node.api("dlq/replay", {"queue": queue, "partition": "acme"})
    assert data(node.pop(queue)) == [0]


def test_a_job_is_overdue_only_from_the_end_of_its_backoff(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    node.configure("jobs", unordered=True, retryDelay=HOUR_MS, retryJitter=0)
    node.push("jobs", [1])
    settle(node, node.pop("jobs"), "failed")
    for lag_s, overdue_s in (2400, 0), (4800, 1200):
        node.advance(2_400_000)
        eventually(lambda lag_s=lag_s: node.metric("queen_consumer_group_lag_seconds") == lag_s)
        assert node.metric("queen_consumer_group_overdue_seconds") == overdue_s
        if not overdue_s:
            assert not {"stalled", "behind"} & {row["rule"] for row in node.api("needs")["needs"]}


@pytest.mark.parametrize("paused", [False, True])
def test_jobs_are_kept_for_a_first_group_that_a_new_label_adds(node, queue, paused):
    node.configure(queue, unordered=True)
    node.push(queue, [1])
    reader = {"namespace": f"new-{queue}", "consumerGroup": "first"}
    node.api("pop", **reader)
    node.restart()
    node.wait_until_healthy().configure(queue, namespace=reader["namespace"])
    for state in (True, False) if paused else ():
        node.api(f"consumer-groups/first/queues/{queue}/pause", {"paused": state})
    node.advance(2 * HOUR_MS)
    assert counts(node, queue)["pending"] == 1
    assert data(node.api("pop", **reader)["messages"]) == [1]


def test_a_long_poll_that_recreates_the_only_group_gets_the_unfinished_jobs(node, queue):
    node.configure(queue, unordered=True)
    node.push(queue, [1])
    settle(node, node.pop(queue, consumerGroup="only"), "failed")
    worker = node.connect()
    worker.send(f"pop/queue/{queue}?consumerGroup=only&wait=true&timeout=30000")
    assert not node.pop(queue, consumerGroup="only")
    node.request("DELETE", f"consumer-groups/only/queues/{queue}")
    assert worker.http.getresponse().status == 200


def test_a_pop_keeps_its_filter_while_its_group_is_deleted(node, queue):
    node.configure(queue, unordered=True)
    for _ in range(3):
        node.push(queue, [1] * 1000)
    worker = node.connect()
    worker.send(f"pop/queue/{queue}?consumerGroup=twos&where=data%3D2")
    eventually(lambda: node.groups(queue))
    node.request("DELETE", f"consumer-groups/twos/queues/{queue}")
    assert b"transactionId" not in worker.http.getresponse().read()
    node.request("DELETE", f"resources/queues/{queue}")


def test_the_timers_of_a_full_queue_are_counted_and_cause_no_timer_lag(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    node.fill("full")
    node.pop("full")
    timer = {"op": "schedule", "queue": "full", "delayMs": 1, "data": 1}
    for first in range(0, 1200, 200):
        batch = [{**timer, "timerKey": str(n)} for n in range(first, first + 200)]
        node.api("timers", {"operations": batch})
    node.advance(HOUR_MS)
    eventually(lambda: node.metric("queen_consumer_group_lag_seconds") == 3600)
    assert node.metric("queen_timers_fire_lag_seconds") == 0
    [alert] = [each for each in node.api("needs")["needs"] if each["rule"] == "queue-full"]
    assert "1,200 timers" in alert["why"]
