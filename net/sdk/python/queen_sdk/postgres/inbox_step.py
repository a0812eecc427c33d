"""What an inbox takes from a handler's step, and what it forbids there."""

import inspect
import threading
from collections.abc import Callable
from typing import Any, Protocol
from urllib.parse import quote
from weakref import WeakKeyDictionary

from .. import wire
from ..abort import AbortSignal
from ..errors import QueenError
from ..inbox_scope import check_may_stage, dead_letter_steps, without_staging
from ..round_trip import encode_plain
from .driver import resolve

_MAX_NAME_BYTES = 200
_MAX_KEY_BYTES = 255


class InboxStep(Protocol):
    """The step of a worker's handler, or of a workflow's `ctx.run`."""

    @property
    def key(self) -> str:
        ...

    @property
    def signal(self) -> AbortSignal:
        ...


# Shared by all inboxes, because two of them may use one table.
_uses: WeakKeyDictionary[InboxStep, dict[str, int]] = WeakKeyDictionary()
_uses_mutex = threading.Lock()


def inbox_keys(step: InboxStep, name: str, key: str | int | None) -> list[str]:
    """SDKs before 0.10.0 know only the first key of a message, so both are read and written."""
    check_may_stage()
    if not isinstance(getattr(step, "key", None), str):
        raise TypeError("the inbox's first argument must be the handler's step")
    if not isinstance(name, str) or len(name.encode()) > _MAX_NAME_BYTES:
        raise ValueError(f"name must be a string of at most {_MAX_NAME_BYTES} bytes")
    suffix = f"{':dead-letter' if step in dead_letter_steps else ''}/{name}"
    if key is None:
        distinct = dict.fromkeys([step.key, getattr(step, "_stable_key", step.key)])
        return [f"{each}{suffix}" for each in distinct]
    text = wire.to_name(key, "key")
    if not 0 < len(text.encode()) <= _MAX_KEY_BYTES:
        raise ValueError(f"key must have 1 to {_MAX_KEY_BYTES} bytes")
    parts = getattr(step, "_consumer", ""), text
    return ["=".join(quote(part, safe="!*'()") for part in parts) + suffix]


def record_use(step: InboxStep, key: str, xid: int = 0) -> int | None:
    """Records that a step uses a key, with the id of the application's transaction if it has one.

    Returns that of the previous use, or None for the first.
    """
    with _uses_mutex:
        keys = _uses.setdefault(step, {})
        previous, keys[key] = keys.get(key), xid
    return previous


def name_reused(name: str) -> QueenError:
    """A second transaction with the same key would be skipped silently."""
    return QueenError(
        f'this handler already has an inbox transaction named "{name}"; give each its own name',
        "inbox_name_reused",
    )


async def call_without_staging(step: InboxStep, apply: Callable[[], Any], awaits: bool) -> bytes:
    """Calls application code that must leave the step as it is, and encodes its result."""
    with without_staging(step):
        result = apply()
        # A plain function cannot await its statements, so the key would commit without them.
        if inspect.isawaitable(result) != awaits:
            if inspect.iscoroutine(result):
                result.close()
            raise TypeError(
                "the inbox needs a plain function on a blocking connection, "
                "and an async function on an asynchronous one"
            )
        return encode_plain(await resolve(result))
