"""The alerts of docs/alerts.md about queues, groups and outboxes, on the manual clock."""

from uuid import uuid4

import pytest
from queen_testing import Broker, eventually

MINUTE_MS = 60_000


def test_each_problem_raises_its_alert_once_it_is_old_enough(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")

    def subscribe(queue, **options):
        """The group starts after the existing messages, and gets one new message."""
        node.configure(queue, **options)
        node.pop(queue, consumerGroup="g", subscriptionMode="new")
        node.push(queue, [1], "a")

    def expect_after(minutes, **expected):
        """Waits for a new check, because the node caches the last one."""
        now = node.advance(minutes * MINUTE_MS)["now"]
        eventually(lambda: node.api("needs")["checkedAt"] >= now, pause_max_s=0.3)
        alerts, rules = node.api("needs")["needs"], {}
        for alert in alerts:
            if alert["queue"]:
                rules.setdefault(alert["queue"], []).append(alert["rule"])
        assert {queue: " ".join(names) for queue, names in rules.items()} == expected
        levels = [alert["level"] for alert in alerts]
        assert levels == sorted(levels, key=["now", "today", "know"].index)
        return {alert["rule"]: alert for alert in alerts}

    for partition in "bc":
        node.push("partly", [1], partition)
    node.advance(1000)
    for queue in "waiting", "paused", "dead", "partly":
        subscribe(queue)
    subscribe("expiring", retentionEnabled=True, retentionSeconds=7200)
    node.api("consumer-groups/g/queues/paused/pause", {"paused": True})
    node.api("ack", node.pop("dead", consumerGroup="g")[0] | {"status": "dlq", "error": "bounced"})
    node.configure("jobs", unordered=True)
    node.push("jobs", [1])
    node.push("unread", [1])

    alerts = expect_after(4, dead="dead-letters")
    assert "bounced" in alerts["dead-letters"]["why"]
    node.push("partly", [2], "b")
    node.api("ack", node.api("pop/queue/partly/partition/b", consumerGroup="g")["messages"][0])
    node.push("partly", [3], "b")
    late = {"waiting": "stalled", "partly": "partitions", "paused": "paused"}
    alerts = expect_after(3, **late, dead="dead-letters", expiring="stalled")
    assert (alerts["stalled"]["group"], alerts["partitions"]["partition"]) == ("g", "a")
    node.push("unread", [2])
    late["partly"] = "stalled"
    expect_after(50, **late, dead="dead-letters", expiring="stalled")
    late["jobs"] = "unread-jobs"
    expect_after(5, **late, dead="dead-letters", expiring="stalled expiring", unread="unread")
    node.request("DELETE", "resources/queues/expiring")
    late |= {"waiting": "idle-group", "partly": "idle-group"}
    expect_after(8 * 24 * 60, **late, dead="dead-letters-old")


def alerts_after(node, minutes):
    """The alerts about queues, by rule."""
    now = node.advance(minutes * MINUTE_MS)["now"]
    eventually(lambda: node.api("needs")["checkedAt"] >= now, pause_max_s=0.3)
    return {alert["rule"]: alert for alert in node.api("needs")["needs"] if alert["queue"]}


def take(node, queue):
    return node.pop(queue, consumerGroup="g", subscriptionMode="all", batch=1)[0]


@pytest.mark.parametrize("unordered", [False, True])
def test_new_partitions_do_not_hide_that_the_workers_have_died(processes, unordered):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("orders", unordered=unordered, leaseTime=30)
    node.push("orders", [0], "order-0")
    take(node, "orders")
    node.advance(6 * MINUTE_MS)
    node.push("orders", [1], "order-1")
    assert list(alerts_after(node, 1)) == ["stalled"]


@pytest.mark.parametrize("throttled_jobs", [2, 150])
def test_a_throttled_key_does_not_hide_that_the_workers_have_died(processes, throttled_jobs):
    """With 150, the throttled key fills the sample of late jobs."""
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("mail", unordered=True)
    node.pop("mail", consumerGroup="g", subscriptionMode="all")
    rate = {"messages": 1, "perMs": 60 * MINUTE_MS}
    policy = {"keySeparator": "/", "keys": {"free": {"rate": rate}}}
    assert node.request("PUT", "consumer-groups/g/queues/mail/flow", policy)[0] == 200
    node.push("mail", range(throttled_jobs), "free")
    node.api("ack", take(node, "mail"))
    assert list(alerts_after(node, 16)) == ["behind"]
    node.push("mail", [1], "acme")
    assert "No consumer" in alerts_after(node, 6)["stalled"]["why"]
    # The reason depends on whether the ack counts as recent, which follows the real clock.
    assert "rate limit" not in node.api("topology")["bottleneck"]["message"]


def test_messages_that_expire_before_the_first_worker_are_reported(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    for queue in "jobs", "events":
        node.configure(
            queue, unordered=queue == "jobs", retentionEnabled=True, retentionSeconds=1800
        )
        node.push(queue, [1])
    assert alerts_after(node, 14) == {}
    node.api("fetch", {"entries": [{"queue": "events", "offset": 0}]})
    assert list(alerts_after(node, 2)) == ["expiring"]
    ids = {alert["id"] for alert in node.api("needs")["needs"]}
    assert ids >= {"expiring/jobs", "expiring/events"}
    eventually(lambda: node.metric("queen_queue_unread_seconds") == 2 * 16 * 60)


def test_the_loss_of_unconsumed_messages_is_reported_for_three_days(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    for queue in "events", "jobs", "unread-jobs", "consumed", "log", "leased":
        node.configure(queue, unordered="jobs" in queue, retentionEnabled=True, retentionSeconds=60)
    for queue in "events", "jobs":
        node.pop(queue, consumerGroup="g", subscriptionMode="all")
    for queue in "events", "jobs", "unread-jobs", "consumed", "log", "leased":
        node.push(queue, [1])
    node.pop("leased", consumerGroup="g", subscriptionMode="all", leaseSeconds=3600)
    node.api("ack", take(node, "consumed"))
    node.advance(2 * MINUTE_MS)
    eventually(lambda: list(alerts_after(node, 1)) == ["expired"])
    queues = {alert["queue"] for alert in node.api("needs")["needs"] if alert["queue"]}
    assert queues == {"events", "jobs", "unread-jobs", "log", "leased"}
    node.pop("unread-jobs", consumerGroup="g")
    alerts_after(node, 1)
    assert {alert["queue"] for alert in node.api("needs")["needs"] if alert["queue"]} == queues
    assert alerts_after(node, 72 * 60) == {}


def test_a_group_loses_only_the_messages_that_its_filter_accepts(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("events", retentionEnabled=True, retentionSeconds=60)
    for group, kind in ("accepts", 2), ("excludes", 3):
        node.pop("events", consumerGroup=group, subscriptionMode="all", where=f"data.kind = {kind}")
    node.push("events", [{"kind": 1}, {"kind": 2}])
    node.advance(2 * MINUTE_MS)
    eventually(lambda: "expired" in alerts_after(node, 1))
    alerts = node.api("needs")["needs"]
    assert [alert["group"] for alert in alerts if alert["rule"] == "expired"] == ["accepts"]


def test_a_newer_message_replaces_a_lost_one_only_if_the_conflating_group_accepts_it(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("events", retentionEnabled=True, retentionSeconds=120)
    for group, where in ("loses", "data.kind = 1"), ("conflates", "data.kind > 0"):
        node.pop("events", consumerGroup=group, conflation="true", where=where)
    node.push("events", [{"kind": 1}])
    node.advance(100_000)
    node.push("events", [{"kind": 2}])
    node.advance(30_000)
    eventually(lambda: "expired" in alerts_after(node, 0))
    alerts = node.api("needs")["needs"]
    assert [alert["group"] for alert in alerts if alert["rule"] == "expired"] == ["loses"]


def test_a_replayed_copy_does_not_replace_a_message_that_a_conflating_group_lost(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("events", retentionEnabled=True, retentionSeconds=120)
    node.pop("events", consumerGroup="loses", conflation="true")
    node.push("failed", ["old"])
    node.api("ack", take(node, "failed") | {"status": "dlq"})
    node.advance(1000)
    node.push("events", ["new"])
    node.advance(100_000)
    [letter] = node.dead_letters("failed")
    node.api(f"dlq/{letter['id']}/replay", {"queue": "events", "partition": "events"})
    node.advance(30_000)
    eventually(lambda: "expired" in alerts_after(node, 0))


def replay_of(alert):
    return next((action["body"] for action in alert["actions"] if "body" in action), None)


@pytest.mark.parametrize("unordered", [False, True])
def test_a_suggested_replay_takes_only_the_dead_letters_of_its_alert(processes, unordered):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("orders", unordered=unordered)
    for status, minutes in (402, 0), (402, 25 * 60), (503, 0):
        node.push("orders", [status])
        node.api("ack", take(node, "orders") | {"status": "dlq", "error": f"status {status}"})
        node.advance(minutes * MINUTE_MS)
    alerts = alerts_after(node, 1)
    for rule, count in ("dead-letters", 1), ("dead-letters-old", 2):
        assert alerts[rule]["count"] == count
        assert node.api("dlq/replay", replay_of(alerts[rule]))["matched"] == count


def test_no_replay_is_suggested_after_a_seek_or_for_a_deleted_group(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    for queue in "jobs", "ordered", "events":
        node.configure(queue, unordered=queue == "jobs")
        node.push(queue, [1])
        node.api("ack", take(node, queue) | {"status": "dlq"})
    for queue in "jobs", "ordered":
        node.api(f"consumer-groups/g/queues/{queue}/seek", {"timestamp": "2000-01-01T00:00:00Z"})
        node.api("ack", take(node, queue))
    node.request("DELETE", "consumer-groups/g/queues/events")
    alerts_after(node, 1)
    alerts = {alert["queue"]: alert for alert in node.api("needs")["needs"] if alert["queue"]}
    assert [replay_of(alert) for alert in alerts.values()] == [None] * 3
    assert "could repeat work" in alerts["jobs"]["why"]
    assert "could repeat work" in alerts["ordered"]["why"]
    assert "no longer reads" in alerts["events"]["why"]


def test_a_replay_for_one_group_raises_no_alert_for_another(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("orders", retentionEnabled=True, retentionSeconds=3600)
    node.push("orders", [1])
    node.api("ack", node.pop("orders", consumerGroup="other", subscriptionMode="all")[0])
    node.api("ack", take(node, "orders") | {"status": "dlq"})
    node.api("dlq/replay", replay_of(alerts_after(node, 1)["dead-letters"]) | {"dryRun": False})
    node.api("ack", take(node, "orders"))
    assert alerts_after(node, 40) == {}
    node.advance(40 * MINUTE_MS)
    eventually(lambda: not node.records("orders", "orders"))
    assert alerts_after(node, 1) == {}


def test_one_error_has_one_alert_and_its_limit_makes_the_check_incomplete(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("orders", unordered=True)
    node.push("orders", range(101))
    while jobs := node.pop("orders", consumerGroup="g", subscriptionMode="all"):
        # Each id crosses the byte at which a signature is cut.
        acks = [job | {"status": "dlq", "error": f"{'x' * 100} {uuid4()}"} for job in jobs]
        node.api("ack/batch", {"consumerGroup": "g", "acknowledgments": acks})
    assert alerts_after(node, 1)["dead-letters"]["count"] == 101
    assert node.api("needs")["complete"]
    assert alerts_after(node, 25 * 60)["dead-letters-old"]["count"] == 100
    assert not node.api("needs")["complete"]


def test_an_idle_group_with_labels_is_deleted_only_if_it_reads_no_other_queue(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    for queue in "shop.orders", "mail.sent", "mail.bounced":
        node.push(queue, [1, 2])
    for name in "shop", "mail":
        page = node.api("pop", namespace=name, consumerGroup=name, subscriptionMode="all", batch=1)
        node.api("ack", page["messages"][0])
    alerts_after(node, 8 * 24 * 60)
    alerts = [alert for alert in node.api("needs")["needs"] if alert["rule"] == "idle-group"]
    actions = [action for alert in alerts for action in alert["actions"]]
    deletions = [action["path"] for action in actions if action["method"] == "DELETE"]
    assert (len(alerts), deletions) == (3, ["/api/v1/consumer-groups/shop"])
    node.request("DELETE", deletions[0])
    alerts_after(node, 1)
    assert "shop" not in {alert["group"] for alert in node.api("needs")["needs"]}


def test_a_repeated_ack_is_not_progress(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    node.push("orders", [1, 2])
    message = take(node, "orders")
    node.api("ack", message)
    assert node.api("ack", message)[0]["noop"]

    def counts():
        series = node.api("analytics/queue-ops", queue="orders")["series"]
        return [sum(row[name] or 0 for row in series) for name in ("ackRequests", "ackSuccess")]

    eventually(lambda: counts() == [2, 1])


@pytest.mark.parametrize("status", ["failed", "retry"])
def test_a_running_retry_is_late_from_its_own_start(processes, status):
    node = Broker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    node.configure("exports", unordered=True, leaseTime=3600)
    node.push("exports", ["large"])
    node.api("ack", take(node, "exports") | {"status": status, "delayMs": 60 * MINUTE_MS})
    node.advance(60 * MINUTE_MS)
    take(node, "exports")
    for minutes, overdue_s, rules in (4, 240, []), (2, 360, ["behind"]):
        node.advance(minutes * MINUTE_MS)
        node.push("exports", ["small"])
        node.api("ack", take(node, "exports"))
        eventually(lambda s=overdue_s: node.metric("queen_consumer_group_overdue_seconds") == s)
        assert list(alerts_after(node, 0)) == rules


def test_an_outbox_is_behind_once_a_row_has_waited_a_minute(unused):
    for name, age_s in ("current", 59), ("late", 60):
        status = {"format": 1, "oldestAgeSeconds": age_s}
        unused.kv("put", "queen-outbox", f"{name}/status", value=status, forever=True)
    now = unused.advance(1)["now"]
    eventually(lambda: unused.api("needs")["checkedAt"] >= now, pause_max_s=0.3)
    alerts = unused.api("needs")["needs"]
    assert [alert["outbox"] for alert in alerts if alert["rule"] == "outbox-behind"] == ["late"]
