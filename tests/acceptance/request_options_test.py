"""Less common parameters and encodings of the HTTP API."""

import gzip
import json
import struct
from contextlib import closing

from rows import ack, column, response_headers, values


def prefixed(length_format, text):
    return struct.pack(length_format, len(text)) + text.encode()


def binary_push(queue, flags, items):
    group = prefixed("<H", queue) * 2 + struct.pack("<I", len(items))
    content = b"".join(prefixed("<H", name) + prefixed("<I", payload) for name, payload in items)
    return b"QPB1" + struct.pack("<BI", flags, 1) + group + content


def send_bytes(broker, method, path, body=None):
    with closing(broker.connect().http) as connection:
        connection.request(method, f"/api/v1/{path}", body)
        response = connection.getresponse()
        return response.status, response.read()


def test_a_binary_push_is_deduplicated_and_validated(broker, queue):
    body = binary_push(queue, 2 | 4, [("a", "1"), ("a", "2"), ("", "[3]")])
    status, response = send_bytes(broker, "POST", "push", body)
    counts = {"count": 3, "queued": 2, "duplicate": 1, "error": 0}
    assert (status, json.loads(response)) == (201, counts)
    invalid_json, invalid_flags = binary_push(queue, 4, [("b", "{")]), binary_push(queue, 9, [])
    for malformed in body[:-1], body + b"x", invalid_json, invalid_flags:
        assert send_bytes(broker, "POST", "push", malformed)[0] == 400, malformed
    assert broker.payloads(queue, queue) == [1, [3]]


def test_a_binary_pop_names_its_lease_and_offsets(broker, queue):
    broker.push(queue, ["first", "second", "third"], "p")
    query = "frames=true&batch=2&consumerGroup=g&subscriptionMode=all"
    status, body = send_bytes(broker, "GET", f"pop/queue/{queue}?{query}")
    assert (status, body[:5]) == (200, b"QPF1\x01")
    assert prefixed("<H", "g") + struct.pack("<I", 1) in body
    assert prefixed("<H", "p") + struct.pack("<QQI", 0, 1, 1) in body
    assert b'"first"' in body and b'"second"' in body


def test_a_search_continues_from_next_scan_from(broker, queue):
    for number in range(3):
        broker.push(queue, [number], f"p{number}")
    pages, position = [], {}
    while len(pages) < 5:
        page = broker.api("messages", queue=queue, scanLimit=1, **position)
        pages.append([message["data"] for message in page["messages"]])
        position = {"scanFrom": page["nextScanFrom"]}
        if page["nextScanFrom"] is None:
            break
    assert sorted(filter(None, pages)) == [[0], [1], [2]]


def test_keep_keys_preserves_the_keys_that_a_policy_does_not_name(broker, queue):
    broker.configure(queue)
    path = f"consumer-groups/g/queues/{queue}/flow"
    for query, key, expected in ("", "a", "a"), ("?keepKeys=true", "b", "ab"), ("", "c", "c"):
        assert broker.request("PUT", path + query, {"keys": {key: {"weight": 2}}})[0] == 200
        assert sorted(broker.api(path)["flow"]["keys"]) == list(expected)


def test_a_delete_with_expect_needs_the_current_version(broker, queue):
    version = broker.kv("put", queue, "k", value=1, forever=True)["version"]
    for expected_version, remaining in (version + 1, 1), (version, None):
        broker.request("DELETE", f"kv/{queue}/k?expect={expected_version}")
        assert broker.value(queue, "k") == remaining


def test_the_failed_index_of_a_push_counts_the_acks_of_its_transaction(broker, queue):
    broker.push(queue, [1])
    ack = broker.pop(queue)[0] | {"type": "ack", "status": "completed"}
    items = [{"queue": name, "payload": 0} for name in (queue, "q" * 5000)]
    body = {"operations": [ack, {"type": "push", "items": items}]}
    _, response = broker.request("POST", "transaction", body)
    assert (response["reason"], response["failedIndex"]) == ("name_too_long", 2)


def test_keys_are_listed_by_prefix_and_in_pages(broker, queue):
    for key in "a", "b1", "b2", "b3", "c":
        broker.kv("put", queue, key, value=key, forever=True)
    for options, keys, next_after in [
        ({"prefix": "b"}, ["b1", "b2", "b3"], None),
        ({"prefix": "b", "limit": 2}, ["b1", "b2"], "b2"),
        ({"after": "b2", "keysOnly": True}, ["b3", "c"], None),
        ({"limit": 1}, ["a"], "a"),
    ]:
        page = broker.api("resources/kv/list", {"namespace": queue, **options})
        assert ([row["key"] for row in page["rows"]], page["nextAfter"]) == (keys, next_after)
        assert all(("value" in row) != ("keysOnly" in options) for row in page["rows"])


def test_the_console_is_compressed_and_revalidated_on_request(broker):
    def get(headers):
        with closing(broker.connect().http) as connection:
            connection.request("GET", "/", headers=headers)
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    _, headers, page = get({})
    policy, _, framing = headers["Content-Security-Policy"].rpartition("; ")
    assert framing == "frame-ancestors 'none'" and "default-src 'none'" in policy
    assert (headers["X-Content-Type-Options"], headers["Content-Encoding"]) == ("nosniff", None)
    assert values(headers, "Content-Type Cache-Control Vary Referrer-Policy") == [
        "text/html; charset=utf-8",
        "no-cache",
        "Accept-Encoding",
        "no-referrer",
    ]
    _, compressed_headers, compressed = get({"Accept-Encoding": "gzip"})
    assert (compressed_headers["Content-Encoding"], gzip.decompress(compressed)) == ("gzip", page)
    for tags, status in (f'"old", {headers["ETag"]}', 304), ('"old"', 200):
        assert get({"If-None-Match": tags})[0] == status


def test_a_read_compresses_only_a_long_response(broker, queue):
    broker.push(queue, [1])
    gzipped = {"Accept-Encoding": "gzip"}
    for path, expected in [
        (f"messages?queue={queue}&offset=1", [None, None]),
        (f"analytics/queue-ops?queue={queue}", ["gzip", "Accept-Encoding"]),
    ]:
        headers = response_headers(broker, path, gzipped)
        assert values(headers, "Content-Encoding Vary") == expected, path


def test_a_pop_reports_the_limits_of_its_autopilot(broker, queue):
    for partition in "abc":
        broker.push(queue, range(3), partition)
    for group, (query, autopilot, count) in enumerate(
        [
            ({"batch": 7}, [7, 0], 7),
            ({"perPartition": 2, "timeout": 5}, [200, 0], 6),
            ({"wait": "true"}, [200, 30_000], 9),
            ({"wait": "true", "timeout": 60_000}, [200, 60_000], 9),
            ({"partitions": 2}, [None, None], 6),
        ]
    ):
        query |= {"autopilot": "true", "consumerGroup": group, "subscriptionMode": "all"}
        batch = broker.api(f"pop/queue/{queue}", **query)
        assert values(batch.get("autopilot", {}), "batch waitMs") == autopilot, query
        assert len(batch["messages"]) == count, query


def test_the_next_pop_of_steps_takes_the_parameters_of_a_pop(broker, queue):
    for partition in "ab":
        broker.push(queue, [{"s": "1+1&100%"}, {"s": "x"}], partition)
    step = {"kv": [{"op": "get", "ns": "n", "key": "k"}]}
    for number, (options, expected, is_leased) in enumerate(
        [
            ({"batch": 1}, "a0", True),
            ({"partition": "b"}, "b0 b1", True),
            ({"partitions": 2, "perPartition": 1}, "a0 b0", True),
            ({"autopilot": True}, "a0 a1 b0 b1", True),
            ({"conflation": True}, "a1", True),
            ({"autoAck": True}, "a0 a1", False),
            ({"commitOnDelivery": True}, "a0 a1", False),
            ({"where": "data.s = '1+1&100%'"}, "a0", True),
            ({"subscriptionMode": None, "subscriptionFrom": 0}, "a0 a1", True),
        ]
    ):
        pop = {"queue": queue, "consumerGroup": f"{number}%41", "subscriptionMode": "all"} | options
        batch = broker.api("steps", {"steps": [step], "next": pop})["next"]
        positions = [f"{each['partition']}{each['offset']}" for each in batch["messages"]]
        assert (positions, bool(batch["leaseId"])) == (expected.split(), is_leased), options
        assert batch["consumerGroup"] == pop["consumerGroup"]


def test_each_synonym_of_completed_can_complete_the_earlier_messages_too(broker, queue):
    for status in "success", "ACKED", "ok":
        broker.push(queue, range(3))
        counts = ack(broker, broker.pop(queue)[-1], status, through=True, answer="counts")
        assert values(counts, "success alsoCompleted") == [1, 2]
        assert broker.pop(queue) == []


def test_a_dead_letter_keeps_64_kib_of_its_error_in_whole_characters(broker, queue):
    broker.push(queue, [1])
    ack(broker, broker.pop(queue)[0], "dlq", error="x" * 65535 + "é")
    assert column(broker.dead_letters(queue), "errorMessage") == ["x" * 65535]


def test_a_malformed_parameter_is_named(broker):
    message = {"transactionId": "t", "partitionId": "1"}
    trace = message | {"data": 1}
    entries = {"entries": [{"queue": "q", "offset": 0}]}
    for path, body, name in [
        ("pop/queue/q?batch=0", None, "batch"),
        ("pop/queue/q?perPartition=0", None, "perPartition"),
        ("pop/queue/q?leaseSeconds=0", None, "leaseSeconds"),
        ("pop/queue/q?subscriptionMode=some", None, "subscriptionMode"),
        ("pop/queue/q?state=Upper", None, "state"),
        ("pop/queue/q?consumerGroup=" + "g" * 1025, None, "consumerGroup"),
        ("pop/queue/q?consumerGroup=%FF", None, "consumerGroup"),
        ("ack", message | {"transactionId": ""}, "transactionId"),
        ("ack", message | {"partitionId": ""}, "partitionId"),
        ("ack", message | {"answer": "short"}, "answer"),
        ("ack", message | {"error": 1}, "error"),
        ("fetch", entries | {"minBytes": -1}, "minBytes"),
        ("fetch", entries | {"maxWaitMs": -1}, "maxWaitMs"),
        ("traces", trace | {"eventType": "e" * 1025}, "eventType"),
        ("traces", trace | {"consumerGroup": "g" * 1025}, "consumerGroup"),
        ("dlq/replay", {"queue": "q", "limit": 10_001}, "limit"),
        ("jobs/q/retry", {"names": ["p/1"] * 1001}, "names"),
        ("jobs/q/cancel", {"names": ["p/1"] * 1001}, "names"),
        ("events?limit=1001", None, "limit"),
        ("workers?limit=1001", None, "limit"),
        ("entities/e?limit=1001", None, "limit"),
        ("admin/actors?limit=1001", None, "limit"),
        ("consumer-groups/g/queues/%2E/pause", {"paused": True}, "queue"),
    ]:
        status, response = broker.connection.request(path, body)
        assert status == 400 and name in response["error"], (path, response)
