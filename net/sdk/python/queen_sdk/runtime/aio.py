"""The runtime of `AsyncQueen`: asyncio and aiohttp."""

import asyncio
import contextvars
import inspect
import socket
import ssl
from collections import defaultdict
from collections.abc import AsyncGenerator, Callable
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import aiohttp
from yarl import URL

from .. import forks
from ..abort import AbortSignal
from ..errors import NetworkError, NotSent
from ..tracing import Tracing
from .base import ABORT_LINGER_SECONDS, Coro, Event, HttpRequest, HttpResponse, R, Runtime
from .base import Interrupts, reset_on_close


@dataclass(slots=True)
class _Exchange:
    """What the connector knows about the current request."""

    long_poll: bool
    connected: bool = False
    # A duplicate of a long poll's socket.
    sockets: list[socket.socket] = field(default_factory=list)


_exchange: contextvars.ContextVar[_Exchange] = contextvars.ContextVar("exchange")

# A forked child shares its parent's selector, so finalizing these would break the parent.
_inherited: list[object] = []

# A program that cancels all tasks usually closes its loop next, and then needs no replacements.
_RESTART_SECONDS = 0.25

# Per node. A thousand at once can make it miss a health probe, which moves them all to the next.
_MAX_HANDSHAKES = 16


class _Connector(aiohttp.TCPConnector):
    def __init__(self) -> None:
        super().__init__(limit=0)
        self._handshakes: dict[object, asyncio.Semaphore] = defaultdict(
            lambda: asyncio.Semaphore(_MAX_HANDSHAKES)
        )

    async def connect(self, req: aiohttp.ClientRequest, *arguments: Any, **options: Any) -> Any:
        exchange = _exchange.get()
        if exchange.connected:
            # After a disconnect, newer versions of aiohttp resend a GET, PUT or DELETE, and have
            # no public switch for that. Only the transport knows whether a repeat is safe.
            raise aiohttp.ServerDisconnectedError()
        permit: AbstractAsyncContextManager[None] = nullcontext()
        if req.is_ssl() and not getattr(self, "_conns", {}).get(req.connection_key):
            permit = self._handshakes[req.connection_key]
        # A request that has waited takes a connection that has become idle, if there is one.
        async with permit:
            connection = await super().connect(req, *arguments, **options)
        exchange.connected = True
        if exchange.long_poll and connection.transport is not None:
            if own := _duplicate_socket(connection.transport):
                exchange.sockets.append(own)
                reset_on_close(own, True)
        return connection


def _duplicate_socket(transport: asyncio.BaseTransport) -> socket.socket | None:
    """A loop's own socket object may lack `shutdown`, and its descriptor can close at any time."""
    if transport.is_closing() or (shared := transport.get_extra_info("socket")) is None:
        return None
    try:
        return socket.socket(fileno=socket.dup(shared.fileno()))
    except OSError:  # Without a free descriptor, the poll ends with an ordinary close.
        return None


def _call_on(loop: asyncio.AbstractEventLoop, callback: Callable[[], object]) -> None:
    with suppress(RuntimeError):  # The loop has been closed, so nothing waits any more.
        if asyncio._get_running_loop() is loop:
            loop.call_soon(callback)
        else:
            loop.call_soon_threadsafe(callback)


class _LoopEvent:
    def __init__(self) -> None:
        self._flag = False
        self._waiters: list[asyncio.Future[None]] = []

    def set(self) -> None:
        self._flag = True
        for waiter in list(self._waiters):
            if waiter.get_loop() is asyncio._get_running_loop():
                _resolve(waiter)
            else:
                _call_on(waiter.get_loop(), partial(_resolve, waiter))

    def clear(self) -> None:
        self._flag = False

    def is_set(self) -> bool:
        return self._flag

    async def wait(self, seconds: float | None = None) -> bool:
        if self._flag:
            return True
        loop = asyncio.get_running_loop()
        waiter = loop.create_future()
        self._waiters.append(waiter)
        timer = None if seconds is None else loop.call_later(seconds, _resolve, waiter)
        try:
            if not self._flag:
                await waiter
        finally:
            self._waiters.remove(waiter)
            if timer:
                timer.cancel()
        return self._flag


def _resolve(future: asyncio.Future[None]) -> None:
    try:
        if not future.done():
            future.set_result(None)
    except asyncio.InvalidStateError:
        pass  # A signal handler has resolved it in between.


async def _start_despite_cancellation(coroutine: Coro[None]) -> None:
    """The caller advances this to its first suspension, where it can catch a cancellation."""
    try:
        await asyncio.sleep(0)
    except asyncio.CancelledError:
        if task := asyncio.current_task():
            task.cancel()
    await coroutine


def _interrupts(task: asyncio.Task[Any] | None, error: BaseException) -> bool:
    if isinstance(error, asyncio.CancelledError):
        return task is not None and task.cancelling() > 0
    return isinstance(error, KeyboardInterrupt)


class _LoopState:
    """A runtime's connections and tasks on one event loop. Only that loop's thread changes it."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.session: aiohttp.ClientSession | None = None
        self.tasks: set[asyncio.Task[None]] = set()
        self.requests = 0
        self.ending = False
        self.shutdown_hook: AsyncGenerator[None, None] | None = None

    def open_session(self) -> aiohttp.ClientSession:
        if self.session is None:
            self.session = aiohttp.ClientSession(
                connector=_Connector(),
                cookie_jar=aiohttp.DummyCookieJar(),
                timeout=aiohttp.ClientTimeout(total=None),
            )
        return self.session

    async def close_session(self) -> None:
        session, self.session = self.session, None
        if session is not None:
            await session.close()


class AsyncioRuntime(Runtime):
    """Suspends the calling task. Each event loop that uses it has its own connections."""

    awaits = True

    def __init__(self, ssl_context: ssl.SSLContext | None) -> None:
        self._ssl_context = ssl_context
        self._states: dict[asyncio.AbstractEventLoop, _LoopState] = {}
        self._tracing = Tracing()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child needs an event loop and connections of its own."""
        _inherited.append(self._states)
        self._states = {}

    def _state(self) -> _LoopState:
        loop = asyncio.get_running_loop()
        if (state := self._states.get(loop)) is None:
            for earlier in self._states.copy():
                if earlier.is_closed():
                    self._states.pop(earlier, None)
            state = self._states[loop] = _LoopState(loop)
            state.shutdown_hook = self._await_shutdown(state)
            with suppress(StopIteration):
                state.shutdown_hook.asend(None).__await__().send(None)
        return state

    async def _await_shutdown(self, state: _LoopState) -> AsyncGenerator[None, None]:
        """`asyncio.run` closes the open generators after it has cancelled all tasks."""
        try:
            yield
        finally:
            # Neither `close` nor a forked child ends the loop.
            if state.shutdown_hook and self._states.get(state.loop) is state:
                state.shutdown_hook = None
                if self.before_loop_ends:
                    await self.before_loop_ends()
                state.ending = True
                if not state.requests:
                    await state.close_session()

    def current_loop(self) -> asyncio.AbstractEventLoop:
        return self._state().loop

    @property
    def active(self) -> bool:
        return any(loop.is_running() for loop in self._states.copy())

    def interrupts(self, error: BaseException) -> bool:
        is_cancellation = isinstance(error, asyncio.CancelledError)
        return _interrupts(asyncio.current_task() if is_cancellation else None, error)

    def finish(self, coroutine: Coro[Any]) -> Any:
        return coroutine

    async def send(self, request: HttpRequest, signal: AbortSignal | None) -> HttpResponse:
        state = self._state()
        state.requests += 1
        try:
            with self._tracing.without_new_trace(untraced=request.long_poll):
                return await self._send_once(state.open_session(), request, signal)
        finally:
            state.requests -= 1
            if state.ending and not state.requests:
                await state.close_session()

    async def _send_once(
        self, session: aiohttp.ClientSession, request: HttpRequest, signal: AbortSignal | None
    ) -> HttpResponse:
        loop = asyncio.get_running_loop()
        deadline = asyncio.timeout(request.timeout_seconds)

        def shorten_deadline() -> None:
            with suppress(RuntimeError):  # The request has finished meanwhile.
                deadline.reschedule(loop.time() + ABORT_LINGER_SECONDS)

        def on_abort() -> None:
            _call_on(loop, shorten_deadline)

        tls: dict[str, Any] = {"ssl": self._ssl_context} if self._ssl_context else {}
        sockets: list[socket.socket] = []
        _exchange.set(_Exchange(request.long_poll, sockets=sockets))
        try:
            async with deadline:
                with signal.listening(on_abort) if signal else nullcontext():
                    async with session.request(
                        request.method,
                        URL(request.url + request.target, encoded=True),
                        data=request.body,
                        headers=request.headers,
                        allow_redirects=False,
                        **tls,
                    ) as response:
                        body = await response.read()
            while sockets:
                with sockets.pop() as answered:
                    reset_on_close(answered, False)
        except (OSError, aiohttp.ClientError) as error:
            kind = NotSent if isinstance(error, aiohttp.ClientConnectorError) else NetworkError
            raise kind(f"{request.url}: {type(error).__name__}: {error}") from error
        finally:
            for abandoned in sockets:
                # Closing is not enough while a forked child has a copy of the socket.
                with suppress(OSError), abandoned:
                    abandoned.shutdown(socket.SHUT_RDWR)
        headers = {name.lower(): value for name, value in response.headers.items()}
        return HttpResponse(response.status, headers, body)

    def event(self) -> Event:
        return _LoopEvent()

    def spawn(self, coroutine: Coro[None], cancel_on: AbortSignal | None = None) -> None:
        state = self._state()

        async def cancellable(signal: AbortSignal) -> None:
            with signal.listening(lambda: _call_on(state.loop, task.cancel)):
                await coroutine

        started = _start_despite_cancellation(cancellable(cancel_on) if cancel_on else coroutine)
        started.send(None)
        # Callers may hold a lock, and the loop's task factory might start the task at once.
        task: asyncio.Task[None] = contextvars.Context().run(lambda: asyncio.Task(started))
        state.tasks.add(task)
        task.add_done_callback(state.tasks.discard)

    async def checkpoint(self) -> None:
        if (task := asyncio.current_task()) and task.cancelling():
            await asyncio.sleep(0)

    def restart(self, task: Callable[[], Coro[None]]) -> None:
        state = self._state()

        def start() -> None:
            if state.shutdown_hook:
                self.spawn(task())
                return
            # This loop is shutting down, so only another one can continue the work.
            for other in self._states.copy().values():
                if other.shutdown_hook and other.loop.is_running():
                    return _call_on(other.loop, partial(self.restart, task))

        state.loop.call_later(_RESTART_SECONDS if state.shutdown_hook else 0, start)

    def call_soon(self, callback: Callable[[], object]) -> None:
        if loops := list(self._states.copy()):
            _call_on(next((loop for loop in loops if loop.is_running()), loops[-1]), callback)
        else:
            callback()

    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        result = function(*arguments)
        return await result if inspect.isawaitable(result) else result

    async def run_isolated(self, work: Callable[[Interrupts], Coro[R]]) -> R:
        # Before Python 3.13, a failed `TaskGroup` leaves its task marked as being cancelled.
        interrupts = partial(_interrupts, asyncio.current_task())

        async def capture() -> tuple[Any, BaseException | None]:
            try:
                return await work(interrupts), None
            except BaseException as error:  # A task would let `SystemExit` stop the event loop.
                return None, error

        result: R
        result, error = await contextvars.Context().run(lambda: asyncio.Task(capture()))
        if error is not None:
            raise error
        return result

    def close_idle(self) -> None:
        # aiohttp has no public way to do this. It discards a closed connection that it finds.
        session = self._state().session
        for idle in getattr(session and session.connector, "_conns", {}).values():
            for protocol, _ in idle:
                protocol.close()

    async def close(self) -> None:
        # The other loops close their connections when they end.
        state = self._state()
        hook, state.shutdown_hook = state.shutdown_hook, None
        if hook:
            await hook.aclose()
        await state.close_session()
