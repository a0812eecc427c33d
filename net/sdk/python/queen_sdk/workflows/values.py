"""Values that are too large for an entry or a record.

Their chunks are immutable and are written before the step that refers to them, so a turn that does
not commit leaves only garbage.
"""

import base64
import hashlib
from collections.abc import Mapping, Sequence
from typing import Any

from .. import codec
from ..errors import QueenError
from ..long_fractions import decode_for_workflow
from .formats import MAX_INLINE_BYTES, Entry, Resources, StoredValue, is_small
from .reads import ReadValues, Send, kv_request

# 60 KiB as base64.
_CHUNK_BYTES = 45 << 10
_CHUNKS_PER_REQUEST = 48


class ValueWriter:
    """The chunks that one turn must write."""

    def __init__(self, ns: str) -> None:
        self._ns = ns
        self._chunks: dict[str, str] = {}

    def store(self, owner: str, value: object) -> StoredValue | None:
        """Returns None for a value that stays inline. `owner` is the prefix of the chunks' keys."""
        if is_small(value) or len(encoded := codec.encode(value)) <= MAX_INLINE_BYTES:
            return None
        return self.store_encoded(owner, encoded)

    def store_encoded(self, owner: str, encoded: bytes) -> StoredValue:
        """Stores JSON text of any size."""
        ref = hashlib.sha256(encoded).hexdigest()[:32]
        starts = range(0, len(encoded), _CHUNK_BYTES)
        for index, start in enumerate(starts):
            chunk = base64.b64encode(encoded[start : start + _CHUNK_BYTES])
            self._chunks[f"{owner}/{ref}/{index}"] = chunk.decode()
        return StoredValue(ref=ref, chunks=len(starts), bytes=len(encoded))

    async def flush(self, send: Send) -> None:
        """Writes the chunks of all values so far."""
        if not self._chunks:
            return
        puts = [
            {"op": "put", "ns": self._ns, "key": key, "value": chunk, "forever": True}
            for key, chunk in self._chunks.items()
        ]
        self._chunks.clear()
        for start in range(0, len(puts), _CHUNKS_PER_REQUEST):
            await send(kv_request(*puts[start : start + _CHUNKS_PER_REQUEST]))


async def load_value(
    read: ReadValues, resources: Resources, owner: str, holder: Mapping[str, Any], decimals: bool
) -> Any:
    """The value of an entry or a record."""
    if not (stored := holder.get("stored")):
        return holder.get("value")
    prefix = f"{owner}/{stored['ref']}"
    chunks = await read(resources.values, [f"{prefix}/{n}" for n in range(stored["chunks"])])
    if None in chunks:
        raise QueenError(f"a chunk of {resources.values}/{prefix} is missing", "journal_missing")
    return decode_for_workflow(b"".join(map(base64.b64decode, chunks)), decimals)


async def with_values(
    read: ReadValues, resources: Resources, owner: str, entries: Sequence[Entry], decimals: bool
) -> list[Entry]:
    """The entries with each stored value in place."""
    complete = []
    for entry in entries:
        if "stored" in entry:
            entry = entry.copy()
            entry["value"] = await load_value(read, resources, owner, entry, decimals)
            del entry["stored"]
        complete.append(entry)
    return complete
