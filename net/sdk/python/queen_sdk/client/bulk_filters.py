"""Checks the arguments of bulk writes for which None selects everything."""

import functools
from collections.abc import Callable
from typing import Any, TypeVar, cast

from ..session import Session

F = TypeVar("F", bound=Callable[..., Any])


def _report_unset(session: Session, problem: str, strict: bool) -> None:
    """Logs a warning, or raises `ValueError` with `strict`."""
    if strict:
        raise ValueError(f"{problem}; pass a value or omit it")
    session.logger.warning("%s; omit it, or pass strict=True to reject such a call", problem)


def optional_filters(*names: str) -> Callable[[F], F]:
    """Reports a filter that is passed as None. The method cannot tell that from its default."""

    def decorate(method: F) -> F:
        @functools.wraps(method)
        async def checked(self: Any, /, *arguments: Any, **options: Any) -> Any:
            for name in names:
                if name in options and options[name] is None:
                    problem = f"{name}=None in {method.__name__}() selects everything"
                    _report_unset(self._session, problem, options.get("strict", False))
            return await method(self, *arguments, **options)

        return cast(F, checked)

    return decorate
