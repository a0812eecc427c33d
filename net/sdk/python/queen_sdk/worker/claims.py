"""Reserves keys across processes, with rows that every worker's commit checks."""

import math
import random
from collections.abc import Iterable
from contextlib import suppress

from .. import codec, wire
from ..abort import AbortSignal
from ..codec import JsonObject
from ..errors import QueenError
from ..session import keyed_write
from ..transport.retry import COMMIT, SINGLE_ATTEMPT, RetryPolicy, backoff_ms
from .context import WorkerContext
from .effects import Key
from .plan import claim_name

_MIN_TTL_SECONDS = 5


class Claims:
    """Claims only ensure progress. Versions ensure correctness, so a claim may fail or expire."""

    def __init__(self, context: WorkerContext) -> None:
        self._context = context

    async def acquire(
        self, keys: Iterable[Key], handler_seconds: float, signal: AbortSignal
    ) -> list[JsonObject]:
        """Waits for all of the keys. Returns what `release` takes, which is empty on failure."""
        names = list({name["key"]: name for name in map(claim_name, keys)}.values())
        ttl = max(_MIN_TTL_SECONDS, math.ceil(3 * handler_seconds))
        put = {"op": "putIfAbsent", "value": True, "ttlSeconds": ttl, "required": True}
        attempts = 0
        with suppress(QueenError):
            while not signal.aborted:
                response = await self._send([{**put, **name} for name in names], COMMIT, signal)
                if response.get("ok") is not False:
                    rows = zip(names, response["results"])
                    return [{**name, "expect": row["version"]} for name, row in rows]
                attempts += 1
                pause_ms = backoff_ms(5, 100, attempts, random.random())
                await self._context.runtime.sleep(pause_ms / 1000, signal)
        return []

    async def release(self, held: list[JsonObject]) -> None:
        """Removes claims, unless they have expired and belong to another step."""
        with suppress(QueenError):
            deletes = [{"op": "delete", **claim} for claim in held]
            await self._send(deletes, SINGLE_ATTEMPT, self._context.give_up)

    async def _send(
        self, operations: list[JsonObject], policy: RetryPolicy, signal: AbortSignal
    ) -> JsonObject:
        body, queue = codec.encode({"operations": operations}), self._context.options.queue.name
        request = keyed_write(wire.path("kv"), body, queue, b'"results"')
        result: JsonObject = codec.decode((await self._context.send(request, policy, signal)).body)
        return result
