"""Memory and latency with many entities, many consumer groups and a cold backlog.

memory   entities=1000000
         one step (pop, ack, push a receipt) for each entity: peak resident memory
unload   partitions=1000000 idle_seconds=0
         the partitions fall idle together: latency of a bystander's pushes. The default idle
         timeout is a second per 15,000 partitions, which must be longer than filling them takes.
groups   count=1000 steps=2000
         server CPU of one pop and ack with 1 and with `count` consumer groups on the queue
backlog  megabytes=1000
         drains messages that are not in the page cache: latency of a bystander's pushes
"""

import time

from queen_testing.jobs import noise

from bench.support.nodes import Node, bystander, data_directory, drop_from_page_cache
from bench.support.nodes import in_chunks, running


def print_latencies(scenario: str, latencies_ms: list[float]) -> None:
    print(f"{scenario}_bystander_p99_ms {latencies_ms[len(latencies_ms) * 99 // 100]:.1f}")
    print(f"{scenario}_bystander_max_ms {latencies_ms[-1]:.1f}")


def loaded_partitions(node: Node) -> int:
    kinds = node.call("admin/tree")["children"][0].get("children", [])
    return sum(kind["count"] for kind in kinds if kind["kind"] == "partition")


def memory(entities: int = 1_000_000) -> None:
    payload = noise(256)
    with running() as node:
        before = node.cpu_us()
        for names in in_chunks(entities, 50, "entity-"):
            node.push("payments", names, lambda: noise(256))
            messages = node.pop("payments", "billing", "partitions=50")
            assert len(messages) == len(names)
            receipt = {"type": "push", "queue": "receipts", "payload": payload}
            node.commit(messages, [receipt | {"partition": name} for name in names])
        print(f"memory_peak_mib {node.peak_mib()}")
        print(f"memory_server_cpu_us_per_entity {(node.cpu_us() - before) / entities:.0f}")


def unload(partitions: int = 1_000_000, idle_seconds: int = 0) -> None:
    idle_seconds = idle_seconds or max(2, partitions // 15_000)
    # The budget is large enough that all partitions stay loaded until they are idle.
    memory_mb = str(max(256, partitions // 100))
    with running(QUEEN_CONSUME_IDLE_UNLOAD_S=str(idle_seconds), QUEEN_MEMORY_MB=memory_mb) as node:
        for names in in_chunks(partitions, 500, "entity-"):
            node.push("large", names)
        print(f"unload_loaded_partitions {loaded_partitions(node)}")
        deadline = time.monotonic() + idle_seconds + 600
        with bystander(node) as latencies_ms:
            while loaded_partitions(node) > 1:
                assert time.monotonic() < deadline, "the partitions were not unloaded"
                time.sleep(min(1, idle_seconds / 10))
        print_latencies("unload", latencies_ms)


def groups(count: int = 1000, steps: int = 2000) -> None:
    with running() as node:
        for group_count in 1, count:
            queue = f"read-by-{group_count}"
            node.push(queue, ["p"] * (steps + 1))
            for group in range(group_count):
                node.commit(node.pop(queue, f"g{group}", "batch=1"))
            before = node.cpu_us()
            for _ in range(steps):
                node.commit(node.pop(queue, "g0", "batch=1"))
            print(f"groups_{group_count}_server_cpu_us {(node.cpu_us() - before) / steps:.0f}")


def backlog(megabytes: int = 1000) -> None:
    partitions = [f"p{number % 100}" for number in range(1000)]
    with data_directory() as directory:
        with running(directory) as node:
            for _ in range(megabytes):
                node.push("backlog", partitions, lambda: noise(1000))
        # Verification would read the store back into the page cache.
        with running(directory, QUEEN_STORE_VERIFY="false") as node:
            drop_from_page_cache(directory)
            with bystander(node) as latencies_ms:
                started, drained = time.monotonic(), 0
                while messages := node.pop("backlog", "drain", "batch=500&autoAck=true"):
                    drained += len(messages)
                print(f"backlog_messages_per_second {drained / (time.monotonic() - started):.0f}")
            assert drained == megabytes * 1000
            print_latencies("backlog", latencies_ms)


SCENARIOS = [memory, unload, groups, backlog]
SMOKE = [
    "memory entities=100",
    "unload partitions=100 idle_seconds=1",
    "groups count=3 steps=3",
    "backlog megabytes=1",
]
