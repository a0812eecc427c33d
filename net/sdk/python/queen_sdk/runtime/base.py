"""The interface between the SDK's core and the outside world.

The core is written once, as coroutines that await only a `Runtime`. Under asyncio they suspend as
usual. The blocking runtime blocks the thread instead of suspending, so a single `send(None)` runs
a coroutine to its end. Core code may therefore run on several threads: it guards shared state
with `threading.Lock`, and never awaits while it holds one.
"""

import functools
import socket
import struct
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Mapping
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeAlias, TypeVar
from typing import cast, overload

from .. import forks
from ..abort import AbortSignal

P = ParamSpec("P")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)
Coro: TypeAlias = Coroutine[Any, Any, R]
Interrupts: TypeAlias = Callable[[BaseException], bool]

# A response that is already on its way may carry a lease, which would be stuck until it expires
# if the connection were closed. An aborted request therefore gets this long to finish.
ABORT_LINGER_SECONDS = 0.25


class Blocking:
    """Type parameter of the objects that `Queen` returns: their calls block."""


class Asyncio:
    """Type parameter of the objects that `AsyncQueen` returns: their calls are awaited."""


M = TypeVar("M")


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """One attempt against one node."""

    url: str
    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes | None
    timeout_seconds: float
    # The broker holds the request open, and must notice at once if the client gives it up.
    long_poll: bool = False


def reset_on_close(connection: Any, enabled: bool) -> None:
    """Makes closing a socket send a reset, also when the process dies."""
    with suppress(OSError, AttributeError):  # The peer has closed the connection already.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", enabled, 0))


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete response. Header names are lowercase."""

    status: int
    headers: Mapping[str, str]
    body: bytes


class Event(Protocol):
    """A flag that any thread may set."""

    def set(self) -> None:
        ...

    def clear(self) -> None:
        ...

    def is_set(self) -> bool:
        ...

    async def wait(self, seconds: float | None = None) -> bool:
        ...


class Loop(Protocol):
    """An event loop. Its tasks never continue once it is closed."""

    def is_closed(self) -> bool:
        ...


class Runtime(ABC):
    """Sends requests, waits and runs tasks."""

    # Whether user code may return an awaitable.
    awaits: bool
    # Awaited on each event loop that has used the runtime, when that loop shuts down.
    before_loop_ends: Callable[[], Coro[None]] | None = None

    def current_loop(self) -> Loop | None:
        """The event loop on which `spawn` would start a task, if the runtime has loops."""
        return None

    @property
    def active(self) -> bool:
        """Whether tasks that are spawned now would run."""
        return True

    @abstractmethod
    def interrupts(self, error: BaseException) -> bool:
        """Whether an exception from user code is the program's demand to end the current task."""

    @abstractmethod
    def finish(self, coroutine: Coro[Any]) -> Any:
        """Turns a core coroutine into what a public method returns: a result or an awaitable."""

    @abstractmethod
    async def send(self, request: HttpRequest, signal: AbortSignal | None) -> HttpResponse:
        """Performs one exchange, or raises `NetworkError`."""

    @abstractmethod
    def event(self) -> Event:
        """Creates an event."""

    @abstractmethod
    def spawn(self, coroutine: Coro[None], cancel_on: AbortSignal | None = None) -> None:
        """Starts a task in an empty context. Only asyncio can honour `cancel_on`.

        The application may cancel any asyncio task. One that is cancelled before its start still
        runs up to its first suspension, so its `finally` blocks take effect.

        Raises `RuntimeError` if the system refuses a thread. The task then never runs.
        """

    async def checkpoint(self) -> None:
        """Ends the current task here if it was cancelled before its start."""

    def restart(self, task: Callable[[], Coro[None]]) -> None:
        """Replaces a cancelled task whose work must go on. Only asyncio cancels tasks."""

    @abstractmethod
    def call_soon(self, callback: Callable[[], object]) -> None:
        """Runs a callback where user code expects to run. Any thread may call this."""

    @abstractmethod
    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """Calls user code, and awaits its result if the runtime can."""

    @abstractmethod
    async def run_isolated(self, work: Callable[[Interrupts], Coro[R]]) -> R:
        """Awaits `work` in an empty context, and gives it `interrupts` for the calling task."""

    @abstractmethod
    def close_idle(self) -> None:
        """Makes the next request open a new connection."""

    @abstractmethod
    async def close(self) -> None:
        """Closes the connections."""

    async def sleep(self, seconds: float, signal: AbortSignal | None = None) -> None:
        """Waits for a time, or until the signal aborts."""
        event = self.event()
        with signal.listening(event.set) if signal else nullcontext():
            await event.wait(seconds)


class Bound(Generic[M]):
    """An object whose `@operation` methods block or are awaited, depending on `M`."""

    _runtime: Runtime

    def _finish(self, coroutine: Coro[Any]) -> Any:
        forks.check()
        return self._runtime.finish(coroutine)


class Operation(Protocol[P, R_co]):
    """The type of an `@operation` method."""

    @overload
    def __get__(self, instance: Bound[Blocking], owner: Any) -> Callable[P, R_co]:
        ...

    @overload
    def __get__(self, instance: Bound[Asyncio], owner: Any) -> Callable[P, Coro[R_co]]:
        ...


def operation(method: Callable[Concatenate[Any, P], Coro[R]]) -> Operation[P, R]:
    """Publishes a core coroutine as a method of both the blocking and the asyncio API."""

    @functools.wraps(method)
    def published(self: Bound[Any], /, *args: Any, **kwargs: Any) -> Any:
        return self._finish(method(self, *args, **kwargs))

    return cast("Operation[P, R]", published)
