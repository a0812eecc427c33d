"""Binary transactions, compressed pushes and the layout of binary pops."""

import io
import json
import struct
import uuid
from contextlib import closing

import pytest
from rows import ack

MESSAGE_ID = uuid.UUID("01900000-0000-7000-8000-000000000001")


def prefixed(length_format, data):
    return struct.pack("<" + length_format, len(data)) + data


def zstd(data):
    """A frame with one uncompressed block, for up to 255 bytes."""
    return b"\x28\xb5\x2f\xfd\x20" + struct.pack("<BHx", len(data), len(data) << 3 | 1) + data


def frame(name=b"a", payload=b"1", flags=0, message_id=MESSAGE_ID.bytes):
    return prefixed("I", bytes([flags]) + message_id + prefixed("H", name) + payload)


def headers(name, value, padding=b""):
    return prefixed("H", b"\x01\x00" + prefixed("B", name) + prefixed("H", value) + padding)


def group(queue, count, content):
    names = prefixed("H", queue.encode()) + prefixed("H", b"p")
    return struct.pack("<I", 1) + names + struct.pack("<I", count) + content


def framed(queue, *frames):
    return group(queue, len(frames), prefixed("I", zstd(b"".join(frames))))


def send(broker, path, body=None):
    with closing(broker.connect().http) as connection:
        connection.request("POST" if body else "GET", f"/api/v1/{path}", body)
        response = connection.getresponse()
        content = response.read()
        return response.status, content if content.startswith(b"QPF1") else json.loads(content)


@pytest.mark.parametrize("flags", [0, 2])
def test_a_binary_transaction_commits_its_head_and_its_frames(broker, queue, flags):
    broker.push(queue, [0], "input")
    [message] = broker.pop(queue, leaseSeconds=3600)
    ids = {name: message[name] for name in ("transactionId", "partitionId", "leaseId")}
    head = json.dumps({"operations": [ids | {"type": "ack"}]}).encode()
    frames = frame(payload=headers(b"h", b"v") + b"[1]", flags=8), frame(b"b", b"2")
    body = b"QTB1" + bytes([flags]) + prefixed("I", head) + framed(queue, *frames)
    status, response = send(broker, "transaction", body)
    assert (status, response["success"]) == (200, True)
    counts = [response.get(name) for name in ("pushed", "duplicate", "acked")]
    assert counts == ([2, 0, 1] if flags else [None] * 3)
    first, second = broker.pop(queue, batch=9)
    assert (first["id"], first["headers"], first["data"]) == (str(MESSAGE_ID), {"h": "v"}, [1])
    assert (second["transactionId"], second["data"]) == ("b", 2)


def test_a_binary_transaction_needs_no_head(broker, queue):
    body = prefixed("I", b"") + framed(queue, frame())
    assert send(broker, "transaction", b"QTB1\x01" + body)[0] == 400
    assert send(broker, "transaction", b"QTB1\x02" + body)[1]["pushed"] == 1


def test_a_push_may_compress_its_body_or_its_frames(broker, queue):
    plain = group(queue, 1, prefixed("I", b"7"))
    for size, status in (len(plain) + 1, 400), (len(plain), 201):
        body = b"QPB1\x01" + struct.pack("<I", size) + zstd(plain)
        assert send(broker, "push", body)[0] == status
    status, [result] = send(broker, "push", b"QPB1\x08" + framed(queue, frame()))
    assert (status, result["status"], broker.payloads(queue, "p")) == (201, "queued", [7, 1])


def test_a_malformed_frame_is_rejected_with_its_reason(broker, queue):
    def with_headers(*fields):
        return framed(queue, frame(payload=headers(*fields) + b"1", flags=8))

    for body, reason in [
        (framed(queue, frame(flags=1)), "unknown flags"),
        (framed(queue, frame(message_id=bytes(16))), "UUIDv7"),
        (framed(queue, frame(b"\xff")), "transactionId that is not UTF-8"),
        (framed(queue, frame(payload=b"1 2")), "one JSON document"),
        (framed(queue, frame()[:-1]), "truncated"),
        (with_headers(b"\xff", b"v"), "not UTF-8"),
        (with_headers(b"h", b"\xff"), "not UTF-8"),
        (with_headers(b"h", b"v", b"x"), "malformed headers"),
        (with_headers(b"", b"v"), "headers"),
        (group(queue, 1, prefixed("I", zstd(frame() * 2))), "more frames"),
        (group(queue, 1, prefixed("I", b"not zstd")), "invalid zstd"),
        (framed("q" * 1025, frame()), "queue is longer"),
    ]:
        status, response = send(broker, "push", b"QPB1\x08" + body)
        assert status == 400 and reason in response["error"], (reason, response)
    assert send(broker, "push", b"QPB1\x18" + framed(queue, frame()))[0] == 400


def test_a_binary_pop_has_a_frame_for_every_offset_of_its_claim(broker, queue):
    for payloads in [10, 11], [12]:
        broker.push(queue, payloads)
    stream = io.BytesIO(send(broker, f"pop/queue/{queue}?frames=true&batch=9&autoAck=true")[1])

    def read(layout):
        return struct.unpack("<" + layout, stream.read(struct.calcsize("<" + layout)))

    def text(length_format):
        return stream.read(*read(length_format))

    assert (stream.read(5), json.loads(text("I"))["frames"]) == (b"QPF1\x01", True)
    assert [text("H") for _ in range(3)][:2] == [queue.encode(), b""]
    assert (read("IQ")[0], text("H")) == (1, queue.encode())
    *claim, records = read("QQII")
    messages = []
    for _ in range(records):
        base, _, count, codec, length = read("QqIBI")
        end = stream.tell() + length
        messages += [(base + index, text("I")[-2:]) for index in range(count)]
        assert (codec, stream.tell()) == (0, end)
    assert (claim, stream.read()) == ([0, 2, 1], b"")
    assert messages == [(0, b"10"), (1, b"11"), (2, b"12")]


@pytest.mark.parametrize(
    ("fields", "query"),
    [
        ({"headers": {"h": "v"}}, ""),
        ({"traceId": str(MESSAGE_ID)}, ""),
        ({}, "&conflation=true"),
        ({}, '&where=[{"field":"data.n","op":"in","value":[1]}]'),
    ],
)
def test_a_batch_that_frames_cannot_represent_is_json(broker, queue, fields, query):
    broker.push(queue, [{"n": 1}], **fields)
    path = f"pop/queue/{queue}?frames=true&consumerGroup=g&subscriptionMode=all{query}"
    assert [message["data"] for message in send(broker, path)[1]["messages"]] == [{"n": 1}]


def test_a_binary_pop_lists_the_retries_and_expiries_of_its_claims(manual, queue):
    def pop():
        body = send(manual, f"pop/queue/{queue}?frames=true&partitions=3&leaseSeconds=1")[1]
        (length,) = struct.unpack_from("<I", body, 5)
        return json.loads(body[9 : 9 + length]), body

    manual.configure(queue, retryDelay=0)
    manual.push(queue, [1], "failed")
    ack(manual, manual.pop(queue)[0], "failed")
    head, body = pop()
    assert head["retryCounts"] == [1] and "afterExpiry" not in head
    assert prefixed("H", b"failed") + struct.pack("<QQI", 0, 0, 2) in body
    manual.configure(queue, deliveryLimit=9)
    manual.advance(1000)
    assert pop()[0]["afterExpiry"] == [True]
    manual.push(queue, [1], "new")
    assert not {"retryCounts", "afterExpiry"} & set(pop()[0])
