"""Concurrent clients."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

T = TypeVar("T")


def in_parallel(count: int, function: Callable[[int], T]) -> list[T]:
    """Returns `function(number)` for each number, each from its own thread."""
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


@contextlib.contextmanager
def repeating(count: int, function: Callable[[int], object]) -> Iterator[None]:
    """Calls `function(number)` in a loop on each of `count` threads, until the block ends.

    An exception in a thread stops all of them, and is raised at the end of the block.
    """
    stop = threading.Event()

    def repeat(number: int) -> None:
        try:
            while not stop.is_set():
                function(number)
        finally:
            stop.set()

    with ThreadPoolExecutor(count) as pool:
        threads = [pool.submit(repeat, number) for number in range(count)]
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.result()
