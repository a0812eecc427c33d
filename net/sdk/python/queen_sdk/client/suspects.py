"""Decides which pops of a batch consumer are passed one message per call."""

import threading
from collections.abc import Iterable
from typing import Any

from ..message import Message

# Other processes may finish a failed partition, so the oldest ones are forgotten.
_MAX_FAILED_PARTITIONS = 10_000


class Suspects:
    """Lets only the culprit of a failed batch spend retries. Thread-safe."""

    def __init__(self) -> None:
        # Any redelivery may be a batch that has failed in another process. One that succeeds ends
        # this suspicion, so that a replay runs in batches.
        self._any_redelivery = True
        self._failed_partitions: dict[str, None] = {}  # oldest first
        self._lock = threading.Lock()

    def are_in(self, messages: Iterable[Message[Any]]) -> bool:
        return any(
            message.delivery_attempt > 1
            and (self._any_redelivery or message.partition_id in self._failed_partitions)
            for message in messages
        )

    def record_failure(self, messages: Iterable[Message[Any]]) -> None:
        """Call before the messages are handed back."""
        with self._lock:
            self._any_redelivery = True
            self._failed_partitions |= {message.partition_id: None for message in messages}
            while len(self._failed_partitions) > _MAX_FAILED_PARTITIONS:
                del self._failed_partitions[next(iter(self._failed_partitions))]

    def record_success(self, messages: Iterable[Message[Any]]) -> None:
        """For the handled messages of a pop in which none has failed."""
        with self._lock:
            for message in messages:
                self._failed_partitions.pop(message.partition_id, None)
                if message.delivery_attempt > 1:
                    self._any_redelivery = False
