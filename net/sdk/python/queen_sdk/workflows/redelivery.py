"""Recognizes a message that a seek of the consumer group has delivered again.

A turn stores a mark for a message that must apply once. Marks expire, while a message can wait for
any time. For an old message, a missing mark therefore proves nothing, and the run's record decides.
"""

from typing import Any

from ..errors import NonRetryable
from ..message import Message
from .reads import Send, get_request
from .run import Run

# It is the same for all workflows, because workers may disagree about an option.
_MARK_DAYS = 14
# The extra hour covers the error in a worker's estimate of the broker's time.
MARK_TTL = f"{_MARK_DAYS * 24 + 1}h"


def may_have_lost_mark(run: Run) -> bool:
    """For the turn's message. The turn must have read the broker's clock."""
    return run.now() - run.at >= _MARK_DAYS * 86_400_000


def _has_passed(run: Run, message: Message[Any]) -> bool:
    partition_id, offset = run.record.get("handledThrough", ("", 0))
    return partition_id == message.partition_id and message.offset <= offset


def record_position(run: Run, message: Message[Any]) -> None:
    """Notes in the record how far the run has read its partition."""
    if not _has_passed(run, message):
        run.record["handledThrough"] = message.partition_id, message.offset


async def is_old_repeat(run: Run, message: Message[Any], send: Send) -> bool:
    """For a message that may have lost its mark. Dead-letters it if the record cannot tell."""
    if _has_passed(run, message):
        return True
    if run.record["uid"]:
        return run.at < (run.record["startedAt"] or 0)
    # A turn that had applied the message would have written the record after it.
    [row] = (await send(get_request(run.resources.records, run.id)))["results"]
    if row["found"] and row["updatedAt"] <= message.raw["createdAt"]:
        return False
    raise NonRetryable(
        f"unknown outcome: the message is over {_MARK_DAYS} days old, so a run that has expired "
        "may have handled it; replay it unless the consumer group was moved back or deleted since "
        "it was sent"
    )
