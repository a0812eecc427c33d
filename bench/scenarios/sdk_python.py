"""Compares the Python worker with a plain pop, get and commit loop, in turn on fresh brokers.

    bench/run sdk-python [messages=20000] [partitions=1000] [runs=3]

Each step updates state and pushes one message. The last two rows use one partition and an empty
handler, to isolate batching. CPU is the client's. Nothing else should run meanwhile.
"""

import asyncio
import logging
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from queen_sdk import AsyncQueen, Item, Message, Queen, QueenError, State, WorkerEvent
from queen_testing import Broker, Processes

CONCURRENCY = 8


def source(queen: Any) -> Any:
    return queen.queue("in").group("g").subscription_mode("all").autopilot(False).wait(False)


def transaction(queen: Any, message: Message[Any], row: Any) -> Any:
    count = (row.value or 0) + 1
    step = queen.transaction().ack(message)
    step.kv.put("counts", message.partition, count, forever=True, expect=row.version, required=True)
    return step.queue("out").partition(message.partition).push(count)


def plain_blocking(url: str, total: int) -> None:
    def loop() -> None:
        while messages := source(queen).pop():
            row = queen.kv.get("counts", messages[0].partition)
            transaction(queen, messages[0], row).commit()

    with Queen(url) as queen, ThreadPoolExecutor(CONCURRENCY) as pool:
        for future in [pool.submit(loop) for _ in range(CONCURRENCY)]:
            future.result()


def plain_asyncio(url: str, total: int) -> None:
    async def loop(queen: AsyncQueen) -> None:
        while messages := await source(queen).pop():
            row = await queen.kv.get("counts", messages[0].partition)
            await transaction(queen, messages[0], row).commit()

    async def main() -> None:
        async with AsyncQueen(url) as queen:
            await asyncio.gather(*(loop(queen) for _ in range(CONCURRENCY)))

    asyncio.run(main())


def count_and_push(message: Message[Any], step: Any) -> None:
    step.state += 1
    step.push("out", step.state)


def make_worker(queen: Any, total: int, empty: bool, batch: int) -> tuple[Any, list[float]]:
    """Returns a worker that stops after `total` commits, and the times of those commits."""
    commits: list[float] = []

    def on_event(event: WorkerEvent) -> None:
        if event.kind == "committed":
            commits.append(time.perf_counter())
            if len(commits) == total:
                worker.begin_close()

    state = None if empty else State("counts", 0, forever=True)
    options = {"state": state, "batch": batch, "concurrency": CONCURRENCY, "on_event": on_event}
    worker: Any = queen.worker("in", group="g", **options)(
        (lambda message, step: None) if empty else count_and_push
    )
    return worker, commits


def worker_blocking(url: str, total: int, empty: bool = False, batch: int = 50) -> float:
    with Queen(url) as queen:
        worker, commits = make_worker(queen, total, empty, batch)
        worker.run()
    return commits[-1]


def worker_asyncio(url: str, total: int) -> float:
    async def main() -> float:
        async with AsyncQueen(url) as queen:
            worker, commits = make_worker(queen, total, False, 50)
            await worker.run()
        return commits[-1]

    return asyncio.run(main())


# Returns the time of its last commit if shutting down takes longer than that.
Variant = Callable[[str, int], float | None]


def measure(variant: Variant, total: int, partitions: int) -> tuple[float, float]:
    """Returns messages per second and microseconds of CPU per message."""
    with Processes() as processes:
        url = Broker(processes).url
        with Queen(url) as queen:
            items = [Item(number, number % partitions) for number in range(total)]
            for start in range(0, total, 1000):
                queen.queue("in").push(items[start : start + 1000])
            started, cpu = time.perf_counter(), time.process_time()
            ended = variant(url, total) or time.perf_counter()
            cpu = time.process_time() - cpu
            if queen.admin.get_queue_depth("in", "g")["pending"]:
                raise QueenError("the run left messages uncommitted")
        return total / (ended - started), cpu / total * 1e6


def main(messages: int = 20_000, partitions: int = 1000, runs: int = 3) -> None:
    logging.getLogger("queen_sdk").setLevel(logging.ERROR)
    spread = messages, partitions
    single = max(1, messages // 4), 1
    variants: dict[str, tuple[Variant, tuple[int, int]]] = {
        "blocking, plain loop": (plain_blocking, spread),
        "blocking, worker": (worker_blocking, spread),
        "asyncio, plain loop": (plain_asyncio, spread),
        "asyncio, worker": (worker_asyncio, spread),
        "one partition, batch 1": (partial(worker_blocking, empty=True, batch=1), single),
        "one partition, batch 50": (partial(worker_blocking, empty=True), single),
    }
    results: dict[str, list[tuple[float, float]]] = {name: [] for name in variants}
    for _ in range(runs):
        for name, (variant, size) in variants.items():
            results[name].append(measure(variant, *size))
    for name, figures in results.items():
        rate, cpu = (statistics.median(column) for column in zip(*figures))
        print(f"{name:24} {rate:9,.0f} messages/s {cpu:8,.0f} us CPU/message")


SCENARIOS = [main]
