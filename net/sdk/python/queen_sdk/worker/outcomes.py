"""Chooses the ack for a handler's result, and the reaction to a rejected commit."""

from dataclasses import dataclass
from enum import Enum, auto

from ..errors import NonRetryable, RetryAfter
from ..wire import AckStatus

MAX_CONFLICTS = 10
_MAX_ERROR_CHARACTERS = 4096


@dataclass(frozen=True, slots=True)
class Outcome:
    """How a message is acked."""

    status: AckStatus
    error: str | None = None
    delay_ms: int | None = None
    exception: BaseException | None = None


COMPLETED = Outcome("completed")
HANDED_BACK = Outcome("retry")


def outcome_of(exception: BaseException, backoff_ms: int | None) -> Outcome:
    """Maps what a handler raised to its ack."""
    if isinstance(exception, RetryAfter):
        return Outcome("retry", str(exception), exception.delay_ms)
    text = f"{type(exception).__name__}: {exception}"[:_MAX_ERROR_CHARACTERS]
    if isinstance(exception, NonRetryable):
        return Outcome("dlq", str(exception)[:_MAX_ERROR_CHARACTERS] or text, None, exception)
    return Outcome("failed", text, backoff_ms, exception)


def failure_count(
    position_in_batch: int, delivery_attempt: int, retry_count: int | None = None
) -> int:
    """Which failure of a message this is.

    Without the broker's `retry_count` it is an estimate: deliveries are counted per batch, and a
    message that has failed heads its next batch, so any other is failing for the first time.
    """
    if retry_count is not None:
        return retry_count + 1
    return delivery_attempt if position_in_batch == 0 else 1


class Reaction(Enum):
    """What to do about a transaction that was rejected, and so wrote nothing."""

    DROP_LEASE = auto()
    RERUN = auto()
    SPLIT = auto()
    HAND_BACK = auto()
    FAIL = auto()
    DEAD_LETTER = auto()


def react(reason: str, version_conflict: bool, steps: int, conflicts_in_a_row: int) -> Reaction:
    """Decides from the broker's reason. `conflicts_in_a_row` includes this rejection."""
    if reason == "rejected_ack":
        return Reaction.DROP_LEASE
    if version_conflict:
        return Reaction.RERUN if conflicts_in_a_row < MAX_CONFLICTS else Reaction.FAIL
    if steps > 1:
        return Reaction.SPLIT
    if reason == "queue_full":
        return Reaction.HAND_BACK
    # A lost lock, a counter at its bound or a broker fault may pass. A malformed step will not.
    transient = reason in ("kv_precondition", "internal", "duplicate")
    return Reaction.FAIL if transient else Reaction.DEAD_LETTER
