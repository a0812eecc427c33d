"""Calls the application's code, and tells the SDK when that code is its caller."""

import inspect
import logging
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any

from . import forks
from .errors import exc_info_of
from .runtime.base import Runtime
from .scopes import scope


@dataclass(eq=False, slots=True)
class _Call:
    owner: object


_current: ContextVar[_Call | None] = ContextVar("callback", default=None)


class Callbacks:
    """The handlers and callbacks of one client. A stop or a flush never waits for its caller."""

    def __init__(self, runtime: Runtime, logger: logging.Logger) -> None:
        self._runtime = runtime
        self._logger = logger
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A child that a handler has forked is no part of that handler."""
        # A task inherits the context of the call that started it, and may outlive that call.
        self._running: set[_Call] = set()

    def check(self, name: str, function: object) -> None:
        """Refuses a function whose body would never run."""
        if inspect.iscoroutinefunction(function) and not self._runtime.awaits:
            raise TypeError(f"an async {name} needs AsyncQueen")
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"a {name} must not be a generator")

    @property
    def caller(self) -> object | None:
        """The worker, consumer, buffer or lock whose callback the calling code is part of."""
        call = _current.get()
        return call.owner if call and call in self._running else None

    @scope
    def _calling(self, owner: object) -> Iterator[None]:
        call = _Call(owner)
        self._running.add(call)
        token = _current.set(call)
        try:
            yield
        finally:
            self._running.discard(call)
            _current.reset(token)

    async def call(self, owner: object, function: Callable[..., Any], *arguments: Any) -> Any:
        """Calls a function, awaits its result if necessary, and passes on what it raises."""
        with self._calling(owner):
            result = await self._runtime.call(function, *arguments)
        # A decorator hides such a function from `check`.
        if result is not None and isinstance(result, GeneratorType | AsyncGeneratorType):
            raise TypeError(f"{function!r} returned a generator, whose body would never run")
        if isinstance(result, CoroutineType):
            result.close()
            raise TypeError(f"{function!r} returned a coroutine, which would never run; await it")
        return result

    async def call_logged(
        self, name: str, owner: object, function: Callable[..., Any], *arguments: Any
    ) -> bool:
        """Like `call`, but logs a failure and returns False."""
        try:
            await self.call(owner, function, *arguments)
            return True
        except BaseException as error:
            self._log_failure(name, error)
            return False

    def notify(
        self, name: str, owner: object, function: Callable[..., Any], *arguments: Any
    ) -> None:
        """Like `call_logged`, but leaves an awaitable result to a task of its own."""

        async def finish(pending: object) -> None:
            await self.call_logged(name, owner, lambda: pending)

        try:
            with self._calling(owner):
                result = function(*arguments)
            if result is not None and inspect.isawaitable(result):
                self._runtime.spawn(finish(result))
        except BaseException as error:
            self._log_failure(name, error)

    def _log_failure(self, name: str, error: BaseException) -> None:
        if self._runtime.interrupts(error):
            raise error
        self._logger.error("%s failed", name, exc_info=exc_info_of(error))
