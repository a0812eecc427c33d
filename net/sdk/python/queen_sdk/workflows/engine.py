"""What the turns of one worker share."""

import asyncio
from typing import Any

from ..session import Session
from ..worker.context import WorkerContext
from ..worker.services import Services
from .broker_clock import BrokerClock
from .definition import Workflow
from .function_pool import FunctionPool
from .hints import HintWatcher
from .replay_cache import ReplayCache, uncached_urls
from .restore_watch import RestoreWatch
from .start_window import StartWindow
from .threads import FunctionThreads


class Engine:
    """The `WorkerExtension` of a workflow's worker. It belongs to that worker's event loop."""

    # Set when the worker starts.
    context: WorkerContext
    services: Services

    def __init__(
        self,
        session: Session,
        workflow: Workflow[Any, Any],
        concurrency: int,
        functions: int | None,
    ) -> None:
        self.workflow = workflow
        self.pool = FunctionPool(session, concurrency, functions)
        self.threads = FunctionThreads(session, self.pool.size)
        self.hints = HintWatcher(workflow._resources.hints, self.pool.on_hint)
        self.restores = RestoreWatch(session, workflow._resources, self.hints)
        self.clock = BrokerClock(session)
        self.window = StartWindow(self.clock)
        caches = uncached_urls.isdisjoint(session.transport.endpoints.urls)
        self.replays = ReplayCache() if caches else ReplayCache(0)

    async def start(self, context: WorkerContext, services: Services) -> None:
        """See `WorkerExtension`."""
        self.context, self.services = context, services
        await self.hints.start(context)

    def busy_partitions(self) -> list[str]:
        """See `WorkerExtension`."""
        return [run_id for run_id, _ in self.pool.tasks.copy().values()] + self.pool.parked.ids

    def abandons_wait(self, partition: str) -> bool:
        """See `WorkerExtension`."""
        return self.hints.get(partition) == "terminate"

    async def drain(self, seconds: float) -> None:
        """After the grace period the tasks are aborted, and report that to their runs."""
        for attempt in self.pool.tasks if self.context.grace_over.aborted else ():
            attempt.abort("shutdown")
        if tasks := [task for _, task in self.pool.tasks.values()]:
            await asyncio.wait(tasks, timeout=seconds)

    def close(self) -> None:
        """See `WorkerExtension`."""
        for _, task in self.pool.tasks.values():
            task.cancel()
        self.pool.parked.close()
        self.replays.close()
