"""Whether alerts and metrics take longer with many healthy workflow runs.

main  small=1000 large=1000000 rounds=15
      two nodes hold that many sleeping runs, each with the rows that a worker writes. Each request
      goes to both in turn. The table has the median durations, and the node's CPU time meanwhile.
      The gauges are sampled every second, so the last row is a node's CPU time in an idle second.
"""

import secrets
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

from queen_testing import Broker, Connection, Json, Processes

QUEUE, SLEEP, SLEEP_MS = "wf.renewal", "sleep:month#1", 30 * 86_400_000
NEEDS_CACHE_S = 2.1
BATCH = 128


def put(namespace: str, key: str, value: Json) -> Json:
    return {"op": "put", "ns": namespace, "key": key, "value": value, "forever": True}


def put_to_sleep(client: Connection, runs: list[str]) -> None:
    """Writes the rows of their first turns. Separate requests hold more than a transaction."""
    now, writes, timers = int(time.time() * 1000), [], []
    pending = {SLEEP: {"since": now, "until": now + SLEEP_MS}}
    for run in runs:
        uid = secrets.token_hex(18)
        record = {"format": 1, "uid": uid, "status": "running", "pending": pending}
        writes += [put(QUEUE, run, record), put(QUEUE + ".index", f"open/1/{run}", {})]
        timer = {"op": "schedule", "queue": QUEUE, "timerKey": f"{uid}:{SLEEP}", "partition": run}
        timers.append({**timer, "delayMs": SLEEP_MS, "data": {"type": "timer"}})
    client.call("timers", {"operations": timers})
    client.call("kv", {"operations": writes})


def with_runs(processes: Processes, count: int) -> Broker:
    node = Broker(processes, METRICS_FLUSH_MS="1000")
    start = {"queue": QUEUE, "payload": {"type": "start"}}
    pop = {"consumerGroup": "workflow", "subscriptionMode": "all", "batch": 64, "autoAck": "true"}

    def add_batch(first: int) -> None:
        runs = [str(number) for number in range(first, min(first + BATCH, count))]
        node.api("push", {"items": [{**start, "partition": run} for run in runs]})
        put_to_sleep(node.connection, runs)
        while len(node.pop(QUEUE, **pop)) == 64:
            pass

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(add_batch, range(0, count, BATCH)))
    assert not node.pop(QUEUE, **pop)
    assert not [each for each in node.api("needs")["needs"] if each["queue"]]
    return node


def measure_ms(node: Broker, path: str) -> tuple[float, float]:
    """The duration and CPU time of a request whose response is not from the cache."""
    while True:
        sent, cpu = time.time(), node.process.cpu_seconds()
        response = node.api(path)
        cost = (time.time() - sent) * 1000, (node.process.cpu_seconds() - cpu) * 1000
        if path != "needs" or datetime.fromisoformat(response["checkedAt"]).timestamp() >= sent:
            return cost
        time.sleep(NEEDS_CACHE_S)


def idle_cpu_ms(node: Broker) -> float:
    before = node.process.cpu_seconds()
    time.sleep(1)
    return (node.process.cpu_seconds() - before) * 1000


def print_row(name: str, rounds: list[list[float]]) -> None:
    few_ms, many_ms = map(statistics.median, zip(*rounds, strict=True))
    print(f"| {name} | {few_ms:.1f} ms | {many_ms:.1f} ms | {many_ms / few_ms:.2f} |")


def main(small: int = 1000, large: int = 1_000_000, rounds: int = 15) -> None:
    with Processes() as processes:
        # The small node starts first, so that both have as much metrics history to read.
        nodes = [with_runs(processes, runs) for runs in (small, large)]
        print(f"| request | {small:,} runs | {large:,} runs | ratio |\n| --- | --- | --- | --- |")
        for path in "needs", "/metrics/prometheus":
            samples = [[measure_ms(node, path) for node in nodes] for _ in range(rounds)]
            print_row(path, [[duration for duration, _ in each] for each in samples])
            print_row(path + ", CPU", [[cpu for _, cpu in each] for each in samples])
        print_row("idle, CPU", [[idle_cpu_ms(node) for node in nodes] for _ in range(rounds)])


SCENARIOS = [main]
SMOKE = ["small=5 large=50 rounds=1"]
