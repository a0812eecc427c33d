"""Sends a list that has delayed items, which are timers and need requests of their own."""

from typing import Any

from .. import codec, wire
from ..errors import QueenError
from ..queues import Queue
from ..session import Session, keyed_write
from .push import EncodedItem, PushResult, push_request, raise_if_rejected, send_push

_MAX_TIMERS = 256
_MAX_BYTES = 1 << 20


def _plan_requests(items: list[EncodedItem]) -> list[list[int]]:
    """The indexes of each request, with the plain items first. None names a timer twice."""
    requests: list[list[int]] = [[]]
    names: set[str] = set()
    size_bytes = _MAX_BYTES
    for index, item in enumerate(items):
        if not item.delayed:
            requests[0].append(index)
            continue
        if size_bytes >= _MAX_BYTES or len(names) == _MAX_TIMERS or item.job_name in names:
            requests.append([])
            names, size_bytes = set(), 0
        requests[-1].append(index)
        names.add(item.job_name)
        size_bytes += len(item.body)
    return [indexes for indexes in requests if indexes]


async def _send(session: Session, queue: Queue[Any], items: list[EncodedItem]) -> list[PushResult]:
    if not items[0].delayed:
        return await send_push(session, push_request(queue, items), items)
    body = b'{"operations":%b}' % codec.array(item.body for item in items)
    request = keyed_write(wire.path("timers"), body, expects=b'"results"', queues=[queue])
    rows = (await session.send_to_verdict(request))["results"]
    return [
        item.result("duplicate" if row["status"] == "kept" else "queued", row["messageId"])
        for item, row in zip(items, rows, strict=True)
    ]


async def send_with_delays(
    session: Session, queue: Queue[Any], items: list[EncodedItem]
) -> list[PushResult]:
    """If a request after the first one fails, a `PushError` tells which items were stored."""
    results: dict[int, PushResult] = {}
    try:
        for indexes in _plan_requests(items):
            results.update(zip(indexes, await _send(session, queue, [items[i] for i in indexes])))
    except QueenError as error:
        if not results:
            raise
        for index, item in enumerate(items):
            results.setdefault(index, item.result("error", error=str(error)))
    return raise_if_rejected([results[index] for index in range(len(items))])
