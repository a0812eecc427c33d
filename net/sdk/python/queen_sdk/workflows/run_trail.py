"""Carries a chain's trail through a run. Pure functions, by docs/design/identity.md."""

from ..worker.identity import RETURN_MARK
from ..worker.trail import Trail, extend_trail
from .formats import Record


def _parse(text: str | None) -> Trail:
    return tuple(text.split(".")) if text else ()


def operation_trail(trail: Trail, uid: str, op: str) -> Trail:
    """A run that restarts, or uses a name again, has returned like a chain to its queue."""
    return trail if op.endswith("#1") and "." not in uid else (RETURN_MARK, *trail)


def run_trail(record: Record) -> Trail:
    """What the chain had passed when it started the run."""
    if not (parent := record["parent"]):
        return _parse(record.get("trail"))
    trail = operation_trail(_parse(parent.get("trail")), parent["uid"], parent["op"])
    return extend_trail(trail, f"wf.{parent['workflow']}", None)
