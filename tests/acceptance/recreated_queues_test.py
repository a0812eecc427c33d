"""What the groups of a deleted queue receive from a new queue of that name, and what the broker
reports if they miss messages."""

import pytest
from queen_testing import Broker, eventually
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
def test_retention_waits_ten_minutes_for_a_remembered_group(broker, unordered):
    delete_queue_of(broker, "g")
    for queue in "q", "control":
        complete_two(broker, queue, unordered)
    broker.advance(9 * MINUTE_MS)
    wait_for_retention(broker, "control")
    assert consume(broker, "q", "g") == [1, 2]
    assert 'queue "q"' not in broker.process.output.read_text()


@pytest.mark.parametrize("unordered", [False, True])
def test_the_later_losses_of_a_remembered_group_are_reported(broker, unordered):
    def is_listed():
        broker.advance(10 * MINUTE_MS)
        return broker.api("consumer-groups", missingQueues="true")

    def losses():
        return [alert for alert in broker.api("needs")["needs"] if alert["rule"] == "expired"]

    delete_queue_of(broker, "g")
    consume(broker, "q", "g")
    eventually(lambda: not is_listed())
    complete_two(broker, "q", unordered)
    broker.advance(11 * MINUTE_MS)
    [alert] = eventually(losses, pause_max_s=0.3)
    assert (alert["id"], "deleted queue" in alert["why"]) == ("expired/q/g", True)
    assert consume(broker, "q", "g") == []
    count = "at least 2" if unordered else "2"
    broker.wait_for_log(f'queue "q", group "g": retention deleted {count} messages')


def test_the_messages_that_a_forgotten_group_skips_are_logged(broker):
    delete_queue_of(broker, "g")
    broker.push("q", [1, 2], "a")
    broker.push("q", [3], "b")
    broker.advance(10 * MINUTE_MS)
    assert consume(broker, "q", "g") == []
    broker.wait_for_log('queue "q", group "g": the new consumer group skips 3 messages')
    broker.api("consumer-groups/g/queues/q/seek", {"timestamp": "2000-01-01T00:00:00Z"})
    assert consume(broker, "q", "g") == [1, 2, 3]
    assert broker.process.output.read_text().count('group "g"') == 1


def test_skipped_jobs_are_logged_even_if_their_partitions_are_gone(broker):
    delete_queue_of(broker, "g")
    complete_two(broker, "q", unordered=True)
    broker.advance(24 * 60 * MINUTE_MS)
    eventually(lambda: broker.api("consumer-groups/other")["q"]["partitions"] == [])
    assert consume(broker, "q", "g") == []
    broker.wait_for_log('group "g": the new consumer group skips an unknown number of messages')
