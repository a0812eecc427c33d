"""Builds pop requests and decodes their responses."""

import os
import socket
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Generic, TypeVar

from .. import codec, wire
from ..abort import AbortSignal
from ..errors import QueenError
from ..message import Message
from ..queues import Queue
from ..runtime.base import M, operation
from ..session import Session, SessionBound, reject_inside_handler, with_query
from ..transport.attempts import Attempts
from ..transport.retry import SINGLE_ATTEMPT
from ..transport.transport import Request

T = TypeVar("T")

_RECOVERY_SECONDS = 2


class PoppedMessage(Message[T], SessionBound[M], Generic[M, T]):
    """A message from `pop` or `consume`."""

    def __init__(self, session: Session, raw: codec.JsonObject, definition: Queue[T]) -> None:
        Message.__init__(self, raw, definition)
        SessionBound.__init__(self, session)

    @operation
    async def trace(
        self, data: Any, *, trace_name: str | Sequence[str] | None = None, event_type: str = "info"
    ) -> bool:
        """Records a note about this message. Returns False instead of raising."""
        body = {
            "transactionId": self.transaction_id,
            "partitionId": self.partition_id,
            "consumerGroup": self.consumer_group,
            "eventType": event_type,
            "traceNames": trace_name,
            "data": data,
        }
        try:
            await self._session.query(wire.path("traces"), body)
        except QueenError as error:
            self._session.logger.warning("could not record a trace of %r: %s", self, error)
            return False
        return True


@dataclass(frozen=True)
class PopResult(Generic[M, T]):
    """The messages of a pop, and the sizes that the broker chose for it."""

    messages: list[PoppedMessage[M, T]]
    autopilot: codec.JsonObject | None


def worker_header() -> dict[str, str]:
    """Makes the broker show this process as the holder of a lease."""
    host = socket.gethostname().encode("ascii", "replace").decode()[:100]
    return {"Queen-Worker": f"{host}:{os.getpid()}"}


class PopName:
    """Names a pop until it gets a response, so that a repeat returns the batch that it leased."""

    def __init__(self) -> None:
        self.header = {"Queen-Pop-Id": os.urandom(16).hex()}
        self.attempts = Attempts()
        self.requested_at = time.monotonic()


def pop_request(
    queue: str | None,
    partition: str | None,
    parameters: codec.JsonObject,
    name: PopName | None = None,
    of_worker: bool = False,
) -> Request:
    """Builds a pop. With `of_worker`, the broker shows this process as the lease's holder."""
    segments = ["pop"] if queue is None else ["pop", "queue", queue]
    if queue is not None and partition not in (None, "Default"):
        segments += ["partition", wire.to_name(partition, "a partition")]
    path = wire.path(*segments)
    return Request(
        "GET",
        with_query(path, parameters),
        headers={**(name.header if name else {}), **(worker_header() if of_worker else {})},
        affinity=queue or "",
        long_poll_seconds=parameters["timeout"] / 1000 if parameters["wait"] else 0,
        expects=b'"partitions"' if parameters.get("explain") else b'"messages"',
        attempts=name.attempts if name else Attempts(),
        follows_leader=of_worker,
        unrepeatable=bool(parameters.get("autoAck")),
    )


def recovery_request(
    queue: str | None,
    partition: str | None,
    parameters: codec.JsonObject,
    name: PopName,
    of_worker: bool = False,
) -> Request:
    """Repeats a pop that a stop has interrupted, with a short timeout for each node."""
    repeat = pop_request(queue, partition, parameters | {"wait": False}, name, of_worker)
    return replace(repeat, timeout_seconds=_RECOVERY_SECONDS)


@dataclass(frozen=True)
class PopSource(Generic[M, T]):
    """A snapshot of a builder's pop options."""

    session: Session
    queue: Queue[T] | None
    partition: str | None
    parameters: codec.JsonObject

    async def pop(
        self,
        signal: AbortSignal | None = None,
        max_wait_ms: int | None = None,
        name: PopName | None = None,
    ) -> PopResult[M, T]:
        """Pops once. A failure raises, so it never looks like an empty queue."""
        self.session.check_open()
        reject_inside_handler()
        parameters = self._query()
        if max_wait_ms is not None:
            parameters["timeout"] = min(parameters["timeout"], max_wait_ms)
        # Without a lease there is no batch to return again.
        name = None if parameters.get("autoAck") else name or PopName()
        queue = self.queue.name if self.queue else None
        request = pop_request(queue, self.partition, parameters, name)
        response = await self.session.transport.send(request, signal=signal)
        return self._decode(response.body)

    async def recover(self, name: PopName) -> list[PoppedMessage[M, T]]:
        """The batch that an interrupted pop has leased, if a node returns it in time."""
        if self.parameters.get("autoAck"):
            return []
        queue = self.queue.name if self.queue else None
        request = recovery_request(queue, self.partition, self._query(), name)
        try:
            response = await self.session.transport.send(request, SINGLE_ATTEMPT)
        except QueenError as error:
            text = "an interrupted pop may hold a lease until it expires: %s"
            self.session.logger.warning(text, error)
            return []
        return self._decode(response.body).messages

    def _query(self) -> codec.JsonObject:
        return self.parameters | ({} if self.queue is None else {"namespace": None, "task": None})

    def _decode(self, encoded: bytes) -> PopResult[M, T]:
        if not encoded:
            return PopResult([], None)
        body = self.session.decode(encoded)
        definition: Queue[T] = self.queue or Queue("")
        return PopResult(
            [PoppedMessage(self.session, raw, definition) for raw in body["messages"]],
            body.get("autopilot"),
        )
