"""Creates a queue as it is defined, before the first write would create it with defaults."""

from collections.abc import Awaitable, Callable
from logging import Logger
from typing import Any, TypeAlias

from . import codec, wire
from .errors import HttpError
from .queues import Queue
from .runtime.base import HttpResponse
from .transport.retry import is_refused
from .transport.transport import Request

Send: TypeAlias = Callable[[Request], Awaitable[HttpResponse]]


def configure_request(queue: Queue[Any], mode: str) -> Request:
    """Sends the options that the definition names, and no others."""
    body = codec.encode({"queue": queue.name, "mode": mode, "options": queue.options})
    return Request("POST", wire.path("configure"), body, expects=b'"options"')


def describe_request(queue: Queue[Any]) -> Request:
    """Reads a queue with its options."""
    return Request("GET", wire.path("resources", "queues", queue.name), expects=b'"options"')


class Definitions:
    """The queues that one client knows to exist. Any thread may use it."""

    def __init__(self, logger: Logger) -> None:
        self._logger = logger
        self.existing: set[str] = set()

    def is_pending(self, queue: Queue[Any]) -> bool:
        """Whether a write to the queue needs `ensure` first."""
        return bool(queue.options) and queue.name not in self.existing

    async def ensure(self, queue: Queue[Any], send: Send) -> None:
        """Creates the queue if it is missing. It never changes a queue that exists."""
        if not self.is_pending(queue):
            return
        try:
            await _create(queue, send)
        except HttpError as error:
            if not is_refused(error, 403):
                raise
            self._logger.warning("may not create queue %s as defined: %s", queue.name, error)
        self.existing.add(queue.name)


async def _create(queue: Queue[Any], send: Send) -> None:
    try:
        await send(configure_request(queue, "create"))
        return
    except HttpError as error:
        if not is_refused(error, 400, 409):  # Below format level 8, the mode does not exist.
            raise
    try:
        await send(describe_request(queue))
    except HttpError as error:
        if not is_refused(error, 404):
            raise
        await send(configure_request(queue, "merge"))
