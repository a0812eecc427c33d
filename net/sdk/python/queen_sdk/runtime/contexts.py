"""Gives a coroutine its own context variables, without the cost of a task."""

import types
from collections.abc import Callable, Generator
from contextvars import Context
from typing import Any

from .base import Coro, R


@types.coroutine
def in_empty_context(coroutine: Coro[R]) -> Generator[Any, Any, R]:
    """Awaits the coroutine. It neither sees nor changes the caller's context variables."""
    context = Context()
    resume: Callable[[Any], Any] = coroutine.send
    argument: Any = None
    while True:
        try:
            awaited = context.run(resume, argument)
        except StopIteration as stop:
            result: R = stop.value
            return result
        try:
            resume, argument = coroutine.send, (yield awaited)
        except GeneratorExit:
            context.run(coroutine.close)
            raise
        except BaseException as error:
            resume, argument = coroutine.throw, error
