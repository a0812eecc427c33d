"""A request is a signal with `replyTo`. Its reply is a key that commits with a turn."""

import base64
import itertools
import math
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, ClassVar, TypeAlias

from ..codec import JsonObject
from ..errors import HttpError, NetworkError, QueenError
from ..message import Message
from ..session import Session, replaying
from ..transport.retry import SINGLE_ATTEMPT, backoff_ms, is_outage, is_refused
from ..transport.transport import Request
from .errors import RequestRejected, RequestUnanswered, ResultTimeout, RunEnded, RunFailed
from .formats import MAX_ERROR_BYTES, MAX_INLINE_BYTES, Entry, awaits_retry, has_ended, quoted
from .formats import Record, RepliedTo, byte_size, to_epoch_ms, to_stored, truncated
from .reads import Send, get_for_rewrite, get_request, kv_request, value_reader
from .shared_polls import MIN_SECONDS_LEFT, SharedPolls
from .turn_table import phase_of

# How long a read may outlast the timeout.
_GRACE_SECONDS = 2
# The limit of the record's `receivedRequests`.
_MAX_RECEIVED_BYTES = 1024

# The `replyTo`, the reply, and the position of the request in the journal.
Answer: TypeAlias = tuple[str, JsonObject, int]


def require_workflow_code(subject: str) -> None:
    """Functions are not replayed, so what they did to the replay would be lost."""
    if not replaying.get():
        raise TypeError(f"{subject} cannot be called inside a function of ctx.run")


def reply_key(run_id: str, reply_to: str) -> str:
    """The length keeps ids and keys with slashes apart."""
    return f"{len(run_id.encode())}/{run_id}/{reply_to}"


def epoch_of(record: Record) -> str | None:
    """Changes whenever a retry or a new start follows an end. None before the first such change."""
    generation = record.get("generation", 0)
    retries = record.get("reopened", 0) + (phase_of(record) == "retried")
    return f"{generation}.{retries}" if generation or retries else None


def may_predate_end(message: Message[Any], record: Record) -> bool:
    """Whether the request's caller may have got `RunEnded`.

    Unless it has seen the current epoch, only a push after the retry or the start rules that out.
    A replayed dead letter lacks its original time.
    """
    if message.data.get("epoch") == epoch_of(record):
        return False
    if phase_of(record) == "queued":
        # 0.10.0 sends no epoch, but starts a caller's key with the generation.
        if str(message.data["replyTo"]).startswith(f"{record.get('generation')}~"):
            return False
        if "again" not in record:
            return True
    return bool(message.replay_of or message.raw["createdAt"] <= record.get("retriedAt", ""))


@dataclass(frozen=True)
class Signal:
    """What `ctx.receive` returns. Only a request's first `reply` or `reject` has an effect."""

    name: str
    value: Any
    # Set on the instances that are requests. It is no field, so it stays out of their JSON.
    _request: ClassVar[tuple["Requests", Entry] | None] = None

    def reply(self, value: Any = None) -> None:
        """Answers the caller of `request` with up to 32 KiB."""
        if self._request:
            stored = to_stored(value, "the reply", self._request[0].decimals, MAX_INLINE_BYTES)
            self._answer({"value": stored})

    def reject(self, message: str) -> None:
        """Makes the caller of `request` raise `RequestRejected`."""
        self._answer({"rejected": truncated(str(message), MAX_ERROR_BYTES)})

    def _answer(self, reply: JsonObject) -> None:
        if self._request:
            require_workflow_code("reply() or reject()")
            requests, entry = self._request
            requests.answer(entry, reply)


def _replied_to(record: Record) -> RepliedTo | None:
    """None if an older worker has changed the run since."""
    stored = record.get("repliedTo")
    if stored and (stored["uid"], stored["count"]) == (record["uid"], record.get("replied", 0)):
        return stored
    return None


class Requests:
    """The requests of one replay."""

    def __init__(self, decimals: bool) -> None:
        self.decimals = decimals
        self.replies: list[Answer] = []
        # With their positions in the journal.
        self._unanswered: dict[int, tuple[Entry, int]] = {}
        # While the record has this value, exactly the first `count` replies are stored.
        self._prefix: RepliedTo | None = None

    def to_signal(self, entry: Entry, value: Any, position: int) -> Signal:
        """`value` is the output of the signal's schema."""
        signal = Signal(entry["signal"], value)
        if "replyTo" in entry:
            self._unanswered[id(entry)] = entry, position
            object.__setattr__(signal, "_request", (self, entry))
        return signal

    def answer(self, entry: Entry, reply: JsonObject) -> None:
        """Does nothing if the request has been answered."""
        if request := self._unanswered.pop(id(entry), None):
            self.replies.append((entry["replyTo"], reply, request[1]))

    def is_in_progress(self, reply_to: str, record: Record) -> bool:
        """Whether the journal has a request with this key whose reply is not stored yet."""
        keys = [entry["replyTo"] for entry, _ in self._unanswered.values()]
        return reply_to in keys + [each[0] for each in self.find_unstored(record)]

    def find_unstored(self, record: Record) -> Sequence[Answer]:
        """An older worker only counts the stored replies, but changed code can give other ones."""
        stored = _replied_to(record)
        if not stored or stored == self._prefix:
            return self.replies[record.get("replied", 0) :]
        bits = base64.b64decode(stored["bits"])

        def is_stored(position: int) -> bool:
            return position >> 3 < len(bits) and bool(bits[position >> 3] & 1 << (position & 7))

        return [each for each in self.replies if not is_stored(each[2])]

    def mark_stored(self, record: Record, unstored: Sequence[Answer]) -> None:
        """Records that all replies are stored, except for `unstored`."""
        if not ((count := len(self.replies) - len(unstored)) or record.get("replied")):
            return
        bits, added = bytearray(), self.replies
        if self._prefix and self._prefix == _replied_to(record):
            bits += base64.b64decode(self._prefix["bits"])
            added = self.replies[self._prefix["count"] :]
        size = (max((each[2] for each in added), default=0) >> 3) + 1
        bits = bits.ljust(size, b"\0")
        for position in {each[2] for each in added} - {each[2] for each in unstored}:
            bits[position >> 3] |= 1 << (position & 7)
        stored = RepliedTo(uid=record["uid"], count=count, bits=base64.b64encode(bits).decode())
        record["replied"], record["repliedTo"] = count, stored
        self._prefix = stored if not unstored or unstored[0] is self.replies[count] else None

    def held(self, unconsumed: Sequence[Entry]) -> list[Entry]:
        """The requests that the code has received and not answered."""
        waiting = {entry.get("replyTo") for entry in unconsumed}
        return [entry for entry, _ in self._unanswered.values() if entry["replyTo"] not in waiting]

    def positions_of(self, unconsumed: Sequence[Entry]) -> list[int]:
        """The journal positions of the requests among the signals that were not received."""
        # A signal that left the backlog early is a copy, and a key can return after an hour.
        waiting = {(entry.get("replyTo"), entry["at"]) for entry in unconsumed}
        requests = self._unanswered.values()
        return [position for each, position in requests if (each["replyTo"], each["at"]) in waiting]

    def abandon_except(self, carried: Sequence[Entry]) -> None:
        """After a restart, the code can only answer the requests that are carried over."""
        for entry in self.held(carried):
            self.answer(entry, {"ended": True, "received": True})

    def record_received(self, record: Record, unseen: Sequence[Entry], is_blocked: bool) -> None:
        """A termination calls no code, so callers need this. Blocked code may miss entries."""
        earlier = record.get("receivedRequests", []) if is_blocked else []
        if earlier is True:
            return
        held = [each["replyTo"] for each in self.held(unseen)]
        unstored = [each[0] for each in self.find_unstored(record)]
        if keys := list(dict.fromkeys([*earlier, *held, *unstored])):
            record["receivedRequests"] = True if byte_size(keys) > _MAX_RECEIVED_BYTES else keys
        else:
            record.pop("receivedRequests", None)


def _is_open_to_older_workers(record: Record, reply_to: str) -> bool:
    """Without `heldRequests`, an older worker has failed the run, and no newer one may exist."""
    is_unreceived = "heldRequests" in record and reply_to not in record["heldRequests"]
    return is_unreceived and awaits_retry(record) and "minFormat" not in record


def _identify_failure(record: Record) -> object:
    return record["format"], record["endedAt"], epoch_of(record)


async def _exclude_older_workers(send: Send, ns: str, run_id: str, record: Record) -> Any:
    """After a retry, a worker of 0.10.0 would apply a request that is still in the queue.

    Returns the stored record, or None if it has changed.
    """
    [row] = (await send(get_for_rewrite(ns, run_id)))["results"]
    if not (row["found"] and _identify_failure(row["value"]) == _identify_failure(record)):
        return None
    value = {**row["value"], "format": 3, "minFormat": 3}
    put = {"op": "put", "ns": ns, "key": run_id, "value": value, "expect": row["version"]}
    if row.get("expiresAt"):
        written, expires = map(datetime.fromisoformat, (row["updatedAt"], row["expiresAt"]))
        put["ttlSeconds"] = math.ceil((expires - written).total_seconds())
    else:
        put["forever"] = True
    try:
        [result] = (await send(kv_request(put)))["results"]
    except HttpError as error:
        if is_refused(error, 403):
            return record
        raise
    return value if result["applied"] else None


async def require_free_key(
    send: Send, ns: str, run_id: str, reply_to: str, record_row: JsonObject
) -> None:
    """A reply can outlast its run, and would answer a request that the broker drops as a repeat."""
    [reply] = (await send(get_request(ns, reply_key(run_id, reply_to))))["results"]
    # A refusal can precede the start of its own run.
    if not reply["found"] or "ended" in reply["value"]:
        return
    replied_at, written_at = (
        to_epoch_ms(datetime.fromisoformat(row["updatedAt"])) for row in (reply, record_row)
    )
    if replied_at < (record_row["value"]["startedAt"] or written_at):
        raise QueenError(
            f"an earlier run with the id {quoted(run_id)} has answered this key within the last "
            "hour; use a new key, or give the workflow a retention of at least an hour",
            "key_reused",
        )


async def await_reply(
    session: Session,
    records: SharedPolls,
    replies: SharedPolls,
    run_id: str,
    reply_to: str,
    timeout_ms: int,
) -> Any:
    """Polls, because a watch on an absent key would scan the changes of its namespace."""
    deadline = time.monotonic() + timeout_ms / 1000

    async def send(request: Request) -> Any:
        allowed = max(0, deadline - time.monotonic()) + _GRACE_SECONDS
        seconds = min(allowed, session.transport.timeout_seconds)
        return await session.request(replace(request, timeout_seconds=seconds), SINGLE_ATTEMPT)

    async def read(shared: SharedPolls, key: str) -> Any:
        seconds_left = deadline - time.monotonic()
        shares = replies.is_worthwhile and seconds_left > MIN_SECONDS_LEFT
        if shares and (row := await shared.read(key, seconds_left, is_exclusive=shared is replies)):
            return row.get("value")
        [value] = await value_reader(send)(shared.ns, [key])
        return value

    with replies.waiting():
        for polls in itertools.count(1):
            try:
                # A run stores its replies before it ends, so the record must be read first.
                record = await read(records, run_id)
                reply = await read(replies, reply_key(run_id, reply_to))
                if reply is None and record and _is_open_to_older_workers(record, reply_to):
                    record = await _exclude_older_workers(send, records.ns, run_id, record)
            except (HttpError, NetworkError) as error:
                if not is_outage(error):
                    raise
                record = reply = None
            if reply and "rejected" in reply:
                raise RequestRejected(reply["rejected"])
            if reply is not None and "ended" not in reply:
                return reply.get("value")
            if not reply and record and awaits_retry(record):
                if "minFormat" not in record or reply_to in record.get("heldRequests", ()):
                    raise RunFailed(run_id, record["error"])
            if reply:
                raise (RequestUnanswered if "received" in reply else RunEnded)(run_id)
            if record and has_ended(record):
                received = () if awaits_retry(record) else record.get("receivedRequests", ())
                may_apply = received is True or reply_to in received
                raise (RequestUnanswered if may_apply else RunEnded)(run_id)
            if time.monotonic() >= deadline:
                raise ResultTimeout(f"run {quoted(run_id)} has not replied after {timeout_ms} ms")
            await session.runtime.sleep(backoff_ms(4, 250, polls, 0) / 1000)
