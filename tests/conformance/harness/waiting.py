"""Waiting for conditions. No scenario waits for time to pass."""

import os
import threading
import time

DEADLINE_S = float(os.environ.get("QUEEN_CONFORMANCE_DEADLINE_S", 120))
FULL_SIZE = bool(os.environ.get("QUEEN_FULL_SIZE"))

# Exceptions from the threads of handlers and proxy rules. They fail the running scenario.
background_failures = []


def raise_background_failure():
    if background_failures:
        raise background_failures[0]


def eventually(probe, deadline_s=DEADLINE_S):
    """Returns the first true result of `probe`."""
    deadline, pause_s = time.monotonic() + deadline_s, 0.002
    while not (result := probe()):
        raise_background_failure()
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(pause_s)
        pause_s = min(0.05, pause_s * 1.5)
    return result


class Gate:
    """Holds a handler or a request until the scenario opens it."""

    def __init__(self):
        self.arrivals = []
        self._opened = threading.Event()

    def hold(self, label=None):
        self.arrivals.append(label)
        self._opened.wait()

    def wait_for_arrivals(self, count=1):
        eventually(lambda: len(self.arrivals) >= count)

    def open(self):
        self._opened.set()
