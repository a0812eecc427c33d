"""The alerts of docs/alerts.md about queues, groups and outboxes, on the manual clock."""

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


def test_an_outbox_is_behind_once_a_row_has_waited_a_minute(unused):
    for name, age_s in ("current", 59), ("late", 60):
        status = {"format": 1, "oldestAgeSeconds": age_s}
        unused.kv("put", "queen-outbox", f"{name}/status", value=status, forever=True)
    now = unused.advance(1)["now"]
    eventually(lambda: unused.api("needs")["checkedAt"] >= now, pause_max_s=0.3)
    alerts = unused.api("needs")["needs"]
    assert [alert["outbox"] for alert in alerts if alert["rule"] == "outbox-behind"] == ["late"]
