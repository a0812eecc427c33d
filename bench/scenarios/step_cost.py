"""The broker's CPU time for a payment step and for a job.

builds  old=QUEEND count=100000 runs=5
        another queend and the one under test, in turn on fresh stores
level   customers=100000 before=100 cycles=12 visits=3 directory=
        A visit pushes one payment for each customer, and then commits their steps. Nothing expires.
        The large store first gets `before` visits. Each cycle then measures `visits` more, and the
        second visit to a new store. The large store compacts about every 12 visits, so the run
        covers three such periods; a new store has no compaction yet.
        `directory` keeps the large store for another run.

Each phase includes the flushes and compactions that it starts.
"""

import os
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import mean
from unittest.mock import patch

from queen_testing import Json
from queen_testing.jobs import ack, noise

from bench.support.load import in_turn
from bench.support.nodes import TIMEOUT_S, Client, Node, in_chunks, running
from bench.support.payments import commit_payments, push_payments


def payment_us(per_request: int, count: int) -> float:
    with running() as node:
        push_payments(node, count)
        node.wait_until_idle()
        started = node.cpu_us()
        commit_payments(node, count, per_request)
        node.wait_until_idle()
        return (node.stop() - started) / count


def complete_jobs(node: Node, count: int) -> None:
    clients = [Client(node.port) for _ in range(4)]
    while count:
        for client in clients:
            client.send(
                "pop/queue/jobs?consumerGroup=w&subscriptionMode=all&batch=64&partitions=64"
            )
        held = [(client, batch) for client in clients if (batch := client.receive())]
        assert held, f"{count} jobs were not delivered"
        for client, batch in held:
            acks = [ack(message) for message in batch["messages"]]
            client.send("transaction", {"operations": acks, "answer": "short"})
        count -= sum(client.receive()["acked"] for client, _ in held)
    for client in clients:
        client.close()


def remove_jobs(node: Node) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        for _ in range(3):  # retention, the deduplication window and the idle time
            node.call("admin/clock", {"advanceMs": 7_200_000})
            node.wait_until_idle()
        if not node.call("resources/queues/jobs/depth")["partitions"]:
            return
        assert time.monotonic() < deadline, "the completed jobs were not removed"


def job_us(count: int) -> float:
    with running(QUEEN_CLOCK="manual") as node:
        node.call("configure", {"queue": "jobs", "options": {"unordered": True}})
        node.wait_until_idle()
        started = node.cpu_us()
        for chunk in in_chunks(count, 100):
            node.call("push", {"items": [{"queue": "jobs", "payload": noise(256)} for _ in chunk]})
        complete_jobs(node, count)
        remove_jobs(node)
        return (node.cpu_us() - started) / count


def builds(old: str = "", count: int = 100_000, runs: int = 5) -> None:
    def measure(workload: Callable[[int], float], program: str) -> Json:
        with patch.dict(os.environ, QUEEND=program):
            return {"server_cpu_us": workload(count)}

    programs = ({"old": os.path.abspath(old)} if old else {}) | {"new": os.environ["QUEEND"]}
    workloads: dict[str, Callable[[int], float]] = {
        "payment step, 16 per request": partial(payment_us, 16),
        "payment step, 1 per request": partial(payment_us, 1),
        "a job from push to removal": job_us,
    }
    for title, work in workloads.items():
        in_turn(title, runs, {name: partial(measure, work, programs[name]) for name in programs})


def visit(node: Node, customers: int) -> tuple[float, float]:
    """Returns the CPU time of a push and of a step."""
    started = node.cpu_us()
    push_payments(node, customers)
    node.wait_until_idle()
    pushed = node.cpu_us()
    commit_payments(node, customers)
    node.wait_until_idle()
    return (pushed - started) / customers, (node.cpu_us() - pushed) / customers


def report(title: str, samples: list[tuple[float, float]], node: Node) -> float:
    push_us, step_us = (float(mean(each)) for each in zip(*samples))
    print(f"{title:14} step {step_us:.0f} us, push {push_us:.0f} us, peak {node.peak_mib()} MiB")
    return push_us + step_us  # a compaction of both may fall into either phase


def level(
    customers: int = 100_000,
    before: int = 100,
    cycles: int = 12,
    visits: int = 3,
    directory: str = "",
) -> None:
    large, small = [], []
    with running(Path(directory) if directory else None) as node:
        for done in range(0, before, 10):
            samples = [visit(node, customers) for _ in range(min(10, before - done))]
            report(f"to {(done + len(samples)) * customers}", samples, node)
        for _ in range(cycles):
            for _ in range(visits):
                large.append(report("large store", [visit(node, customers)], node))
            with running() as fresh:
                visit(fresh, customers)
                small.append(report("new store", [visit(fresh, customers)], fresh))
    if large:
        print(f"A push and a step cost {mean(large):.0f} us in the large store:")
        print(f"{mean(large) / mean(small):.2f} times the {mean(small):.0f} us of a new store")


SCENARIOS = [builds, level]
SMOKE = ["builds count=50 runs=1", "level customers=50 before=1 cycles=1 visits=1"]
