"""Emulates the timer operation `ensure` on brokers and format levels that lack it."""

import dataclasses
import time

from .. import codec, wire
from ..recurrence import LACKS_ENSURE, already_scheduled
from ..transport.retry import COMMIT
from ..transport.transport import Request
from .context import WorkerContext
from .effects import Effects

_PROBE_AGAIN_SECONDS = 300


class EnsureFallback:
    """Remembers for a while that `ensure` was rejected, since the cluster may be upgraded."""

    def __init__(self, context: WorkerContext) -> None:
        self._context = context
        self._active_until = 0.0

    def learn(self, sent: Effects, reason: str) -> bool:
        """Returns True if the commit may have been rejected for using `ensure`."""
        if reason not in LACKS_ENSURE:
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
                request = Request("GET", wire.path("timers", *key), expects=b'"found"')
                response = await self._context.send(request, COMMIT, self._context.grace_over)
                stored = codec.decode(response.body)
                if already_scheduled(timer.fields, timer.payload or b"", stored):
                    continue
                timer = dataclasses.replace(timer, op="schedule")
            timers[key] = timer
        return dataclasses.replace(effects, timers=timers)
