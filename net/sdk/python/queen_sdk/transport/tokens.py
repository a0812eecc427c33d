"""Supplies the bearer token of each request."""

import contextvars
import inspect
import os
from collections.abc import Callable, Hashable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, nullcontext
from pathlib import Path

from .. import forks
from ..abort import AbortSignal
from ..errors import NotSent
from ..runtime.base import Runtime
from ..runtime.blocking import BlockingRuntime

_MAX_HUNG_CALLS = 64

_caller: contextvars.ContextVar[contextvars.Context | None]
_caller = contextvars.ContextVar("token_caller", default=None)


@contextmanager
def on_behalf_of(caller: contextvars.Context | None) -> Iterator[None]:
    """Makes a token function see the context variables of an earlier call."""
    previous = _caller.set(caller)
    try:
        yield
    finally:
        _caller.reset(previous)


def _takes_refresh(function: Callable[..., str]) -> bool:
    try:
        return "refresh" in inspect.signature(function).parameters
    except ValueError:  # Some built-in functions have no signature.
        return False


def _checked(token: object) -> str:
    if not (isinstance(token, str) and (text := token.strip()) and text.isprintable()):
        raise ValueError("the token is not one line of text")
    return text


class TokenSource:
    """A fixed token, a function or a file. Any thread may use it."""

    def __init__(
        self, token: str | Callable[..., str] | None, file: str | os.PathLike[str] | None
    ) -> None:
        if token is not None and file is not None:
            raise ValueError("give bearer_token or bearer_token_file, not both")
        if inspect.iscoroutinefunction(token):
            raise TypeError("bearer_token must be a blocking function; it runs on its own thread")
        self._function = token if callable(token) else None
        self._takes_refresh = callable(token) and _takes_refresh(token)
        self._file = None if file is None else Path(file).absolute()
        self._token = None if callable(token) else token
        self._threads = BlockingRuntime(None)
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """The parent's calls do not continue in a forked child."""
        self._hung: set[Future[str]] = set()

    @property
    def latest(self) -> str | None:
        """The token of the latest request, for health probes."""
        return self._token

    @property
    def refreshable(self) -> bool:
        """Whether asking again after a 401 may give another token."""
        return self._function is not None or self._file is not None

    @property
    def shared(self) -> bool:
        """Whether all callers get the same token. A function may depend on context variables."""
        return self._function is None

    async def identity(
        self, runtime: Runtime, seconds: float, signal: AbortSignal | None = None
    ) -> Hashable:
        """A value that is equal only for callers who are known to have the same token."""
        try:
            return None if self.shared else await self.get(runtime, False, seconds, signal)
        except NotSent:
            return object()  # The request itself reports the failure.

    async def get(
        self, runtime: Runtime, refresh: bool, seconds: float, signal: AbortSignal | None
    ) -> str | None:
        """Returns the token, or raises `NotSent` if its source fails or takes too long."""
        try:
            if self._function is not None:
                result = await self._call(self._function, runtime, refresh, seconds, signal)
                self._token = token = _checked(result)
                return token
            if self._file is not None and (refresh or self._token is None):
                self._token = _checked(self._file.read_text())
            return self._token
        except Exception as error:
            source = "function" if self._file is None else f"file {self._file}"
            raise NotSent(f"the bearer_token {source} failed: {error!r}") from error

    async def _call(
        self,
        function: Callable[..., str],
        runtime: Runtime,
        refresh: bool,
        seconds: float,
        signal: AbortSignal | None,
    ) -> str:
        if len(self._hung) >= _MAX_HUNG_CALLS:
            raise TimeoutError(f"{_MAX_HUNG_CALLS} earlier calls have not returned")
        caller, done = _caller.get(), runtime.event()
        context = contextvars.copy_context() if caller is None else caller.copy()
        options = {"refresh": refresh} if self._takes_refresh else {}
        result: Future[str] = Future()

        async def call() -> None:
            try:
                result.set_result(context.run(function, **options))
            except Exception as error:
                result.set_exception(error)
            done.set()

        self._threads.spawn(call())
        with signal.listening(done.set) if signal else nullcontext():
            await done.wait(seconds)
        if result.done():
            return result.result()
        self._hung.add(result)
        result.add_done_callback(self._hung.discard)
        raise TimeoutError(f"no token within {seconds:g}s")
