"""Acks and lease renewals outside a transaction."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias, get_args

from .. import codec, wire
from ..errors import AckError, HttpError, NetworkError
from ..message import Message
from ..session import Resend, Session
from ..wire import AckStatus

Status: TypeAlias = AckStatus | bool
AckItem: TypeAlias = Message[Any] | tuple[Message[Any], Status] | tuple[Message[Any], Status, str]

# By the code of a rejected ack. Unlike a lost lease, these are mistakes of the program.
_ORDER_ERRORS = {
    "earlier_unfinished": "is unfinished; ack the earlier messages first, or pass through=True to "
    "complete them too",
    "behind_failure": "failed in the same call; leave it out, since it is delivered again, or ack "
    "the failed message as dlq",
}


@dataclass(frozen=True)
class AckResult:
    """The outcome of `ack`. `results` has the broker's result for each message."""

    success: bool
    processed: int
    results: list[codec.JsonObject]
    error: str | None = None

    def __bool__(self) -> bool:
        return self.success


@dataclass(frozen=True)
class Renewal:
    """The outcome of renewing one lease."""

    lease_id: str
    success: bool
    new_expires_at: str | None
    error: str | None = None


def build_acks(
    messages: Message[Any] | Sequence[AckItem],
    status: Status,
    group: str | None,
    error: str | None,
    through: bool,
    delay_ms: int | None = None,
) -> list[tuple[Message[Any], codec.JsonObject]]:
    """Validates the arguments of an ack, and pairs each message with its operation."""
    acks = []
    for item in [messages] if isinstance(messages, Message) else messages:
        parts: tuple[Any, ...] = item if isinstance(item, tuple) else (item, status)
        message, own_status, own_error = (*parts, error)[:3]
        if not isinstance(message, Message):
            raise TypeError(f"ack takes messages that a pop returned, not {message!r}")
        if isinstance(own_status, bool):
            own_status = "completed" if own_status else "failed"
        if own_status not in get_args(AckStatus):
            raise ValueError(f"unknown ack status {own_status!r}")
        fields = wire.ack(
            message, own_status, group=group, error=own_error, delay_ms=delay_ms, through=through
        )
        acks.append((message, fields))
    return acks


async def ack(
    session: Session,
    messages: Message[Any] | Sequence[AckItem],
    status: Status,
    group: str | None = None,
    error: str | None = None,
    through: bool = False,
    delay_ms: int | None = None,
    resend: Resend | None = None,
) -> AckResult:
    """Sends acks of one consumer group in one request."""
    acks = build_acks(messages, status, group, error, through, delay_ms)
    if len({fields["consumerGroup"] for _, fields in acks}) > 1:
        raise ValueError("the messages of one ack must belong to one consumer group")
    if not acks:
        return AckResult(True, 0, [])
    body = {"acknowledgments": [fields for _, fields in acks]}
    results = await session.write_once(wire.path("ack", "batch"), codec.encode(body), resend=resend)
    for (message, fields), result in zip(acks, results):
        if result["success"]:
            message._acked_as = fields["status"]
    for (message, _), result in zip(acks, results):
        if advice := _ORDER_ERRORS.get(result.get("code")):
            text = (
                f"the ack of {message.transaction_id!r} was rejected, because an earlier message "
                f"of its partition {advice}"
            )
            raise AckError(text, result["code"], results)
    errors = [result["error"] for result in results if not result["success"]]
    return AckResult(not errors, len(results) - len(errors), results, next(iter(errors), None))


async def renew(session: Session, leases: Sequence[Message[Any] | str]) -> list[Renewal]:
    """Extends each distinct lease by its queue's lease time."""
    renewals = []
    for lease_id in dict.fromkeys(x if isinstance(x, str) else x.lease_id for x in leases):
        if lease_id is None:
            raise ValueError("a message that was committed on delivery has no lease to renew")
        try:
            result = await session.query(wire.path("lease", lease_id, "extend"), {})
        except (HttpError, NetworkError) as error:
            result = {"success": False, "newExpiresAt": None, "error": str(error)}
        renewals.append(
            Renewal(lease_id, result["success"], result["newExpiresAt"], result.get("error"))
        )
    return renewals
