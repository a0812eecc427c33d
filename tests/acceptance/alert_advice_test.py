"""What the alerts name and suggest when several things happen at once, on the manual clock."""

import pytest
from queen_testing import Broker, eventually

MINUTE_MS = 60_000
CONFLICT = "inbox conflict: an earlier step ran again"


def check_after(node, minutes):
    """Waits for a new check, because the node caches the last one."""
    now = node.advance(int(minutes * MINUTE_MS))["now"]
    eventually(lambda: node.api("needs")["checkedAt"] >= now, pause_max_s=0.3)
    return node.api("needs")


def alerts_of(check, rule):
    return [alert for alert in check["needs"] if alert["rule"] == rule]


def suggests_a_change(alert):
    return any(action["method"] != "GET" for action in alert["actions"])


def take(node, queue, group="g"):
    return node.pop(queue, consumerGroup=group, subscriptionMode="all", batch=1)[0]


def test_no_replay_is_suggested_for_an_inbox_conflict(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    for queue in "jobs", "ordered":
        node.configure(queue, unordered=queue == "jobs")
        node.push(queue, [1])
        node.api("ack", take(node, queue) | {"status": "dlq", "error": f"{'x' * 200} {CONFLICT}"})
    alerts = alerts_of(check_after(node, 1), "dead-letters")
    assert [suggests_a_change(alert) for alert in alerts] == [False] * 2
    assert all("delete it if the database has its effect" in alert["why"] for alert in alerts)


def test_no_replay_is_suggested_for_a_message_that_has_a_later_copy(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")

    def push(queue, name):
        node.api("push", {"items": [{"queue": queue, "payload": 1, "transactionId": name}]})

    def replay(queue, target):
        node.api("dlq/replay", {"queue": queue, "consumerGroup": "other", "deliverTo": target})

    # Its messages alone exceed the limit of the search for copies.
    node.push("busy", [1])
    node.api("ack", take(node, "busy") | {"status": "dlq"})
    for _ in range(21):
        node.push("busy", range(1000))
    for queue in "replayed-to-all", "replayed-to-other", "pushed-again", "pushed-another":
        push(queue, "first")
        for group in "g", "other":
            node.api("ack", take(node, queue, group) | {"status": "dlq"})
    node.advance(120 * MINUTE_MS)  # The dedup window ends.
    replay("replayed-to-all", "all")
    replay("replayed-to-other", "group")
    push("pushed-again", "first")
    push("pushed-another", "second")
    alerts = [a for a in alerts_of(check_after(node, 1), "dead-letters") if a["group"] == "g"]
    assert {alert["queue"]: suggests_a_change(alert) for alert in alerts} == {
        "busy": False,
        "replayed-to-all": False,
        "replayed-to-other": True,
        "pushed-again": False,
        "pushed-another": True,
    }
    for alert in alerts:
        assert ("only if" if suggests_a_change(alert) else "could repeat work") in alert["why"]
        assert ("does not know" in alert["why"]) == (alert["queue"] == "busy")


def test_no_replay_is_suggested_if_a_copy_cannot_be_ruled_out(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("erased", retentionEnabled=True, completedRetentionSeconds=1)
    for queue in "erased", "nothing-later":
        node.push(queue, [1], "p")
        for group in "g", "other":
            node.api("ack", take(node, queue, group) | {"status": "dlq"})
    node.api("dlq/replay", {"queue": "erased", "consumerGroup": "other", "deliverTo": "all"})
    for group in "g", "other":
        node.api("ack", take(node, "erased", group))
    node.push("too-many", range(1001))
    messages = node.pop("too-many", consumerGroup="g", subscriptionMode="all", batch=1001)
    acks = [message | {"status": "dlq"} for message in messages]
    node.api("ack/batch", {"consumerGroup": "g", "acknowledgments": acks})

    def unknown_queues():
        alerts = alerts_of(check_after(node, 120), "dead-letters")
        for alert in alerts:
            assert suggests_a_change(alert) == (alert["queue"] == "nothing-later")
        return {alert["queue"] for alert in alerts if "does not know" in alert["why"]}

    eventually(lambda: unknown_queues() == {"erased", "too-many"})


@pytest.mark.parametrize("unordered", [False, True])
def test_a_rate_limit_does_not_hide_that_every_attempt_fails(processes, unordered):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.configure("sms", unordered=unordered)
    node.pop("sms", consumerGroup="g", subscriptionMode="all")
    policy = {"rate": {"messages": 1, "perMs": 60 * MINUTE_MS}}
    assert node.request("PUT", "consumer-groups/g/queues/sms/flow", policy)[0] == 200
    node.push("sms", range(3))
    node.api("ack", take(node, "sms") | {"status": "failed", "error": "invalid key"})
    (alert,) = alerts_of(check_after(node, 20), "behind")
    assert "invalid key" in alert["why"]


@pytest.mark.parametrize(("queues", "total"), [(1, 10), (101, 1010)])
def test_many_errors_do_not_crowd_out_other_alerts(processes, queues, total):
    node = Broker(processes, QUEEN_CLOCK="manual")
    for queue in map("mail-{}".format, range(queues)):
        node.configure(queue, unordered=True)
        node.push(queue, list("ghijklmnopqr"))
        while jobs := node.pop(queue, consumerGroup="g", subscriptionMode="all", batch=12):
            acks = [job | {"status": "dlq", "error": f"bad {job['data']}"} for job in jobs]
            node.api("ack/batch", {"consumerGroup": "g", "acknowledgments": acks})
    check = check_after(node, 1)
    assert alerts_of(check, "manual-clock"), "the least severe alert"
    alerts = alerts_of(check, "dead-letters")
    assert check["total"] - len(check["needs"]) + len(alerts) == total
    assert (len(check["needs"]) <= 1000, check["complete"]) == (True, total < 1000)
    assert (alerts[0]["count"], suggests_a_change(alerts[0])) == (3, False)


@pytest.mark.parametrize("unordered", [False, True])
def test_a_default_group_that_has_only_popped_empty_can_stall(processes, unordered):
    def rules_by_queue(minutes):
        return [(a["queue"], a["rule"]) for a in check_after(node, minutes)["needs"] if a["queue"]]

    node = Broker(processes, QUEEN_CLOCK="manual", METRICS_FLUSH_MS="1000")
    node.configure("delayed", delayedProcessing=86400)
    node.configure("orders", unordered=unordered)
    for queue in "orders", "delayed":
        assert not node.pop(queue)
    for queue in "orders", "delayed", "log":
        node.push(queue, [1, 2])
    assert rules_by_queue(4) == []
    assert rules_by_queue(2) == [("orders", "stalled")]
    assert rules_by_queue(120) == [("orders", "stalled")]
    while node.pop("orders", autoAck="true"):
        pass
    assert rules_by_queue(1) == []


def test_a_new_group_with_an_old_backlog_is_not_unused(processes):
    node = Broker(processes, QUEEN_CLOCK="manual")
    node.push("orders", [1])
    node.advance(30 * 1440 * MINUTE_MS)
    node.api("consumer-groups/g/queues/orders/seek", {"timestamp": "2000-01-01T00:00:00Z"})
    assert not alerts_of(check_after(node, 1), "idle-group")
    assert alerts_of(check_after(node, 8 * 1440), "idle-group")


def test_overdue_timers_name_the_setting_that_holds_them(processes):
    node = Broker(processes, QUEEN_CLOCK="manual", QUEEN_TIMER_HOLD="true")
    timer = {"op": "schedule", "queue": "q", "timerKey": "a", "delaySeconds": 1, "payload": 1}
    node.api("timers", {"operations": [timer]})
    (alert,) = alerts_of(check_after(node, 4), "timers")
    assert "QUEEN_TIMER_HOLD" in alert["why"]
