"""An id can be used again, and a message can wait for any time.

So a start or a signal that finds a run which has not started may have been sent to an earlier run
with that id.
"""

from datetime import datetime
from typing import Any

from ..errors import NonRetryable
from ..message import Message
from .formats import MARK_SECONDS, Record, end_key, to_epoch_ms
from .reads import Send, get_request
from .run import Run


def is_own_start(record: Record, message: Message[Any]) -> bool:
    """Whether a client pushed this start with the queued record. Older clients do not say."""
    return record.get("startId") in (None, (message.replay_of or message.raw)["transactionId"])


async def predates_run(run: Run, message: Message[Any], has_end_mark: bool, send: Send) -> bool:
    """For a run that is unstarted, or queued without a uid. The end mark is the key `end_key`.

    Makes the message a dead letter if nothing can tell.
    """
    record, is_start = run.record, message.data["type"] == "start"
    if record["status"] == "queued" and (is_start or "again" in record):
        # The epoch of a request tells its run.
        if is_own_start(record, message) if is_start else message.data.get("replyTo"):
            return False
        if not (queued_at := record.get("retriedAt") or record.get("queuedAt")):
            [row] = (await send(get_request(run.resources.records, run.id)))["results"]
            queued_at = row.get("updatedAt")
        return bool(message.raw["createdAt"] <= (queued_at or ""))
    if not has_end_mark:
        return False
    [mark] = (await send(get_request(run.resources.seen, end_key(run.id))))["results"]
    if not mark["found"]:
        return False
    retained_until = to_epoch_ms(datetime.fromisoformat(mark["expiresAt"])) - MARK_SECONDS * 1000
    # An operator who deletes the record frees the id before that time.
    if not run.at < retained_until <= run.now():
        return False
    if run.at < to_epoch_ms(datetime.fromisoformat(mark["updatedAt"])):
        return True
    # A request's caller may have got `RunEnded`, and a replay would reach the client's new run.
    if record["status"] == "queued" or message.data.get("replyTo"):
        return True
    raise NonRetryable(
        "unknown outcome: the message was sent after a run with this id had ended, and the worker "
        "cannot tell whether its record still existed then; replay it only if that record had been "
        "deleted"
    )
