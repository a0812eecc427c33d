"""The broker's limits are settings, so only the broker can tell whether a function exceeds them."""

from .. import codec, wire
from ..errors import HttpError
from ..transport.retry import is_refused
from ..transport.transport import Request
from ..worker.effects import Effects, Incr, Key, Put, TimerOp, Write
from .errors import run_error
from .formats import RunError
from .reads import Send

_LIMIT_REASONS = "timer_horizon_exceeded", "payload_too_large", "too_large", "name_too_long"


def _encode_write(key: Key, write: Write) -> bytes:
    """Omits the conditions, which only the commit can judge."""
    name = {"ns": key[0], "key": key[1]}
    if isinstance(write, Put):
        fields = codec.encode({"op": "put", **name, **write.expiry})
        return b'%b,"value":%b}' % (fields[:-1], write.value)
    if isinstance(write, Incr):
        return codec.encode({"op": "incr", **name, **write.expiry, "delta": write.delta})
    return codec.encode({"op": "delete", **name})


def _encode_timer(timer: TimerOp) -> bytes:
    fields = {"op": timer.op, **timer.fields}
    return codec.encode(fields) if timer.payload is None else wire.timer(fields, timer.payload)


async def find_rejection(send: Send, effects: Effects) -> RunError | None:
    """Why the broker would never accept these effects. Other rejections are left to the commit."""
    if not (effects.pushes or effects.writes or effects.timers):
        return None
    body = b'{"operations":[%b],"kv":[%b],"timers":[%b]}' % (
        b'{"type":"push","items":[%b]}' % b",".join(effects.pushes) if effects.pushes else b"",
        b",".join(_encode_write(key, write) for key, write in effects.writes.items()),
        b",".join(map(_encode_timer, effects.timers.values())),
    )
    try:
        response = await send(Request("POST", wire.path("transaction") + "?explain=true", body))
    except HttpError as error:
        if not is_refused(error, 400, 401, 403, 404, 409, 413, 429):
            raise
        if error.status == 413 or error.code in _LIMIT_REASONS:
            return run_error("too_large", str(error))
        return run_error("non_retryable", str(error)) if error.status == 400 else None
    reason = response.get("reason")
    return (
        run_error("too_large", response.get("error", reason)) if reason in _LIMIT_REASONS else None
    )
