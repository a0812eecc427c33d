"""Decides which messages are suspects, which run one at a time."""

from typing import Any

from ..message import Message

_MAX_PARTITIONS = 10_000


class ExpiryHistory:
    """One expiry is usually a crash that the message did not cause, so only the second counts."""

    def __init__(self) -> None:
        self._last: dict[str, tuple[int, int]] = {}

    def is_suspect(self, message: Message[Any], delivery_limit: int) -> bool:
        """Call it once for each delivery."""
        if not message.raw.get("afterExpiry"):
            return False
        if delivery_limit <= 3:
            # With so few deliveries, a harmless message cannot afford another crash.
            return delivery_limit > 0
        attempt, offset = self._last.get(message.partition_id, (0, 0))
        if len(self._last) >= _MAX_PARTITIONS:
            self._last.clear()
        self._last[message.partition_id] = message.delivery_attempt, message.offset
        # The attempt also rises with each further message of the expired batch.
        follows_ack = message.delivery_attempt == attempt + 1 and message.offset > offset
        return message.delivery_attempt > 2 and not follows_ack
