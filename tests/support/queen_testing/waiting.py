"""Waiting for conditions, so that no test depends on the machine's speed."""

import os
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
DEADLINE_S = 120
FULL_SIZE = os.environ.get("QUEEN_FULL_SIZE", "") not in ("", "0")


def eventually(
    probe: Callable[[], T | None],
    description: str = "the condition holds",
    deadline_s: float = DEADLINE_S,
    pause_max_s: float = 0.1,
    pause_min_s: float = 0.004,
) -> T:
    """Returns the first true result of `probe`. It polls less often the longer it waits."""
    deadline, pause_s = time.monotonic() + deadline_s, pause_min_s
    while not (result := probe()):
        assert time.monotonic() < deadline, f"timed out waiting until {description}"
        time.sleep(pause_s)
        pause_s = min(pause_max_s, pause_s * 1.5)
    return result
