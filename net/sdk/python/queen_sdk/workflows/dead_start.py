"""A child, or a run whose start was only pushed, has no record until its first turn commits."""

from contextlib import suppress
from urllib.parse import quote, urlencode

from .. import wire
from ..codec import JsonObject
from ..errors import NonRetryable
from ..transport.transport import Request
from .formats import GROUP
from .messages import parse_message
from .reads import Send


async def find_dead_start(send: Send, queue: str, run_id: str) -> JsonObject | None:
    """The oldest valid `start` among a run's dead letters."""
    start, offset = None, 0
    query = urlencode(
        {"queue": queue, "partition": run_id, "consumerGroup": GROUP}, quote_via=quote
    )
    while True:
        page = await send(Request("GET", f"{wire.path('dlq')}?{query}&offset={offset}"))
        for letter in page["messages"]:
            with suppress(NonRetryable):
                if (message := parse_message(letter["data"]))["type"] == "start":
                    start = message
        offset += len(page["messages"])
        if not page["messages"] or offset >= page["total"]:
            return start
