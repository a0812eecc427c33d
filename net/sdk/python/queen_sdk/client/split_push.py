"""Sends a list that exceeds the broker's limits, or has delayed items, in several requests."""

from typing import Any

from .. import codec, wire
from ..errors import QueenError
from ..queues import Queue
from ..session import Session, keyed_write
from .push import EncodedItem, PushResult, push_request, raise_if_rejected, send_push

_MAX_TIMERS = 256
_MAX_TIMER_BYTES = 1 << 20
# What the broker accepts in one request by default, less a margin for the envelope.
_MAX_REQUEST_ITEMS = 25_000
_MAX_REQUEST_BYTES = 60 << 20
# Parts are smaller, so that other clients get their turn between them.
_MAX_PART_ITEMS = 5000
_MAX_PART_BYTES = 8 << 20


def exceeds_request(items: list[EncodedItem]) -> bool:
    """Whether the broker might refuse these items in one push."""
    # It counts 1 KiB extra for each item, and up to 1 KiB of its names four times.
    size_bytes = sum(1024 + len(item.body) + 3 * min(len(item.body), 1024) for item in items)
    return len(items) > _MAX_REQUEST_ITEMS or size_bytes > _MAX_REQUEST_BYTES


def _split_plain(indexes: list[int], items: list[EncodedItem]) -> list[list[int]]:
    if not exceeds_request([items[index] for index in indexes]):
        return [indexes]
    parts: list[list[int]] = [[]]
    size_bytes = 0
    for index in indexes:
        size = len(items[index].body)
        if size_bytes + size > _MAX_PART_BYTES or len(parts[-1]) == _MAX_PART_ITEMS:
            parts.append([])
            size_bytes = 0
        parts[-1].append(index)
        size_bytes += size
    return parts


def _plan_requests(items: list[EncodedItem]) -> list[list[int]]:
    """The indexes of each request, with the plain items first. None names a timer twice."""
    plain: list[int] = []
    requests: list[list[int]] = []
    names: set[str] = set()
    size_bytes = _MAX_TIMER_BYTES
    for index, item in enumerate(items):
        if not item.delayed:
            plain.append(index)
            continue
        if size_bytes >= _MAX_TIMER_BYTES or len(names) == _MAX_TIMERS or item.job_name in names:
            requests.append([])
            names, size_bytes = set(), 0
        requests[-1].append(index)
        names.add(item.job_name)
        size_bytes += len(item.body)
    return [indexes for indexes in _split_plain(plain, items) + requests if indexes]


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


async def send_in_parts(
    session: Session, queue: Queue[Any], items: list[EncodedItem]
) -> list[PushResult]:
    """Sends one request at a time, and stops at the first failure, so that no partition has a gap.

    Unless that was the first request, a `PushError` tells which items were stored.
    """
    results: dict[int, PushResult] = {}
    for indexes in _plan_requests(items):
        part = [items[index] for index in indexes]
        try:
            outcomes = await _send(session, queue, part)
        except QueenError as error:
            if not results:
                raise
            outcomes = [item.result("error", error=str(error)) for item in part]
        results.update(zip(indexes, outcomes))
        if any(outcome.status == "error" for outcome in outcomes):
            break
    unsent = "not sent, because an earlier part failed"
    return raise_if_rejected(
        [results.get(at) or item.result("error", error=unsent) for at, item in enumerate(items)]
    )
