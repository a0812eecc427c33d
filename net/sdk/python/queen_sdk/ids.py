"""Identifiers that the client generates."""

import os
import time
from uuid import UUID


def uuid7() -> str:
    """Returns a random UUID that starts with the current time (RFC 9562, version 7)."""
    raw = bytearray((time.time_ns() // 1_000_000).to_bytes(6, "big") + os.urandom(10))
    raw[6] = raw[6] & 0x0F | 0x70
    raw[8] = raw[8] & 0x3F | 0x80
    return str(UUID(bytes=bytes(raw)))
