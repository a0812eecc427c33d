"""Checks the arguments of bulk writes, in which an omitted filter selects everything."""

import functools
from collections.abc import Callable
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])


def optional_filters(*names: str) -> Callable[[F], F]:
    """Rejects a filter that is passed as None. The method cannot tell that from its default."""

    def decorate(method: F) -> F:
        @functools.wraps(method)
        async def checked(self: Any, /, *arguments: Any, **options: Any) -> Any:
            call = f"{method.__name__}()"
            if not options.get("strict", True):
                raise ValueError(f"{call} is always strict; omit a filter to select everything")
            for name in names:
                if name in options and options[name] is None:
                    raise ValueError(
                        f"{name}=None in {call} would select everything; pass a value or omit it"
                    )
            return await method(self, *arguments, **options)

        return cast(F, checked)

    return decorate
