"""Waiting for conditions. No scenario waits for time to pass."""

import contextlib
import os
import threading

import queen_testing

DEADLINE_S = float(os.environ.get("QUEEN_CONFORMANCE_DEADLINE_S", 120))
FULL_SIZE = queen_testing.FULL_SIZE

# Exceptions from the threads of handlers and proxy rules. They fail the running scenario.
background_failures = []


def raise_background_failure():
    if background_failures:
        raise background_failures[0]


def eventually(probe, deadline_s=DEADLINE_S, pause_max_s=0.05, **options):
    """Returns the first true result of `probe`, unless a background thread fails first."""
    return queen_testing.eventually(
        lambda: probe() or raise_background_failure(),
        deadline_s=deadline_s,
        pause_max_s=pause_max_s,
        **options,
    )


def eventually_at_rest(probe):
    """Polls less often, for a probe that sends several requests while workers are busy."""
    return eventually(probe, pause_min_s=0.02, pause_max_s=0.25)


def despite_elections(probe):
    """A busy machine can cause an election at any time, and a request then gets a 503."""

    def attempt():
        with contextlib.suppress(AssertionError):
            return probe()

    return eventually(attempt, 5 * DEADLINE_S)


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
