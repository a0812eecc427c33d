"""Applies the options of a worker's queue definition, and learns those in force."""

import math
import time

from .. import codec
from ..definitions import configure_request, describe_request
from ..errors import HttpError
from ..transport.retry import SINGLE_ATTEMPT
from ..transport.transport import Request
from .context import WorkerContext
from .options import Retry

_APPLY_AGAIN_SECONDS = 60


def queue_warnings(options: codec.JsonObject, retry: Retry) -> list[str]:
    """Names the queue options that put a worker's messages at risk."""
    warnings = []
    if retry == "forever" and options.get("deliveryLimit"):
        warnings.append('delivery_limit dead-letters after crashes, despite retry="forever"')
    if not (options["deadLetterQueue"] or options["dlqAfterMaxRetries"]):
        warnings.append("dead letters are off: a message that keeps failing is dropped")
    return warnings


def _explain_rejection(text: str, queue: str) -> str:
    if "unordered cannot be changed" in text:
        text += (
            "; a push without this definition may have created it. Drain and delete the queue, "
            "and create it before its producers start"
        )
    return f"cannot configure queue {queue!r}: {text}"


class QueueSetup:
    """A full disk does not keep the worker from starting, since consuming is what frees space."""

    def __init__(self, context: WorkerContext) -> None:
        self._context = context
        self._due_at = 0.0

    async def apply_if_due(self) -> None:
        """Makes one attempt, unless the options have been applied or were postponed recently."""
        if time.monotonic() < self._due_at:
            return
        context, queue = self._context, self._context.options.queue
        try:
            result = await self._send(configure_request(queue, "define"))
            warnings, due_at = result.get("warnings") or [], math.inf
        except HttpError as error:
            if error.status == 400 and error.from_broker:
                error.args = (_explain_rejection(str(error), queue.name),)
            if error.code != "storage_full":
                raise
            result = await self._send(describe_request(queue))
            warnings, due_at = [], math.inf
            if any(result["options"].get(name) != value for name, value in queue.options.items()):
                warnings = ["the broker's disk is full, so the queue keeps its options for now"]
                due_at = time.monotonic() + _APPLY_AGAIN_SECONDS
        self._due_at = due_at
        context.adopt_traits(result["options"])
        context.session.definitions.remember(queue.name)
        for warning in [*queue_warnings(result["options"], context.options.retry), *warnings]:
            context.session.logger.warning("queue %r: %s", queue.name, warning)

    async def _send(self, request: Request) -> codec.JsonObject:
        response = await self._context.send(request, SINGLE_ATTEMPT, self._context.stopping)
        result: codec.JsonObject = codec.decode(response.body)
        return result
