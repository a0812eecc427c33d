"""Less common parameters and encodings of the HTTP API."""

import gzip
import json
import struct
from contextlib import closing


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
        ({"limit": 0}, ["a"], "a"),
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
    _, compressed_headers, compressed = get({"Accept-Encoding": "gzip"})
    assert (compressed_headers["Content-Encoding"], gzip.decompress(compressed)) == ("gzip", page)
    for tags, status in (f'"old", {headers["ETag"]}', 304), ('"old"', 200):
        assert get({"If-None-Match": tags})[0] == status
