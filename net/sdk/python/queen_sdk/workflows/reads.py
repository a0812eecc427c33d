"""The requests that read and watch a workflow's keys."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import Any, TypeAlias

from .. import codec, wire
from ..transport.transport import Request

LONG_POLL_SECONDS = 30

# Sends a request that is safe to repeat on behalf of a turn, and decodes the response.
Send: TypeAlias = Callable[[Request], Awaitable[Any]]
# Returns the values of keys in a namespace, with None for an absent one.
ReadValues: TypeAlias = Callable[[str, Sequence[str]], Awaitable[list[Any]]]


def kv_request(*operations: codec.JsonObject) -> Request:
    """For operations that are safe to repeat."""
    body = codec.encode({"operations": operations})
    return Request("POST", wire.path("kv"), body, expects=b'"results"')


def value_reader(send: Send) -> ReadValues:
    """For a client."""

    async def read(ns: str, keys: Sequence[str]) -> list[Any]:
        values: dict[str, Any] = {}
        while unread := [key for key in keys if key not in values]:
            response = await send(kv_request({"op": "getMany", "ns": ns, "keys": unread}))
            [result] = response["results"]
            values.update(dict.fromkeys(result["missing"]))
            values.update({row["key"]: row["value"] for row in result["rows"]})
        return [values[key] for key in keys]

    return read


def get_request(ns: str, key: str) -> Request:
    """Reads one key."""
    return kv_request({"op": "get", "ns": ns, "key": key})


def get_for_rewrite(ns: str, key: str) -> Request:
    """Reads a record that a client writes back. The numbers in its journal must not change."""
    return replace(get_request(ns, key), decimals=True)


def watch_request(ns: str, after: int, wait_seconds: float, **target: str) -> Request:
    """A long poll for the changes of a `key` or `prefix` after a version."""
    fields = {"ns": ns, **target, "after": after, "timeoutMs": round(wait_seconds * 1000)}
    path, body = wire.path("kv", "watch"), codec.encode(fields)
    return Request("POST", path, body, long_poll_seconds=wait_seconds, expects=b'"rows"')
