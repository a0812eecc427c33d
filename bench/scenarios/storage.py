"""What storage costs over time: expiry, small messages, boot and retention.

expiry  count=50000 rounds=6 kinds=keys,timers,retention,idempotency
        for each kind, creates `count` items in every round and advances the manual clock until
        they have expired: server CPU per item, which should be the same in every round
store   gigabytes=2.0 disk=idle wait_seconds=300
        fills a node with single 256-byte messages over 1,000 partitions: bytes written per
        payload byte, and the longest push. Then the time until a restarted node is healthy. Then
        the time until retention has returned three quarters of the space, `wait_seconds` at most.
        With disk=full, the restarted node is above its disk limit and rejects pushes.
"""

import sys
import time

from queen_testing import MIB, eventually
from queen_testing.jobs import noise

from bench.support.nodes import Node, data_directory, drop_from_page_cache, in_chunks, running

PARTITIONS, PAYLOAD_BYTES, PUSH_ITEMS = 1000, 256, 100
# The rows of messages are kept for at least 900 s. Idempotency records are in the expiry index
# only if their window is above 600 s.
LIFETIME_S = 900


def create_keys(node: Node, names: list[str]) -> None:
    put = {"op": "putIfAbsent", "ns": "once", "value": 1, "ttlSeconds": LIFETIME_S}
    node.call("kv", {"operations": [put | {"key": noise(16)} for _ in names]})


def create_timers(node: Node, names: list[str]) -> None:
    timer = {"op": "schedule", "queue": "reminders", "delaySeconds": LIFETIME_S, "payload": 1}
    node.call("timers", {"operations": [timer | {"timerKey": noise(16)} for _ in names]})


def create_messages(node: Node, names: list[str]) -> None:
    """Every round uses the same partitions, because an advance of the clock scans them all."""
    node.push("events", names)


def create_idempotency_records(node: Node, names: list[str]) -> None:
    step = {"kv": [{"op": "put", "ns": "state", "key": "k", "value": 1, "forever": True}]}
    response = node.call("steps", {"steps": [step | {"idempotencyKey": name} for name in names]})
    # Every round uses the same keys, so a record that has not expired is replayed.
    assert all(each["success"] and not each.get("replayed") for each in response["results"])


CREATORS = {
    "keys": create_keys,
    "timers": create_timers,
    "retention": create_messages,
    "idempotency": create_idempotency_records,
}


def count_expiring(node: Node) -> int:
    """The keys, timers and messages that the creators have left."""
    namespaces = node.call("resources/kv/namespaces")["namespaces"]
    keys = sum(each["keys"] for each in namespaces if each["namespace"] == "once")
    timers = node.call("timers/reminders?mode=count")["count"]
    return int(keys + timers + node.call("resources/queues/events/depth")["pending"])


def expire_all(node: Node) -> float:
    """Returns the server CPU in microseconds, without that of counting what is left."""
    used_us, start_us = 0.0, node.cpu_us()
    node.call("admin/clock", {"advanceMs": (LIFETIME_S + 60) * 1000})
    for _ in range(600):
        node.wait_until_idle()  # a node that waits for a slow disk is idle too
        used_us += node.cpu_us() - start_us
        if count_expiring(node) == 0:
            return used_us
        start_us = node.cpu_us()
    raise RuntimeError("some items have not expired")


def configure_retention(node: Node, seconds: int) -> None:
    options = {"retentionEnabled": True, "retentionSeconds": seconds, "dedupWindowSeconds": 60}
    node.call("configure", {"queue": "events", "options": options})


def expiry(count: int = 50_000, rounds: int = 6, kinds: str = ",".join(CREATORS)) -> None:
    if not set(kinds.split(",")) <= set(CREATORS):
        sys.exit(__doc__)
    for kind in kinds.split(","):
        with running(QUEEN_CLOCK="manual", QUEEN_IDEMPOTENCY_WINDOW_S=str(LIFETIME_S)) as node:
            configure_retention(node, LIFETIME_S)
            for number in range(1, rounds + 1):
                start_us = node.cpu_us()
                for names in in_chunks(count, 200):
                    CREATORS[kind](node, names)
                create_us = node.cpu_us() - start_us
                print(
                    f"{kind}, round {number}: {create_us / count:.1f} µs of CPU to create, "
                    f"{expire_all(node) / count:.1f} µs to expire"
                )


def fill(node: Node, payload_bytes: float) -> None:
    calls = max(1, int(payload_bytes / 10 / PAYLOAD_BYTES / PUSH_ITEMS))
    part_bytes = calls * PUSH_ITEMS * PAYLOAD_BYTES
    for part in range(1, 11):
        before, started, longest = node.written_bytes(), time.monotonic(), 0.0
        for call in range(calls):
            text = noise(PAYLOAD_BYTES * PUSH_ITEMS)
            items = [
                {
                    "queue": "events",
                    "partition": f"p{(call * PUSH_ITEMS + i) % PARTITIONS}",
                    "payload": text[i * PAYLOAD_BYTES : (i + 1) * PAYLOAD_BYTES],
                }
                for i in range(PUSH_ITEMS)
            ]
            sent = time.monotonic()
            node.call("push", {"items": items})
            longest = max(longest, time.monotonic() - sent)
        print(
            f"{part * part_bytes / 1e9:.2f} GB: "
            f"{(node.written_bytes() - before) / part_bytes:.2f} bytes written per payload byte, "
            f"{calls * PUSH_ITEMS / (time.monotonic() - started):.0f} messages/s, "
            f"longest push {longest * 1000:.0f} ms"
        )


def wait_until_full(node: Node) -> None:
    probe = {"items": [{"queue": "probe", "payload": 1}]}
    description = "the node rejects pushes; disk=full needs a disk that is at least 1% used"
    eventually(lambda: node.request("push", probe)[0] == 507, description)


def store(gigabytes: float = 2.0, disk: str = "idle", wait_seconds: int = 300) -> None:
    if disk not in ("idle", "full"):
        sys.exit(__doc__)
    limit = {"QUEEN_RAFT_DISK_HIGH_PCT": "1"} if disk == "full" else {}
    with data_directory() as directory:
        with running(directory, QUEEN_CLOCK="manual") as node:
            configure_retention(node, 3600)
            fill(node, gigabytes * 1e9)
        drop_from_page_cache(directory)
        filled = node.store_bytes()
        with running(directory, QUEEN_CLOCK="manual", **limit) as node:
            print(f"boot with {filled / MIB:.0f} MiB, not cached: {node.boot_seconds:.2f} s")
            if disk == "full":
                wait_until_full(node)
            started = time.monotonic()
            node.call("admin/clock", {"advanceMs": 86_400_000})
            while node.store_bytes() > filled / 4 and time.monotonic() < started + wait_seconds:
                time.sleep(0.5)
            print(
                f"retention, {disk} node: {node.store_bytes() / MIB:.0f} MiB left "
                f"after {time.monotonic() - started:.0f} s"
            )


SCENARIOS = [expiry, store]
SMOKE = ["expiry count=20 rounds=1", "store gigabytes=0.0003 wait_seconds=0"]
