"""Emulates the timer operation `ensure` on brokers and format levels that lack it."""

import base64
import dataclasses
import time

from .. import codec, wire
from ..codec import JsonObject
from ..transport.retry import COMMIT
from ..transport.transport import Request
from .context import WorkerContext
from .effects import Effects, TimerOp, timer_rule

_PROBE_AGAIN_SECONDS = 300


def already_scheduled(timer: TimerOp, stored: JsonObject) -> bool:
    """Whether the stored timer has the staged rule, partition and payload."""
    return (
        stored["found"] is True
        and timer_rule(stored) == timer.rule
        and stored["partition"] == timer.fields["partition"]
        and codec.decode(base64.b64decode(stored["payload"])) == codec.decode(timer.payload or b"")
    )


class EnsureFallback:
    """Remembers for a while that `ensure` was rejected, since the cluster may be upgraded."""

    def __init__(self, context: WorkerContext) -> None:
        self._context = context
        self._active_until = 0.0

    def learn(self, sent: Effects, rejection: JsonObject) -> bool:
        """Returns True if the commit may have been rejected for using `ensure`."""
        if rejection["reason"] not in ("timers_bad_op", "cluster_version"):
            return False
        if not any(timer.op == "ensure" for timer in sent.timers.values()):
            return False
        self._active_until = time.monotonic() + _PROBE_AGAIN_SECONDS
        return True

    async def apply(self, effects: Effects) -> Effects:
        """Drops each `ensure` that would change nothing, and turns the rest into `schedule`."""
        if time.monotonic() >= self._active_until:
            return effects
        timers = {}
        for key, timer in effects.timers.items():
            if timer.op == "ensure":
                request = Request("GET", wire.path("timers", *key))
                response = await self._context.send(request, COMMIT, self._context.grace_over)
                if already_scheduled(timer, codec.decode(response.body)):
                    continue
                timer = dataclasses.replace(timer, op="schedule")
            timers[key] = timer
        return dataclasses.replace(effects, timers=timers)
