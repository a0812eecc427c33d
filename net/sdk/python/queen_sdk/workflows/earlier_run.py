"""An id can be used again, and a message can wait for any time.

So a start or a signal that finds a run which has not started may have been sent to an earlier run
with that id.
"""

from datetime import datetime
from typing import Any

from ..codec import JsonObject
from ..errors import NonRetryable
from ..message import Message
from .formats import MARK_SECONDS, Entry, Record, early_signals_key, end_key, to_epoch_ms
from .reads import Send, get_request
from .run import Run


def is_own_start(record: Record, message: Message[Any]) -> bool:
    """Whether a client pushed this start with the queued record. Older clients do not say."""
    return record.get("startId") in (None, (message.replay_of or message.raw)["transactionId"])


def _outwaited_record(run: Run, mark: JsonObject) -> bool:
    """Whether the record that the mark outlasts has expired while the turn's message waited."""
    retained_until = to_epoch_ms(datetime.fromisoformat(mark["expiresAt"])) - MARK_SECONDS * 1000
    # An operator who deletes the record frees the id before that time.
    return run.at < retained_until <= run.now()


async def restore_early_signals(run: Run, signals: list[Entry], send: Send) -> None:
    """For an id without a record. `signals` is the value of `early_signals_key`."""
    [mark] = (await send(get_request(run.resources.seen, early_signals_key(run.id))))["results"]
    if mark["found"] and _outwaited_record(run, mark):
        run.record["tail"] = signals
        if any("replyTo" in each for each in signals):
            run.record["extended"] = True
        run.save()


def _time_of_id(message_id: str) -> int | None:
    """A message id is a UUIDv7, which begins with the time of its push. A schedule's uid is not."""
    return int(message_id[:8] + message_id[9:13], 16) if message_id[14:15] == "7" else None


async def is_replay_for_earlier_run(run: Run, original_id: str, send: Send) -> bool:
    """For a replayed dead letter, whose `createdAt` is the time of its replay."""
    uid, sent_at = run.record["uid"], _time_of_id(original_id)
    started_at = run.record["startedAt"] or run.at
    if sent_at is None or sent_at >= (_time_of_id(uid or "") or started_at):
        return False
    if uid and "generation" in run.record:
        return True
    # Without an end in between, it is an early signal for this run.
    [mark] = (await send(get_request(run.resources.seen, end_key(run.id))))["results"]
    if not mark["found"]:
        return False
    return sent_at <= to_epoch_ms(datetime.fromisoformat(mark["updatedAt"])) <= started_at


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
    if not (mark["found"] and _outwaited_record(run, mark)):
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
