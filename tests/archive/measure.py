"""Prints the costs of the archive and of encryption. It needs QUEEND of an optimized build.

tests/support/python tests/archive/measure.py cpu [PAYMENTS [ANOTHER_QUEEND]]
tests/support/python tests/archive/measure.py replay [PAYMENTS]
"""

import os
import shutil
import subprocess
import sys
import time

from queen_testing import Broker, Processes
from queen_testing.archive import Archive

ACCOUNTS = [str(number) for number in range(50)]
PAYMENTS_PER_TURN = 500
DEFAULT_INTERVAL = {"QUEEN_ARCHIVE_INTERVAL_S": "5"}


def step_of(message):
    ack = {name: message[name] for name in ("transactionId", "partitionId", "leaseId")}
    receipt = {"queue": "receipts", "partition": message["partition"], "payload": message["data"]}
    put = {"op": "put", "ns": "accounts", "key": message["partition"], "forever": True}
    return {
        "operations": [{"type": "ack", **ack}, {"type": "push", "items": [receipt]}],
        "kv": [put | {"value": message["data"]}],
    }


def pay(node, payments):
    for _ in range(payments // len(ACCOUNTS)):
        items = [
            {"queue": "payments", "partition": name, "payload": os.urandom(50).hex()}
            for name in ACCOUNTS
        ]
        node.api("push", {"items": items})
        messages = node.pop("payments", batch=len(ACCOUNTS), state="accounts")
        results = node.api("steps", {"steps": list(map(step_of, messages))})["results"]
        assert [result["success"] for result in results] == [True] * len(ACCOUNTS)


def measure_cpu(processes, payments="100000", other_program=""):
    """The nodes take turns, so that other load on the machine affects them alike."""
    nodes = {
        "plain": Broker(processes),
        "archiving": Archive(processes).start_node(**DEFAULT_INTERVAL),
        "encrypted": Broker(processes, QUEEN_ENCRYPTION_KEY=os.urandom(32).hex()),
    }
    nodes["encrypted"].api("admin/encryption", {"all": True})
    if other_program:
        nodes[other_program] = Broker(processes, program=other_program)
    before = {name: node.process.cpu_seconds() for name, node in nodes.items()}
    for _ in range(int(payments) // PAYMENTS_PER_TURN):
        for node in nodes.values():
            pay(node, PAYMENTS_PER_TURN)
    used = {name: node.process.cpu_seconds() - before[name] for name, node in nodes.items()}
    for name, seconds in used.items():
        micros, ratio = seconds / int(payments) * 1e6, seconds / used["plain"]
        print(f"{name}: {micros:.0f} us of CPU per payment, {ratio:.3f} of plain")


def replay(archive, mode):
    started = time.monotonic()
    command = archive.command(mode, LOG_LEVEL="info")
    process = subprocess.Popen(**command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    log = process.stderr.read().decode()
    _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, log
    print(
        f"  {mode}: {time.monotonic() - started:.1f} s,",
        f"{usage.ru_utime + usage.ru_stime:.1f} s of CPU, {usage.ru_maxrss >> 10} MiB,",
        f"{log.count('of at most')} progress lines",
    )
    shutil.rmtree(archive.restored)


def measure_replay(processes, payments="100000"):
    """Replays the archive of that many payments, and of ten times as many."""
    archive = Archive(processes)
    node, seconds, paid = archive.start_node(**DEFAULT_INTERVAL), 0.0, 0
    for total in int(payments), 10 * int(payments):
        started = time.monotonic()
        pay(node, total - paid)
        seconds, paid = seconds + time.monotonic() - started, total
        print(f"{total} payments: {seconds:.1f} s, {node.process.cpu_seconds():.1f} s of CPU")
        archive.wait_for(node)
        for mode in "--restore", "--history":
            replay(archive, mode)


if __name__ == "__main__":
    measurements = {"cpu": measure_cpu, "replay": measure_replay}
    if not sys.argv[1:] or sys.argv[1] not in measurements:
        sys.exit(__doc__)
    with Processes() as started_processes:
        measurements[sys.argv[1]](started_processes, *sys.argv[2:])
