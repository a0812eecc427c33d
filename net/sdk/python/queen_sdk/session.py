"""What all objects of one client share."""

import dataclasses
import decimal
import logging
import threading
import weakref
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping
from contextvars import ContextVar
from datetime import datetime
from typing import Any, Protocol
from urllib.parse import quote, urlencode

from . import codec, exits, forks, signals
from .abort import AbortSignal
from .callbacks import Callbacks
from .definitions import Definitions, Send
from .durations import to_datetime
from .errors import HttpError, NetworkError, QueenError
from .ids import uuid7
from .keeper import Keeper
from .long_fractions import decode_for_program
from .names import stored_spelling, text_of
from .queues import Queue
from .runtime.base import Bound, Event, HttpResponse, M
from .runtime.turns import Turns
from .scopes import scope
from .started_pushes import StartedPushes
from .tracing import Tracing
from .transport.retry import RetryPolicy, is_transient
from .transport.transport import Request, Transport

# Decides whether a write starts again after an outage has used up its retries.
Resend = Callable[[QueenError], Awaitable[bool]]

# How long a signal that does not end the process, or the end of an event loop, waits for a buffer.
# The buffer keeps what is left.
_BRIEF_FLUSH_SECONDS = 5

# Set while a worker's handler runs. The function says whether that handler is still running.
handler_running: ContextVar[Callable[[], bool] | None] = ContextVar("handler", default=None)

# True in a workflow's code, outside of its functions.
replaying: ContextVar[bool] = ContextVar("replaying", default=False)


def inside_handler() -> bool:
    """Whether the caller is a worker's handler, outside of `step.outside()`."""
    running = handler_running.get()
    return running is not None and running()


def _reject_in_workflow_code() -> None:
    if replaying.get():
        text = "workflow code is replayed, so it cannot use a client; move the call into ctx.run"
        raise QueenError(text, "client_in_workflow")


def reject_inside_handler() -> None:
    """Prevents a direct write that its author probably expects to commit with the step."""
    _reject_in_workflow_code()
    if inside_handler():
        raise QueenError(
            "a write through the client does not commit with the step; stage it on `step`, or "
            "wrap it in `with step.outside():`",
            "write_inside_handler",
        )


def parameter_text(name: str, value: Any) -> str:
    """A value as it appears in a query string, before escaping."""
    if name in ("consumerGroup", "group") and isinstance(value, str):
        return stored_spelling(value, "a consumer group")
    if name == "partition" and isinstance(value, str):
        return stored_spelling(value, "a partition")
    if isinstance(value, datetime):
        return to_datetime(value).isoformat()
    return text_of(value) if isinstance(value, str) else codec.encode(value).decode()


def with_query(path: str, parameters: Mapping[str, Any]) -> str:
    """Appends the parameters that are not None as a query string."""
    pairs = {name: parameter_text(name, value) for name, value in codec.present(parameters).items()}
    return f"{path}?{urlencode(pairs, quote_via=quote)}" if pairs else path


class Resource(Protocol):
    """Something that `close()` must finish: a worker, a consumer, a buffer or a lock."""

    def begin_close(self) -> None:
        """Stops taking new work, without waiting. Any thread may call this."""

    async def finish_close(self) -> None:
        """Waits until the remaining work is done."""


class Flushable(Resource, Protocol):
    """A buffer."""

    def __len__(self) -> int:
        ...

    async def flush(self, seconds: float | None = None) -> None:
        """Waits until what is buffered now has been sent, or the time has passed."""

    async def leave_loop(self, seconds: float) -> None:
        """Like `flush`, and then stops sending from the current event loop, which is ending."""


class Session:
    """A client's transport, lease keeper and open resources."""

    def __init__(
        self, transport: Transport, keeper: Keeper, decimals: bool, handle_signals: bool
    ) -> None:
        self.transport = transport
        self.runtime = transport.runtime
        self.logger: logging.Logger = transport.logger
        self.keeper = keeper
        self.decimals = decimals
        self.handle_signals = handle_signals
        self.tracing = Tracing()
        self.callbacks = Callbacks(self.runtime, self.logger)
        self.definitions = Definitions(self.logger)
        self.turns = Turns(self.runtime)
        self.closed = False
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child starts without resources, so its exit leaves its parent's alone."""
        # Closed in this order, since workers may still use buffers and locks while they stop.
        self.activities: set[Resource] = set()
        self.buffers: set[Flushable] = set()
        self.locks: set[Resource] = set()
        # By queue name and event loop, for as long as a push is in progress.
        self.push_batchers: weakref.WeakValueDictionary[Any, Any] = weakref.WeakValueDictionary()
        self.pushes = StartedPushes(self.runtime)
        self._foreground: list[object] = []
        self._signalled = False
        self._deferred_close: Event | None = None

    def decode(self, body: bytes) -> Any:
        """Decodes JSON with this client's number type."""
        return decode_for_program(body, self.decimals)

    def check_open(self) -> None:
        """Raises if the client has been closed, or the caller must not do I/O."""
        _reject_in_workflow_code()
        if self.closed:
            raise QueenError("the client is closed", "closed")

    def send(
        self,
        request: Request,
        policy: RetryPolicy | None = None,
        signal: AbortSignal | None = None,
        on_retry: Callable[[QueenError], object] | None = None,
    ) -> Awaitable[HttpResponse]:
        """Like `Transport.send`, and creates the request's queues again if they are missing."""
        if not request.queues:
            return self.transport.send(request, policy, signal, on_retry)
        return self.definitions.guard(
            request, lambda each: self.transport.send(each, policy, signal, on_retry)
        )

    async def request(self, request: Request, policy: RetryPolicy | None = None) -> Any:
        """Sends a request, by default with the client's retry policy, and decodes the response."""
        self.check_open()
        response = await self.send(request, policy)
        decimals = self.decimals or request.decimals
        result = decode_for_program(response.body, decimals) if response.body else None
        if isinstance(result, dict):
            for warning in result.get("warnings") or ():
                self.logger.warning("the broker warns: %s", warning)
        return result

    async def get(self, path: str, parameters: Mapping[str, Any] | None = None) -> Any:
        """Reads with GET."""
        return await self.request(Request("GET", with_query(path, parameters or {})))

    async def query(self, path: str, body: Any, long_poll_seconds: float = 0) -> Any:
        """Sends a POST that is allowed inside a handler."""
        return await self.request(
            Request("POST", path, codec.encode(body), long_poll_seconds=long_poll_seconds)
        )

    async def write(self, path: str, body: Any = None, method: str = "POST") -> Any:
        """Sends a write that has no idempotency key."""
        reject_inside_handler()
        encoded = None if body is None else codec.encode(body)
        return await self.request(Request(method, path, encoded, unrepeatable=True))

    async def replay(self, path: str, body: codec.JsonObject, expects: bytes = b"") -> Any:
        """Like `write`, for dead letters. Under one key, its attempts replay nothing twice."""
        reject_inside_handler()
        request = keyed_write(path, codec.encode(body), expects=expects)
        return await self.request(dataclasses.replace(request, unrepeatable=True))

    async def write_once(
        self,
        path: str,
        body: bytes,
        queues: Collection[Queue[Any]] = (),
        resend: Resend | None = None,
    ) -> Any:
        """Sends a write that applies once, however often it is retried."""
        reject_inside_handler()
        return await self.send_to_verdict(keyed_write(path, body, queues=queues), resend)

    async def send_to_verdict(self, request: Request, resend: Resend | None = None) -> Any:
        """Sends a `keyed_write`, and reports no rejection while an earlier attempt may apply."""
        request.attempts.expires = True
        while True:
            try:
                result = await self.request(request)
            except QueenError as error:
                if resend and _can_resend(error) and await resend(error):
                    continue
                request.attempts.check_error(error)
                raise
            request.attempts.check_response(200, result)
            return result

    async def ensure_queue(self, queue: Queue[Any], send: Send | None = None) -> None:
        """Creates a missing queue as defined. Writes that begin meanwhile keep their order."""
        if not queue.options:
            return
        identity = await self.transport.tokens.identity(
            self.runtime, self.transport.timeout_seconds
        )
        if self.definitions.is_pending(queue, identity):
            self.check_open()
            turn = await self.turns.take([queue.name])
            try:
                await self.definitions.ensure(queue, send or self.transport.send, identity)
            finally:
                self.turns.release(turn)

    def track(self, group: set[Any], resource: Resource) -> None:
        """Registers a resource for `close()`. Signals matter only once there is one."""
        self.check_open()
        if group is self.activities:
            _check_decimal_context()
        group.add(resource)
        if not self.runtime.awaits:
            exits.close_at_exit(self)
        elif group is self.buffers:
            self.runtime.before_loop_ends = self._leave_loop
        if self.handle_signals:
            signals.register(self)

    @scope
    def foreground(self) -> Iterator[None]:
        """Marks a call that the main thread waits in, so that a signal makes it return."""
        on_main_thread = threading.current_thread() is threading.main_thread()
        if on_main_thread:
            self._foreground.append(None)
        try:
            yield
        finally:
            if on_main_thread:
                self._foreground.pop()

    async def finish_foreground(self) -> None:
        """Completes the shutdown that ended `run()` or `consume()`, since the program may exit."""
        if self._deferred_close is not None and self.callbacks.caller is None:
            await self._deferred_close.wait()
        elif self._signalled:
            await self._flush_briefly()

    def has_work(self) -> bool:
        """See `signals.Participant`."""
        unfinished = self.activities or self.locks or any(map(len, list(self.buffers)))
        return bool(unfinished) and self.runtime.active

    def stop_foreground_work(self) -> bool:
        """See `signals.Participant`."""
        waiting, self._signalled = bool(self._foreground), True
        for activity in list(self.activities):
            activity.begin_close()
        return waiting

    def drain_and_wait(self, process_ends: bool) -> None:
        """See `signals.Participant`."""
        done = threading.Event()

        async def drain() -> None:
            try:
                if process_ends:
                    await _finish(self.activities, self.buffers, self.locks)
                else:
                    await _finish(self.activities)
                    await self._flush_briefly()
            finally:
                done.set()

        self.runtime.call_soon(lambda: self.runtime.spawn(drain()))
        while not done.wait(1) and self.runtime.active:
            pass

    async def _flush_briefly(self) -> None:
        for buffer in list(self.buffers):
            await buffer.flush(_BRIEF_FLUSH_SECONDS)

    async def _leave_loop(self) -> None:
        for buffer in list(self.buffers):
            await buffer.leave_loop(_BRIEF_FLUSH_SECONDS)

    async def close(self) -> None:
        """Finishes every resource even if some fail, and then raises the first error.

        In a handler or a callback it only begins, because it would wait for its own caller.
        """
        if self.callbacks.caller is not None:
            for activity in list(self.activities):
                activity.begin_close()
            if self._deferred_close is None:
                self._deferred_close = closed = self.runtime.event()
                try:
                    self.runtime.spawn(self._close_in_background(closed))
                except RuntimeError:
                    self._deferred_close = None
                    closed.set()
                    raise
            return
        errors = await _finish(self.activities)
        await self.pushes.wait()
        errors += await _finish(self.buffers, self.locks)
        self.closed = True
        signals.unregister(self)
        await self.runtime.close()
        await self.transport.background.close()
        if errors:
            raise errors[0]

    async def _close_in_background(self, done: Event) -> None:
        try:
            await self.close()
        except QueenError as error:
            self.logger.error("the client did not close cleanly: %s", error)
        finally:
            done.set()


def keyed_write(
    path: str,
    body: bytes,
    affinity: str = "",
    expects: bytes = b"",
    queues: Collection[Queue[Any]] = (),
) -> Request:
    """A write under a fresh idempotency key."""
    headers = {"Idempotency-Key": uuid7()}
    return Request("POST", path, body, headers, affinity=affinity, expects=expects, queues=queues)


def _check_decimal_context() -> None:
    """Handlers inherit no context variables, which may select a tenant or a connection."""
    for setting in "prec", "rounding", "traps":
        if getattr(decimal.getcontext(), setting) != getattr(decimal.DefaultContext, setting):
            raise QueenError(
                f"handlers do not inherit this decimal context, and would compute with another "
                f"value of {setting!r}; set it on decimal.DefaultContext too",
                "decimal_context",
            )


def _can_resend(error: QueenError) -> bool:
    is_attempt = isinstance(error, (HttpError, NetworkError)) and error.code != "outcome_unknown"
    return is_attempt and is_transient(error)


async def _finish(*groups: Iterable[Resource]) -> list[QueenError]:
    errors = []
    for group in groups:
        resources = list(group)
        for resource in resources:
            resource.begin_close()
        for resource in resources:
            try:
                await resource.finish_close()
            except QueenError as error:
                errors.append(error)
    return errors


class SessionBound(Bound[M]):
    """Base class of the objects that a client hands out."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._runtime = session.runtime
