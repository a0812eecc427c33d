"""A replacement for `contextlib.contextmanager`, for blocks that run the application's code.

The standard one assigns to the `__traceback__` of a passing exception, so an exception that is a
frozen dataclass turns into `FrozenInstanceError`.
"""

import functools
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager, suppress
from types import TracebackType
from typing import Any, Generic, ParamSpec, TypeVar, cast

P = ParamSpec("P")
T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])


class Scope(AbstractContextManager[T], Generic[T]):
    """Runs a generator around a block or a function. It never suppresses an exception."""

    def __init__(self, start: Callable[[], Iterator[T]]) -> None:
        self._start = start

    def __enter__(self) -> T:
        self._generator = cast(Generator[T, None, None], self._start())
        return next(self._generator)

    def __exit__(
        self, kind: object, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if error is None:
            next(self._generator, None)
            return
        try:
            with suppress(StopIteration):
                self._generator.throw(error)
        except BaseException as raised:
            # A generator turns a passing StopIteration into a RuntimeError.
            is_converted = isinstance(error, StopIteration) and raised.__cause__ is error
            if raised is not error and not is_converted:
                raise
        BaseException.with_traceback(error, traceback)

    def __call__(self, function: F) -> F:
        @functools.wraps(function)
        def scoped(*arguments: Any, **options: Any) -> Any:
            with Scope(self._start):
                return function(*arguments, **options)

        return cast(F, scoped)


def scope(function: Callable[P, Iterator[T]]) -> Callable[P, Scope[T]]:
    """Decorates a generator that yields once."""

    @functools.wraps(function)
    def create(*arguments: P.args, **options: P.kwargs) -> Scope[T]:
        return Scope(functools.partial(function, *arguments, **options))

    return create
