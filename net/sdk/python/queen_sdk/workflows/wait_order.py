"""Gives the sets that `asyncio.wait` returns in workflow code a stable order.

A plain set follows the hashes of its futures, which shift when changed code creates one more task.
A replay would then pair the elements with the results of other operations.
"""

import asyncio
import math
from collections.abc import Awaitable, Iterator
from typing import Any, TypeAlias

from .formats import WAIT_ORDER_PATCH
from .loop import ReplayLoop

_Futures: TypeAlias = set[asyncio.Future[Any]]

_native_wait = vars(asyncio.tasks)["_wait"]


def _rank(future: object) -> float:
    """The future of a `gather` has no number, and takes that of its first member."""
    if members := getattr(future, "_children", None):
        return _rank(members[0])
    return getattr(future, "_number", math.inf)


class _OrderedSet(_Futures):
    """Yields its futures in the order of their creation, unless an older SDK has used it."""

    # Decided at its first use, so that a run which ignores the order needs no patch.
    _is_ordered: bool | None = None

    def _needs_sorting(self) -> bool:
        loop: object = asyncio._get_running_loop()
        if self._is_ordered is None and len(self) > 1 and isinstance(loop, ReplayLoop):
            self._is_ordered = loop.applies(WAIT_ORDER_PATCH)
        return bool(self._is_ordered and self)

    def __iter__(self) -> Iterator[asyncio.Future[Any]]:
        futures = super().__iter__()
        return iter(sorted(futures, key=_rank)) if self._needs_sorting() else futures

    def pop(self) -> asyncio.Future[Any]:
        if not self._needs_sorting():
            return super().pop()
        self.remove(first := min(super().__iter__(), key=_rank))
        return first


async def _order(
    futures: _Futures, waiting: Awaitable[tuple[_Futures, _Futures]]
) -> tuple[_Futures, _Futures]:
    finished, _ = await waiting
    done, pending = _OrderedSet(), _OrderedSet()
    # The same insertions as asyncio's keep the order without the patch, which a copy would not.
    for future in futures:
        (done if future in finished else pending).add(future)
    return done, pending


def _wait(futures: _Futures, *arguments: Any, **options: Any) -> Any:
    waiting = _native_wait(futures, *arguments, **options)
    loop: object = asyncio._get_running_loop()
    return _order(futures, waiting) if isinstance(loop, ReplayLoop) else waiting


def order_waits() -> None:
    """`asyncio.wait` has no hook for its result. Outside workflow code, it stays as it is."""
    vars(asyncio.tasks)["_wait"] = _wait
