"""Subscriptions by queue and by label, seeks, and their audit events."""

from concurrent.futures import ThreadPoolExecutor

from queen_testing import eventually
from rows import ack, column, values


def drain(node, **query):
    """Returns the sorted payloads that pops by label can get now."""
    payloads = []
    while messages := node.api("pop", autoAck="true", batch=9, **query).get("messages"):
        payloads += column(messages, "data")
    return sorted(payloads)


def consume(node, queue, group="g", **query):
    messages = node.pop(queue, consumerGroup=group, autoAck="true", batch=99, **query)
    return sorted(column(messages, "data"))


def test_a_group_waits_for_its_queue_until_the_group_is_deleted(manual):
    groups = "kept", "everywhere", "here"
    for group in groups:
        assert consume(manual, "future", group) == []
    for path in "everywhere", "here/queues/future":
        assert manual.request("DELETE", f"consumer-groups/{path}")[0] == 200
    manual.push("future", [1])
    tails = [consume(manual, "future", group, subscriptionMode="new") for group in groups]
    assert tails == [[1], [], []]


def test_subscriptions_to_missing_queues_are_listed_on_request(manual):
    manual.push("present.x", [1])
    for queue in "present.x", "absent":
        consume(manual, queue, "listed-by-name")
    for namespace in "present", "later":
        drain(manual, consumerGroup="listed-by-labels", namespace=namespace)
    assert column(manual.api("consumer-groups", q="listed-"), "queueName") == ["present.x"] * 2
    rows = manual.api("consumer-groups", q="listed-", missingQueues="true")
    missing = [(row["queueName"], row.get("namespace")) for row in rows if "queueMissing" in row]
    assert (len(rows), sorted(missing)) == (4, [("", "later"), ("absent", None)])


def test_a_selector_needs_all_its_labels_and_follows_changes(manual):
    for queue in "a.bc", "a.x", "ab.c", "z.bc":
        manual.push(queue, [queue])
    for group, (labels, expected) in enumerate(
        [
            ({"namespace": "a"}, ["a.bc", "a.x"]),
            ({"task": "bc"}, ["a.bc", "z.bc"]),
            ({"namespace": "a", "task": "bc"}, ["a.bc"]),
        ]
    ):
        query = labels | {"consumerGroup": group, "subscriptionMode": "all"}
        explained = manual.api("pop", explain="true", **query)["partitions"]
        assert column(explained, "queue") == drain(manual, **query) == expected
    assert drain(manual, namespace="ab", task="c", consumerGroup=2, subscriptionMode="new") == []
    for queue, namespace in ("a.x", "b"), ("z.bc", "a"):
        manual.api("configure", {"queue": queue, "namespace": namespace})
        manual.push(queue, [f"new {queue}"])
    manual.push("a.later", ["later"])
    assert drain(manual, namespace="a", consumerGroup=0) == ["later", "new z.bc", "z.bc"]
    assert manual.groups("a.later") == ["0"]


def test_the_oldest_matching_subscription_decides_the_start(manual, queue):
    name = f"{queue}.{queue}"
    assert drain(manual, task=queue, consumerGroup="g", subscriptionMode="all") == []
    manual.push(name, [1])
    manual.advance(1)
    assert drain(manual, namespace=queue, consumerGroup="g", subscriptionMode="new") == [1]


def test_a_pop_by_label_is_not_empty_while_any_queue_has_messages(manual, queue):
    for task in "bca":
        manual.push(f"{queue}.{task}", [task] * 3)
        manual.advance(1)
    query = {"namespace": queue, "autoAck": "true", "batch": 1}
    tasks = [manual.api("pop", **query)["messages"][0]["data"] for _ in range(9)]
    assert sorted(tasks) == list("aaabbbccc")
    assert drain(manual, namespace=queue) == []


def test_a_waiting_pop_by_label_gets_a_queue_that_is_created_later(manual, queue):
    query = {"namespace": queue, "consumerGroup": "g", "wait": "true"}
    assert not manual.api("pop", timeout=1, **query).get("messages")
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(manual.api, "pop", timeout=60_000, **query)
        manual.push(f"{queue}.new", [1])
        assert column(waiting.result()["messages"], "data") == [1]


def test_a_start_time_includes_its_own_instant(manual, queue):
    for number in range(3):
        manual.push(queue, [number], str(number))
        manual.advance(1000)
    time = manual.records(queue, "1")[0]["ts"]
    assert consume(manual, queue, subscriptionFrom=time) == [1, 2]
    assert consume(manual, queue, queue, subscriptionMode="new") == []
    assert consume(manual, queue, "alias", subscriptionMode="new-only") == []
    changed = manual.api(f"consumer-groups/{queue}/subscription", {"subscriptionTimestamp": time})
    assert changed["rowsUpdated"] == 1
    assert consume(manual, queue, queue) == [1, 2]


def test_a_new_start_time_reaches_a_subscription_to_a_missing_queue(manual, queue):
    consume(manual, queue, queue, subscriptionFrom="2099-01-01T00:00:00Z")
    body = {"subscriptionTimestamp": "2020-01-01T00:00:00Z"}
    assert manual.api(f"consumer-groups/{queue}/subscription", body)["rowsUpdated"] == 1
    manual.push(queue, [1])
    assert consume(manual, queue, queue) == [1]


def test_a_dry_run_sums_both_directions_of_a_seek(manual, queue):
    for number in range(3):
        for partition in "abc":
            manual.push(queue, [number], partition)
        manual.advance(1000)
    path = f"consumer-groups/g/queues/{queue}"
    assert consume(manual, queue, subscriptionMode="all")
    for partition in "bc":
        manual.api(f"{path}/partitions/{partition}/seek", {"offset": 0})
    seek = {"timestamp": manual.records(queue, "a")[1]["ts"]}
    manual.api(f"{path}/partitions/a/seek", {"offset": 3})
    preview = manual.api(f"{path}/seek", seek | {"dryRun": True})
    assert values(preview, "again skipped") == [2, 2]
    preview = manual.api(f"{path}/partitions/b/seek", {"toEnd": True, "dryRun": True})
    assert values(preview, "again skipped") == [0, 3]
    assert manual.api(f"{path}/seek", seek)["partitionsUpdated"] == 3
    assert consume(manual, queue) == [1, 1, 1, 2, 2, 2]


def test_a_new_start_time_reaches_a_group_of_a_recreated_queue(manual, queue):
    manual.configure(queue)
    for group in queue, "other":
        consume(manual, queue, group)
    manual.request("DELETE", f"resources/queues/{queue}")
    manual.push(queue, [1])
    body = {"subscriptionTimestamp": manual.api("admin/clock", {"advanceMs": 1000})["now"]}
    assert manual.api(f"consumer-groups/{queue}/subscription", body)["rowsUpdated"] == 1
    manual.advance(1000)
    manual.push(queue, [2, 3])
    assert consume(manual, queue, queue) == [2, 3]
    assert consume(manual, queue, "other") == [1, 2, 3]


def test_changes_of_a_group_are_recorded_once(manual, queue):
    manual.push(queue, [1], "p")
    path = f"consumer-groups/g/queues/{queue}"
    consume(manual, queue, "first", subscriptionMode="all")
    consume(manual, queue, "new", subscriptionMode="new")
    consume(manual, queue, subscriptionMode="all")
    for method, suffix, body in [
        ("POST", "/pause", {"paused": True}),
        ("POST", "/pause", {"paused": True}),
        ("POST", "/pause", {"paused": False}),
        ("POST", "/partitions/p/seek", {"offset": 0}),
        ("POST", "/seek", {"toEnd": True}),
        ("PUT", "/flow", {"concurrency": 1}),
        ("PUT", "/flow", {"concurrency": 1}),
        ("PUT", "/flow", {"concurrency": 2}),
        ("DELETE", "/flow", None),
        ("DELETE", "?deleteMetadata=false", None),
        ("DELETE", "", None),
    ]:
        manual.advance(1)
        assert manual.request(method, path + suffix, body)[0] == 200
    events = manual.api("events", queue=queue)["events"][::-1]
    kinds = "subscribed paused resumed moved moved flow flow flow moved deleted"
    assert column(events, "kind") == kinds.split()
    assert column(events[3:], "text") == [
        "moved to offset 0 in partition p",
        "moved to the end",
        "flow policy set",
        "flow policy changed",
        "flow policy removed",
        "restarts at the start of its subscription",
        "group deleted",
    ]
    assert [events[6][side]["concurrency"] for side in ("before", "after")] == [1, 2]


def test_an_event_has_every_changed_option_and_label(manual, queue):
    manual.configure(queue, retryLimit=9)
    options = {"retryLimit": 1, "retryDelay": 5, "retryBackoff": 1.5, "unordered": True}
    for _ in range(2):
        manual.advance(1)
        body = {"queue": queue, "namespace": "n", "task": "t", "options": options}
        manual.api("configure", body)
    changed, created = manual.api("events", queue=queue)["events"]
    assert values(created, "text before") == ["created with leaseTime 300, retryLimit 9", None]
    assert (options | {"namespace": "n", "task": "t"}).items() <= changed["after"].items()
    assert "retryLimit 9 → 1" in changed["text"].split(", ")


def test_every_message_keeps_the_filter_of_its_time(manual, queue):
    assert consume(manual, queue, where="data.n = 0") == []
    for number in range(11):
        manual.push(queue, [{"n": number}, {"n": number + 1}])
        body = {"queue": queue, "where": f"data.n = {number + 1}"}
        manual.api("consumer-groups/g/subscription", body)
    messages = manual.pop(queue, consumerGroup="g", batch=99, where="data.n = 11")
    assert column(column(messages, "data"), "n") == list(range(11))


def test_the_default_group_can_be_paused_in_one_queue_of_a_namespace(manual, queue):
    for task in "ab":
        manual.push(f"{queue}.{task}", [task])
    [leased] = manual.pop(f"{queue}.a")
    manual.push(f"{queue}.a", ["held"])
    path = f"consumer-groups/{leased['consumerGroup']}/queues/{queue}.a/pause"
    manual.api(path, {"paused": True})
    ack(manual, leased)
    assert drain(manual, namespace=queue) == ["b"]
    manual.api(path, {"paused": False})
    assert eventually(lambda: drain(manual, namespace=queue)) == ["held"]


def test_a_deleted_group_leaves_every_queue_and_selector(manual, queue):
    names = [f"{queue}.a", f"{queue}.ab"]
    for name in names:
        manual.push(name, [1])
    for labels in {"namespace": queue}, {"namespace": queue, "task": "a"}:
        drain(manual, consumerGroup=queue, subscriptionMode="all", **labels)
    flow = f"consumer-groups/{queue}/queues/{names[1]}/flow"
    manual.request("PUT", flow, {"concurrency": 1})
    path = f"consumer-groups/{queue}"
    assert manual.request("DELETE", path + "?deleteMetadata=false")[1]["deletedPartitions"] == 2
    assert manual.api(flow)["flow"]["concurrency"] == 1
    assert [manual.groups(name) for name in names] == [[queue]] * 2
    manual.request("DELETE", path)
    assert manual.api(flow)["flow"] is None
    assert [manual.groups(name) for name in names] == [[], []]


def test_a_seek_applies_the_current_filter_to_older_messages(manual, queue):
    consume(manual, queue, where="data.n = 0")
    manual.push(queue, [{"n": 0}, {"n": 1}])
    manual.api("consumer-groups/g/subscription", {"queue": queue, "where": "data.n = 1"})
    manual.api(f"consumer-groups/g/queues/{queue}/seek", {"timestamp": "2020-01-01T00:00:00Z"})
    assert consume(manual, queue) == [{"n": 1}]
