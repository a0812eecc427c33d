"""Creates a queue as it is defined, before the first write would create it with defaults."""

from collections.abc import Awaitable, Callable, Hashable
from logging import Logger
from typing import Any, TypeAlias

from . import codec, wire
from .errors import HttpError
from .queues import Queue
from .runtime.base import HttpResponse
from .transport.retry import is_refused
from .transport.transport import Request

Send: TypeAlias = Callable[[Request], Awaitable[HttpResponse]]

_MAX_IDENTITIES_PER_QUEUE = 1000


def configure_request(queue: Queue[Any], mode: str) -> Request:
    """Sends the options that the definition names, and no others."""
    body = codec.encode({"queue": queue.name, "mode": mode, "options": queue.options})
    return Request("POST", wire.path("configure"), body, expects=b'"options"')


def describe_request(queue: Queue[Any]) -> Request:
    """Reads a queue with its options."""
    return Request("GET", wire.path("resources", "queues", queue.name), expects=b'"options"')


class Definitions:
    """The queues that one client knows to exist. Any thread may use it.

    Each tenant has its own queue of a name, so it is known per `TokenSource.identity`.
    """

    def __init__(self, logger: Logger) -> None:
        self._logger = logger
        self._existing: dict[str, set[Hashable]] = {}

    def remember(self, name: str, identity: Hashable = None) -> None:
        """Notes that a queue exists."""
        identities = self._existing.setdefault(name, set())
        if len(identities) >= _MAX_IDENTITIES_PER_QUEUE:
            identities.clear()
        identities.add(identity)

    def forget(self, name: str) -> None:
        """Notes that a queue may no longer exist."""
        self._existing.pop(name, None)

    def is_pending(self, queue: Queue[Any], identity: Hashable = None) -> bool:
        """Whether a write to the queue needs `ensure` first."""
        return bool(queue.options) and identity not in self._existing.get(queue.name, ())

    async def ensure(self, queue: Queue[Any], send: Send, identity: Hashable = None) -> None:
        """Creates the queue if it is missing. It never changes a queue that exists."""
        if not self.is_pending(queue, identity):
            return
        try:
            await _create(queue, send)
        except HttpError as error:
            if not is_refused(error, 403):
                raise
            self._logger.warning("may not create queue %r as defined: %s", queue.name, error)
        self.remember(queue.name, identity)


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
