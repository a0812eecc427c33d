"""Merges the KV reads of a worker's partitions."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence

from .. import codec, wire
from ..abort import AbortSignal
from ..errors import HttpError, QueenError
from ..long_fractions import decode_exactly, has_long_fraction
from ..runtime.batcher import Batcher, Pacing
from ..transport.retry import COMMIT, is_transient
from ..transport.transport import Request
from .context import WorkerContext
from .effects import MAX_KV_OPERATIONS, Key
from .ledger import Row

_PACING = Pacing(in_flight=8, patience_seconds=0.25, quiet_seconds=0.001)
_MAX_KEYS = 256


def _count_for_request(reads: Sequence[Sequence[Key]]) -> int:
    total = 0
    namespaces: set[str] = set()
    for count, keys in enumerate(reads):
        total += len(keys)
        namespaces.update(ns for ns, _ in keys)
        if total > _MAX_KEYS or len(namespaces) > MAX_KV_OPERATIONS:
            return max(count, 1)
    return len(reads)


class Reader:
    """Any thread may use it. With a token function, each read is sent in its caller's context."""

    def __init__(self, context: WorkerContext, busy_slots: Callable[[], int]) -> None:
        self._context = context
        self._batcher: Batcher[Sequence[Key], dict[Key, Row]] = Batcher(
            context.runtime, _PACING, _count_for_request, self._send_merged, busy_slots
        )

    async def read(
        self, keys: Sequence[Key], signal: AbortSignal, optional: Sequence[Key] = ()
    ) -> dict[Key, Row]:
        """Returns the rows of `keys`, and of those `optional` ones that could be read with them."""
        if self._context.session.transport.tokens.shared:
            rows = await self._batcher.submit([*keys, *optional], signal)
        else:
            [rows] = await self._send_merged([[*keys, *optional]], signal)
        if not rows.keys() >= set(keys):
            rows = await self._send(keys, signal)
        if missing := set(keys) - rows.keys():
            raise QueenError(f"the broker's response lacks {len(missing)} of {len(keys)} keys")
        return rows

    async def _send_merged(
        self, reads: Sequence[Sequence[Key]], signal: AbortSignal | None = None
    ) -> list[dict[Key, Row]]:
        try:
            merged = (key for keys in reads for key in keys)
            rows = await self._send(merged, signal or self._context.give_up)
        except HttpError as error:
            if is_transient(error):
                raise
            rows = {}  # Each caller then reads alone, so the error reaches only its cause.
        return [{key: rows[key] for key in keys if key in rows} for keys in reads]

    async def _send(self, keys: Iterable[Key], signal: AbortSignal) -> dict[Key, Row]:
        context = self._context
        names: defaultdict[str, list[str]] = defaultdict(list)
        for ns, name in dict.fromkeys(keys):
            names[ns].append(name)
        operations = [{"op": "getMany", "ns": ns, "keys": each} for ns, each in names.items()]
        request = Request(
            "POST",
            wire.path("kv"),
            codec.encode({"operations": operations}),
            affinity=context.options.queue.name,
            expects=b'"results"',
        )
        body = (await context.send(request, COMMIT, signal)).body
        would_round = not context.session.decimals and has_long_fraction(body)
        response = decode_exactly(body) if would_round else context.session.decode(body)
        rows = {}
        for ns, result in zip(names, response["results"]):
            rows.update({(ns, name): Row(None, 0) for name in result["missing"]})
            for row in result["rows"]:
                rows[ns, row["key"]] = Row.stored(row["value"], row["version"])
        return rows
