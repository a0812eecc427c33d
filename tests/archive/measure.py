"""Prints the archive's costs: tests/support/python tests/archive/measure.py [PAYMENTS]

It needs QUEEND and QUEENCTL of an optimized build, and an idle machine.
"""

import os
import subprocess
import sys
import time

from queen_testing import Broker, Processes
from queen_testing.archive import Archive

ACCOUNTS = [str(number) for number in range(50)]


def step_of(message):
    ack = {name: message[name] for name in ("transactionId", "partitionId", "leaseId")}
    receipt = {"queue": "receipts", "partition": message["partition"], "payload": message["data"]}
    put = {"op": "put", "ns": "accounts", "key": message["partition"], "forever": True}
    return {
        "operations": [{"type": "ack", **ack}, {"type": "push", "items": [receipt]}],
        "kv": [put | {"value": message["data"]}],
    }


def load(node, payments):
    """Returns the elapsed seconds and the node's CPU seconds."""
    started, cpu = time.monotonic(), node.process.cpu_seconds()
    for _ in range(payments // len(ACCOUNTS)):
        payment = {"queue": "payments", "payload": os.urandom(50).hex()}
        node.api("push", {"items": [payment | {"partition": name} for name in ACCOUNTS]})
        steps = [step_of(message) for message in node.pop("payments", batch=len(ACCOUNTS))]
        assert all(result["success"] for result in node.api("steps", {"steps": steps})["results"])
    return time.monotonic() - started, node.process.cpu_seconds() - cpu


def measure(processes, payments):
    _, plain_cpu = load(Broker(processes), payments)
    archive = Archive(processes)
    node = archive.start_node()
    seconds, cpu = load(node, payments)
    node.stop()
    print(f"{payments} payments: {seconds:.1f} s; archiving adds {cpu / plain_cpu - 1:.0%} CPU")
    for mode in "--restore", "--history":
        started = time.monotonic()
        command = archive.command(mode, LOG_LEVEL="warn")
        process = subprocess.Popen(**command, stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        assert status == 0
        print(f"  {mode}: {time.monotonic() - started:.1f} s, {usage.ru_maxrss >> 10} MiB")


if __name__ == "__main__":
    smaller = int(sys.argv[1]) if sys.argv[1:] else 200_000
    for size in smaller, 10 * smaller:
        with Processes() as started_processes:
            measure(started_processes, size)
