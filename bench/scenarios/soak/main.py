"""Runs the guide's step on three nodes for hours, with leader kills, and checks exactly-once.

    bench/run soak [option=value]...
    bench/run soak plot [samples=soak/samples.csv] [warm_up=1500]

seconds=7200     duration of the load
rate=50          payments per second; every fourth belongs to a new customer
batch=50         payments per push
note_bytes=3000  padding of a payment, so that even a low rate fills and cuts the Raft log
kill_every=300   seconds between leader kills
timer=60         seconds until a step's timer fires
lease=10         lease duration in seconds
memory_mb=64     QUEEN_MEMORY_MB
interval=10      seconds between samples
warm_up=1500     seconds that the trends ignore
output=soak      directory for samples.csv, samples.svg and the nodes' data

The exit status is 1 after a violation or a crash, and the nodes' data is then kept.
`plot` draws the samples so far, also during a run.
"""

import os
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from queen_testing import Processes

from .cluster import REQUEST_ERRORS, SoakCluster
from .ledger import Ledger, log
from .report import report
from .samples import Sampler
from .workload import Lifetimes, Workload

WARM_UP_S = 1500
MISSING_AFTER_S = 180  # in addition to the timer's delay


def start_thread(ledger: Ledger, function: Callable[[], None]) -> threading.Thread:
    def guarded() -> None:
        try:
            function()
        except Exception:
            ledger.violation("a client stopped:", traceback.format_exc())

    thread = threading.Thread(target=guarded, daemon=True)
    thread.start()
    return thread


def kill_leaders(cluster: SoakCluster, seconds: float, kill_every: float) -> None:
    start, due = time.monotonic(), kill_every
    while due < seconds:
        time.sleep(max(0, start + due - time.monotonic()))
        try:
            cluster.kill_leader()
        except REQUEST_ERRORS as error:
            log(f"a leader kill did not complete: {error!r}")
        due += kill_every


def monitor(workload: Workload, sampler: Sampler, seconds: float, interval: float) -> None:
    for number in range(1, int(seconds / interval) + 1):
        time.sleep(max(0, sampler.start + number * interval - time.monotonic()))
        workload.cluster.restart_crashed()
        overdue_s = workload.lifetimes.timer_s + MISSING_AFTER_S
        workload.ledger.report_missing(due_before=time.monotonic() - overdue_s)
        try:
            sampler.sample()
        except OSError as error:
            log(f"skipped a sample: {error!r}")


def drain(workload: Workload, drivers: list[threading.Thread]) -> None:
    """Waits for the remaining effects, and checks that the queues hold nothing else."""
    ledger, settled = workload.ledger, threading.Event()

    def settle() -> None:
        for thread in drivers:
            thread.join()
        while ledger.open:
            time.sleep(0.1)
        while leftovers := workload.leftovers():
            log(f"waiting for {leftovers}")
            time.sleep(1)
        settled.set()

    start_thread(ledger, settle).join(workload.lifetimes.timer_s + MISSING_AFTER_S)
    if not settled.is_set():
        ledger.violation("the queues did not drain")
    workload.cluster.restart_crashed()
    ledger.report_missing(due_before=time.monotonic())


def main(
    seconds: float = 7200.0,
    rate: int = 50,
    batch: int = 50,
    note_bytes: int = 3000,
    kill_every: float = 300.0,
    timer: int = 60,
    lease: int = 10,
    memory_mb: int = 64,
    interval: float = 10.0,
    warm_up: float = float(WARM_UP_S),
    output: str = "soak",
) -> None:
    Path(output).mkdir(parents=True, exist_ok=True)
    samples = Path(output, "samples.csv")
    data = Path(tempfile.mkdtemp(prefix="nodes-", dir=os.path.abspath(output)))
    settings = {"QUEEN_MEMORY_MB": str(memory_mb), "LOG_LEVEL": "warn"}
    lifetimes, ledger = Lifetimes(lease_s=lease, timer_s=timer), Ledger()
    log(f"{seconds=} {rate=} {batch=} {note_bytes=} {kill_every=} {lifetimes} {settings}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with Processes(data) as processes:
        cluster = SoakCluster(processes, settings)
        workload = Workload(cluster, ledger, rate, lifetimes)
        sampler = Sampler(cluster, ledger, samples)
        consumers = [start_thread(ledger, consumer) for consumer in workload.consumers()]
        drivers = [
            start_thread(ledger, lambda: workload.produce(seconds, batch, note_bytes)),
            start_thread(ledger, lambda: kill_leaders(cluster, seconds, kill_every)),
        ]
        monitor(workload, sampler, seconds, min(interval, seconds))
        drain(workload, drivers)
        workload.stopped.set()
        for thread in consumers:
            thread.join(MISSING_AFTER_S)
    report(samples, warm_up)
    log(f"results of all steps, including the consumers' acks: {dict(workload.outcomes)}")
    if ledger.violations or cluster.crashes:
        sys.exit(f"FAILED: {ledger.violations} violations, {cluster.crashes} crashes; see {data}")
    log(f"{ledger.completed} payments took effect exactly once, across {cluster.kills} kills")
    shutil.rmtree(data)


def plot(samples: str = "soak/samples.csv", warm_up: float = float(WARM_UP_S)) -> None:
    report(Path(samples), warm_up)


SCENARIOS = [main, plot]
SMOKE = ["seconds=2 rate=40 batch=4 kill_every=1 timer=1 lease=2 interval=0.5 warm_up=0"]
