"""Closes blocking clients at exit. Their daemon threads would otherwise die with their work."""

import atexit
import os
import sys
import weakref
from typing import Protocol

from . import forks
from .runtime.blocking import run_to_end


class Closable(Protocol):
    """A client."""

    closed: bool

    async def close(self) -> None:
        """Finishes its work."""


_open: "weakref.WeakSet[Closable]" = weakref.WeakSet()
_finalized_pid = 0


@atexit.register
def _close_all() -> None:
    forks.check()
    errors = []
    for client in list(_open):
        try:
            if not client.closed:
                run_to_end(client.close())
        except Exception as error:
            errors.append(error)
    if errors:
        raise errors[0]


def close_at_exit(client: Closable) -> None:
    """Closes the client when this process exits normally."""
    global _finalized_pid
    _open.add(client)
    if _finalized_pid != os.getpid():
        _finalized_pid = os.getpid()
        # A child of `multiprocessing` skips `atexit`, and runs these finalizers instead.
        if "multiprocessing.util" in sys.modules:
            if sys.modules["multiprocessing"].parent_process() is not None:
                sys.modules["multiprocessing.util"].Finalize(None, _close_all, exitpriority=0)
