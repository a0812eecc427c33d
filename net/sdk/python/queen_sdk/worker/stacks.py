"""Stores the stack of a dead letter's error as a trace of its message.

In the error text, it would change the signature by which dead letters are grouped and replayed.
"""

from contextlib import suppress
from typing import Any

from .. import codec, wire
from ..errors import QueenError, stack_frames
from ..message import Message
from ..transport.retry import SINGLE_ATTEMPT
from ..transport.transport import Request
from .context import WorkerContext


async def record_stack(
    context: WorkerContext, message: Message[Any], error: BaseException | None
) -> None:
    """Best effort: the dead letter has committed, and its event has the stack too."""
    if error is None or not (stack := stack_frames(error)):
        return
    trace = {
        "transactionId": message.transaction_id,
        "partitionId": message.partition_id,
        "consumerGroup": message.consumer_group,
        "eventType": "error",
        "data": {"stack": stack},
    }
    with suppress(QueenError):
        request = Request("POST", wire.path("traces"), codec.encode(trace), timeout_seconds=2)
        await context.session.transport.send(request, SINGLE_ATTEMPT, context.give_up)
