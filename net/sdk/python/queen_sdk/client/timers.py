"""`queen.timer(queue)`: messages that are delivered later."""

from typing import Any, Generic, TypeVar

from .. import codec, wire
from ..durations import Duration, to_millis
from ..queues import Queue
from ..runtime.base import M, operation
from ..session import Session, SessionBound, reject_inside_handler, with_query

T = TypeVar("T")
B = TypeVar("B", bound="TimerFields[Any]")


class TimerFields(Generic[T]):
    """The setters that timers have inside and outside a transaction."""

    def __init__(self, session: Session, queue: Queue[T]) -> None:
        self._session = session
        self._queue = queue
        self._fields: codec.JsonObject = {"queue": queue.name}
        self._payload: bytes | None = None

    def _set(self: B, name: str, value: Any) -> B:
        self._fields[name] = value
        return self

    def key(self: B, key: str) -> B:
        """Names the timer. Scheduling an existing key replaces that timer."""
        return self._set("timerKey", wire.to_name(key, "a timer's key"))

    def partition(self: B, name: wire.Partition) -> B:
        """Chooses the message's partition."""
        return self._set("partition", wire.to_name(name, "a partition"))

    def delay(self: B, delay: Duration) -> B:
        """Sets the time until delivery."""
        return self._set("delayMs", to_millis(delay, "delay"))

    def delay_ms(self: B, millis: int) -> B:
        """Sets the time until delivery in milliseconds."""
        return self._set("delayMs", millis)

    def every(self: B, period: Duration) -> B:
        """Repeats the timer at a fixed interval."""
        return self._set("every", to_millis(period, "every"))

    def cron(self: B, expression: str, time_zone: str | None = None) -> B:
        """Repeats the timer on a calendar, by default in UTC."""
        return self._set("cron", expression)._set("timeZone", time_zone)

    def headers(self: B, headers: wire.Headers) -> B:
        """Sets the message's headers."""
        return self._set("headers", headers)

    def txn(self: B, transaction_id: str) -> B:
        """Sets the message's deduplication key."""
        return self._set("txn", transaction_id)

    def _set_payload(self, data: T) -> None:
        self._payload = self._queue.encode(data, self._session.decimals)

    def _key(self) -> str:
        if "timerKey" not in self._fields:
            raise ValueError("the timer needs a key: call key() first")
        return str(self._fields["timerKey"])

    def _schedule_op(self, op: str = "schedule") -> bytes:
        if self._payload is None:
            raise ValueError(f"the timer {self._key()!r} needs a payload: call payload() first")
        headers = self._session.tracing.inject(self._fields.get("headers"))
        fields = {**self._fields, "op": op, "timerKey": self._key(), "headers": headers}
        return wire.timer(codec.present(fields), self._payload)

    def _cancel_op(self) -> bytes:
        fields = {"op": "cancel", "queue": self._queue.name, "timerKey": self._key()}
        return codec.encode({**fields, "txn": self._fields.get("txn")})


class Timer(TimerFields[T], SessionBound[M], Generic[M, T]):
    """A mutable builder for one timer. Its calls return the broker's JSON."""

    def __init__(self, session: Session, queue: Queue[T]) -> None:
        TimerFields.__init__(self, session, queue)
        SessionBound.__init__(self, session)

    def payload(self, data: T) -> "Timer[M, T]":
        """Sets the message's payload. A string arrives as that string."""
        self._set_payload(data)
        return self

    async def _send(self, op: bytes) -> Any:
        response = await self._session.write_once(
            wire.path("timers"), b'{"operations":[%b]}' % op, [self._queue]
        )
        return response["results"][0]

    async def _declare(self, op: str) -> Any:
        encoded = self._schedule_op(op)
        reject_inside_handler()
        await self._session.ensure_queue(self._queue)
        return await self._send(encoded)

    @operation
    async def schedule(self) -> Any:
        """Schedules the timer; `status` is `scheduled` or `rescheduled`."""
        return await self._declare("schedule")

    @operation
    async def ensure(self) -> Any:
        """Like `schedule`, but a timer with the same rule keeps its next run (`kept`)."""
        return await self._declare("ensure")

    @operation
    async def cancel(self) -> Any:
        """Removes the timer; `status` is `cancelled` or `absent`."""
        return await self._send(self._cancel_op())

    @operation
    async def peek(self) -> Any:
        """Reads the timer; `found` is false if there is none."""
        return await self._session.get(wire.path("timers", self._queue.name, self._key()))

    @operation
    async def list(self, *, after: str | None = None, limit: int | None = None) -> Any:
        """Lists one page of the queue's timers by key."""
        path = with_query(wire.path("timers", self._queue.name), {"after": after, "limit": limit})
        return await self._session.get(path)
