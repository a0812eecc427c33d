"""The CPU time of a payment step while the store grows.

customers=100000 visits=100 window=20
Each visit pushes one payment for every customer, and then commits their steps, 16 per request on
64 connections. Nothing expires. Prints the first two visits and the mean of each window. Background
work counts towards the phase that it runs in. The client's time shows the machine's speed.
"""

import json
import time
from typing import Any

from queen_testing import Json
from queen_testing.jobs import ack, noise

from bench.support.nodes import Client, Node, in_chunks, running

POP: dict[str, Any] = {"consumerGroup": "billing", "subscriptionMode": "all", "state": "accounts"}
POP |= {"batch": 16, "partitions": 16, "perPartition": 1}


def step(message: Json, state: Json, visit: int) -> Json:
    assert (state["value"]["balance"] if state["found"] else 0) == visit - 1, state
    payment, customer = message["data"]["paymentId"], state["key"]
    receipt = {"paymentId": payment, "balance": visit}
    marker = {"ns": "once", "key": payment, "value": True, "ttlSeconds": 30 * 86400}
    account = {"ns": "accounts", "key": customer, "value": {"balance": visit}, "forever": True}
    reminder = {"queue": "reminders", "timerKey": payment, "payload": {"paymentId": payment}}
    push = {"type": "push", "queue": "receipts", "partition": customer, "payload": receipt}
    return {
        "operations": [ack(message), push],
        "kv": [{"op": "putIfAbsent", "required": True, **marker}, {"op": "put", **account}],
        "timers": [{"op": "schedule", "delaySeconds": 86400, **reminder}],
    }


def commit_all(node: Node, visit: int) -> int:
    clients = [Client(node.port) for _ in range(64)]
    held = [(client, client.call("pop/queue/payments", **POP)) for client in clients]
    committed = 0
    while held := [(client, batch) for client, batch in held if batch]:
        for client, batch in held:
            pairs = zip(batch["messages"], batch["state"])
            steps = [step(message, state, visit) for message, state in pairs]
            client.send("steps", {"steps": steps, "next": {"queue": "payments", **POP}})
        for index, (client, _) in enumerate(held):
            response = json.load(client.http.getresponse())
            committed += sum(result["success"] for result in response["results"])
            held[index] = client, response["next"]
    for client in clients:
        client.close()
    return committed


def main(customers: int = 100_000, visits: int = 100, window: int = 20) -> None:
    print("steps step_cpu_us push_cpu_us client_cpu_us peak_mib")
    samples: list[tuple[float, float, float]] = []
    with running() as node:
        for visit in range(1, visits + 1):
            started = node.cpu_us()
            for names in in_chunks(customers, 500, "c"):
                node.push("payments", names, lambda: {"paymentId": noise(16), "note": noise(212)})
            node.close()  # it would be idle for too long
            pushed, client_s = node.cpu_us(), time.process_time()
            assert commit_all(node, visit) == customers
            client_us = (time.process_time() - client_s) * 1e6
            samples.append((node.cpu_us() - pushed, pushed - started, client_us))
            if visit <= 2 or visit % window == 0:
                means = [round(sum(each) / len(samples) / customers) for each in zip(*samples)]
                print(visit * customers, *means, node.peak_mib(), flush=True)
                samples.clear()


SCENARIOS = [main]
SMOKE = ["customers=50 visits=2"]
