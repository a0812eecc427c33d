"""Numbers attempts, so that the broker can discard those that the client has abandoned."""

import math
import time
from dataclasses import dataclass

from ..errors import HttpError, NetworkError, QueenError
from ..ids import uuid7
from .failover import REPEAT_WINDOW_MS, leaves_outcome_unknown
from .retry import may_have_executed


@dataclass(slots=True)
class Attempts:
    """The attempts under one idempotency key or pop name, also across requests."""

    # For the header `Queen-Attempt`. Above 1, it costs the broker a log entry.
    number: int = 1
    # The latest response promised that no earlier attempt will take effect.
    is_final: bool = False
    # For a write that only its stored response keeps from applying twice.
    expires: bool = False
    _in_doubt_since: float = math.inf
    _sent_at_wall: float = math.inf
    _call: str = ""

    def header_with_call(self) -> str:
        """The value of `Queen-Attempt` for a write that has no key."""
        self._call = self._call or uuid7()
        return f"{self.number};call={self._call}"

    @property
    def in_doubt(self) -> bool:
        """Whether an attempt may have executed or may still execute."""
        return self.number > 1

    def begin(self) -> None:
        """Precedes each attempt. Raises if the broker may no longer recognize it as a repeat."""
        if not self.in_doubt:
            self._sent_at_wall = time.time()
        elif self.expires and self.doubt_ms() >= REPEAT_WINDOW_MS:
            raise unknown_outcome("it is too old to be repeated")

    def abandon(self, sent_at: float) -> None:
        """Records such an attempt."""
        self.number += 1
        self.is_final = False
        self._in_doubt_since = min(self._in_doubt_since, sent_at)

    def check_response(self, status: int, body: object) -> None:
        """Raises unless the response accounts for the earlier attempts too."""
        if self.in_doubt and leaves_outcome_unknown(status, body, self.is_final, self.doubt_ms()):
            raise unknown_outcome(f"its repeat (HTTP {status}) does not rule that out")

    def check_error(self, error: QueenError) -> None:
        """Like `check_response`, for the error of the latest attempt."""
        if self.in_doubt and not may_have_executed(error):
            if not isinstance(error, HttpError):
                raise unknown_outcome(f"its repeat failed ({error})")
            self.check_response(error.status, error.result)

    def doubt_ms(self) -> float:
        """The age of the first attempt that is in doubt."""
        # The monotonic clock stands still while the machine is suspended.
        return max(time.monotonic() - self._in_doubt_since, time.time() - self._sent_at_wall) * 1000


def unknown_outcome(detail: str) -> NetworkError:
    """The error of a write that is not repeated any more."""
    return NetworkError(
        f"the outcome is unknown: an attempt may have applied or may still apply, and {detail}",
        "outcome_unknown",
    )
