"""The requests that read and watch a workflow's keys."""

from collections.abc import Awaitable, Callable
from typing import Any, TypeAlias

from .. import codec, wire
from ..transport.transport import Request

LONG_POLL_SECONDS = 30

# Sends a request that writes nothing on behalf of a turn, and decodes the response.
Send: TypeAlias = Callable[[Request], Awaitable[Any]]


def get_request(ns: str, key: str) -> Request:
    """Reads one key."""
    body = codec.encode({"operations": [{"op": "get", "ns": ns, "key": key}]})
    return Request("POST", wire.path("kv"), body, expects=b'"results"')


def watch_request(ns: str, after: int, wait_seconds: float, **target: str) -> Request:
    """A long poll for the changes of a `key` or `prefix` after a version."""
    fields = {"ns": ns, **target, "after": after, "timeoutMs": round(wait_seconds * 1000)}
    path, body = wire.path("kv", "watch"), codec.encode(fields)
    return Request("POST", path, body, long_poll_seconds=wait_seconds, expects=b'"rows"')
