"""What a run's code has received from outside, which the inbox compares after a restore."""

from typing import Any

from ..worker.identity import content_digest, digest
from .formats import Entry


class RunInputs:
    """Holds the journal's values. It hashes each once, and only if a function uses the inbox."""

    def __init__(self, input: Any, signals: list[Entry]) -> None:
        self._input = input
        self._signals = signals
        self._digests: list[str] = []

    def digest(self, signal_count: int) -> str:
        """Covers the input, and that many of the signals that the code has received."""
        digests = self._digests
        if not digests:
            digests.append(content_digest(self._input, None))
        while len(digests) <= signal_count:
            entry = self._signals[len(digests) - 1]
            content = content_digest(entry.get("value"), None, entry["signal"])
            digests.append(digest(digests[-1], content))
        return digests[signal_count]
