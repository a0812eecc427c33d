"""Recognizes a message that a seek of the consumer group has delivered again.

A turn stores a mark for a message that must apply once. Marks expire, while a message can wait for
any time. For an old message, a missing mark therefore proves nothing, and the broker's record of
rewinds or the run's decides.
"""

from typing import Any

from ..errors import NonRetryable
from ..message import Message
from .formats import MARK_SECONDS
from .reads import Send, get_request
from .run import Run

# It is the same for all workflows, because workers may disagree about an option.
_MARK_DAYS = 14
MARK_TTL = f"{MARK_SECONDS}s"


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
    """For a message that may have lost its mark. Dead-letters it if nothing can tell."""
    [row] = (await send(get_request(run.resources.probe, "rewinds")))["results"]
    rewinds, sent_at = row["value"] if row["found"] else {}, message.raw["createdAt"]
    was_rewound = sent_at <= (rewinds.get("rewoundAt") or "")
    if not was_rewound and (since := rewinds.get("completeSince")) and since < sent_at:
        return False
    if _has_passed(run, message):
        return True
    if run.record["uid"]:
        return run.at < (run.record["startedAt"] or 0)
    # A first delivery rules out a seek, but not an unrecorded deletion, which no signal may risk.
    if not was_rewound and message.delivery_attempt == 1 and message.data["type"] != "signal":
        return False
    # A turn that had applied the message would have written the record after it.
    [row] = (await send(get_request(run.resources.records, run.id)))["results"]
    if row["found"] and row["updatedAt"] <= sent_at:
        return False
    raise NonRetryable(
        f"unknown outcome: the message is over {_MARK_DAYS} days old, and its consumer group "
        f"{'was' if was_rewound else 'may have been'} moved back or deleted since it was sent; "
        "replay it unless a run that has expired has handled it"
    )
