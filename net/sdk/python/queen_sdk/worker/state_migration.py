"""Stored state that is older than the handler's code."""

import inspect
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from .. import codec
from .options import State
from .outcomes import Outcome

# Always fits an ack's error text.
_MAX_HINTED_CHARACTERS = 4000


def migrate_state(migrate: Callable[[Any], Any], stored: Any) -> Any:
    """A forgotten `return` must not delete the row."""
    migrated = migrate(stored)
    if inspect.iscoroutine(migrated):
        migrated.close()
    elif migrated is not None:
        return migrated
    raise TypeError("the state's migrate must return the state, and cannot be async")


def hint_at_old_state(outcome: Outcome, state: State[Any] | None, row: bytes | None) -> Outcome:
    """Extends a handler's error if the stored row lacks members of `initial`."""
    if outcome.status != "failed" or state is None or state.migrate or row is None:
        return outcome
    initial, stored = codec.decode(state.initial), codec.decode(row, decimals=True)
    if not (isinstance(initial, dict) and isinstance(stored, dict)):
        return outcome
    names = ", ".join(repr(name) for name in initial if name not in stored)
    hint = f"the stored state lacks {names} of initial; State(migrate=...) can update older rows"
    text = f"{outcome.error} ({hint})"
    return (
        replace(outcome, error=text) if names and len(text) <= _MAX_HINTED_CHARACTERS else outcome
    )
