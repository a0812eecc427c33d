"""The default backoff and retry limits, and the retention of dead letters, on the manual clock."""

import pytest
from queen_testing import LEVEL, Broker, eventually
from queen_testing.releases import broker_at_level_10
from rows import ack, column, millis_between, values

BACKOFF = "retryDelay retryBackoff retryDelayMax"
DAY_MS = 86_400_000


def take(node, queue):
    [message] = node.pop(queue, consumerGroup="g", subscriptionMode="all", batch=1)
    return message


def skip_delay(node, queue):
    """Advances to the end of the delay, checks that it holds until then, and returns its length."""
    [held] = node.waiting(queue, "g")
    assert held["state"] == "retry delay"
    delay_ms = round(millis_between(node.advance(0)["now"], held["until"]))
    node.advance(delay_ms - 2)
    assert not node.pop(queue, consumerGroup="g")
    node.advance(3)
    return delay_ms


def options_of(node, queue):
    return node.api(f"resources/queues/{queue}")["options"]


def test_an_ordered_queue_backs_off_and_skips_nothing(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.push("events", ["first", "second"], "account-7")
    for failures in range(25):
        message = take(node, "events")
        assert message["data"] == "first"
        ack(node, message, "failed", error="connection refused")
        assert skip_delay(node, "events") == min(1000 * 2**failures, 300_000)
    assert node.dead_letters("events") == []

    now = node.advance(1)["now"]
    eventually(lambda: node.api("needs")["checkedAt"] >= now, pause_max_s=0.3)
    [alert] = [each for each in node.api("needs")["needs"] if each["queue"] == "events"]
    assert 'Partition "account-7"' in alert["why"] and "connection refused" in alert["why"]
    arguments = message["transactionId"], "--partition-id", message["partitionId"], "--cg", "g"
    processes.queenctl(node, "ack", *arguments, "--dlq")
    assert column(node.dead_letters("events"), "data") == ["first"]
    assert take(node, "events")["data"] == "second"


def test_a_job_gets_20_attempts(manual, queue):
    manual.configure(queue, unordered=True)
    manual.push(queue, [1])
    for attempt in range(1, 21):
        [result] = ack(manual, take(manual, queue), "failed")
        assert result["dlq"] == (attempt == 20)
        manual.advance(300_000)


def test_the_backoff_follows_each_expiry_below_the_delivery_limit(manual, queue):
    manual.configure(queue, deliveryLimit=3, leaseTime=10)
    manual.push(queue, [1])
    for delay_ms in 1000, 2000:
        take(manual, queue)
        manual.advance(10_000)
        assert skip_delay(manual, queue) == delay_ms
    take(manual, queue)
    manual.advance(10_000)
    assert not manual.pop(queue, consumerGroup="g")
    eventually(lambda: manual.dead_letters(queue))


def test_the_raise_gives_the_backoff_only_to_queues_without_a_delay(processes):
    node = broker_at_level_10(processes, QUEEN_CLOCK="manual")
    node.configure("constant", retryDelay=7000)
    for queue in "plain", "immediate":
        node.push(queue, [1])
        ack(node, take(node, queue), "failed")
    assert column(node.waiting("plain", "g"), "state") == ["ready"]
    node.api("admin/format", {"level": LEVEL})
    node.configure("immediate", retryDelay=0)
    ack(node, take(node, "plain"), "failed")
    assert skip_delay(node, "plain") == 2000
    for _ in "leader", "restarted":
        assert values(options_of(node, "plain"), BACKOFF) == [1000, 2, 300_000]
        assert values(options_of(node, "constant"), BACKOFF) == [7000, 1, 7 * DAY_MS]
        assert options_of(node, "plain")["retryLimit"] == 3
        ack(node, take(node, "immediate"), "failed")
        assert column(node.waiting("immediate", "g"), "state") == ["ready"]
        node.restart()
        node.wait_until_healthy()


@pytest.mark.parametrize("unordered", [False, True])
def test_retention_deletes_the_dead_letters_of_level_11_by_their_own_age(processes, unordered):
    def give_up(*payloads):
        for _ in payloads:
            ack(node, take(node, "hooks"), "dlq")

    def kept():
        return sorted(column(node.dead_letters("hooks"), "data"))

    node = broker_at_level_10(processes, QUEEN_CLOCK="manual")
    node.configure("hooks", unordered=unordered, retentionEnabled=True, retentionSeconds=86_400)
    node.push("hooks", ["a-old"])
    give_up("a-old")
    node.api("admin/format", {"level": LEVEL})
    for payload in "b-purged", "c-early", "d-late":
        node.push("hooks", [payload])
        node.advance(1)
    give_up("b-purged", "c-early")
    [purged] = [each for each in node.dead_letters("hooks") if each["data"] == "b-purged"]
    path = "messages/{partitionId}/{transactionId}".format(**purged)
    assert node.request("DELETE", path)[0] == 200
    node.advance(DAY_MS // 2)
    give_up("d-late")
    node.advance(DAY_MS // 2 - 1)
    assert kept() == ["a-old", "c-early", "d-late"]
    node.advance(1)
    eventually(lambda: kept() == ["a-old", "d-late"])
    node.restart()
    node.wait_until_healthy()
    node.advance(30 * DAY_MS)
    eventually(lambda: kept() == ["a-old"])


def test_retention_deletes_more_dead_letters_than_one_step_takes(manual, queue):
    manual.push(queue, range(500))
    messages = manual.pop(queue, consumerGroup="g", batch=500)
    acks = [message | {"status": "dlq"} for message in messages]
    manual.api("ack/batch", {"consumerGroup": "g", "acknowledgments": acks})
    manual.advance(DAY_MS)
    assert manual.api(f"resources/queues/{queue}")["messages"]["deadLetter"] == 500
    manual.configure(queue, retentionSeconds=3600)
    manual.advance(1)
    eventually(lambda: not manual.dead_letters(queue))
