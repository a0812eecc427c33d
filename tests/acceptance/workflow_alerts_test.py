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
