"""What the history and a restore of an archive say about timers, groups, keys and jobs."""

import pytest
from queen_testing import Processes
from queen_testing.archive import Archive

UNTIL = "2200-01-01T00:00:00.000000Z"
SUBSCRIBED = "2020-01-01T00:00:00.000000Z"


def ack(node, message, status):
    names = "transactionId", "partitionId", "leaseId", "consumerGroup"
    node.api("ack", {name: message[name] for name in names} | {"status": status})


def items(lines, name, *fields):
    return [[item.get(field) for field in fields] for line in lines for item in line.get(name, [])]


@pytest.fixture(scope="module")
def archive():
    with Processes(in_memory=True) as processes:
        archive = Archive(processes)
        node = archive.start_node(QUEEN_CLOCK="manual")
        node.configure("shop.orders", retentionEnabled=True, retentionSeconds=10**8, retryLimit=7)
        node.push("shop.orders", [1], "ada/1")
        for group, query in [
            ("all", {"subscriptionMode": "all", "conflation": "true"}),
            ("new", {"subscriptionMode": "new"}),
            ("from", {"subscriptionFrom": SUBSCRIBED}),
        ]:
            node.pop("shop.orders", consumerGroup=group, **query)
        timer = {"op": "schedule", "queue": "later", "payload": 1}
        for fields in [
            {"timerKey": "every", "every": 3_600_000, "count": 5, "catchUp": "all"},
            {"timerKey": "cron", "cron": "0 9 1 1 *", "timeZone": "Europe/Rome", "until": UNTIL},
            {"timerKey": "once", "delaySeconds": 7200, "txn": "first"},
            {"timerKey": "once", "delaySeconds": 9000, "txn": "second"},
        ]:
            node.advance(1)
            node.api("timers", {"operations": [timer | fields]})
        node.kv("put", "values", "ada", value=1, ttlSeconds=86400)
        node.kv("put", "values", "ada", value=2, forever=True)
        node.kv("put", "values", "adam", value=3, forever=True)
        node.kv("delete", "values", "adam")
        node.configure("kept")
        node.configure("jobs", unordered=True)  # Job queues have retention by default.
        node.push("jobs", [1], "bob", transactionId="job")
        ack(node, node.pop("jobs")[0], "completed")
        node.stop()
        yield archive


@pytest.fixture(scope="module")
def lines(archive):
    return archive.history()


def test_a_timer_is_printed_with_its_rule_and_its_predecessor(lines):
    fields = "every count catchUp cron timeZone until".split()
    assert items(lines, "timers", *fields)[:3] == [
        [3_600_000, 5, "all", None, None, None],
        [None, None, None, "0 9 1 1 *", "Europe/Rome", UNTIL],
        [None] * 6,
    ]
    *earlier, [replaced] = items(lines, "timers", "replaces")
    assert (earlier, replaced["txn"]) == ([[None]] * 3, "first")


def test_a_subscription_is_printed_with_its_start(lines):
    fields = "queue consumerGroup subscriptionMode subscriptionFrom conflation".split()
    assert items(lines, "subscriptions", *fields) == [
        ["shop.orders", "all", "all", None, True],
        ["shop.orders", "new", "new", None, None],
        ["shop.orders", "from", None, SUBSCRIBED, None],
    ]


def test_a_new_queue_is_printed_with_all_its_options(lines):
    options = next(options for [options] in items(lines, "events", "options") if options)
    expected = {"namespace": "shop", "task": "orders", "retryLimit": 7, "unordered": False}
    assert expected.items() <= options.items()


def test_keys_and_jobs_are_printed_with_their_details(lines):
    keys = items(lines, "keys", "expiresAt", "deleted")
    assert [(bool(expiry), deleted) for expiry, deleted in keys] == [
        (True, None),
        (False, None),
        (False, None),
        (False, True),
    ]
    assert items(lines, "pushed", "producerPartition") == [[None], ["bob"]]
    assert items(lines, "acked", "transactionId", "uncertain") == [["job", None]]


def test_an_entity_includes_the_names_below_it(archive):
    lines = archive.history("--entity", "ada")
    assert items(lines, "pushed", "partition") == [["ada/1"]]
    assert items(lines, "keys", "key") == [["ada"], ["ada"]]


def test_a_restore_warns_only_of_what_applies(archive):
    log = archive.run("--restore").stderr
    assert "queues with retention: 2." in log and "encryption of all data is off" in log
    for text in "overdue timers", "needs these encryption keys", "omits", "QUEEN_RAFT_GROUPS":
        assert text not in log
