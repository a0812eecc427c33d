"""The runtime of `Queen` and of the lease keeper: threads and `http.client`."""

import contextvars
import http.client
import inspect
import logging
import select
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from contextvars import Context
from typing import Any, cast
from urllib.parse import urlsplit

from .. import forks
from ..abort import AbortSignal
from ..errors import NetworkError, NotSent
from .base import ABORT_LINGER_SECONDS, Coro, Event, HttpRequest, HttpResponse, R, Runtime
from .base import Interrupts, reset_on_close
from .green import start_thread

_IDLE_THREAD_SECONDS = 5
_SIGNAL_CHECK_SECONDS = 0.25
# Nothing can interrupt a connect, so it must not take as long as a long poll.
_MAX_CONNECT_SECONDS = 10
_MAX_INTERIM_RESPONSES = 100


def run_to_end(coroutine: Coro[R]) -> R:
    """Runs a coroutine that awaits only the blocking runtime."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: R = stop.value
        return result
    coroutine.close()
    raise RuntimeError("a blocking call tried to suspend; use AsyncQueen with asyncio")


class _ThreadEvent:
    """Unlike `threading.Event`, it has a lock only for each waiting thread."""

    def __init__(self) -> None:
        self._flag = False
        self._waiters: list[threading.Lock] = []

    def set(self) -> None:
        self._flag = True
        for waiter in self._waiters.copy():
            with suppress(RuntimeError):  # An earlier call has released it.
                waiter.release()

    def clear(self) -> None:
        self._flag = False

    def is_set(self) -> bool:
        return self._flag

    async def wait(self, seconds: float | None = None) -> bool:
        if seconds is not None or threading.current_thread() is not threading.main_thread():
            return self._block(-1 if seconds is None else max(0, seconds))
        # A signal that arrives just before the wait begins does not interrupt it, and Python runs
        # the handler only when the main thread wakes.
        while not self._block(_SIGNAL_CHECK_SECONDS):
            pass
        return True

    def _block(self, timeout: float) -> bool:
        waiter = threading.Lock()
        waiter.acquire()
        self._waiters.append(waiter)
        try:
            return self._flag or waiter.acquire(timeout=timeout)
        finally:
            self._waiters.remove(waiter)


def _return_django_connections() -> None:
    """Django keeps a pooled connection for its thread until a web request ends.

    These threads serve no requests, so each would keep a connection, even after it has exited.
    """
    backend = sys.modules.get("django.db.backends.postgresql.base")
    wrapper_class = backend and getattr(backend, "DatabaseWrapper", None)
    # The public attribute `pool` would load the settings and create a pool.
    if pools := getattr(wrapper_class, "_connection_pools", None):
        for connection in sys.modules["django.db"].connections.all(initialized_only=True):
            if connection.alias in pools:
                connection.close()


def _run_task(task: Coro[None]) -> None:
    try:
        run_to_end(task)
    finally:
        _return_django_connections()


class _PoolThread:
    """Runs tasks until it has been idle for a while. Whoever takes it from `idle` gives it one."""

    def __init__(self, idle: list["_PoolThread"], task: Coro[None]) -> None:
        self._idle = idle
        self._tasks = [task]
        # Not shared by the pool, which may be older than gevent's patches.
        self._assigned = threading.Lock()
        self._assigned.acquire()

    def assign(self, task: Coro[None]) -> None:
        self._tasks.append(task)
        self._assigned.release()

    def serve(self) -> None:
        while True:
            try:
                contextvars.Context().run(_run_task, self._tasks.pop())
            except Exception:
                logging.getLogger("queen_sdk").exception("a background task failed")
            self._idle.append(self)
            while not self._assigned.acquire(timeout=_IDLE_THREAD_SECONDS):
                with suppress(ValueError):  # It has just been taken.
                    return self._idle.remove(self)


class _ThreadPool:
    """Reuses daemon threads. A hung handler must not keep the process from exiting."""

    def __init__(self) -> None:
        self._idle: list[_PoolThread] = []

    def submit(self, task: Coro[None]) -> None:
        with suppress(IndexError):
            return self._idle.pop().assign(task)
        try:
            start_thread(_PoolThread(self._idle, task).serve, "queen")
        except RuntimeError:
            task.close()
            raise


class _FinalResponse(http.client.HTTPResponse):
    """Reads past every interim response. `http.client` skips only status 100."""

    def begin(self) -> None:
        for _ in range(_MAX_INTERIM_RESPONSES):
            super().begin()
            if self.status >= 200:
                return
            self.headers = cast(Any, None)  # Makes `begin` read another head.
        raise http.client.HTTPException("too many interim responses")


def _closed_by_peer(connection: http.client.HTTPConnection) -> bool:
    if not hasattr(select, "poll"):  # eventlet removes it.
        return bool(select.select([connection.sock], [], [], 0)[0])
    poller = select.poll()
    poller.register(connection.sock, select.POLLIN)
    return bool(poller.poll(0))


@contextmanager
def _interruptible(connection: http.client.HTTPConnection, signal: AbortSignal) -> Iterator[None]:
    def interrupt() -> None:
        # SSLSocket.shutdown would discard the TLS state under the reading thread.
        with suppress(OSError, TypeError):
            socket.socket.shutdown(connection.sock, socket.SHUT_RDWR)

    def interrupt_soon() -> None:
        timer = threading.Timer(ABORT_LINGER_SECONDS, interrupt)
        timer.daemon = True
        timer.start()

    with signal.listening(interrupt_soon):
        yield


class BlockingRuntime(Runtime):
    """Blocks the calling thread. Keeps one connection per concurrent request."""

    awaits = False

    def __init__(self, ssl_context: ssl.SSLContext | None) -> None:
        self._ssl_context = ssl_context
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child must not share its parent's connections."""
        self._threads = _ThreadPool()
        self._idle: dict[str, list[http.client.HTTPConnection]] = {}

    def finish(self, coroutine: Coro[Any]) -> Any:
        return run_to_end(coroutine)

    def interrupts(self, error: BaseException) -> bool:
        return False  # Tasks have threads of their own, which get no signals.

    def _connection(self, url: str) -> http.client.HTTPConnection:
        with suppress(IndexError):
            while _closed_by_peer(connection := self._idle.setdefault(url, []).pop()):
                connection.close()
            return connection
        parts = urlsplit(url)
        if parts.scheme == "https":
            return http.client.HTTPSConnection(parts.netloc, context=self._ssl_context)
        return http.client.HTTPConnection(parts.netloc)

    async def send(self, request: HttpRequest, signal: AbortSignal | None) -> HttpResponse:
        connection = self._connection(request.url)
        reusable = connected = False
        try:
            if connection.sock is None:
                connection.timeout = min(request.timeout_seconds, _MAX_CONNECT_SECONDS)
                connection.response_class = _FinalResponse
                connection.connect()
            connected = True
            cast(socket.socket, connection.sock).settimeout(request.timeout_seconds)
            if request.long_poll:
                reset_on_close(connection.sock, True)
            with _interruptible(connection, signal) if signal else nullcontext():
                target = urlsplit(request.url).path + request.target
                connection.request(request.method, target, request.body, request.headers)
                response = connection.getresponse()
                body = response.read()
            if request.long_poll:
                reset_on_close(connection.sock, False)
            reusable = not response.will_close and not (signal and signal.aborted)
        except (OSError, http.client.HTTPException) as error:
            raise (NetworkError if connected else NotSent)(f"{request.url}: {error!r}") from error
        finally:
            if reusable:
                self._idle.setdefault(request.url, []).append(connection)
            else:
                connection.close()
        headers = {name.lower(): value for name, value in response.getheaders()}
        return HttpResponse(response.status, headers, body)

    def event(self) -> Event:
        return _ThreadEvent()

    def spawn(self, coroutine: Coro[None], cancel_on: AbortSignal | None = None) -> None:
        self._threads.submit(coroutine)

    def call_soon(self, callback: Callable[[], object]) -> None:
        callback()

    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        result = function(*arguments)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError(f"{function!r} is asynchronous; use it with AsyncQueen")
        return result

    async def run_isolated(self, work: Callable[[Interrupts], Coro[R]]) -> R:
        return Context().run(run_to_end, work(self.interrupts))

    async def close(self) -> None:
        self.close_idle()

    def close_idle(self) -> None:
        for connections in list(self._idle.values()):
            with suppress(IndexError):
                while True:
                    connections.pop().close()
