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


def test_every_run_that_waits_for_a_skipped_message_raises_an_alert(processes):
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual")

    def put(ns, key, value):
        return {"op": "put", "ns": ns, "key": key, "value": value, "forever": True}

    def add_run(run, op, record={}, beside={}, **operation):
        pending = {op: {"since": 1, **operation}, **beside}
        record = {"status": "running", "uid": run, "pending": pending, **record}
        return [put("wf.pay", run, record), put("wf.pay.index", f"open/1/{run}", {})]

    def wait_for(*counts):
        def found():
            alerts = node.api("needs")["needs"]
            return [each["count"] for each in alerts if each["rule"] == "workflow-timer"]

        node.advance(60_000)
        eventually(lambda: found() == list(counts), f"the alerts count {counts} runs")

    node.configure("wf.pay")
    for number in range(100):  # These fill the sample of open runs, because their ids sort first.
        node.api("kv", {"operations": add_run(f"+{number}", "receive:go#1")})

    def beside_child(run, **fields):
        return add_run(run, "run:a#1", beside={"call:b#1": {"since": 1, "child": "ship", **fields}})

    stuck = {
        "beside": beside_child("beside"),
        "timer": add_run("timer", "sleep:a#1", until=2),
        "continue": add_run("continue", "run:a#1"),
        "task": add_run("task", "run:a#1", task="t"),
        "result": add_run("result", "call:a#1", child="ship"),
        "cancel": add_run("cancel", "receive:go#1"),
    }
    healthy = {
        "draining": beside_child("draining", cancelled=True),
        "spared": beside_child("spared", cancellable=False),
        "compensating": add_run("compensating", "receive:go#1", {"cancelled": True}),
        "parent": add_run("parent", "call:a#1", child="ship"),
    }
    others = [put("wf.pay.cancel", run, "cancel") for run in ("cancel", "compensating")]
    others.append(put("wf.ship", "result:call:a#1", {"status": "completed"}))
    for child in "parent:call:a#1", "beside:call:b#1", "draining:call:b#1", "spared:call:b#1":
        others.append(put("wf.ship", child, {"status": "running"}))
    for run, operations in (stuck | healthy).items():
        node.push("wf.pay", [{}], run)
        node.api("kv", {"operations": operations})
    node.api("kv", {"operations": others})
    node.api("pop/queue/wf.pay", consumerGroup="workflow", subscriptionMode="all")
    node.api("consumer-groups/workflow/queues/wf.pay/seek", {"toEnd": True})
    wait_for(len(stuck))
    for run in stuck:
        node.push("wf.pay", [{"type": "retry", "uid": run}], run)
    wait_for()


def test_a_seek_marks_no_run_that_has_expired(processes):
    node = Broker(processes, secure=True, QUEEN_CLOCK="manual")

    def put(ns, key, value):
        return {"op": "put", "ns": ns, "key": key, "value": value, "forever": True}

    def add_open_run(run, pending):
        record = {"status": "running", "uid": run, "pending": pending}
        operations = [put("wf.pay", run, record), put("wf.pay.index", f"open/1/{run}", {})]
        node.api("kv", {"operations": operations})

    for number in range(100):  # These fill the sample of open runs.
        add_open_run(f"+{number}", {})
    # The rules read 10,000 marks, and these ids would precede that of the stalled run.
    for batch in range(20):
        runs = [f"expired-{batch}-{number}" for number in range(500)]
        items = [{"queue": "wf.pay", "partition": run, "payload": {}} for run in runs]
        node.api("push", {"items": items})
    node.push("wf.pay", [{}], "stalled")
    add_open_run("stalled", {"sleep:a#1": {"since": 1, "until": 2}})
    node.api("pop/queue/wf.pay", consumerGroup="workflow", subscriptionMode="all")
    node.api("consumer-groups/workflow/queues/wf.pay/seek", {"toEnd": True})
    node.advance(60_000)
    eventually(lambda: "workflow-timer" in str(node.api("needs")), "the run is reported")
