"""What a worker reports through `on_event`."""

import logging
from dataclasses import dataclass
from typing import Any, Literal, TypeAlias

from ..errors import RetryAfter, escape_controls, exc_info_of
from ..message import Message

EventKind: TypeAlias = Literal[
    "committed", "retried", "dead_lettered", "lease_lost", "blocked", "connection", "queue_full"
]


@dataclass(frozen=True, slots=True)
class WorkerEvent:
    """`delay_ms` is how long the event loop was blocked, or the wait before a retry.

    It is None for a retry whose delay the queue chooses.
    """

    kind: EventKind
    queue: str
    group: str
    message: Message[Any] | None = None
    error: str | None = None
    exception: BaseException | None = None
    delay_ms: int | None = None


def log_event(logger: logging.Logger, event: WorkerEvent) -> None:
    """The default `on_event`. The record carries the event as `queen_event`."""
    details = [repr(event.message) if event.message else None, event.error]
    expected = isinstance(event.exception, RetryAfter)
    logger.log(
        logging.ERROR if event.kind == "dead_lettered" else logging.WARNING,
        "%s (queue %r, group %r): %s",
        event.kind,
        event.queue,
        event.group,
        escape_controls(": ".join(filter(None, details))),
        exc_info=exc_info_of(event.exception) if event.message and not expected else None,
        extra={"queen_event": event},
    )
