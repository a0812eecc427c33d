"""Runs a worker's plain functions on a bounded number of threads."""

import asyncio
import contextvars
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from ..errors import RetryAfter
from ..session import Session


class FunctionThreads:
    """A thread cannot be stopped, so an aborted function counts until it returns."""

    def __init__(self, session: Session, limit: int) -> None:
        self._session = session
        self._limit = limit
        self._free = threading.BoundedSemaphore(limit)

    async def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Unlike in asyncio's executor, a hanging call does not hold up the exit."""
        if not self._free.acquire(blocking=False):
            raise RetryAfter(
                "1s",
                f"all {self._limit} threads of the worker are in use, because aborted functions "
                "have not returned; give their I/O a timeout, or check step.signal",
            )
        ended: Future[tuple[Any, BaseException | None]] = Future()
        # Also called if the future is cancelled, which is possible only before the function starts.
        ended.add_done_callback(lambda _: self._free.release())
        context = contextvars.copy_context()

        async def run() -> None:
            if ended.set_running_or_notify_cancel():
                try:
                    ended.set_result((context.run(function, *arguments), None))
                except BaseException as error:
                    ended.set_result((None, error))

        try:
            self._session.transport.background.spawn(run())
            value, raised = await asyncio.wrap_future(ended)
        finally:
            ended.cancel()
        if raised is not None:
            raise raised
        return value
