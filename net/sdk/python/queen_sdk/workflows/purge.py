"""Deletes the pages and chunks of a run that has restarted or expired."""

from ..codec import JsonObject
from .formats import has_ended
from .reads import Send, kv_request
from .run import Run

_KEYS_PER_TURN = 50


async def purge(run: Run, message: JsonObject, send: Send) -> None:
    """Deletes as many keys as one transaction can, and requests a turn for the rest."""
    uid, pages, prefix = message["uid"], message["pages"], message.get("values")
    current = run.record["uid"] or ""
    # A record needs its data until it expires. The message may belong to an end before a retry.
    if uid == current or (prefix and current.startswith(prefix)):
        if has_ended(run.record):
            run.schedule_purge()
    elif message.get("remainingMs"):
        run.schedule(message, message["remainingMs"])
    elif pages:
        for number in range(kept := max(0, pages - _KEYS_PER_TURN), pages):
            run.step.kv.delete(run.resources.journal, f"{uid}/{number}")
        if kept or prefix:
            run.send({**message, "pages": kept})
    elif prefix:
        scan = {"op": "getPrefix", "ns": run.resources.values, "prefix": prefix, "keysOnly": True}
        [page] = (await send(kv_request({**scan, "limit": _KEYS_PER_TURN})))["results"]
        for row in page["rows"]:
            run.step.kv.delete(run.resources.values, row["key"])
        if page["truncated"]:
            run.send(message)
