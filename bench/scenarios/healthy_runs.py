"""Whether alerts and metrics take longer with many healthy workflow runs.

main  small=1000 large=1000000 rounds=15
      two nodes hold that many sleeping runs, each with the rows that a worker writes. Each request
      goes to both in turn, and the table has the median durations. Its last row is the time until
      a blocked run shows in the metrics, which are sampled every second.
"""

import statistics
import time
import uuid

from queen_testing import Broker, Json, Processes, eventually
from queen_testing.jobs import ack

QUEUE, SLEEP, SLEEP_MS = "wf.renewal", "sleep:month#1", 30 * 86_400_000
NEEDS_CACHE_S = 2.1


def put(namespace: str, key: str, value: Json) -> Json:
    return {"op": "put", "ns": namespace, "key": key, "value": value, "forever": True}


def first_turns(messages: list[Json]) -> Json:
    now, writes, timers = int(time.time() * 1000), [], []
    for message in messages:
        run, uid = message["partition"], str(uuid.uuid4())
        pending = {SLEEP: {"since": now, "until": now + SLEEP_MS}}
        record = {"format": 1, "uid": uid, "status": "running", "pending": pending}
        writes += [put(QUEUE, run, record), put(QUEUE + ".index", f"open/1/{run}", {})]
        timer = {"op": "schedule", "queue": QUEUE, "timerKey": f"{uid}:{SLEEP}", "partition": run}
        timers.append({**timer, "delayMs": SLEEP_MS, "data": {"type": "timer"}})
    return {"operations": [ack(each) for each in messages], "kv": writes, "timers": timers}


def with_runs(processes: Processes, runs: int) -> Broker:
    node = Broker(processes, METRICS_FLUSH_MS="1000")
    client, start = node.connect(), {"queue": QUEUE, "payload": {"type": "start"}}
    path = f"pop/queue/{QUEUE}?consumerGroup=workflow&subscriptionMode=all&batch=32&partitions=32"
    for first in range(0, runs, 1000):
        numbers = range(first, min(first + 1000, runs))
        client.call("push", {"items": [{**start, "partition": str(n)} for n in numbers]})
        while messages := client.call(path).get("messages"):
            assert client.call("transaction", first_turns(messages))["success"]
    assert not [each for each in client.call("needs")["needs"] if each["queue"]]
    return node


def duration_ms(node: Broker, path: str) -> float:
    client, started = node.connect(), time.perf_counter()
    client.call(path)
    return (time.perf_counter() - started) * 1000


def gauge_delay_ms(node: Broker) -> float:
    client, started = node.connect(), time.perf_counter()
    client.call("kv", {"operations": [put(QUEUE + ".index", "blocked/0", {})]})
    eventually(lambda: b'state="blocked"} 1' in client.call("/metrics/prometheus"))
    return (time.perf_counter() - started) * 1000


def print_row(name: str, many_ms: float, few_ms: float) -> None:
    print(f"| {name} | {few_ms:.1f} ms | {many_ms:.1f} ms | {many_ms / few_ms:.2f} |")


def main(small: int = 1000, large: int = 1_000_000, rounds: int = 15) -> None:
    with Processes() as processes:
        nodes = [with_runs(processes, runs) for runs in (large, small)]
        print(f"| request | {small:,} runs | {large:,} runs | ratio |\n| --- | --- | --- | --- |")
        for path in "needs", "/metrics/prometheus":
            samples = []
            for _ in range(rounds):
                time.sleep(NEEDS_CACHE_S if path == "needs" else 0)
                samples.append([duration_ms(node, path) for node in nodes])
            print_row(path, *map(statistics.median, zip(*samples, strict=True)))
        print_row("delay of the gauge", *map(gauge_delay_ms, nodes))


SCENARIOS = [main]
SMOKE = ["small=5 large=50 rounds=1"]
