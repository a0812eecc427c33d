"""The options of a worker's queue that change how the worker behaves."""

from dataclasses import dataclass
from typing import Any

from ..codec import JsonObject
from ..message import Message


@dataclass(frozen=True, slots=True)
class QueueTraits:
    """`has_backoff` says that the queue has retry delays which a worker need not replace."""

    unordered: bool = False
    has_backoff: bool = False

    @staticmethod
    def from_options(options: JsonObject) -> "QueueTraits":
        """Reads a queue's options. An older broker lacks some of them."""
        unordered = options.get("unordered", False)
        grows = options.get("retryBackoff", 1) > 1
        return QueueTraits(unordered, options["retryDelay"] > 0 and (unordered or grows))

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
        return message.partition.rsplit("/", 1)[0]
