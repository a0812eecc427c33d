"""`Queen` and `AsyncQueen`."""

import dataclasses
import logging
import os
import ssl
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Literal, TypeVar, overload

from .. import forks, signals, wire
from ..durations import Duration, Instant, to_datetime, to_millis, to_whole_seconds
from ..keeper import Keeper
from ..message import Message
from ..queues import Queue, as_queue
from ..runtime.base import Asyncio, Blocking, M, Runtime, operation
from ..runtime.blocking import BlockingRuntime
from ..session import Session, SessionBound, with_query
from ..transport.endpoints import DEFAULT_STRATEGY, Endpoints, Strategy
from ..transport.retry import Retry429, RetryPolicy
from ..transport.tokens import TokenSource
from ..transport.transport import Transport
from ..worker.events import WorkerEvent
from ..worker.options import Backoff, Retry, State, WorkerOptions
from ..worker.step import StepContext
from ..worker.worker import Worker
from ..workflows.client import WorkflowClient
from ..workflows.definition import In, Out, Workflow
from . import acks
from .admin import Admin
from .buffer import Buffer, BufferStats
from .kv import Kv
from .locks import Lock, Locks
from .queue_builder import QueueBuilder
from .timers import Timer
from .transaction import Transaction

T = TypeVar("T")
S = TypeVar("S")


class Client(SessionBound[M]):
    """The calls that `Queen` and `AsyncQueen` share."""

    def __init__(
        self,
        urls: str | Sequence[str],
        *,
        timeout_millis: int = 30_000,
        retry_attempts: int = 3,
        retry_delay_millis: int = 1000,
        retry_429: Retry429 = Retry429(),
        load_balancing_strategy: Strategy = DEFAULT_STRATEGY,
        enable_failover: bool = True,
        health_retry_after_millis: int = 5000,
        handle_signals: bool = True,
        bearer_token: str | Callable[..., str] | None = None,
        bearer_token_file: str | os.PathLike[str] | None = None,
        headers: Mapping[str, str] | None = None,
        host_header: str | None = None,
        ssl_context: ssl.SSLContext | None = None,
        logger: logging.Logger | None = None,
        decimals: bool = False,
    ) -> None:
        if timeout_millis < 1:
            raise ValueError("timeout_millis must be at least 1")
        endpoints = Endpoints(
            [urls] if isinstance(urls, str) else urls,
            load_balancing_strategy,
            enable_failover,
            health_retry_after_millis / 1000,
        )
        transport = Transport(
            self._create_runtime(ssl_context),
            endpoints,
            RetryPolicy(retry_attempts, retry_delay_millis, 60_000, retry_429),
            timeout_millis / 1000,
            {**(headers or {}), **({"Host": host_header} if host_header else {})},
            TokenSource(bearer_token, bearer_token_file),
            logger or logging.getLogger("queen_sdk"),
            BlockingRuntime(ssl_context),
        )
        keeper = Keeper(dataclasses.replace(transport, runtime=BlockingRuntime(ssl_context)))
        super().__init__(Session(transport, keeper, decimals, handle_signals))
        self.kv: Kv[M] = Kv(self._session)
        self.locks: Locks[M] = Locks(self._session)
        self.admin: Admin[M] = Admin(self._session)
        self._buffers: dict[str, Buffer] = {}

    @abstractmethod
    def _create_runtime(self, ssl_context: ssl.SSLContext | None) -> Runtime:
        ...

    def worker(
        self,
        queue: Queue[T] | str,
        *,
        group: str | None = None,
        state: State[S] | None = None,
        from_: Literal["all", "new"] | Instant | None = None,
        concurrency: int = 8,
        batch: int | None = None,
        lease: Duration = "30s",
        timeout: Duration = "5m",
        grace: Duration = "25s",
        backoff: Backoff | None = None,
        where: wire.Where | None = None,
        on_event: Callable[[WorkerEvent], object] | None = None,
        retry: Retry = "limit",
        on_dead_letter: Callable[[Message[Any], BaseException, StepContext[M, S]], object]
        | None = None,
        once_field: str | None = None,
    ) -> Callable[[Callable[[Message[T], StepContext[M, S]], Awaitable[None] | None]], Worker[M]]:
        """Decorates a handler. Whatever the handler stages commits once, with the ack.

        A queue that is defined as unordered needs no `group`. A new group starts at the oldest
        message, but the second group of such a queue must say where it starts with `from_`.

        A `backoff` replaces the queue's.

        With `retry="forever"`, only `NonRetryable` dead-letters a message. What `on_dead_letter`
        stages commits with the ack that dead-letters one.

        `once_field` names the top-level member of the payload that the handler passes to
        `step.once`. It only saves a request: markers then come with the batch.
        """
        if not (backoff is None or isinstance(backoff, Backoff)):
            raise TypeError(f"backoff must be a Backoff, or None for the queue's, not {backoff!r}")
        source = as_queue(queue)
        if group is None and not source.options.get("unordered"):
            raise TypeError("worker() needs a group, unless its queue is defined as unordered")
        options = WorkerOptions(
            queue=source,
            group="__QUEUE_MODE__" if group is None else group,
            state=state,
            start=from_ if from_ is None or from_ in ("all", "new") else to_datetime(from_),
            concurrency=concurrency,
            batch=batch,
            lease_seconds=to_whole_seconds(lease, "lease"),
            timeout_seconds=to_millis(timeout, "timeout") / 1000,
            grace_seconds=to_millis(grace, "grace") / 1000,
            backoff=backoff,
            where=where,
            on_event=on_event,
            retry=retry,
            on_dead_letter=on_dead_letter,
            once_field=once_field,
        )
        return lambda handler: Worker(self._session, options, handler)

    def workflow(self, definition: Workflow[In, Out]) -> WorkflowClient[M, In, Out]:
        """Returns the calls for a workflow's runs, and for creating its worker."""
        return WorkflowClient(self._session, definition)

    @overload
    def queue(self, queue: Queue[T]) -> QueueBuilder[M, T]:
        ...

    @overload
    def queue(self, queue: str | None = None) -> QueueBuilder[M, Any]:
        ...

    def queue(self, queue: Queue[T] | str | None = None) -> QueueBuilder[M, T]:
        """Returns a builder for a queue. Without a name, it pops by namespace or task."""
        definition = None if queue is None else as_queue(queue)
        return QueueBuilder(self._session, self._buffers, definition)

    def transaction(self) -> Transaction[M]:
        """Begins a transaction."""
        return Transaction(self._session)

    @overload
    def timer(self, queue: Queue[T]) -> Timer[M, T]:
        ...

    @overload
    def timer(self, queue: str) -> Timer[M, Any]:
        ...

    def timer(self, queue: Queue[T] | str) -> Timer[M, T]:
        """Returns a builder for a timer that delivers to the queue."""
        return Timer(self._session, as_queue(queue))

    def lock(
        self,
        name: str,
        *,
        ttl: Duration,
        owner: str | None = None,
        auto_renew: bool = True,
        renew_every: Duration | None = None,
    ) -> Lock[M]:
        """Describes a lock without acquiring it."""
        return Lock(self._session, name, 1, ttl, owner, auto_renew, renew_every)

    def semaphore(
        self,
        name: str,
        limit: int,
        *,
        ttl: Duration,
        owner: str | None = None,
        auto_renew: bool = True,
        renew_every: Duration | None = None,
    ) -> Lock[M]:
        """Describes a lock that up to `limit` owners may hold at once."""
        return Lock(self._session, name, limit, ttl, owner, auto_renew, renew_every)

    @operation
    async def ack(
        self,
        messages: Message[Any] | Sequence[acks.AckItem],
        status: acks.Status = True,
        *,
        group: str | None = None,
        error: str | None = None,
        through: bool = False,
    ) -> acks.AckResult:
        """Acks messages. A list item may be `(message, status)` or `(message, status, error)`.

        Raises `AckError` if an earlier message of a partition is unfinished, unless `through`
        completes that one too. The result is false if a lease was lost.
        """
        return await acks.ack(self._session, messages, status, group, error, through)

    @operation
    async def renew(
        self, leases: Message[Any] | str | Sequence[Message[Any] | str]
    ) -> list[acks.Renewal]:
        """Extends leases, and returns one result per distinct lease."""
        several = [leases] if isinstance(leases, (str, Message)) else leases
        return await acks.renew(self._session, several)

    @operation
    async def flush_all_buffers(self) -> None:
        """Sends all buffered pushes and waits for them."""
        for buffer in list(self._buffers.values()):
            buffer.begin_flush()
        for buffer in list(self._buffers.values()):
            await buffer.flush()
            buffer.raise_unreported()

    def get_buffer_stats(self) -> BufferStats:
        """Counts what is buffered."""
        forks.check()
        buffers = list(self._buffers.values())
        sizes = [len(buffer) for buffer in buffers]
        return BufferStats(sum(map(bool, sizes)), sum(sizes), sum(b.flushes for b in buffers))

    @operation
    async def delete_consumer_group(self, group: str, *, delete_metadata: bool = True) -> Any:
        """Removes a group from every queue."""
        path = with_query(wire.path("consumer-groups", group), {"deleteMetadata": delete_metadata})
        return await self._session.write(path, method="DELETE")

    @operation
    async def update_consumer_group_timestamp(self, group: str, timestamp: Instant) -> Any:
        """Sets from when a group reads the partitions that it has not read yet."""
        path = wire.path("consumer-groups", group, "subscription")
        return await self._session.write(path, {"subscriptionTimestamp": to_datetime(timestamp)})

    def enable_graceful_shutdown(self) -> None:
        """Handles SIGTERM and SIGINT from now on. Call it from the main thread."""
        self._session.handle_signals = True
        signals.register(self._session)

    def disable_graceful_shutdown(self) -> None:
        """Leaves signals to the application."""
        self._session.handle_signals = False
        signals.unregister(self._session)

    @operation
    async def close(self) -> None:
        """Stops workers and consumers, finishes pushes, releases locks and closes sockets."""
        await self._session.close()


class Queen(Client[Blocking]):
    """The blocking client. Threads may share it."""

    def _create_runtime(self, ssl_context: ssl.SSLContext | None) -> Runtime:
        return BlockingRuntime(ssl_context)

    def __enter__(self) -> "Queen":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class AsyncQueen(Client[Asyncio]):
    """The asyncio client. It needs aiohttp, and belongs to one event loop."""

    def _create_runtime(self, ssl_context: ssl.SSLContext | None) -> Runtime:
        from ..runtime.aio import AsyncioRuntime

        return AsyncioRuntime(ssl_context)

    async def __aenter__(self) -> "AsyncQueen":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
