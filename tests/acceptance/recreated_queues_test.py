"""What the groups of a deleted queue receive from a new queue of that name."""

import pytest
from queen_testing import Broker, broker_at_level_10, eventually
from rows import column

MINUTE_MS = 60_000
RETENTION = {"retentionEnabled": True, "completedRetentionSeconds": 5}


@pytest.fixture
def broker(processes):
    settings = {"QUEEN_CONSUME_IDLE_UNLOAD_S": "1", "LOG_LEVEL": "warn"}
    return Broker(processes, quiet=True, QUEEN_CLOCK="manual", **settings)


def consume(node, queue, group, **query):
    messages = node.pop(queue, consumerGroup=group, autoAck="true", batch=99, **query)
    return sorted(column(messages, "data"))


def delete_queue_of(node, group):
    node.configure("q")
    consume(node, "q", group)
    node.request("DELETE", "resources/queues/q")


def complete_two(node, queue, unordered):
    node.configure(queue, unordered=unordered, **RETENTION)
    node.push(queue, [1, 2])
    assert consume(node, queue, "other", subscriptionMode="all") == [1, 2]


def wait_for_retention(node, queue):
    eventually(lambda: not node.api("messages", queue=queue)["messages"])


@pytest.mark.parametrize("unordered", [False, True])
def test_retention_waits_for_the_group_of_a_deleted_queue(broker, unordered):
    delete_queue_of(broker, "g")
    broker.advance(40 * 24 * 60 * MINUTE_MS)
    assert column(broker.api("consumer-groups", missingQueues="true"), "name") == ["g"]
    for queue in "q", "control":
        complete_two(broker, queue, unordered)
    broker.advance(60 * MINUTE_MS)
    wait_for_retention(broker, "control")
    assert consume(broker, "q", "g") == [1, 2]


def test_a_group_and_its_filter_outlast_a_deletion_and_a_restart(broker):
    broker.configure("q")
    consume(broker, "q", "g", where="data > 1", subscriptionMode="new")
    broker.request("DELETE", "resources/queues/q")
    broker.restart()
    broker.wait_until_healthy().push("q", [1, 2])
    assert consume(broker, "q", "g") == [2]


def test_the_rules_of_groups_change_with_level_11(processes):
    node = broker_at_level_10(processes, QUEEN_CLOCK="manual")
    delete_queue_of(node, "former")
    assert node.api("consumer-groups", missingQueues="true") == []
    node.push("q", [1])
    assert consume(node, "q", "early") == []
    node.api("admin/format", {"level": 11})
    assert [consume(node, "q", group) for group in ("early", "late")] == [[], [1]]
    assert consume(node, "q", "former", subscriptionMode="new") == [1]
