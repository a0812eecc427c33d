"""Workflow alerts follow the index rows, unless the record shows that a row is outdated."""

from queen_testing import Broker, eventually


def test_an_alert_ends_when_an_older_worker_leaves_its_index_row_behind(processes):
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual")

    def put(suffix, key, value):
        node.kv("put", "wf.pay" + suffix, key, value=value, forever=True)

    def wait_for(*expected):
        def ids():
            return {alert["id"] for alert in node.api("needs")["needs"] if "workflow" in alert}

        node.advance(60_000)
        eventually(lambda: ids() == set(expected), f"the alerts are {expected}")

    node.configure("wf.pay")
    for key in "daily@schedule", "start:a/b":
        timer = {"op": "schedule", "queue": "wf.pay", "delaySeconds": 86400, "data": 1}
        node.api("timers", {"operations": [{**timer, "timerKey": key}]})
    put("", "a/b", {"status": "queued", "uid": "u"})
    put(".index", "timed/a/b", {"at": 0})
    put("", "1", {"status": "running", "parked": True, "pending": {"run:a#1": {"failures": 9}}})
    put(".index", "retrying/1", {"at": 0, "error": {"message": "no key"}})
    put(".index", "parked/1", {"at": 0})
    put(".schedules", "daily", "1")
    put(".index", "skipped/daily", {"at": 0, "count": 2, "run": "1"})
    wait_for("workflow-retrying/pay", "workflow-parked/pay", "workflow-schedule/pay/daily")

    put("", "1", {"status": "running", "pending": {}})
    put(".schedules", "daily", "2")
    put(".index", "missed/1", {"at": 0, "message": "the signal went to an earlier receive"})
    wait_for("workflow-signal/pay/missed")
    node.kv("delete", "wf.pay.index", "missed/1")
    wait_for()

    node.request("DELETE", "resources/queues/wf.pay")
    wait_for("workflow-timer/pay", "workflow-schedule/pay/daily")


def test_a_deleted_start_of_a_run_or_child_raises_an_alert(processes):
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual")

    def push_starts():
        for run in "root", "u:call:c#1":
            item = {"queue": "wf.ship", "partition": run, "payload": {"type": "start"}}
            node.api("push", {"items": [item]})

    def wait_for(*expected):
        def runs():
            alerts = node.api("needs")["needs"]
            return {each["partition"] for each in alerts if "deleted start" in each["title"]}

        node.advance(60_000)
        eventually(lambda: runs() == set(expected), f"the alerts name {expected}")

    node.configure("wf.order")
    push_starts()
    parent = {"status": "running", "uid": "u", "pending": {"call:c#1": {"child": "ship"}}}
    node.kv("put", "wf.order", "parent", value=parent, forever=True)
    node.kv("put", "wf.order.index", "open/1/parent", value={}, forever=True)
    node.kv("put", "wf.ship", "root", value={"status": "queued", "uid": None}, forever=True)
    wait_for()
    node.request("DELETE", "resources/queues/wf.ship")
    wait_for("root", "parent")
    node.configure("wf.ship")
    wait_for("root", "parent")
    push_starts()
    wait_for()
