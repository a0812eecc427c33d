"""What the parts of one running worker share."""

import random
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from .. import codec, wire
from ..abort import AbortSignal
from ..errors import QueenError
from ..message import Message
from ..runtime.base import HttpResponse
from ..session import Session
from ..transport.retry import COMMIT, RetryPolicy, is_transient
from ..transport.transport import Request
from .effects import Key
from .events import EventKind, WorkerEvent, log_event
from .ledger import Row
from .options import WorkerOptions
from .outcomes import failure_count
from .traits import QueueTraits


class WorkerContext:
    """Settings, shutdown signals, event reporting and reads. Any thread may use it."""

    def __init__(
        self, session: Session, options: WorkerOptions, handler: Callable[..., Any]
    ) -> None:
        self.session = session
        self.runtime = session.runtime
        self.options = options
        self.handler = handler
        self.stopping = AbortSignal()
        self.grace_over = AbortSignal()
        self.fatal_error: Exception | None = None
        # Set once the first poll has been answered or has failed.
        self.contacted = self.runtime.event()
        self.traits = QueueTraits()
        self._traits_confirmed = False

    def fail(self, error: Exception) -> None:
        """Stops the worker so that `run()` raises the error."""
        self.fatal_error = self.fatal_error or error
        self.stopping.abort("shutdown")

    def emit(self, kind: EventKind, message: Message[Any] | None = None, **details: Any) -> None:
        """Reports an event. A failing callback must not affect commits."""
        on_event = self.options.on_event
        if on_event is None and kind == "committed":
            return
        event = WorkerEvent(kind, self.options.queue.name, self.options.group, message, **details)
        try:
            on_event(event) if on_event else log_event(self.session.logger, event)
        except Exception:
            self.session.logger.exception("on_event failed")

    def report_connection(self, error: Exception) -> None:
        """Reports a request that failed and will be retried."""
        self.emit("connection", error=str(error), exception=error)
        self.contacted.set()

    def backoff_ms(self, message: Message[Any], position: int) -> int | None:
        """The delay to request if the message fails now, or None to leave it to the queue."""
        chosen = self.options.uses_queue_backoff
        if self.traits.has_backoff if chosen is None else chosen:
            return None
        attempt = failure_count(position, message.delivery_attempt, message.retry_count)
        return self.options.backoff.delay_ms(attempt, random.random())

    async def send(
        self, request: Request, policy: RetryPolicy, signal: AbortSignal
    ) -> HttpResponse:
        """Sends a request, reporting each retry."""
        return await self.session.transport.send(request, policy, signal, self.report_connection)

    async def confirm_traits(self, partitions: Iterable[str]) -> None:
        """Notices a queue that was made unordered after the worker had started.

        That is possible only before its first message, and puts a slash in every partition name.
        """
        if self._traits_confirmed or self.traits.unordered:
            return
        if all("/" in name for name in partitions):
            request = Request("GET", wire.path("resources", "queues", self.options.queue.name))
            try:
                response = await self.send(request, COMMIT, self.stopping)
                self.traits = QueueTraits.from_options(codec.decode(response.body)["options"])
            except QueenError as error:
                if is_transient(error):
                    return
        self._traits_confirmed = True

    async def read_rows(self, ns: str, keys: Sequence[str], signal: AbortSignal) -> dict[Key, Row]:
        """Reads keys of one namespace in one request."""
        body = codec.encode({"operations": [{"op": "getMany", "ns": ns, "keys": keys}]})
        request = Request("POST", wire.path("kv"), body, affinity=self.options.queue.name)
        result = self.session.decode((await self.send(request, COMMIT, signal)).body)["results"][0]
        rows = {(ns, key): Row(None, 0) for key in result["missing"]}
        for row in result["rows"]:
            rows[ns, row["key"]] = Row(codec.encode(row["value"]), row["version"])
        if len(rows) != len(set(keys)):
            raise QueenError(f"the broker returned {len(rows)} of {len(keys)} keys of {ns!r}")
        return rows
