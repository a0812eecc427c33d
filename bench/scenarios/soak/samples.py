"""Measures the nodes of the soak test, and appends each sample to a CSV file."""

import csv
import time
from pathlib import Path

from .cluster import REQUEST_ERRORS, SoakCluster
from .ledger import Json, Ledger, log

# Counting visits every row. In every sample, it would distort the CPU per step.
SAMPLES_PER_COUNT = 6


class Sampler:
    """A value that could not be measured leaves its cell empty."""

    def __init__(self, cluster: SoakCluster, ledger: Ledger, path: Path) -> None:
        self.cluster, self.ledger, self.path = cluster, ledger, path
        self.start = self.previous_time = time.monotonic()
        self.previous_cpu = self.cpu_seconds()
        self.samples = 0

    def cpu_seconds(self) -> list[float]:
        return [*self.cluster.cpu_seconds(), time.process_time()]

    def sample(self) -> None:
        now, cpu = time.monotonic(), self.cpu_seconds()
        latencies = sorted(self.ledger.take_latencies())
        steps, elapsed = len(latencies), now - self.previous_time
        used = [max(0, after - before) for before, after in zip(self.previous_cpu, cpu)]
        self.previous_time, self.previous_cpu = now, cpu
        row: dict[str, float | None] = {
            "seconds": now - self.start,
            "rate": steps / elapsed,
            "p50_ms": latencies[steps // 2] * 1000 if steps else None,
            "p99_ms": latencies[steps * 99 // 100] * 1000 if steps else None,
            "kills": self.cluster.kills,
            "violations": self.ledger.violations,
            "open_payments": len(self.ledger.open),
            "total_cpu_percent": sum(used) / elapsed * 100,
        }
        for number, node in enumerate(self.cluster.nodes, 1):
            row[f"cpu_us_{number}"] = used[number - 1] / steps * 1e6 if steps else None
            with self.cluster.lock:
                row[f"memory_mib_{number}"] = node.process.resident_mib()
            row[f"disk_mib_{number}"] = node.disk_mib()
            row[f"store_mib_{number}"] = node.disk_mib("group-0")
        self.append(row | self.counts())

    def counts(self) -> dict[str, float | None]:
        if self.samples % SAMPLES_PER_COUNT == 0:
            try:
                queues = self.get("resources/queues")["queues"]
                namespaces = self.get("resources/kv/namespaces")["namespaces"]
                return {
                    "partitions": sum(queue["partitions"] for queue in queues),
                    "keys": sum(namespace["keys"] for namespace in namespaces),
                    "timers": self.get("timers/reminders?mode=count")["count"],
                }
            except (*REQUEST_ERRORS, KeyError) as error:
                log(f"could not count partitions and keys: {error!r}")
        return dict.fromkeys(("partitions", "keys", "timers"))

    def get(self, path: str) -> Json:
        response: Json = self.cluster.nodes[0].request("GET", f"/api/v1/{path}")[1]
        return response

    def append(self, row: dict[str, float | None]) -> None:
        with self.path.open("a" if self.samples else "w", newline="") as file:
            writer = csv.writer(file, lineterminator="\n")
            if not self.samples:
                writer.writerow(row)
            writer.writerow("" if value is None else round(value, 1) for value in row.values())
        self.samples += 1
