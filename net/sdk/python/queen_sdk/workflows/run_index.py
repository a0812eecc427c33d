"""The index rows that follow from a record. Lists of runs and the broker's alerts read them."""

from ..codec import JsonObject, present
from .formats import Record, RunError, is_open


def _summarize(error: RunError) -> JsonObject:
    return present({name: error.get(name) for name in ("code", "message", "op")})


def index_rows(record: Record, at: int) -> dict[str, tuple[JsonObject, object]]:
    """By the prefix of its key, each row's value, and a revision whose change rewrites it."""
    rows: dict[str, tuple[JsonObject, object]] = {}
    if is_open(record):
        rows[f"open/{record['version']}"] = {"startedAt": record["startedAt"]}, None
    if record["status"] in ("blocked", "failed") and (error := record["error"]):
        rows[record["status"]] = {"at": at, "error": _summarize(error)}, error["message"]
    if "input" in record:
        rows["timed"] = {"at": record["startAt"]}, None
    if "parked" in record:
        rows["parked"] = {"at": at}, None
    for each in record["pending"].values():
        if "failures" in each:
            summary = _summarize(each["error"]) if "error" in each else None
            rows["retrying"] = present({"at": each["since"], "error": summary}), each.get("until")
            break
    return rows
