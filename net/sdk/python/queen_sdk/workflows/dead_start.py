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


async def find_dead_starts(send: Send, queue: str, run_id: str) -> list[tuple[str, JsonObject]]:
    """The valid starts among a run's dead letters, by original message id, oldest first."""
    starts: list[tuple[str, JsonObject]] = []
    offset = 0
    query = urlencode(
        {"queue": queue, "partition": run_id, "consumerGroup": GROUP}, quote_via=quote
    )
    while True:
        page = await send(Request("GET", f"{wire.path('dlq')}?{query}&offset={offset}"))
        for letter in page["messages"]:
            with suppress(NonRetryable):
                if (message := parse_message(letter["data"]))["type"] == "start":
                    starts.insert(0, ((letter.get("replayOf") or letter)["messageId"], message))
        offset += len(page["messages"])
        if not page["messages"] or offset >= page["total"]:
            return starts
