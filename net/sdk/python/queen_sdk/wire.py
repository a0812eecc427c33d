"""Builders for the operations that both the client and the worker send."""

import re
from collections.abc import Mapping
from typing import Any, Literal, TypeAlias
from urllib.parse import quote
from uuid import UUID

from . import codec
from .codec import JsonObject
from .message import Message
from .names import stored_spelling, text_of

AckStatus: TypeAlias = Literal["completed", "failed", "retry", "dlq"]
Partition: TypeAlias = str | int
Headers: TypeAlias = Mapping[str, str]
Where: TypeAlias = str | list[JsonObject]

_NAMESPACE = re.compile(r"[a-z0-9][a-z0-9._-]{0,63}")


def to_name(value: object, what: str) -> str:
    """Converts a name to text. Anything else, such as a missing id, would merge unrelated names."""
    if isinstance(value, bool) or not isinstance(value, str | int | UUID):
        raise TypeError(f"{what} must be a string, an integer or a UUID, not {value!r}")
    return stored_spelling(value, what)


def reject_empty_filters(given: Mapping[str, object], filters: str, call: str) -> None:
    """Raises if a filter is named without a value, because a bulk write would then apply to all."""
    for name in filters.split():
        if name in given and given[name] in (None, "", []):
            raise ValueError(
                f"the filter {name!r} of {call} is empty; omit it to select everything"
            )


def path(*segments: str | int) -> str:
    """Builds an API path, percent-encoding every segment. Pass a partition through `to_name`."""
    names = [text_of(x) if isinstance(x, str) else to_name(x, "a name") for x in segments]
    if len(names) > 1 and names[0] == "consumer-groups":
        names[1] = stored_spelling(segments[1], "a consumer group")
    return "/api/v1/" + "/".join(quote(name, safe="") for name in names)


def job_name(partition: str | None, transaction_id: str, *, delayed: bool) -> str:
    """The name of a message in an unordered queue, and the key of a delayed push's timer."""
    name = stored_spelling(transaction_id, "a job's id") if delayed else text_of(transaction_id)
    return f"{'Default' if partition is None else partition}/{name}"


def check_namespace(ns: str) -> str:
    """Returns a KV namespace if the broker accepts its spelling."""
    if not _NAMESPACE.fullmatch(ns):
        raise ValueError(f"the namespace {ns!r} must match {_NAMESPACE.pattern}")
    return ns


def ack(
    message: Message[Any],
    status: AckStatus,
    *,
    group: str | None = None,
    error: str | None = None,
    delay_ms: int | None = None,
    through: bool = False,
) -> JsonObject:
    """Builds an ack that is fenced by the message's lease. `through` completes earlier ones too."""
    return codec.present(
        {
            "transactionId": message.transaction_id,
            "partitionId": message.partition_id,
            "consumerGroup": message.consumer_group if group is None else group,
            "leaseId": message.lease_id,
            "status": status,
            "error": error,
            "delayMs": delay_ms,
            "through": through or None,
        }
    )


def timer(fields: JsonObject, payload: bytes) -> bytes:
    """Encodes a timer. The broker would decode a string in `payload` as base64."""
    return codec.encode_with(fields, "data" if payload.startswith(b'"') else "payload", payload)


def transaction(
    operations: list[bytes],
    kv: list[bytes],
    timers: list[bytes],
    leases: list[str],
    strict: bool = False,
) -> bytes:
    """Builds a transaction's body from encoded operations."""
    return b'{%b"operations":%b,"kv":%b,"timers":%b,"requiredLeases":%b}' % (
        b'"strict":true,' if strict else b"",
        codec.array(operations),
        codec.array(kv),
        codec.array(timers),
        codec.encode(list(dict.fromkeys(leases))),
    )
