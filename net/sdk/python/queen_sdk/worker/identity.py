"""Identities that a repeat of a step reproduces. All SDKs follow docs/api/identity.md."""

import itertools
import re
import secrets
import time
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from hashlib import sha256
from typing import Any

from ..message import Message

_IDENTITY = re.compile(
    r"""[0-9a-f]{8}-[0-9a-f]([0-9a-f]{3}-8[0-9a-f]{3}-b5e[0-9a-f]-[0-9a-f]{12})  # a step's output
    | ([0-9a-f-]{28}6f626f78)                    # an outbox row
    | ([0-9a-f-]{36}@[0-9T:-]{19}\.[0-9]{6}Z)    # a run of a recurring timer""",
    re.ASCII | re.VERBOSE,
)
_counter = itertools.count(secrets.randbits(16))


def _sha256(*parts: str) -> bytes:
    return sha256("\0".join(parts).encode(errors="replace")).digest()


def digest(*parts: str) -> str:
    """Hashes `parts` to 19 characters."""
    return urlsafe_b64encode(_sha256(*parts))[:19].decode()


def origin_of(message: Message[Any]) -> str | None:
    """What a message shares with its repeats, if its transaction id carries an identity."""
    transaction_id = (message.replay_of or message.raw)["transactionId"]
    if not (match := _IDENTITY.fullmatch(transaction_id)):
        return None
    # An application may forward one transaction id to several places.
    partition = message.partition.removesuffix(f"/{transaction_id}")
    return digest(message.queue, partition, "".join(match.groups("")))


class OutputIds:
    """Generates the transaction id of each message that one step emits, on any thread."""

    def __init__(self) -> None:
        self._positions: dict[tuple[str, str], Iterator[int]] = {}

    def next(self, stable_key: str, queue: str, partition: str) -> str:
        """The prefix is new each time, because a duplicate would roll back a step after a seek."""
        position = next(self._positions.setdefault((queue, partition), itertools.count()))
        nonce = f"{time.time_ns() // 10**9 % 0x100000:05x}{next(_counter) % 0x10000:04x}"
        digits = _sha256(stable_key, queue, partition, str(position)).hex()
        return f"{nonce[:8]}-{nonce[8]}{digits[:3]}-8{digits[3:6]}-b5e{digits[6]}-{digits[7:19]}"
