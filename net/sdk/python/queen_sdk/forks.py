"""Resets the SDK in a forked child.

A child has copies of its parent's objects, but none of its threads. It must not finish its parent's
work, wait for it, or take a lock that one of those threads held.
"""

import os
import weakref
from typing import Protocol


class ForkAware(Protocol):
    """An object with state that belongs to one process."""

    def after_fork(self) -> None:
        """Forgets that state. It runs in the child, which has one thread, and must not block."""


_watched: "weakref.WeakSet[ForkAware]" = weakref.WeakSet()


def watch(instance: ForkAware) -> None:
    """Calls `after_fork` in every child that is forked while the object lives."""
    _watched.add(instance)


def _reset_child() -> None:
    for instance in list(_watched):
        instance.after_fork()


os.register_at_fork(after_in_child=_reset_child)
