"""Reads "runs COUNT" or "turns ENTRIES" from stdin, and prints the CPU time of one run or turn."""

import asyncio
import itertools
import os
import sys
import time

from queen_sdk import AsyncQueen, WorkflowContext, workflow

CONCURRENCY, TURNS = 64, 100


async def fast(*_: object) -> int:
    return 1


async def cpu_us(*_: object) -> float:
    return time.process_time() * 1e6


@workflow(f"cost-{os.getpid()}")
async def cost(ctx: WorkflowContext, entries: int) -> float | None:
    if not entries:
        for _ in range(10):
            await ctx.run("fast", fast)
        return None
    await ctx.map("fill", range(entries), fast, concurrency=CONCURRENCY)
    times = [await ctx.run("measure", cpu_us) for _ in range(TURNS + 1)]
    return (times[-1] - times[0]) / TURNS


async def main() -> None:
    async def execute(entries: int) -> float | None:
        return await flow.execute(str(next(ids)), entries, timeout="10m")

    async def measure_runs(count: int) -> float:
        async def call() -> None:
            for _ in remaining:
                await execute(0)

        remaining, started_at = iter(range(count)), await cpu_us()
        await asyncio.gather(*(call() for _ in range(CONCURRENCY)))
        return (await cpu_us() - started_at) / count

    async with AsyncQueen(sys.argv[1]) as queen:
        flow, ids = queen.workflow(cost), itertools.count()
        await flow.worker(concurrency=CONCURRENCY).start()
        while line := await asyncio.to_thread(sys.stdin.readline):
            command, size = line.split()
            print(await (measure_runs if command == "runs" else execute)(int(size)), flush=True)


asyncio.run(main())
