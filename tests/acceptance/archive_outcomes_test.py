"""What the history of an archive says about failures, seeks, locks and fired timers."""

import pytest
from queen_testing import Processes
from queen_testing.archive import Archive
from rows import ack, values


def items(lines, name, fields):
    return [values(item, fields) for line in lines for item in line.get(name, [])]


@pytest.fixture(scope="module")
def archive():
    with Processes(in_memory=True) as processes:
        archive = Archive(processes)
        node = archive.start_node(QUEEN_CLOCK="manual")
        node.push("orders", [{"n": number} for number in range(6)])
        query = {"consumerGroup": "g", "subscriptionMode": "all", "where": "data.n != 3"}
        ack(node, node.pop("orders", batch=1, **query)[0], "failed", error="first", delayMs=0)
        ack(node, node.pop("orders", batch=1, **query)[0], "dlq", error="second")
        for message in node.pop("orders", batch=3, **query):
            ack(node, message)
        node.pop("orders", autoAck="true", **query)
        node.api("consumer-groups/g/queues/orders/partitions/orders/seek", {"offset": 2})

        node.configure("jobs", unordered=True, retryDelay=60_000)
        node.push("jobs", [1], "p", transactionId="job")
        ack(node, node.pop("jobs")[0], "failed", error="third")
        node.api("jobs/jobs/retry", {"all": True})
        node.api("jobs/jobs/cancel", {"all": True})

        lock = {"op": "acquire", "name": "report", "owner": "a", "ttlSeconds": 60}
        [held] = node.api("locks", {"operations": [lock]})["results"]
        for fields in {"ttlSeconds": 90}, {"op": "renew", "token": held["token"]}:
            node.api("locks", {"operations": [lock | fields]})
        node.kv("put", "values", "a", value=1, ttlSeconds=1)
        timer = {"op": "schedule", "queue": "later", "payload": 1}
        for fields in {"timerKey": "once", "delayMs": 500}, {"timerKey": "every", "every": 1000}:
            node.api("timers", {"operations": [timer | fields]})
        node.advance(1000)
        node.request("DELETE", "timers/later/every")
        for value in 2, 3:
            node.kv("put", "values", "a", value=value, forever=True)
        node.api("pop", namespace="n", task="t", consumerGroup="labels")
        node.stop()
        yield archive


@pytest.fixture(scope="module")
def lines(archive):
    return archive.history()


def test_every_message_has_the_outcome_of_its_ack(lines):
    failed = [[0, "retry"], [0, "dead_letter"], [0, "retry"]]
    assert items(lines, "failed", "offset outcome") == failed
    assert items(lines, "acked", "offset uncertain") == [[offset, None] for offset in (1, 2, 4, 5)]


def test_seeks_retries_and_cancellations_are_events(lines):
    events = items(lines, "events", "kind partition from to")
    assert [event for event in events if event[1]] == [
        ["cursor", "orders", 6, 2],
        ["retried", "p/job", 0, 0],
        ["cancelled", "p/job", None, 1],
    ]


def test_a_recurring_timer_continues_after_it_fires(lines):
    assert items(lines, "timers", "timerKey action continues uncertain")[2:] == [
        ["once", "fired", None, None],
        ["every", "fired", True, None],
        ["every", "scheduled", True, None],
        ["every", "cancelled", None, None],
    ]


def test_renewals_of_a_lock_are_left_out(lines):
    assert items(lines, "keys", "key") == [["report#0"], ["a"], ["a"], ["a"]]


def test_a_subscription_has_its_filter_or_labels(lines):
    assert items(lines, "subscriptions", "queue namespace task where") == [
        ["orders", None, None, "data.n != 3"],
        [None, "n", "t", None],
    ]


def test_an_expired_key_has_no_earlier_value(lines):
    assert items(lines, "keys", "before after")[1:] == [[None, 1], [None, 2], [2, 3]]
