"""Routes that read messages, dead letters, entities, traces and lists, and `onceField`."""

from contextlib import closing
from datetime import datetime

import pytest
from queen_testing import LEVEL_HEADER, Broker, Processes


def column(rows, field):
    return [row[field] for row in rows]


def values(row, fields):
    return [row[field] for field in fields.split()]


def ack(node, message, status, **fields):
    names = "transactionId", "partitionId", "leaseId", "consumerGroup"
    node.api("ack", {name: message[name] for name in names} | {"status": status} | fields)


def pop(node, queue, group="g", **query):
    return node.pop(queue, consumerGroup=group, subscriptionMode="all", batch=1, **query)[0]


@pytest.fixture(scope="module")
def node():
    """Messages 0 to 4 are a second apart: completed, dead twice, leased and pending."""
    with Processes(in_memory=True) as processes:
        node = Broker(processes, QUEEN_CLOCK="manual")
        node.configure("shop.orders", leaseTime=86400)
        for number in range(5):
            node.push("shop.orders", [number], "order-7", transactionId=f"t{number}")
            node.advance(1000)
        for status, error in ("completed", ""), ("dlq", "code 1"), ("dlq", "no stock"):
            ack(node, pop(node, "shop.orders"), status, error=error)
            node.advance(1000)
        node.leased = pop(node, "shop.orders")
        for number, partition in (5, "order-7/mail"), (6, "order-70"):
            node.push("shop.mail", [number], partition)
            node.advance(1000)
        yield node


def test_messages_are_filtered_and_paged_newest_first(node):
    times = column(node.records("shop.orders", "order-7"), "ts")
    for query, expected in [
        ({}, [6, 5, 4, 3, 2, 1, 0]),
        ({"task": "mail"}, [6, 5]),
        ({"partition": "order-70"}, [6]),
        ({"limit": 3, "offset": 1}, [5, 4, 3]),
        ({"limit": 1}, [6]),
        ({"offset": 9}, []),
        ({"from": times[1], "to": times[3]}, [3, 2, 1]),
        ({"status": "pending"}, [6, 5, 4]),
        ({"status": "processing", "consumerGroup": "g"}, [3]),
        ({"status": "completed"}, [0]),
        ({"status": "dead_letter"}, [2, 1]),
        ({"status": "failed"}, [2, 1]),
    ]:
        page = node.api("messages", namespace="shop", **query)
        assert (column(page["messages"], "data"), page["total"]) == (expected, len(expected)), query
    minute = node.api("messages", queue="shop.orders", to=times[4][:16] + "Z")
    assert minute["total"] == 5
    for query in "status=x", "scanFrom=1", "scanFrom=1.x", "scanFrom=1.2x", "scanLimit=0":
        assert node.request("GET", f"messages?{query}")[0] == 400, query


def test_a_message_shows_its_state_in_each_group(node):
    listed = node.api("messages", queue="shop.orders")["messages"]
    for number, status, consumed, error in [
        (0, "completed", True, None),
        (2, "dead_letter", True, "no stock"),
        (3, "processing", False, None),
        (4, "pending", False, None),
    ]:
        message = node.api(f"messages/{node.leased['partitionId']}/t{number}")
        assert values(message, "offset status errorMessage") == [number, status, error]
        assert column(message["consumerGroups"], "consumed") == [consumed]
        assert (message["leaseExpiresAt"] is not None) == (status == "processing")
        assert listed[4 - number]["busStatus"] == {"consumedBy": consumed, "totalGroups": 1}


def test_the_mode_of_a_queue_follows_its_readers(node, queue):
    node.push(queue, [1])
    assert node.api("messages", queue=queue)["mode"]["type"] == "none"
    node.pop(queue)
    page = node.api("messages", queue=queue)
    assert (page["mode"]["type"], page["messages"][0]["queueStatus"]) == ("queue", "processing")
    pop(node, queue)
    mode = {"type": "hybrid", "hasQueueMode": True, "busGroupsCount": 1}
    assert node.api("messages", queue=queue)["mode"] == mode
    mode = {"type": "bus", "hasQueueMode": False, "busGroupsCount": 1}
    message = node.api(f"messages/{node.leased['partitionId']}/t0")
    assert (message["mode"], message["queueConfig"]["leaseTime"]) == (mode, 86400)


def test_dead_letters_are_filtered_and_paged_newest_first(node):
    newer, older = column(node.dead_letters("shop.orders"), "failedAt")
    for query, expected, total in [
        ({"from": newer}, [2], 1),
        ({"to": older}, [1], 1),
        ({"limit": 1}, [2], 2),
        ({"limit": 1, "offset": 1}, [1], 2),
        ({"signature": "code <n>"}, [1], 1),
        ({"partition": "order-7", "consumerGroup": "g"}, [2, 1], 2),
        ({"partition": "order"}, [], 0),
        ({"consumerGroup": "other"}, [], 0),
    ]:
        page = node.api("dlq", queue="shop.orders", **query)
        assert (column(page["messages"], "data"), page["total"]) == (expected, total), query
        assert "nextOffset" not in page["pagination"]
    assert "data" not in node.api("dlq", queue="shop.orders", payload="false")["messages"][0]
    page = node.api("analytics/dlq-signatures", queue="shop.orders")
    assert values(page, "oldest newest avgBytes groups") == [older, newer, 1, ["g"]]
    page = node.api("analytics/dlq-signatures", queue="shop.orders", limit=1)
    assert values(page, "rowsNow sample") == [2, 1]


def test_the_eight_most_frequent_signatures_are_listed(node, queue):
    signatures = {
        "z 1": "z <n>",
        "z 90": "z <n>",
        "a 2026-07-30.": "a <date>.",
        "b 2026-07-30T11:02:44.5+02:00": "b <date>",
        "c 2026-07-3x": "c <n>-<n>-3x",
        "d 0123456789abcdef 0123456789abcde": "d <id> 0123456789abcde",
        "e abcdefabcdefabcd A1 Z1 z1": "e abcdefabcdefabcd A1 Z1 z1",
        "f 01900000-0000-7000-8000-000000000001 x-0123456789abcdef": "f <id> x-<id>",
        "g" * 119 + "é": "g" * 119,
    }
    for error in [*signatures, "h"]:
        node.push(queue, [1])
        ack(node, pop(node, queue), "dlq", error=error)
    rows = node.api("analytics/dlq-signatures", queue=queue)["signatures"]
    assert column(rows, "text") == list(signatures.values())[1:]
    assert values(rows[0], "n share") == [2, 0.2]


def test_an_entity_has_the_rows_under_its_name(node):
    for key in "order-7", "order-7:lock", "order-7/invoice", "order-70":
        node.kv("put", "orders", key, value=key, forever=True)
    node.kv("put", "orders", "order-7/expired", value=1, ttlSeconds=1)
    node.advance(1000)
    timer = {"op": "schedule", "queue": "shop.orders", "payload": 1}
    timers = [("order-7:late", "order-7", 9), ("soon", "order-7/x", 8), ("other", "order-70", 7)]
    for key, partition, hours in timers:
        fields = {"timerKey": key, "partition": partition, "delaySeconds": hours * 3600}
        node.api("timers", {"operations": [timer | fields]})
    entity = node.api("entities/order-7")
    assert column(entity["keys"], "value") == ["order-7", "order-7/invoice", "order-7:lock"]
    assert column(entity["timers"], "timerKey") == ["soon", "order-7:late"]
    assert column(entity["messages"], "data") == [5, 4, 3, 2, 1, 0]
    statuses = "pending pending processing dead_letter dead_letter completed"
    assert column(entity["messages"], "status") == statuses.split()
    assert sorted(column(entity["deadLetters"], "errorMessage")) == ["code 1", "no stock"]
    assert ["g", 2] in [values(row, "consumerGroup pending") for row in entity["backlog"]]
    assert entity["incomplete"] == [] and "encryptedKeys" not in entity

    entity = node.api("entities/order-7", limit=2)
    assert (len(entity["keys"]), column(entity["messages"], "data")) == (2, [5, 4, 3])
    gaps = [values(row, "list reason") for row in entity["incomplete"]]
    assert gaps == [["keys", "limit"], ["messages", "limit"]]

    entity = node.api("entities/order-7", scanLimit=1)
    assert (len(entity["deadLetters"]), entity["messages"][-1]["status"]) == (1, "consumed")
    gaps = [values(row, "list reason") for row in entity["incomplete"]]
    assert gaps == [["deadLetters", "scanLimit"], ["timers", "scanLimit"]]


def test_traces_are_paged_and_counted_by_name(node):
    partition = node.leased["partitionId"]
    trace = {"partitionId": partition, "transactionId": "t0", "data": 0}
    for number, (message, names) in enumerate([("t0", ["a", "a"]), ("t0", "a"), ("t1", "a")]):
        node.api("traces", trace | {"transactionId": message, "traceNames": names, "data": number})
        node.advance(1000)
    node.api("traces", trace | {"traceNames": "b", "data": 3})
    for path, total in (f"traces/{partition}/t0", 3), ("traces/by-name/a", 3):
        page = node.api(path, offset=1, limit=1)
        assert (column(page["traces"], "data"), page["total"]) == ([1], total)
    for offset, expected in enumerate([["b", 1, 1], ["a", 3, 2]]):
        [row] = node.api("traces/names", offset=offset, limit=1)["trace_names"]
        assert values(row, "trace_name trace_count message_count") == expected
    assert node.api("traces/names", limit=1000)["pagination"]["limit"] == 1000
    many = [str(number) for number in range(65)]
    for names, status in ("", 400), ([1], 400), ("x" * 1025, 400), (many, 400), (many[1:], 201):
        assert node.request("POST", "traces", trace | {"traceNames": names})[0] == status


def test_lists_are_searched_sorted_and_paged(node):
    for queue, partitions in ("Zoo.a", 2), ("Zoo.b", 3), ("Zoo.c", 1):
        for partition in range(partitions):
            node.push(queue, [1], str(partition))
    for query, expected in [
        ({}, "abc"),
        ({"sort": "name"}, "cba"),
        ({"sort": "partitions"}, "bac"),
        ({"sort": "partitions", "order": "ASC"}, "cab"),
    ]:
        query |= {"q": "zOO.", "limit": 2, "fields": "name,"}
        first = node.api("resources/queues", **query)
        second = node.api("resources/queues", after=first["nextAfter"], **query)
        assert first["queues"] + second["queues"] == [{"name": f"Zoo.{task}"} for task in expected]
        assert second["nextAfter"] is None
    for query in "sort=color", "order=up", "after=x", "after=WzFd":
        assert node.request("GET", f"resources/queues?{query}")[0] == 400, query


def test_times_are_accepted_in_several_notations(node):
    start = "2100-01-01T11:02:00.000000Z"
    start_ms = int(datetime.fromisoformat(start).timestamp()) * 1000
    for time in start_ms, "2100-01-01 11:02z", "2100-01-01t13:02+02", "2100-01-01T13:02:00 02:00":
        window = node.api("analytics/retention", **{"from": time, "to": time})["timeRange"]
        assert window["from"] == start
    for time, reason in [
        (10**9, "in seconds"),
        (10**11 - 1, "in seconds"),
        (10**14, "in microseconds"),
        (-(10**10), "since 1970"),
        ("2100-01-01T11:02:00", "has no zone"),
        ("2100-01-01Tnoon", "ISO 8601"),
        ("2100", "with its zone"),
    ]:
        status, response = node.request("GET", f"dlq?from={time}")
        assert status == 400 and reason in response["error"], time


def test_a_pop_returns_the_markers_that_once_field_names(node, queue):
    prefix = "a%2Fb-%C3%A9!/"
    marker = node.kv("put", "queen-once", prefix + "done", value=1, forever=True)
    number = node.kv("put", "queen-once", prefix + "7", value=1, forever=True)
    node.kv("put", "queen-once", prefix + "expired", value=1, ttlSeconds=1)
    node.advance(1000)
    events = "done", 1.5, None, "x" * 511, 7, "expired", "x" * 510
    node.push(queue, [{"other": "done"}] + [{"event": event} for event in events])
    query = {"subscriptionMode": "all", "batch": 9}
    batch = node.api(f"pop/queue/{queue}", consumerGroup="a/b-é!", onceField="event", **query)
    assert [values(row, "key version") for row in batch["markers"]] == [
        ["done", marker["version"]],
        ["7", number["version"]],
        ["expired", 0],
        ["x" * 510, 0],
    ]
    assert "markers" not in node.api(f"pop/queue/{queue}", consumerGroup="g", **query)


def test_a_batch_has_at_most_512_markers(node, queue):
    node.push(queue, [{"event": number} for number in range(513)])
    batch = node.api(f"pop/queue/{queue}", onceField="event", batch=513)
    assert (len(batch["messages"]), len(batch["markers"])) == (513, 512)


def test_a_rollback_is_listed_with_the_vote_that_caused_it(node):
    message = {name: node.leased[name] for name in ("transactionId", "partitionId")}
    stale = {"type": "ack", "consumerGroup": "g", "leaseId": node.leased["id"], **message}
    push = {"type": "push", "items": [{"queue": "shop.mail", "payload": 1}]}
    response = node.request("POST", "transaction", {"operations": [push, stale]})[1]
    assert response["success"] is False
    for query in {}, {"verdict": "refused"}:
        rows = node.api("admin/transactions/recent", **query)["transactions"]
        [row] = [row for row in rows if row["verdict"] == "refused"]
        assert (row["kind"], row["votes"][0]["vote"]) == ("transaction", "no")
        assert row["votes"][0]["reason"] == row["reason"]
    slow = node.api("admin/transactions/recent", verdict="slow")["transactions"]
    assert (row in slow) == (row["tookUs"] >= 100_000)
    assert all(other["tookUs"] >= 100_000 for other in slow)


def test_a_fetch_obeys_its_bounds(node):
    entry = {"queue": "shop.orders", "partition": "order-7", "offset": 1}
    [page] = node.api("fetch", {"entries": [entry | {"maxBytes": 1}]})["entries"]
    assert (column(page["records"], "payload"), page["highWatermark"]) == ([1], 5)
    since = {"queue": "shop.orders", "partition": "order-7", "timestamp": page["records"][0]["ts"]}
    [found] = node.api("fetch/offsets", {"entries": [since]})["entries"]
    assert found["offset"] == 1
    for path, entries, status in [
        ("fetch", [], 200),
        ("fetch", [entry] * 1024, 200),
        ("fetch", [entry] * 1025, 400),
        ("fetch", [entry | {"maxBytes": 0}], 400),
        ("fetch", [entry | {"partition": "p" * 1025}], 400),
        ("fetch/offsets", [], 200),
        ("fetch/offsets", [entry], 400),
    ]:
        assert node.request("POST", path, {"entries": entries})[0] == status


def test_events_are_selected_by_an_inclusive_range(node, queue):
    for seconds in 1, 2, 3:
        node.configure(queue, leaseTime=seconds)
        node.advance(1000)
    events = node.api("events", queue=queue)["events"]
    newest, middle, _ = events
    assert values(newest, "before after") == [{"leaseTime": 2}, {"leaseTime": 3}]
    window = {"from": middle["at"], "to": middle["at"]}
    assert node.api("events", queue=queue, **window)["events"] == [middle]
    first = node.api("events", queue=queue, limit=2)
    rest = node.api("events", queue=queue, after=first["nextAfter"])
    assert (first["events"], rest["events"], rest["nextAfter"]) == (events[:2], events[2:], None)


def test_a_message_has_the_failures_of_its_worst_group_and_a_status_in_each(node, queue):
    trace_id = "01900000-0000-7000-8000-000000000001"
    node.configure(queue, retryDelay=0)
    node.push(queue, [1], transactionId="t", traceId=trace_id)
    for group, statuses in [
        ("done", ["failed"] * 3 + ["completed"]),
        ("twice", ["failed"] * 2),
        ("once", ["failed"]),
    ]:
        for status in statuses:
            ack(node, pop(node, queue, group), status, error=group)
    path = f"messages/{pop(node, queue, 'leased')['partitionId']}/t"
    assert values(node.api(path), "retryCount errorMessage traceId") == [2, "twice", trace_id]
    ack(node, pop(node, queue, "once"), "dlq", error="given up")
    assert values(node.api(path), "retryCount errorMessage") == [1, "given up"]
    statuses = {"done": "completed", "twice": "pending", "once": "dead_letter"}
    for group, status in (statuses | {"leased": "processing"}).items():
        [row] = node.api("messages", queue=queue, consumerGroup=group)["messages"]
        assert row["status"] == status
        assert row["busStatus"] == {"consumedBy": 2, "totalGroups": 4}


def test_an_entity_shows_why_its_messages_wait_and_omits_large_payloads(node, queue):
    node.configure(queue, retryDelay=3_600_000)
    node.push(queue, ["x" * (65536 - 2), "x" * (65536 - 1)], queue)
    ack(node, pop(node, queue, "failed"), "failed", error="declined")
    with closing(node.connect()) as worker:
        worker.headers |= {"Queen-Worker": "ada", **LEVEL_HEADER}
        worker.call(f"pop/queue/{queue}", consumerGroup="leased", subscriptionMode="all", batch=1)
    node.pop(queue, consumerGroup="late", subscriptionMode="new")
    node.pop(queue, consumerGroup="filtered", subscriptionMode="all", where="data = 1")
    entity = node.api(f"entities/{queue}")
    fields = "consumerGroup state deliveries retryCount worker lastError"
    assert [values(row, fields) for row in entity["backlog"]] == [
        ["failed", "retry delay", 1, 1, None, "declined"],
        ["leased", "leased", 1, 0, "ada", None],
    ]
    assert entity["backlog"][0]["until"] == node.waiting(queue, "failed")[0]["until"]
    assert {row["offset"]: "data" in row for row in entity["messages"]} == {0: True, 1: False}
    node.push(queue, [1], f"{queue}:second")
    gaps = node.api(f"entities/{queue}", limit=1)["incomplete"]
    assert column(gaps, "list") == ["backlog", "messages", "partitions"]


def test_a_replay_and_a_purge_select_dead_letters_by_each_filter(node, queue):
    for number, (partition, group) in enumerate(["ag", "bg", "ch"]):
        node.push(queue, [number], partition)
        query = {"consumerGroup": group, "subscriptionMode": "all"}
        [message] = node.api(f"pop/queue/{queue}/partition/{partition}", **query)["messages"]
        ack(node, message, "dlq", error=partition)
        node.advance(86_400_000)
    newest, middle, oldest = letters = node.dead_letters(queue)
    page = node.api("analytics/dlq-signatures", queue=queue)
    days = [{"day": letter["failedAt"][:10], "n": 1} for letter in letters[::-1]]
    assert page["byDay"] == days == [row["byDay"][0] for row in page["signatures"]]
    assert (page["groups"], column(page["signatures"], "group")) == (["g", "h"], ["g", "g", "h"])
    for selection, matched in [
        ({"consumerGroup": "g"}, 2),
        ({"partition": "b"}, 1),
        ({"from": middle["failedAt"]}, 2),
        ({"to": oldest["failedAt"]}, 1),
    ]:
        response = node.api("dlq/replay", {"queue": queue, "dryRun": True} | selection)
        assert response["matched"] == matched, selection
    for selection, remaining in ({"to": oldest["failedAt"]}, [2, 1]), ({"consumerGroup": "g"}, [2]):
        response = node.connection.call("dlq", method="DELETE", queue=queue, **selection)
        assert values(response, "deleted consumerGroup") == [1, selection.get("consumerGroup")]
        assert column(node.dead_letters(queue), "data") == remaining
    node.api(f"dlq/{newest['id']}/replay", {"partition": "elsewhere"})
    assert node.payloads(queue, "elsewhere") == [2]


def test_messages_are_listed_for_an_hour_by_default(node, queue):
    node.push(queue, [1])
    for millis, total in (3_600_000, 1), (1, 0):
        node.advance(millis)
        assert node.api("messages", queue=queue)["total"] == total
