"""No request within the limits takes a node beyond the memory that docs/sizing.md plans.

Run with `-s` to print the peaks. `QUEEN_SEED` selects other requests.
"""

import base64
import json
import os
import random
import re
import resource
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from queen_testing import FULL_SIZE, MIB, Broker, Cluster, eventually

PLAN_MIB = 1536 if FULL_SIZE else 1024  # for a sustained load of such requests, and for a burst
ITEMS_MAX, QUEUES_MAX, LEASES_MAX = 25_000, 1024, 1024
BODY_MAX = 64 * MIB
SEED = int(os.environ.get("QUEEN_SEED", "1"))


def cap(node):
    """Stops a runaway node. The limit counts address space, of which it touches less than half."""
    resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (4 * PLAN_MIB * MIB,) * 2)
    return node


def peak_mib(node):
    assert node.process.poll() is None, "the node has exited"
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024


def reset_peak_mib(node):
    """Returns the current memory, at which the peak starts again."""
    Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    return peak_mib(node)


def send(node, path, body=None):
    """Returns the status and the unparsed body of the first response that is not a 429."""
    content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()

    def attempt():
        with closing(node.connect().http) as connection:
            connection.request("POST" if content else "GET", f"/api/v1/{path}", content)
            response = connection.getresponse()
            return response.status != 429 and (response.status, response.read())

    return eventually(attempt, f"{path} is admitted", 600)


def call(node, path, body=None):
    status, response = send(node, path, body)
    assert status < 300, (path, status, response[:300])
    return json.loads(response or "{}")


def zstd(*blocks):
    """A frame. A block is its bytes, or a pair of one byte and how often it is repeated."""
    encoded = []
    for block in blocks:
        if isinstance(block, bytes):
            pieces = (block[at : at + (128 << 10)] for at in range(0, len(block), 128 << 10))
            encoded += [(len(piece) << 3, piece) for piece in pieces]
        else:
            sizes = (min(128 << 10, block[1] - at) for at in range(0, block[1], 128 << 10))
            encoded += [(size << 3 | 2, block[0]) for size in sizes]
    encoded.append((1, b""))
    return b"\x28\xb5\x2f\xfd\x00\x38" + b"".join(h.to_bytes(3, "little") + b for h, b in encoded)


def prefixed(length_format, data):
    return struct.pack("<" + length_format, len(data)) + data


def binary_push(items):
    groups = {}
    for item in items:
        payload = prefixed("I", json.dumps(item["payload"]).encode())
        groups.setdefault((item["queue"], item.get("partition", "p")), []).append(payload)
    parts = [b"QPB1\x00", struct.pack("<I", len(groups))]
    for names, payloads in groups.items():
        parts += [prefixed("H", name.encode()) for name in names]
        parts += [struct.pack("<I", len(payloads)), *payloads]
    return b"".join(parts)


def compressed_push(queue, size):
    head = struct.pack("<I", 1) + prefixed("H", queue.encode()) + prefixed("H", b"p")
    head += struct.pack("<II", 1, size + 2) + b'"'
    return b"QPB1\x01" + struct.pack("<I", len(head) + size + 1) + zstd(head, (b"x", size), b'"')


def timers(queue, count, size=1, delay_ms=3_600_000):
    """Each payload decompresses to `size` bytes."""
    payload = base64.b64encode(zstd((b"1", size))).decode()
    timer = {"op": "schedule", "queue": queue, "delayMs": delay_ms, "payloadZstd": True}
    return [timer | {"timerKey": str(key), "payload": payload} for key in range(count)]


def pushing(items):
    return {"operations": [{"type": "push", "items": items}]}


def in_steps(items):
    return {"steps": [pushing(items[at : at + 100]) for at in range(0, len(items), 100)]}


PUSH_ROUTES = {
    "push": lambda items: ("push", {"items": items}),
    "binary push": lambda items: ("push", binary_push(items)),
    "transaction": lambda items: ("transaction", pushing(items)),
    "steps": lambda items: ("steps", in_steps(items)),
}


def plain(queue, count):
    return [{"queue": queue, "payload": 1}] * count


def unknown_acks(count):
    return [{"transactionId": "t", "partitionId": "999999"}] * count


def ack_operations(count):
    return [ack | {"type": "ack"} for ack in unknown_acks(count)]


def requiring(leases):
    return pushing(plain("limited", 1)) | {"requiredLeases": leases}


def timer_steps(count):
    counts = [min(250, count - at) for at in range(0, count, 250)]
    return {"steps": [{"timers": timers(f"t{at}", size)} for at, size in enumerate(counts)]}


# The limit, and a request of a given size.
LIMITS = {
    **{
        name: (ITEMS_MAX, lambda size, route=route: route(plain("limited", size)))
        for name, route in PUSH_ROUTES.items()
    },
    "ack batch": (ITEMS_MAX, lambda size: ("ack/batch", {"acknowledgments": unknown_acks(size)})),
    "acks and pushes": (
        ITEMS_MAX,
        lambda size: (
            "transaction",
            {"operations": ack_operations(size - 1) + [{"type": "push", "queue": "limited"}]},
        ),
    ),
    "timers in steps": (ITEMS_MAX, lambda size: ("steps", timer_steps(size))),
    "queues": (
        QUEUES_MAX,
        lambda size: ("push", {"items": [plain(f"q{at}", 1)[0] for at in range(size)]}),
    ),
    "leases": (LEASES_MAX, lambda size: ("transaction", requiring(list(map(str, range(size)))))),
    "repeated lease": (ITEMS_MAX, lambda size: ("transaction", requiring(["a"] * size))),
    "compressed push": (63, lambda size: ("push", compressed_push("limited", size * MIB))),
    "items and bytes": (
        63,
        lambda size: (
            "push",
            {"items": [{"queue": "q", "payload": "x" * (size * 1024 - 40)}] * 1024},
        ),
    ),
    "compressed timers": (63, lambda size: ("timers", {"operations": timers("t", size, MIB)})),
}


@pytest.mark.parametrize("name", LIMITS)
def test_a_request_may_reach_a_limit_and_is_refused_above_it(manual, name):
    limit, request = LIMITS[name]
    stored = manual.connection.request("resources/queues/limited/depth")
    status, response = send(manual, *request(limit + 1))
    assert (status, json.loads(response)["code"]) == (413, "payload_too_large")
    assert manual.connection.request("resources/queues/limited/depth") == stored
    call(manual, *request(limit))


@pytest.mark.parametrize("route", ["push", "binary push", "transaction"])
def test_a_push_far_above_the_limit_is_refused_before_its_items_take_memory(processes, route):
    node = Broker(processes)
    node.configure("jobs", unordered=True)
    idle = peak_mib(node)
    assert send(node, *PUSH_ROUTES[route](plain("jobs", 150_000)))[0] == 413
    assert peak_mib(node) - idle < 80


def test_leases_and_responses_keep_no_blocks(processes):
    node, partitions = cap(Broker(processes, QUEEN_MEMORY_MB="64")), 64 if FULL_SIZE else 24
    for partition in range(partitions):
        node.push("documents", ["x" * 100_000] * 100, str(partition))
    loaded = reset_peak_mib(node)
    messages = node.pop("documents", perPartition=1, leaseSeconds=3600)
    entry = {"queue": "documents", "offset": 0, "maxBytes": 1}
    entries = [entry | {"partition": str(partition)} for partition in range(partitions)]
    fetched = node.api("fetch", {"entries": entries})["entries"]
    assert {message["data"] for message in messages} == {"x" * 100_000}
    assert len(messages) == sum(len(entry["records"]) for entry in fetched) == partitions
    assert all(result["success"] for result in acknowledge(node, messages))
    assert peak_mib(node) - loaded < 120


def test_a_response_has_no_more_messages_than_one_request_can_ack(manual, queue):
    for _ in range(2):
        manual.push(queue, [1] * (ITEMS_MAX // 2 + 1))
    entry = {"queue": queue, "partition": queue, "offset": 0, "maxBytes": 32 * MIB}
    assert len(manual.api("fetch", {"entries": [entry]})["entries"][0]["records"]) == ITEMS_MAX
    messages = manual.pop(queue, batch=ITEMS_MAX)
    assert len(messages) == ITEMS_MAX
    assert all(result["success"] for result in acknowledge(manual, messages))


def test_the_messages_that_a_request_dead_letters_must_fit_an_entry(processes):
    node = Broker(processes, QUEEN_RAFT_ENTRY_MAX_BYTES=str(MIB))
    for partition in "abc":
        node.push("films", ["x" * 400_000], partition)
    messages = node.pop("films", leaseSeconds=3600)
    assert {result["code"] for result in acknowledge(node, messages, "dlq")} == {"too_large"}
    assert all(result["dlq"] for result in acknowledge(node, messages[:2], "dlq"))


def test_large_dead_letters_are_replayed_a_few_at_a_time(processes):
    node = cap(Broker(processes, QUEEN_MEMORY_MB="64"))
    for partition in range(48):
        node.push("films", ["x" * (3 * MIB)], str(partition))
        acknowledge(node, node.pop("films"), "dlq")
    before = reset_peak_mib(node)
    assert call(node, "dlq/replay", {"queue": "films"})["moved"] == 48
    assert peak_mib(node) - before < 200


def acknowledge(node, messages, status="completed"):
    names = "transactionId", "partitionId", "leaseId"
    acks = [{name: message[name] for name in names} | {"status": status} for message in messages]
    return call(node, "ack/batch", {"acknowledgments": acks})


class Generator:
    """Sends requests that are near several limits at once."""

    def __init__(self, node, seed):
        self.node, self.seed, self.random = node, seed, random.Random(seed)

    def near(self, limit):
        return self.random.choice([limit, self.random.randint(limit // 2, limit)])

    def text(self, size):
        """The store cannot compress it much."""
        return self.random.randbytes(size // 2).hex()

    def run(self, rounds):
        for number in range(rounds):
            queue = f"{self.seed}-{number}-".ljust(self.random.choice([1, 500]), "q")
            self.produce(queue)
            self.random.choice([self.consume, self.fetch, self.schedule, self.use_keys])(queue)

    def produce(self, queue):
        choose = self.random.choice
        layout = choose(["jobs", "partitions", "queues", "one partition"])
        count = self.near(choose([ITEMS_MAX, ITEMS_MAX, 64]))
        call(self.node, "configure", {"queue": queue, "options": {"unordered": layout == "jobs"}})
        name_bytes, headers = choose([(1, 0), (1, 64), (400, 0)])
        shared = {"headers": {f"h{number}": "v" for number in range(headers)}}
        item_bytes = 1100 + len(queue) + 8 * name_bytes + 12 * headers
        count = min(count, BODY_MAX // item_bytes)
        payload_bytes = choose([0, self.near(BODY_MAX) // count - item_bytes])
        items = [
            {
                "queue": f"{queue}{at % QUEUES_MAX or ''}" if layout == "queues" else queue,
                "partition": str(at if layout == "partitions" else 0).ljust(name_bytes, "p"),
                "transactionId": str(at).ljust(name_bytes, "t"),
                "payload": self.text(max(0, payload_bytes)),
                **shared,
            }
            for at in range(count)
        ]
        self.partitions = [item["partition"] for item in items[:1024]]
        route = choose(list(PUSH_ROUTES))
        status, response = send(self.node, *PUSH_ROUTES[route](items))
        assert status < 300 and b'"error":"' not in response, (route, layout, response[:300])

    def consume(self, queue):
        path = f"pop/queue/{queue}?batch=25000&partitions=64&leaseSeconds=3600"
        messages = call(self.node, path)["messages"]
        if status := self.random.choice(["completed", "dlq", None]):
            assert all(result["success"] for result in acknowledge(self.node, messages, status))

    def fetch(self, queue):
        entry = {"queue": queue, "offset": 0, "maxBytes": self.random.choice([1, BODY_MAX])}
        # Every entry of one partition reads its whole block again.
        names = self.partitions if len(set(self.partitions)) > 1 else self.partitions[:24]
        call(self.node, "fetch", {"entries": [entry | {"partition": name} for name in names]})

    def schedule(self, queue):
        size, delay_ms = self.near(BODY_MAX // 260), self.random.choice([0, 3_600_000])
        call(self.node, "timers", {"operations": timers(queue, 256, size, delay_ms)})

    def use_keys(self, queue):
        keys = [str(key).ljust(512, "k") for key in range(256)]
        put = {"op": "put", "ns": queue[:32], "value": self.text(65_000), "forever": True}
        call(self.node, "kv", {"operations": [put | {"key": key} for key in keys]})
        get = {"op": "getMany", "ns": queue[:32], "keys": keys}
        call(self.node, "kv", {"operations": [get] * 4})


@pytest.mark.parametrize("size", [1, 3] if FULL_SIZE else [1])
def test_requests_near_the_limits_stay_within_the_planned_memory(processes, size):
    nodes = [cap(node) for node in Cluster(processes, size).nodes]
    clients, rounds = (8, 10) if FULL_SIZE else (4, 2)
    generators = [Generator(nodes[at % size], 100 * SEED + at) for at in range(clients)]
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(lambda generator: generator.run(rounds), generators))
    peaks = [peak_mib(node) for node in nodes]
    print(f"seed {SEED}, {clients * rounds} rounds: peaks of {peaks} MiB")
    assert max(peaks) <= PLAN_MIB
