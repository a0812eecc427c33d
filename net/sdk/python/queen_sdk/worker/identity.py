"""Reads what a message shares with its repeats. All SDKs follow docs/design/identity.md."""

import hashlib
import re
from base64 import urlsafe_b64encode
from collections.abc import Mapping
from typing import Any, NamedTuple

from ..canonical_json import canonical_json
from ..message import Message

LINEAGE_HEADER = "x-queen-identity"
# In a trail: the chain has come back to a queue, or no record rules that out.
RETURN_MARK = "+"

_NOT_CONTENT = {LINEAGE_HEADER, "traceparent", "tracestate", "baggage"}
_IDENTITY = re.compile(
    r"""[0-9a-f]{8}-[0-9a-f]([0-9a-f]{3}-8[0-9a-f]{3}-b5e[0-9a-f]-[0-9a-f]{12})  # a step's output
    | ([0-9a-f-]{28}6f626f78)                    # an outbox row
    | ([0-9a-f-]{36}@[0-9T:-]{19}\.[0-9]{6}Z)    # a run of a recurring timer""",
    re.ASCII | re.VERBOSE,
)
_NAMED_TIMER_RUN = re.compile(r"@[0-9T:-]{19}\.[0-9]{6}Z\Z")
_HEADER_FIELDS = re.compile(
    r"([\w-]{8}):([\w-]{0,26}):([\w-]{0,19}(?:(?:\.[\w-]{19}){2}){0,4})"
    r":(\d{0,9}):([\w.+-]{0,223})",
    re.ASCII,
)


def sha256(*parts: str) -> bytes:
    """Hashes `parts`, joined by zero bytes."""
    return hashlib.sha256("\0".join(parts).encode(errors="replace")).digest()


def digest(*parts: str) -> str:
    """Hashes `parts` to 19 characters."""
    return urlsafe_b64encode(sha256(*parts))[:19].decode()


def short_digest(text: str) -> str:
    """Hashes `text` to 8 characters."""
    return digest(text)[:8]


class Lineage(NamedTuple):
    """Where a message comes from."""

    # Is shared with the message that a repeat emits at the same position.
    origin: str = ""
    # Like `origin`, but independent of positions.
    family: str = ""
    # The output sets that led to the message: scopes, with a set's digest between each two.
    path: tuple[str, ...] = ("",)
    # For a member of an output set, how many earlier members have the same content.
    occurrence: str = ""
    # The queues and delays that its ancestors have passed.
    trail: tuple[str, ...] = ()
    # The partition, if it is a child run's id, which a repeat does not share.
    child_id: str = ""


def child_mark(partition: str) -> str:
    """Starts the family field of a message whose partition is a child run's id."""
    return f"_{short_digest(partition)}"


def lineage_of(message: Message[Any]) -> Lineage:
    """Reads the transaction id and the lineage header."""
    # The relay marks a delayed row that reuses an identity as its name.
    if ((message.replay_of or {}).get("messageId") or message.id).endswith("6e616d65"):
        return Lineage()
    transaction_id = (message.replay_of or message.raw)["transactionId"]
    # An application may forward one transaction id to several places.
    place = message.queue, message.partition.removesuffix(f"/{transaction_id}")
    match = _IDENTITY.fullmatch(transaction_id)
    origin = digest(*place, "".join(match.groups(""))) if match else ""
    header = _HEADER_FIELDS.fullmatch((message.raw.get("headers") or {}).get(LINEAGE_HEADER, ""))
    # The check fails for a header that an application has copied from another message.
    if not header or header[1] != short_digest(transaction_id):
        if not origin and _NAMED_TIMER_RUN.search(transaction_id):
            return Lineage(family=digest(*place, message.raw.get("tenant", "") + transaction_id))
        return Lineage(origin, origin, trail=(RETURN_MARK,) if match and match[1] else ())
    _, family, path, occurrence, trail = header.groups()
    child_id = ""
    if family.startswith("_") and family.startswith(mark := child_mark(place[1])):
        child_id, place, family = place[1], (message.queue, ""), family.removeprefix(mark)
    return Lineage(
        origin,
        digest(*place, family) if family else origin,
        tuple(path.split(".")),
        occurrence,
        tuple(trail.split(".")) if trail else (),
        child_id,
    )


def origin_of(message: Message[Any]) -> str | None:
    """What the start of a workflow's run shares with its repeats, and with no other message."""
    lineage = lineage_of(message)
    return (lineage.family if len(lineage.path) == 1 else lineage.origin) or None


def content_digest(data: Any, headers: Mapping[str, str] | None, name: str = "") -> str:
    """`name` is a transaction id that the application chose."""
    own = {header: text for header, text in (headers or {}).items() if header not in _NOT_CONTENT}
    return digest(canonical_json([data, own, name]))


def delivered_content(message: Message[Any], name: str = "") -> str:
    """The content digest of a worker's message, whatever its handler has changed in it."""
    payload = message._delivered_payloads()[message.partition_id, message.offset]
    return content_digest(payload, message.raw.get("headers"), name)


def hook_suffix(message: Message[Any]) -> str:
    """Each failure of a replayed message is a new event for the dead-letter hook."""
    return f":dead-letter:{message.transaction_id}" if message.replay_of else ":dead-letter"
