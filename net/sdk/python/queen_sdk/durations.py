"""Durations, points in time and key lifetimes."""

import math
import re
from datetime import datetime, timedelta, timezone
from typing import Any, TypeAlias

Duration: TypeAlias = str | timedelta
Instant: TypeAlias = str | datetime

_UNIT_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
_DURATION = re.compile(r"(\d+(?:\.\d+)?)(ms|s|m|h|d)")


def to_millis(duration: Duration, option: str) -> int:
    """Converts a duration to whole milliseconds. `option` names it in the error."""
    if isinstance(duration, timedelta) and duration >= timedelta(0):
        return math.ceil(duration / timedelta(milliseconds=1))
    if isinstance(duration, str) and (match := _DURATION.fullmatch(duration)):
        return round(float(match[1]) * _UNIT_MS[match[2]])
    raise ValueError(
        f"{option} must be a timedelta or a duration such as '250ms', '30s', '15m', '24h' or "
        f"'1d', not {duration!r}"
    )


def to_whole_seconds(duration: Duration, option: str) -> int:
    """Converts a positive duration to seconds, rounding up so that nothing expires early."""
    seconds = math.ceil(to_millis(duration, option) / 1000)
    if seconds == 0:
        raise ValueError(f"{option} must be greater than zero")
    return seconds


def to_datetime(instant: Instant) -> datetime:
    """Parses an ISO 8601 time if necessary, and requires a time zone."""
    parsed = datetime.fromisoformat(instant) if isinstance(instant, str) else instant
    if parsed.tzinfo is None:
        raise ValueError(f"the time {instant} needs a time zone")
    return parsed


def expiry_fields(
    ttl: Duration | None = None,
    ttl_seconds: int | None = None,
    until: Instant | None = None,
    forever: bool = False,
) -> dict[str, Any]:
    """Returns the request fields for a key's lifetime, given in exactly one way."""
    if sum(option is not None for option in (ttl, ttl_seconds, until)) + forever != 1:
        raise ValueError("give exactly one lifetime, such as ttl='30d' or forever=True")
    if until is not None:
        ttl = to_datetime(until) - datetime.now(timezone.utc)
        if ttl <= timedelta(0):
            raise ValueError(f"until is in the past: {until}")
    if ttl is not None:
        ttl_seconds = to_whole_seconds(ttl, "ttl")
    return {"forever": True} if forever else {"ttlSeconds": ttl_seconds}
