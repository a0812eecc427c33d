"""What an inbox takes from a handler's step, and what it forbids there."""

import asyncio
import inspect
import threading
import time
from collections.abc import Callable
from contextvars import Context
from datetime import datetime
from functools import partial
from typing import Any, Protocol
from urllib.parse import quote
from weakref import WeakKeyDictionary

from .. import wire
from ..abort import AbortSignal
from ..errors import QueenError, RetryAfter
from ..inbox_scope import check_may_stage, dead_letter_steps, without_staging
from ..message import Message
from ..round_trip import encode_plain, has_mapped_instance
from ..worker.identity import delivered_content, digest
from ..worker.step import BaseStep, Staging
from ..worker.trail import has_returned
from ..workflows.function_step import FunctionStep
from .driver import encode_after_flush, is_session, resolve
from .inbox_claim import Claim, with_identity, with_tenant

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


def _function_claim(step: FunctionStep[Any], suffix: str) -> Claim:
    is_round = has_returned(step._lineage.trail, step._consumer)
    place = "" if step._stable_key == step.key else step._stable_key + suffix
    return Claim(
        step.key + suffix,
        place=place,
        input_key=f"input#{digest(step._stable_key + suffix)}",
        input=step._describe_input() if step._describe_input else None,
        has_returned=is_round and not step._has_consent,
        on_conflict=None if step._has_consent else step._deny_key,
        destination=step._consumer + suffix,
        function_mark=f"function#{step._stable_key}{suffix}",
    )


def _message_claim(step: InboxStep, suffix: str) -> Claim:
    key = step.key
    if isinstance(step, FunctionStep):
        return _function_claim(step, suffix)
    if not (isinstance(step, BaseStep) and (message := step._delivered)):
        return Claim(key + suffix)
    lineage, group = step._lineage, step._group
    claim = Claim(key + suffix, destination=group + suffix)
    if not lineage.family:
        return claim
    name = "" if lineage.origin else (message.replay_of or message.raw)["transactionId"]
    content = delivered_content(message, name)
    claim = claim._replace(has_returned=has_returned(lineage.trail, message.queue))
    return with_identity(claim, lineage, content, lambda text: f"{group}:{text}{suffix}")


def _tenant_of(step: InboxStep) -> str:
    """Empty if the step has no message. The broker names every tenant but the default one."""
    return str(step._message.raw.get("tenant", "default")) if isinstance(step, BaseStep) else ""


def _first_push_ms(message: Message[Any]) -> float:
    if message.replay_of and (created_at := message.replay_of.get("createdAt")):
        return datetime.fromisoformat(created_at).timestamp() * 1000
    # A replay from before 0.11.0 has only the original's id. That starts with the time of the push,
    # but a delayed message entered its queue later.
    if message.replay_of and (original := message.replay_of["messageId"]):
        return int(original[:8] + original[9:13], 16)
    return message.created_at.timestamp() * 1000


def _record_conflict(staging: Staging, conflict: Exception) -> None:
    staging.inbox_conflict = staging.inbox_conflict or conflict


async def _confirm_lease(step: BaseStep[Any], message: Message[Any], awaits: bool) -> None:
    """Uses the keeper, because the connection may be blocking while the client is asynchronous."""
    keeper, seconds = step._context.session.keeper, step._context.options.lease_seconds

    def extend() -> Any:
        # As on the keeper's thread, a token provider must not see the handler's context.
        return Context().run(keeper.extend, message.raw["leaseId"], seconds)

    try:
        renewal = await asyncio.to_thread(extend) if awaits else extend()
        if not (renewal["success"] and message.partition_id in renewal["partitionIds"]):
            raise QueenError("the lease has ended", "lease_lost")
        # A handler can fail while its inbox call is pending, as with `asyncio.gather`.
        step._staging.check_running()
    except Exception as error:
        raise RetryAfter("1s", f"the inbox could not confirm its lease: {error}") from error


def claim_of(
    step: InboxStep,
    name: str,
    key: str | int | None,
    undo: bool,
    keep_ms: int,
    awaits: bool = False,
) -> Claim:
    """The keys of a transaction, with what the delivery says about earlier attempts."""
    claim = _keys_of(step, name, key, undo)
    if not isinstance(step, BaseStep):
        return claim
    claim = claim._replace(has_job_name=step._staging.has_job_name)
    if not (message := step._delivered):
        return claim
    can_undo = undo or (step._context.options.on_dead_letter and step not in dead_letter_steps)
    if can_undo and (work := claim.work if key is None else claim.message):
        claim = claim._replace(owner_key=f"owner#{digest(work)}", owner=f'"{digest(step.key)}"')
    if can_undo:
        # Without an epoch, only the lease shows that the message has not completed since.
        epoch = message.raw.get("cursorEpoch") or message.raw["leaseId"]
        # An outbox row that is published again has the same id at another offset.
        delivery = message.raw.get("timeline", ""), epoch, str(message.offset)
        claim = claim._replace(
            epoch_key=f"epoch#{digest(message.id, claim.message, *delivery)}",
            undo_key=f"undo#{digest(message.id, claim.message)}",
            failure=step._staging.dead_letter_error,
            confirm_lease=partial(_confirm_lease, step, message, awaits),
        )
    elif step in dead_letter_steps:
        claim = claim._replace(consent_key=f"consent#{digest(claim.message)}")
    replay = message.replay_of or {}
    has_consent = bool(replay.get("inboxConflict")) and replay["consumerGroup"] == step._group
    return claim._replace(
        record_conflict=partial(_record_conflict, step._staging),
        is_replay=bool(replay),
        has_consent=has_consent and not claim.consent_key,
        is_old=time.time() * 1000 - _first_push_ms(message) > keep_ms,
    )


def _keys_of(step: InboxStep, name: str, key: str | int | None, undo: bool) -> Claim:
    """With a business key this does not read `step.key`, which can hold up a restored run."""
    check_may_stage()
    if not (isinstance(step, BaseStep) or isinstance(getattr(step, "key", None), str)):
        raise TypeError("the inbox's first argument must be the handler's step")
    if not isinstance(name, str) or len(name.encode()) > _MAX_NAME_BYTES:
        raise ValueError(f"name must be a string of at most {_MAX_NAME_BYTES} bytes")
    is_hook = step in dead_letter_steps
    if undo and not is_hook:
        raise TypeError("undo needs the step of on_dead_letter")
    # A replay skips the handler's SQL, so a hook that compensates must not apply again either.
    suffix = f"{':dead-letter' if is_hook and not undo else ''}/{name}"
    if key is None:
        return _message_claim(step, suffix)._replace(is_undo=undo)
    text = wire.to_name(key, "key")
    if not 0 < len(text.encode()) <= _MAX_KEY_BYTES:
        raise ValueError(f"key must have 1 to {_MAX_KEY_BYTES} bytes")
    parts = getattr(step, "_consumer", ""), text
    claim = Claim("=".join(quote(part, safe="!*'()") for part in parts) + suffix, is_undo=undo)
    return with_tenant(claim, tenant) if (tenant := _tenant_of(step)) else claim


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
        f'this handler already has an inbox transaction named "{name}"; give each its own name, '
        "and to retry one, let the handler fail",
        "inbox_name_reused",
    )


async def call_without_staging(
    step: InboxStep, apply: Callable[[], Any], awaits: bool, connection: Any = None
) -> bytes:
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
        result = await resolve(result)
        if not (is_session(connection) and has_mapped_instance(result)):
            return encode_plain(result)
    return await encode_after_flush(connection, lambda: encode_plain(result))
