"""The handlers of this process that have passed their timeout and are still running.

Python cannot stop them, so the process must start nothing else of their partitions. Other processes
may take those over.
"""

import threading
import time
from collections.abc import Callable, Hashable, Iterable
from typing import Any

from . import forks
from .message import Message
from .session import Session

# The delay of the `retry` ack that hands back the messages of such a partition.
HAND_BACK_DELAY_MS = 1000


def _partition_of(session: Session, message: Message[Any]) -> Hashable:
    urls = frozenset(session.transport.endpoints.urls)
    tenant = message.raw.get("tenant")
    return urls, tenant, message.queue, message.consumer_group, message.partition_id


class OverdueHandlers:
    """Any thread or event loop may use it."""

    def __init__(self) -> None:
        self.after_fork()
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child runs none of its parent's handlers."""
        self._mutex = threading.Lock()
        self._deadlines: dict[Hashable, list[float]] = {}

    def watch(
        self, session: Session, messages: Iterable[Message[Any]], deadline: float
    ) -> Callable[[], None]:
        """Blocks the messages' partitions from `deadline` until the returned function is called."""
        partitions = {_partition_of(session, message) for message in messages}
        mutex, deadlines = self._mutex, self._deadlines
        with mutex:
            for partition in partitions:
                deadlines.setdefault(partition, []).append(deadline)

        def release() -> None:
            with mutex:
                while partitions:
                    deadlines[partition := partitions.pop()].remove(deadline)
                    if not deadlines[partition]:
                        del deadlines[partition]

        return release

    def blocks(self, session: Session, message: Message[Any]) -> bool:
        """Whether the message must be handed back."""
        if not self._deadlines:
            return False
        with self._mutex:
            deadlines = self._deadlines.get(_partition_of(session, message), ())
            return any(each <= time.monotonic() for each in deadlines)


overdue_handlers = OverdueHandlers()
