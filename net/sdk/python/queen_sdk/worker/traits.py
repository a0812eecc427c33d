"""The options of a worker's queue that change how the worker behaves."""

from dataclasses import dataclass
from typing import Any

from ..codec import JsonObject
from ..errors import MAX_RETRY_DELAY_MS
from ..message import Message


@dataclass(frozen=True, slots=True)
class QueueTraits:
    """The defaults apply only until the worker has read its queue's options."""

    unordered: bool = False
    retry_limit: int = 3
    delivery_limit: int = 0
    retry_delay_ms: int = 0
    retry_backoff: float = 1
    retry_delay_max_ms: int = MAX_RETRY_DELAY_MS
    retry_jitter: float = 0

    @staticmethod
    def from_options(options: JsonObject) -> "QueueTraits":
        """Reads a queue's options."""
        return QueueTraits(
            options["unordered"],
            options["retryLimit"],
            options["deliveryLimit"],
            options["retryDelay"],
            options["retryBackoff"],
            options["retryDelayMax"],
            options["retryJitter"],
        )

    def delay_ms(self, failure: int, random: float) -> int:
        """The delay that the queue would choose after a failure, counted from 1."""
        try:
            grown = self.retry_delay_ms * float(self.retry_backoff) ** (failure - 1)
        except OverflowError:
            grown = self.retry_delay_max_ms
        return round(min(grown, self.retry_delay_max_ms) * (1 - self.retry_jitter * random))

    def output_partition(self, message: Message[Any]) -> str:
        """The default partition of a step's outputs.

        It omits the suffix that an unordered queue adds, which would grow along a chain of jobs.
        """
        if not self.unordered:
            return message.partition
        # A replayed dead letter has a new id, but may be in its first partition.
        for source in (message.raw, message.replay_of):
            if source and message.partition.endswith(suffix := f"/{source['transactionId']}"):
                return message.partition.removesuffix(suffix)
        # Only a replay hides a job's id; the queue may be ordered by now.
        base, slash, last = message.partition.rpartition("/")
        is_plain_copy = not message.replay_of and message.raw["transactionId"].startswith("dlq:")
        return base if slash and (is_plain_copy or last.startswith("dlq:")) else message.partition
