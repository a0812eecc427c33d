"""The broker's CPU time for a payment in a large store, and its peak memory.

level   customers=100000 before=100 cycles=12 visits=3 directory=
        A visit pushes one payment for each customer, and then commits their steps. Nothing expires.
        The large store first gets `before` visits. Each cycle then measures `visits` more, and the
        second visit to a new store. The large store compacts about every 12 visits, so the run
        covers three such periods; a new store has no compaction yet.
        `directory` keeps the large store for another run.

Each phase includes the flushes and compactions that it starts.
"""

from pathlib import Path
from statistics import mean

from bench.support.nodes import Node, running
from bench.support.payments import commit_payments, push_payments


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


SCENARIOS = [level]
SMOKE = ["level customers=50 before=1 cycles=1 visits=1"]
