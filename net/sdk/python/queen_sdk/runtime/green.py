"""Threads under gevent and eventlet, which replace them with greenlets.

A server may patch the standard library after a client has created its locks, as gunicorn does with
`--preload`. A greenlet that waits for such a native lock blocks the whole process, so no code may
yield to another greenlet while it holds one.
"""

import _thread
import sys
import threading
from collections.abc import Callable


def green_library() -> str | None:
    """The library that has replaced this process's threads, if any."""
    if (gevent := sys.modules.get("gevent.monkey")) and gevent.is_module_patched("threading"):
        return "gevent"
    if (eventlet := sys.modules.get("eventlet.patcher")) and eventlet.is_monkey_patched("thread"):
        return "eventlet"
    return None


def start_thread(target: Callable[[], None], name: str) -> None:
    """Starts a daemon thread, or raises `RuntimeError`. The caller may hold a lock."""
    if green_library():
        _thread.start_new_thread(target, ())  # `Thread.start` would yield until the thread runs.
    else:
        threading.Thread(target=target, name=name, daemon=True).start()
