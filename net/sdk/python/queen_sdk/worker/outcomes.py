"""Chooses the ack for a handler's result, and the reaction to a rejected commit."""

from dataclasses import dataclass
from enum import Enum, auto

from ..errors import RetryAfter, decisive_error, describe_error, ends_retries
from ..wire import AckStatus


@dataclass(frozen=True, slots=True)
class Outcome:
    """How a message is acked."""

    status: AckStatus
    error: str | None = None
    delay_ms: int | None = None
    exception: BaseException | None = None
    # A dead letter must wait for `on_dead_letter`, whose effects commit with its ack. With status
    # `failed`, the queue's current retry limit decides whether this is a dead letter.
    needs_compensation: bool = False


COMPLETED = Outcome("completed")
HANDED_BACK = Outcome("retry")


def outcome_of(exception: BaseException) -> Outcome:
    """Maps what a handler raised to its ack, before the worker's `FailurePolicy` applies."""
    exception = decisive_error(exception)
    if isinstance(exception, RetryAfter):
        return Outcome("retry", describe_error(exception, False), exception.delay_ms, exception)
    if ends_retries(exception):
        return Outcome("dlq", describe_error(exception, False), None, exception)
    return Outcome("failed", describe_error(exception), None, exception)


class Reaction(Enum):
    """What to do about a transaction that was rejected."""

    DROP_LEASE = auto()
    RERUN = auto()
    SPLIT = auto()
    HAND_BACK = auto()
    WAIT_FOR_SPACE = auto()
    FAIL = auto()
    UNPROCESSABLE = auto()


# A step that is rejected for one of these reasons can commit unchanged once there is room.
NO_ROOM = frozenset({"queue_full", "storage_full"})


def react(reason: str, conflict: bool, steps: int, in_doubt: bool) -> Reaction:
    """Decides from the broker's reason. `in_doubt` says that an earlier attempt may yet commit."""
    if in_doubt:
        # Only ending the lease fences that attempt. Under a new key, both could apply.
        return Reaction.HAND_BACK
    if reason == "rejected_ack":
        return Reaction.DROP_LEASE
    if conflict:
        return Reaction.RERUN
    if steps > 1:
        return Reaction.SPLIT
    if reason in NO_ROOM:
        return Reaction.WAIT_FOR_SPACE
    # A lost lock, a counter at its bound or a broker fault may pass. A malformed step will not.
    transient = reason in ("kv_precondition", "internal", "duplicate", "bad_option")
    return Reaction.FAIL if transient else Reaction.UNPROCESSABLE
