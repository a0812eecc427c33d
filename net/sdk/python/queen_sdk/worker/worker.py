"""A worker's lifecycle: start, run and graceful stop."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .. import forks
from ..errors import Aborted, QueenError
from ..runtime.base import M, operation
from ..session import Session, SessionBound, inside_handler
from .context import WorkerContext
from .extension import WorkerExtension
from .health import WorkerHealth, WorkerState
from .options import WorkerOptions
from .poller import Poller

# How long the hand-backs of aborted handlers may take after `grace`.
_HAND_BACK_SECONDS = 2.0

# The workers of this process that have started and not stopped. The test broker waits for them.
running_workers: set["Worker[Any]"] = set()


@dataclass(frozen=True)
class WorkerStatus:
    """A snapshot of a worker. `batches` counts the partition batches that it has received."""

    subscribed: bool
    busy_partitions: list[str]
    batches: int


class Worker(SessionBound[M]):
    """Runs a handler for every message of a queue. It can be started once."""

    def __init__(
        self,
        session: Session,
        options: WorkerOptions,
        handler: Callable[..., Any],
        *,
        extension: WorkerExtension | None = None,
    ) -> None:
        super().__init__(session)
        session.callbacks.check("handler", handler)
        session.callbacks.check("on_event", options.on_event)
        session.callbacks.check("on_dead_letter", options.on_dead_letter)
        self.options = options
        self._context = WorkerContext(session, options, handler)
        self._poller = Poller(self._context)
        self._extension = extension
        self._context.abandons_wait = extension.abandons_wait if extension else None
        self._context.runs_workflow = extension is not None
        self._started = False
        self._stopped = self._runtime.event()
        forks.watch(self)

    def after_fork(self) -> None:
        """A worker that has been started goes on in the parent, and is stopped in the child."""
        if self._started:
            running_workers.discard(self)
            self._context = WorkerContext(self._session, self.options, self._context.handler)
            self._context.fail(QueenError("the worker was started before the fork", "forked"))
            self._poller = Poller(self._context)
            self._stopped = self._runtime.event()
            self._stopped.set()

    @property
    def status(self) -> WorkerStatus:
        """What the worker is doing now."""
        forks.check()
        slots, extension = self._poller.slots, self._extension
        busy = slots.partitions() + (extension.busy_partitions() if extension else [])
        return WorkerStatus(self._poller.subscribed, busy, slots.taken_total)

    def health(self) -> WorkerHealth:
        """Whether polling works and the slots make progress. It does no I/O, on any thread."""
        forks.check()
        state: WorkerState = "running" if self._poller.subscribed else "starting"
        if self._stopped.is_set():
            state = "stopped"
        elif self._context.stopping.aborted:
            state = "stopping"
        slots, busy = self.options.concurrency, len(self._poller.slots.occupied)
        return self._context.vitals.snapshot(state, slots, busy, self.options.timeout_seconds)

    @operation
    async def start(self) -> None:
        """Starts in the background. Returns once the broker has answered or proved unreachable."""
        self._launch()
        await self._context.contacted.wait()
        self._raise_fatal_error()

    @operation
    async def run(self) -> None:
        """Runs until `stop()`, SIGTERM or SIGINT. Raises only for faults of configuration."""
        with self._session.foreground():
            if not self._started:
                self._launch()
            try:
                await self._stopped.wait()
            finally:
                self.begin_close()
                await self._stopped.wait()
        await self._session.finish_foreground()
        self._raise_fatal_error()

    @operation
    async def stop(self) -> None:
        """Lets running handlers commit and hands back the rest. In a callback it does not wait."""
        self.begin_close()
        if self._session.callbacks.caller is None and not inside_handler():
            await self.finish_close()

    def begin_close(self) -> None:
        """Asks the worker to stop, without waiting. Any thread may call this."""
        self._context.stopping.abort("shutdown")

    async def finish_close(self) -> None:
        """Part of the client's shutdown; applications call `stop`."""
        if self._started:
            await self._stopped.wait()

    def _raise_fatal_error(self) -> None:
        if self._context.fatal_error:
            raise self._context.fatal_error

    def _launch(self) -> None:
        if self._started:
            raise QueenError("the worker has already been started", "already_started")
        self._session.track(self._session.activities, self)
        self._started = True
        running_workers.add(self)
        try:
            self._runtime.spawn(self._live())
        except RuntimeError:
            self._started = False
            running_workers.discard(self)
            self._session.activities.discard(self)
            raise

    async def _live(self) -> None:
        try:
            try:
                if extension := self._extension:
                    await extension.start(self._context, self._poller.services)
                await self._poller.run()
            except Aborted:
                pass  # It was stopped before its first poll.
            except Exception as error:
                self._context.fail(error)
            if self._context.fatal_error:
                self._session.logger.error("the worker stops: %r", self._context.fatal_error)
            await self._drain(self.options.grace_seconds)
            self._context.grace_over.abort("shutdown")
            await self._drain(_HAND_BACK_SECONDS)
        finally:
            # If this task was cancelled, the earlier stages have not happened yet.
            for stage in (self._context.stopping, self._context.grace_over, self._context.give_up):
                stage.abort("shutdown")
            if self._extension:
                self._extension.close()
            running_workers.discard(self)
            self._session.activities.discard(self)
            self._context.contacted.set()
            self._stopped.set()

    async def _drain(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        # A commit in flight may start another delivery.
        while (pending := list(self._poller.deliveries)) and time.monotonic() < deadline:
            await pending[0].wait(max(0, deadline - time.monotonic()))
        if self._extension:
            await self._extension.drain(max(0, deadline - time.monotonic()))
