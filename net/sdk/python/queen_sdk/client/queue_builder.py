"""`queen.queue(name)`: configuring, pushing to and reading from a queue."""

import copy
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, Literal, TypeVar

from .. import codec, wire
from ..abort import AbortSignal
from ..durations import Duration, Instant, to_millis
from ..errors import PushError, QueenError
from ..queues import Queue, queue_options
from ..runtime.base import M, operation
from ..session import Session, SessionBound, reject_inside_handler
from .buffer import Buffer, BufferErrorHandler, BufferOptions
from .bulk_filters import optional_filters
from .consume import ConsumeOptions, Consumer
from .jobs import Job, JobStatus, cancel_matching, send_retry
from .pop import PoppedMessage, PopResult, PopSource, pop_request
from .push import Items, PushResult, encode_items, send_items
from .split_push import exceeds_request, send_in_parts

T = TypeVar("T")
B = TypeVar("B", bound="QueueBuilder[Any, Any]")


@dataclass
class _Config:
    """The options of `config`. The copies that `partition` makes share it."""

    options: codec.JsonObject = field(default_factory=dict)
    is_sent: bool = False


class QueueBuilder(SessionBound[M], Generic[M, T]):
    """Every setter but `partition` changes the builder itself, and returns it."""

    def __init__(self, session: Session, buffers: dict[str, Buffer], queue: Queue[T] | None):
        super().__init__(session)
        self._buffers = buffers
        self._definition = queue
        self._partition: str | None = None
        self._config = _Config()
        self._buffer: BufferOptions | None = None
        self._parameters: codec.JsonObject = {"wait": True, "timeout": 30_000, "autopilot": True}

    @property
    def _queue(self) -> Queue[T]:
        if self._definition is None:
            raise ValueError("this call needs a queue name: use queen.queue(name)")
        return self._definition

    def _set(self: B, parameter: str, value: Any) -> B:
        self._parameters[parameter] = value
        return self

    def partition(self: B, name: wire.Partition) -> B:
        """Returns a copy for one partition. A pop reads `Default` as "any partition"."""
        builder = copy.copy(self)
        builder._partition = wire.to_name(name, "a partition")
        builder._parameters = dict(self._parameters)
        return builder

    def namespace(self: B, name: str) -> B:
        """Labels the queue on `create`, or selects queues for a pop without a queue name."""
        return self._set("namespace", name)

    def task(self: B, name: str) -> B:
        """Like `namespace`, for the second label."""
        return self._set("task", name)

    def group(self: B, name: str) -> B:
        """Selects the consumer group."""
        return self._set("consumerGroup", name)

    def batch(self: B, messages: int) -> B:
        """Limits the messages of one pop."""
        return self._set("batch", messages)

    def partitions(self: B, count: int) -> B:
        """Limits the partitions that one pop leases."""
        return self._set("partitions", count)

    def autopilot(self: B, enabled: bool = True) -> B:
        """Lets the broker choose the sizes that are unset. Without it, both are 1."""
        return self._set("autopilot", enabled)

    def wait(self: B, enabled: bool = True) -> B:
        """Chooses whether a pop waits for a message."""
        return self._set("wait", enabled)

    def timeout_millis(self: B, millis: int) -> B:
        """Limits how long a pop waits."""
        return self._set("timeout", millis)

    def subscription_mode(self: B, mode: Literal["new", "all"]) -> B:
        """Chooses where a new group starts."""
        return self._set("subscriptionMode", mode)

    def subscription_from(self: B, start: Instant) -> B:
        """Starts a new group at a time, or at `"now"`."""
        return self._set("subscriptionFrom", start)

    def where(self: B, condition: wire.Where) -> B:
        """Gives the group only the messages that match a filter."""
        return self._set("where", condition)

    def conflation(self: B, enabled: bool = True) -> B:
        """Gives the group only the newest message of each partition."""
        return self._set("conflation", enabled)

    def commit_on_delivery(self: B, enabled: bool = True) -> B:
        """Completes messages as they are delivered: at most once."""
        return self._set("autoAck", enabled)

    def config(self: B, **options: Any) -> B:
        """Sets queue options, in snake_case, for `create`."""
        self._config = _Config({**self._config.options, **queue_options(options)})
        return self

    def buffer(
        self: B,
        *,
        message_count: int = 100,
        time_millis: int = 1000,
        max_size: int | None = None,
        retry_delay_millis: int = 250,
        on_buffer_error: BufferErrorHandler | None = None,
    ) -> B:
        """Makes `push` collect items and send them in batches. A queue has one buffer."""
        size = 4 * message_count if max_size is None else max_size
        if not 1 <= message_count <= size:
            raise ValueError("message_count must be at least 1 and at most max_size")
        self._session.callbacks.check("on_buffer_error", on_buffer_error)
        self._buffer = BufferOptions(
            message_count, time_millis, size, retry_delay_millis, on_buffer_error
        )
        return self

    async def _manage(
        self, method: str, path: str, body: Any, on_error: Callable[[QueenError], object] | None
    ) -> Any:
        try:
            return await self._session.write(path, body, method)
        except QueenError as error:
            if on_error is None:
                raise
            await self._runtime.call(on_error, error)
            return {"success": False, "error": str(error)}

    @operation
    async def create(self, *, on_error: Callable[[QueenError], object] | None = None) -> Any:
        """Creates the queue, or changes the options that are named and keeps all others."""
        labels = {label: self._parameters.get(label) for label in ("namespace", "task")}
        options = {**self._queue.options, **self._config.options}
        self._config.is_sent = True
        body = {"queue": self._queue.name, **codec.present(labels), "options": options}
        return await self._manage("POST", wire.path("configure"), body, on_error)

    @operation
    async def delete(self, *, on_error: Callable[[QueenError], object] | None = None) -> Any:
        """Deletes the queue with its messages, groups, timers and dead letters."""
        path = wire.path("resources", "queues", self._queue.name)
        try:
            return await self._manage("DELETE", path, None, on_error)
        finally:
            self._session.definitions.forget(self._queue.name)

    @operation
    async def push(
        self,
        items: Items[T],
        *,
        on_success: Callable[[list[PushResult]], object] | None = None,
        on_duplicate: Callable[[list[PushResult]], object] | None = None,
        on_error: Callable[[list[PushResult]], object] | None = None,
    ) -> list[PushResult]:
        """Pushes one item or a list. Each callback gets the results that have its status."""
        reject_inside_handler()
        self._reject_unsent_config("push()")
        name = self._queue.name
        encoded = encode_items(self._session, self._queue, self._partition, items)
        has_delays = any(item.delayed for item in encoded)
        if self._buffer is not None:
            if has_delays:
                raise ValueError("a buffered push takes no delay; push a list without buffer()")
            if on_success or on_duplicate or on_error:
                raise ValueError("a buffered push takes no callbacks; use on_buffer_error")
            if name not in self._buffers:
                self._buffers.setdefault(name, Buffer(self._session, self._queue, self._buffer))
            buffer = self._buffers[name]
            buffer.options = self._buffer
            if self._queue.options:
                buffer.queue = self._queue
            self._session.track(self._session.buffers, buffer)
            await buffer.add(encoded)
            return [item.result("buffered") for item in encoded]
        try:
            with self._session.pushes.started():
                await self._session.ensure_queue(self._queue)
                send = send_in_parts if has_delays or exceeds_request(encoded) else send_items
                results = await send(self._session, self._queue, encoded)
        except QueenError as error:
            if on_error is None:
                raise
            results = [item.result("error", error=str(error)) for item in encoded]
            if isinstance(error, PushError):
                results = error.results
        callbacks = {"queued": on_success, "duplicate": on_duplicate, "error": on_error}
        for status, callback in callbacks.items():
            if callback and (matching := [each for each in results if each.status == status]):
                await self._runtime.call(callback, matching)
        return results

    @operation
    async def flush_buffer(self) -> None:
        """Sends this queue's buffered pushes and waits for them."""
        if (buffer := self._buffers.get(self._queue.name)) is not None:
            await buffer.flush()
            buffer.raise_unreported()

    def job(self, name: str) -> Job[M]:
        """A job of an unordered queue, by the `job_name` of its push: `<partition>/<id>`."""
        return Job(self._session, self._queue.name, name, self._parameters.get("consumerGroup"))

    @operation
    async def jobs(
        self, *, status: JobStatus | None = None, limit: int | None = None, after: str | None = None
    ) -> Any:
        """Returns `jobs` and `counts` by status, within the builder's group and partition if set.

        Pass `nextAfter` as `after` until it is None; a page may be short or empty before that.
        """
        parameters = {
            "status": status,
            "consumerGroup": self._parameters.get("consumerGroup"),
            "partition": self._partition,
            "limit": limit,
            "after": after,
        }
        return await self._session.get(wire.path("jobs", self._queue.name), parameters)

    @operation
    async def retry_jobs(self) -> int:
        """Ends every backoff in the builder's group, or in all groups, and returns their number."""
        if self._partition is not None:
            raise ValueError("retry_jobs() cannot select a partition; use job(name).retry()")
        self._reject_where("retry_jobs()")
        wire.reject_empty_filters(self._parameters, "consumerGroup", "retry_jobs()")
        group = self._parameters.get("consumerGroup")
        return await send_retry(self._session, self._queue.name, group, all=True)

    @operation
    @optional_filters("status")
    async def cancel_jobs(
        self, *, status: JobStatus | None = None, strict: Literal[True] = True
    ) -> int:
        """Cancels the unfinished jobs, within the builder's partition if set, and counts them."""
        if self._parameters.get("consumerGroup") is not None:
            raise ValueError("cancel_jobs() cannot select a group; a cancellation applies to all")
        self._reject_where("cancel_jobs()")
        name = self._queue.name
        return await cancel_matching(self._session, name, status=status, partition=self._partition)

    def _reject_where(self, call: str) -> None:
        if "where" in self._parameters:
            raise ValueError(f"{call} cannot filter with where(); list the jobs and use job(name)")

    def _reject_unsent_config(self, call: str) -> None:
        if self._config.options and not self._config.is_sent:
            raise ValueError(
                f"{call} does not apply config(); call config(...).create() first, "
                "or use Queue(name, ...)"
            )

    def _source(self) -> PopSource[M, T]:
        self._reject_unsent_config("a pop")
        sizes = {} if self._parameters["autopilot"] else {"batch": 1, "partitions": 1}
        parameters = {**sizes, **self._parameters}
        return PopSource(self._session, self._definition, self._partition, parameters)

    @operation
    async def pop(self, *, signal: AbortSignal | None = None) -> list[PoppedMessage[M, T]]:
        """Leases messages. The list is empty only if there was nothing to deliver."""
        return (await self._source().pop(signal)).messages

    @operation
    async def pop_result(self, *, signal: AbortSignal | None = None) -> PopResult[M, T]:
        """Like `pop`, with the sizes that the broker chose."""
        return await self._source().pop(signal)

    @operation
    async def explain(self) -> list[codec.JsonObject]:
        """Lists the partitions that have messages for the group, without leasing any.

        Each has a `state`: `ready`, or what holds it back, such as `leased`, `retry delay`,
        `rate limit` or `concurrency limit`. `until` is when that ends, if it is known.
        """
        parameters = dict(self._parameters, explain=True, wait=False, namespace=None, task=None)
        request = pop_request(self._queue.name, self._partition, parameters)
        partitions: list[codec.JsonObject] = (await self._session.request(request))["partitions"]
        return partitions

    @operation
    async def consume(
        self,
        handler: Callable[[Any], object],
        *,
        each: bool = False,
        concurrency: int = 1,
        limit: int | None = None,
        idle_millis: int | None = None,
        auto_ack: bool = True,
        timeout: Duration = "5m",
        renew_lease: None = None,
        renew_every_millis: None = None,
        on_success: Callable[[Any], object] | None = None,
        on_error: Callable[[Any, Exception], object] | None = None,
        signal: AbortSignal | None = None,
    ) -> None:
        """Calls `handler` with each popped list (or message, with `each`) at least once.

        The lease is renewed until a call has run for `timeout`. The callbacks only observe: the
        messages fail if the handler raises, and otherwise complete unless `auto_ack` is false.
        """
        reject_inside_handler()
        if (renew_lease, renew_every_millis) != (None, None):
            raise TypeError(
                "consume() always renews its leases; remove renew_lease and renew_every_millis, "
                "and pass timeout if a handler may run for over five minutes"
            )
        timeout_ms = to_millis(timeout, "timeout")
        if concurrency < 1 or timeout_ms < 1 or (idle_millis is not None and idle_millis < 1):
            raise ValueError("concurrency, idle_millis and timeout must be at least 1")
        for name, function in dict(
            handler=handler, on_success=on_success, on_error=on_error
        ).items():
            self._session.callbacks.check(name, function)
        options = ConsumeOptions(
            each, concurrency, limit, idle_millis, auto_ack, timeout_ms / 1000, on_success, on_error
        )
        await Consumer(self._source(), handler, options).run(signal or AbortSignal())

    @operation
    async def dlq(
        self,
        group: str | None = None,
        *,
        limit: int = 100,
        offset: int = 0,
        from_: Instant | None = None,
        to: Instant | None = None,
    ) -> Any:
        """Lists dead letters, newest first, as `{"messages": [...], "total": n}`."""
        parameters = {
            "queue": self._queue.name,
            "consumerGroup": self._parameters.get("consumerGroup") if group is None else group,
            "partition": None if self._partition == "Default" else self._partition,
            "limit": limit,
            "offset": offset,
            "from": from_,
            "to": to,
        }
        return await self._session.get(wire.path("dlq"), parameters)

    @operation
    async def fetch(
        self,
        partitions: Sequence[wire.Partition],
        *,
        offsets: Mapping[Any, int] | None = None,
        max_bytes: int = 8 << 20,
    ) -> dict[str, codec.JsonObject]:
        """Reads partitions by offset, without consuming. Returns each entry by partition name."""
        starts = {str(name): offset for name, offset in (offsets or {}).items()}
        common = {"queue": self._queue.name, "maxBytes": max_bytes}
        entries = [
            {**common, "partition": name, "offset": starts.get(name, 0)}
            for name in (wire.to_name(each, "a partition") for each in partitions)
        ]
        result = await self._session.query(wire.path("fetch"), {"entries": entries})
        return {entry["partition"]: entry for entry in result["entries"]}
