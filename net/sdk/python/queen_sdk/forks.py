"""Resets the SDK in a forked child.

A child has copies of its parent's objects, but none of its threads. It must not finish its parent's
work, wait for it, or take a lock that one of those threads held.

A server that forks in C, such as uWSGI, runs no `os.register_at_fork` hook. Every entry point of
the SDK that uses such state therefore calls `check` first.
"""

import os
import threading
import weakref
from typing import Protocol


class ForkAware(Protocol):
    """An object with state that belongs to one process."""

    def after_fork(self) -> None:
        """Forgets that state. No other thread is using the SDK meanwhile. It must not block."""


_watched: "weakref.WeakSet[ForkAware]" = weakref.WeakSet()
# The process that the watched objects belong to.
_pid = os.getpid()
# By process id, because a child may inherit a lock that is held.
_reset_locks: dict[int, threading.RLock] = {}
_resetting_pid = 0


def watch(instance: ForkAware) -> None:
    """Calls `after_fork` in every child that is forked while the object lives."""
    check()  # A later reset would discard what the child has done with the new object.
    _watched.add(instance)


def check() -> None:
    """Resets the watched objects if this process is a child that has not done so yet."""
    if (pid := os.getpid()) != _pid:
        with _reset_locks.setdefault(pid, threading.RLock()):
            if pid not in (_pid, _resetting_pid):  # `after_fork` may create watched objects.
                _reset_child()


def _reset_child() -> None:
    global _pid, _resetting_pid
    _resetting_pid = os.getpid()
    try:
        for instance in list(_watched):
            instance.after_fork()
        _pid = _resetting_pid
    finally:
        _resetting_pid = 0


os.register_at_fork(after_in_child=_reset_child)
