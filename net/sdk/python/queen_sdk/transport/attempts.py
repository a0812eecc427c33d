"""Numbers attempts, so that the broker can discard those that the client has abandoned."""

import math
import time
from dataclasses import dataclass

from ..errors import HttpError, NetworkError, QueenError
from .failover import leaves_outcome_unknown
from .retry import may_have_executed


@dataclass(slots=True)
class Attempts:
    """The attempts under one idempotency key or pop name, also across requests."""

    # For the header `Queen-Attempt`. Above 1, it costs the broker a log entry.
    number: int = 1
    # The latest response promised that no earlier attempt will take effect.
    is_final: bool = False
    _in_doubt_since: float = math.inf

    @property
    def in_doubt(self) -> bool:
        """Whether an attempt may have executed or may still execute."""
        return self.number > 1

    def abandon(self, sent_at: float) -> None:
        """Records such an attempt."""
        self.number += 1
        self.is_final = False
        self._in_doubt_since = min(self._in_doubt_since, sent_at)

    def check_response(self, status: int, body: object) -> None:
        """Raises if the response shows no write, but an earlier attempt may apply."""
        if self.in_doubt:
            doubt_ms = (time.monotonic() - self._in_doubt_since) * 1000
            if leaves_outcome_unknown(status, body, self.is_final, doubt_ms):
                raise _unknown_outcome(f"HTTP {status}")

    def check_error(self, error: QueenError) -> None:
        """Like `check_response`, for the error of the latest attempt."""
        if self.in_doubt and not may_have_executed(error):
            if not isinstance(error, HttpError):
                raise _unknown_outcome(str(error))
            self.check_response(error.status, {"code": error.code})


def _unknown_outcome(detail: str) -> NetworkError:
    return NetworkError(
        f"the outcome is unknown: a repeat wrote nothing ({detail}), "
        "but an earlier attempt got no response and may apply",
        "outcome_unknown",
    )
