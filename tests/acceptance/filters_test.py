"""Each filter and condition of a route selects what it names, and nothing else."""

import pytest
from queen_testing import Cluster, Processes, eventually
from queen_testing.jobs import GROUP, JobClient, ack

PAST, FUTURE = "2000-01-01T00:00:00Z", "2100-01-01T00:00:00Z"


@pytest.fixture(scope="module")
def client():
    """Queue `a` has the messages 0 and 1, both completed. Queue `b` has 2, dead, and 3."""
    with Processes(in_memory=True) as processes:
        client = JobClient(Cluster(processes, 1, secure=True, QUEEN_CLOCK="manual"))
        for queue in "ab":
            client.call(
                "configure", {"queue": queue, "namespace": f"n{queue}", "task": f"t{queue}"}
            )
        for number, queue in enumerate("aabb"):
            client.push(queue, range(number, number + 1), f"p{number}")
            client.advance(1)
            if number < 3:
                [message] = client.pop(queue)
                client.commit([ack(message, "dlq" if queue == "b" else "completed")])
                ids = {name: message[name] for name in ("partitionId", "transactionId")}
                client.call("traces", {**ids, "data": {}, "traceNames": ["all", f"t{number}"]})
        yield client


# The path, the list in its response, a field of the rows, and that field's values for each query.
LISTS = {
    ("messages", "messages", "transactionId"): {
        "partition=p1": "1",
        "namespace=na": "1 0",
        "task=tb": "3 2",
        "queue=a&limit=1": "1",
        "queue=a&offset=1": "0",
        f"queue=b&consumerGroup={GROUP}&status=dead_letter": "2",
        f"queue=a&consumerGroup={GROUP}&status=pending": "",
        "queue=a&consumerGroup=other&status=completed": "",
        f"from={PAST}&to=2000-01-02T00:00:00Z": "",
    },
    ("dlq", "messages", "transactionId"): {f"queue=b&from={PAST}": "2", f"from={FUTURE}": ""},
    ("resources/partitions", "partitions", "partition"): {"queue=a&q=P1": "p1"},
    ("resources/queues", "queues", "name"): {
        "namespace=na&stats=cached": "a",
        "task=tb&stats=cached": "b",
        "task=tb&limit=1": "b",
        "namespace=na&task=tb": "",
    },
    ("status/queues", "queues", "name"): {"task=tb": "b", "task=tb&offset=1": ""},
    ("traces/by-name/all", "traces", "transactionId"): {"limit=1&offset=1": "1"},
}


@pytest.mark.parametrize("path, member, field", LISTS)
def test_a_list_has_the_rows_that_its_query_selects(client, path, member, field):
    for query, expected in LISTS[path, member, field].items():
        rows = client.call(f"{path}?{query}")[member]
        assert [row[field] for row in rows] == expected.split(), query


def test_a_search_in_slices_finds_each_message_once(client):
    first = client.call("messages", queue="a", scanLimit=1)
    second = client.call("messages", queue="a", scanLimit=1, scanFrom=first["nextScanFrom"])
    assert sorted(row["payload"] for row in first["messages"] + second["messages"]) == [0, 1]


def test_the_status_counts_only_the_queues_with_a_label(client):
    assert client.call("status", namespace="na")["queues"] == 1
    assert client.call("status", task="tb")["queues"] == 1


def test_the_job_list_has_every_status_unless_it_is_filtered(client, queue):
    def listed(**query):
        return {job["name"]: job["status"] for job in client.call(f"jobs/{queue}", **query)["jobs"]}

    client.configure(queue, unordered=True, retryDelay=3_600_000)
    acks = {"completed": "completed", "dead": "dlq", "retrying": "failed"}
    for status in *acks, "running":
        client.push(queue, range(1), status)
        [message] = client.pop(queue)
        if status in acks:
            client.commit([ack(message, acks[status])])
    for status in "waiting", "cancelled":
        client.push(queue, range(1), status)
    client.call(f"jobs/{queue}/cancelled/0", method="DELETE")
    timer = {"op": "ensure", "queue": queue, "timerKey": "scheduled/0", "partition": "scheduled"}
    client.call("timers", {"operations": [{**timer, "txn": "0", "delayMs": 60_000, "data": 0}]})

    jobs = {f"{each}/0": each for each in [*acks, "running", "waiting", "cancelled", "scheduled"]}
    assert listed() == listed(consumerGroup=GROUP) == jobs
    for name, status in jobs.items():
        assert listed(status=status) == listed(partition=status) == {name: status}
    client.call(f"pop/queue/{queue}/partition/dead%2F0", consumerGroup="h", subscriptionMode="all")
    assert listed(consumerGroup="h", partition="dead") == {"dead/0": "running"}
    assert listed(consumerGroup=GROUP, partition="dead") == {"dead/0": "dead"}


def test_a_key_is_deleted_only_at_the_expected_version(client):
    version = client.call("kv/n/k", {"value": 1, "forever": True}, "PUT")["version"]
    assert {"namespace": "n", "keys": 1} in client.call("resources/kv/namespaces")["namespaces"]
    assert not client.call("kv/n/k", method="DELETE", expect=version + 1)["applied"]
    assert client.call("kv/n/k", method="DELETE", expect=version)["applied"]


def test_a_policy_keeps_the_named_keys_only_on_request(client, queue):
    client.configure(queue)
    client.set_flow(queue, keys={"a": {"weight": 2}})
    path = f"consumer-groups/{GROUP}/queues/{queue}/flow"
    assert list(client.call(path, {"concurrency": 1}, "PUT", keepKeys="true")["flow"]["keys"]) == [
        "a"
    ]
    assert client.call(path, {"concurrency": 1}, "PUT")["flow"]["keys"] == {}


@pytest.mark.parametrize(
    "option", ["retentionSeconds", "completedRetentionSeconds", "maxWaitTimeSeconds"]
)
def test_retention_deletes_only_the_messages_over_its_age(client, queue, option):
    def first_offset():
        client.advance(10)
        entry = {"queue": queue, "partition": "Default", "offset": 0}
        return client.call("fetch", {"entries": [entry]})["entries"][0]["logStartOffset"]

    client.configure(queue, retentionEnabled=True)
    for number in range(2):
        client.push(queue, range(number, number + 1))
        client.drain(queue)
        client.advance(400_000)
    client.configure(queue, **{option: 790})
    assert eventually(first_offset) == 1
