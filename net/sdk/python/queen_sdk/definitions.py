"""Creates a queue as it is defined: before the first write, and whenever the broker misses it."""

import time
from collections.abc import Awaitable, Callable, Collection, Hashable
from dataclasses import replace
from logging import Logger
from typing import Any, TypeAlias
from urllib.parse import quote

from . import codec, wire
from .errors import HttpError
from .queues import Queue
from .runtime.base import HttpResponse
from .transport.retry import is_refused, is_transient
from .transport.transport import Request

Send: TypeAlias = Callable[[Request], Awaitable[HttpResponse]]

_MAX_IDENTITIES_PER_QUEUE = 1000
_MAX_QUEUES_WITH_FLOWS = 10_000
_MAX_HEADER_BYTES = 4000  # Proxies allow little more.
_MAX_CREATIONS = 3


def configure_request(queue: Queue[Any], mode: str) -> Request:
    """Sends the options that the definition names, and no others."""
    body = codec.encode({"queue": queue.name, "mode": mode, "options": queue.options})
    return Request("POST", wire.path("configure"), body, expects=b'"options"')


def describe_request(queue: Queue[Any]) -> Request:
    """Reads a queue with its options."""
    return Request("GET", wire.path("resources", "queues", queue.name), expects=b'"options"')


class Definitions:
    """The queues that one client has created or found. Any thread may use it.

    Each tenant has its own queue of a name, so it is known per `TokenSource.identity`.
    """

    def __init__(self, logger: Logger) -> None:
        self._logger = logger
        self._existing: dict[str, set[Hashable]] = {}
        # Declared flow policies, by queue and path.
        self._flows: dict[str, dict[str, bytes]] = {}

    def remember(self, name: str, identity: Hashable = None) -> None:
        """Notes that a queue exists."""
        identities = self._existing.setdefault(name, set())
        if len(identities) >= _MAX_IDENTITIES_PER_QUEUE:
            identities.clear()
        identities.add(identity)

    def forget(self, name: str) -> None:
        """Notes that a queue may no longer exist."""
        self._existing.pop(name, None)
        self._flows.pop(name, None)

    def declare_flow(self, name: str, path: str, policy: bytes) -> None:
        """Keeps a flow policy, in order to declare it again with its queue."""
        if name in self._flows or len(self._flows) < _MAX_QUEUES_WITH_FLOWS:
            self._flows.setdefault(name, {})[path] = policy

    def forget_flow(self, name: str, path: str) -> None:
        """Notes that a policy has been replaced or removed."""
        self._flows.get(name, {}).pop(path, None)

    async def guard(self, request: Request, send: Send) -> HttpResponse:
        """Sends a request that the broker rejects if a queue is missing."""
        queues = {queue.name: queue for queue in request.queues if queue.options}
        if not queues:
            return await send(request)
        names = ""
        for queue in queues.values():
            if len(names) < _MAX_HEADER_BYTES:
                names += "," + quote(queue.name, safe="")
            else:
                await send(configure_request(queue, "create"))
        request = replace(request, headers={**request.headers, "Queen-Require-Queues": names[1:]})
        creations = 0
        while True:
            try:
                return await send(request)
            except HttpError as error:
                if error.code != "queue_missing":
                    raise
                # The steps before the one that needs the queue may have committed.
                if request.target == wire.path("steps"):
                    request.attempts.abandon(time.monotonic())
                if creations == _MAX_CREATIONS or not await self._restore(queues.values(), send):
                    raise
            creations += 1

    async def _restore(self, queues: Collection[Queue[Any]], send: Send) -> bool:
        """Returns False if the broker refuses it."""
        try:
            for queue in queues:
                await send(configure_request(queue, "create"))
                for path, policy in self._flows.get(queue.name, {}).copy().items():
                    stored = await send(Request("GET", path, expects=b'"flow"'))
                    if codec.decode(stored.body)["flow"] is None:
                        await send(Request("PUT", path, policy))
        except HttpError as error:
            if is_transient(error):
                raise
            return False
        self._logger.warning(
            "queue %s was missing and has been created as defined; "
            "its timers and schedules are gone, so declare them again",
            " or ".join(repr(queue.name) for queue in queues),
        )
        return True

    def is_pending(self, queue: Queue[Any], identity: Hashable = None) -> bool:
        """Whether a write to the queue needs `ensure` first."""
        return bool(queue.options) and identity not in self._existing.get(queue.name, ())

    async def ensure(self, queue: Queue[Any], send: Send, identity: Hashable = None) -> None:
        """Creates the queue if it is missing. It never changes a queue that exists."""
        if not self.is_pending(queue, identity):
            return
        try:
            await send(configure_request(queue, "create"))
        except HttpError as error:
            # If the queue is missing, the write itself fails with `queue_missing`.
            if not is_refused(error, 403):
                raise
        self.remember(queue.name, identity)
