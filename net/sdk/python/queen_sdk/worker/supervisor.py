"""Watches the runs of one delivery with one task and one timer."""

import math
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from ..message import Message
from .context import WorkerContext
from .partition import PartitionRun


async def supervise(
    context: WorkerContext,
    runs: Mapping[str, PartitionRun],
    decode_again: Callable[[str], Sequence[Message[Any]]],
) -> None:
    """Returns when all runs have ended. A run that has to wait gets a task of its own."""
    changed, woken = context.runtime.event(), deque(runs)
    # The runs that this task still drives.
    due_at = dict.fromkeys(runs, math.inf)

    def wake(name: str) -> None:
        woken.append(name)
        changed.set()

    def advance(name: str) -> None:
        run = runs[name]
        try:
            if (next_at := run.advance(time.monotonic())) is not None:
                due_at[name] = next_at
                return
        except Exception as error:
            context.fail(error)
            run.abandon("shutdown")
        if not run.ended.is_set():
            context.runtime.spawn(run.run(partial(decode_again, name)))
        del due_at[name]

    try:
        for name, run in runs.items():
            run.start(partial(wake, name))
        while due_at:
            changed.clear()
            now, earliest = time.monotonic(), min(due_at.values())
            if earliest <= now:
                woken.extend([name for name, at in due_at.items() if at <= now])
            if not woken:
                await changed.wait(None if earliest == math.inf else earliest - now)
            while woken:
                if (name := woken.popleft()) in due_at:
                    advance(name)
    finally:
        for name in due_at:
            runs[name].abandon("shutdown")
    for run in runs.values():
        await run.ended.wait()
