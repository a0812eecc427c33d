"""Keeps a restore from giving a `step.key` to another call.

Operations with one name are numbered in the order of their requests. Between concurrent branches,
that order follows from the journal. If a restore has lost part of it, a branch could get a key that
another one has used. No naming scheme prevents that in every program, so such a run blocks first.
"""

import hashlib
from typing import Any

from ..message import Message
from .errors import run_error
from .formats import ACCEPT_KEYS_SIGNAL, Resources, RunError
from .reads import Send, kv_request, watch_request
from .run import Run


def assign_uid(run: Run, checked_at: int | None, envelope: Message[Any]) -> str:
    """A schedule repeats its start after a restore, under a new message id.

    Its run gets a uid that the repeat reproduces, and so the same keys. Any other start can also be
    delivered to an SDK of format 1, which executes the first function under the message id.
    """
    record = run.record
    origin = record.get("origin")
    if not (checked_at and origin) or "again" in record:
        return str(envelope.replay_of["messageId"]) if envelope.replay_of else envelope.id
    record["checkedAt"] = checked_at
    digits = hashlib.sha256(f"{envelope.queue}\0{run.id}\0{origin}".encode()).hexdigest()
    return f"{digits[:8]}-{digits[8:12]}-8{digits[12:15]}-8{digits[15:18]}-{digits[18:30]}"


async def _read_latest_version(resources: Resources, send: Send) -> int:
    """A watch that matches no key returns it."""
    changes = await send(watch_request(resources.probe, 0, 0, key="absent"))
    if changes["next"]:
        return int(changes["next"])
    # The watch has no index yet, or no key has ever been written.
    put = {"op": "put", "ns": resources.probe, "key": "version", "value": 0, "ttlSeconds": 1}
    return int((await send(kv_request(put)))["results"][0]["version"])


async def find_ambiguity(run: Run, op: str, send: Send) -> RunError | None:
    """Why an operation whose number depends on the order of branches must not begin, if so."""
    checked_at = run.record.get("checkedAt") or run.record["startedAt"] or 0
    # A restore raises versions to its time in microseconds, and they grow more slowly than time.
    if await _read_latest_version(run.resources, send) / 1000 <= checked_at:
        run.record["checkedAt"] = max(checked_at, run.at)
        return None
    run.record["extended"] = True
    return run_error(
        "ambiguous_key",
        f"the broker was restored, and a concurrent branch may have used the key of {op} for "
        f"another call; check that in the other system, then send the signal {ACCEPT_KEYS_SIGNAL} "
        "or terminate the run",
    )
