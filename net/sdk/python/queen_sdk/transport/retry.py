"""Decides whether and when a failed request is sent again."""

import math
from dataclasses import dataclass

from ..errors import HttpError, NotSent, QueenError
from .failover import Reaction, react_to


@dataclass(frozen=True)
class Retry429:
    """How often and how long to back off when the broker is overloaded or a queue is full."""

    max_attempts: int = 10
    base_ms: int = 500
    cap_ms: int = 30_000


@dataclass(frozen=True)
class RetryPolicy:
    """Bounds on resending. One attempt tries every node once."""

    attempts: float
    base_ms: int
    cap_ms: int
    overloaded: Retry429 | None = None
    deadline_seconds: float = math.inf
    waits_for_room: bool = True
    waits_for_level: bool = False

    def delay_seconds(
        self, error: QueenError, attempts_made: int, elapsed_seconds: float, jitter: float
    ) -> float | None:
        """Returns the pause before the next attempt, or None to give up."""
        if is_queue_full(error) and not self.waits_for_room:
            return None
        attempts, base_ms, cap_ms = self.attempts, self.base_ms, self.cap_ms
        if self.overloaded and reaction_to(error).budget == "capacity":
            limits = self.overloaded
            attempts, base_ms, cap_ms = limits.max_attempts, limits.base_ms, limits.cap_ms
        delay = backoff_ms(base_ms, cap_ms, attempts_made, jitter) / 1000
        if isinstance(error, HttpError) and error.retry_after_seconds:
            delay = max(delay, error.retry_after_seconds * (1 + jitter / 5))
        if attempts_made >= attempts or elapsed_seconds + delay > self.deadline_seconds:
            return None
        return delay


SINGLE_ATTEMPT = RetryPolicy(attempts=1, base_ms=0, cap_ms=0)
UNTIL_ABORTED = RetryPolicy(attempts=math.inf, base_ms=100, cap_ms=2000, waits_for_level=True)
# Half of the broker's shortest idempotency window, so a resent commit is always recognized.
# The worker itself waits for a full queue, because only some steps of a commit may need room.
COMMIT = RetryPolicy(
    attempts=math.inf,
    base_ms=50,
    cap_ms=2000,
    deadline_seconds=300,
    waits_for_room=False,
    waits_for_level=True,
)


def backoff_ms(base_ms: int, cap_ms: int, attempt: int, jitter: float) -> int:
    """Doubles the delay with each attempt. `jitter`, from 0 to 1, takes off up to a fifth."""
    return round(min(base_ms << min(attempt - 1, 40), cap_ms) * (1 - jitter / 5))


def is_queue_full(error: QueenError) -> bool:
    """Whether the request wrote nothing because a queue is at its size limit."""
    return error.code == "queue_full"


def is_below_level(error: BaseException) -> bool:
    """Whether the request did nothing because the cluster is below the SDK's format level."""
    return isinstance(error, HttpError) and error.code == "cluster_version"


def reaction_to(error: QueenError) -> Reaction:
    """Applies the failover policy to the error of an attempt."""
    if not isinstance(error, HttpError):
        return react_to("not_sent" if isinstance(error, NotSent) else "lost")
    code = error.code if error.from_broker else None
    return react_to("response", error.status, code or "")


def is_outage(error: QueenError) -> bool:
    """Whether a call repeats the request. It reports the broker's own rejections instead."""
    return reaction_to(error).action != "report"


def is_transient(error: QueenError) -> bool:
    """Whether background work waits and repeats the request."""
    return is_outage(error) or is_below_level(error)


def is_refused(error: BaseException, *statuses: int) -> bool:
    """Whether the error is a final rejection with one of the statuses."""
    return isinstance(error, HttpError) and error.status in statuses and not is_transient(error)


def may_have_executed(error: QueenError) -> bool:
    """Whether an attempt that ended with this error may have written, or may still write."""
    return reaction_to(error).in_doubt


def is_misconfiguration(error: QueenError) -> bool:
    """Whether only an operator can make requests of this kind succeed."""
    return is_refused(error, 401, 403) or error.code == "queue_missing"
