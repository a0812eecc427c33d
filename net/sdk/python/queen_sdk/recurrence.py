"""Compares recurring timers, for brokers and format levels without the operation `ensure`."""

import base64
from typing import Any

from . import codec
from .codec import JsonObject

# The reasons with which they reject the operation.
LACKS_ENSURE = frozenset({"timers_bad_op", "cluster_version"})


def timer_rule(fields: JsonObject) -> tuple[Any, ...]:
    """The recurrence of a staged or stored timer."""
    return fields.get("every"), fields.get("cron"), fields.get("timeZone") or "UTC"


def already_scheduled(fields: JsonObject, payload: bytes, stored: JsonObject) -> bool:
    """Whether the stored timer has the given rule, partition and payload."""
    return (
        stored["found"] is True
        and timer_rule(stored) == timer_rule(fields)
        and stored["partition"] == fields.get("partition", "Default")
        and codec.decode(base64.b64decode(stored["payload"])) == codec.decode(payload)
    )
