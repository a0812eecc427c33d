"""Follows a workflow's cancellation hints.

A `cancel` or `terminate` message waits behind the run's other messages, and may go to another
worker, so only its hint can stop functions at once.
"""

from collections.abc import Callable

from .. import codec
from ..abort import AbortSignal
from ..transport.retry import UNTIL_ABORTED
from ..worker.context import WorkerContext
from .reads import LONG_POLL_SECONDS, watch_request

# A response with this many rows may be incomplete.
_ROWS_PER_RESPONSE = 1000
_CATCH_UP_SECONDS = 1


class HintWatcher:
    """Belongs to the worker's event loop."""

    def __init__(self, ns: str, on_hint: Callable[[str, str], None]) -> None:
        # How often the watch has lost its connection or its place, as a restore makes it do.
        self.interruptions = 0
        self._ns = ns
        self._hints: dict[str, str] = {}
        self._on_hint = on_hint
        self._after = 0
        self._is_current = False

    def get(self, run_id: str) -> str | None:
        """The run's hint, which may be out of date."""
        return self._hints.get(run_id)

    def may_have(self, run_id: str) -> bool:
        """Whether a turn must read the run's hint: it has one, or the watch may have missed it."""
        return not self._is_current or run_id in self._hints

    async def start(self, context: WorkerContext) -> None:
        """Reads the stored hints, and then follows them until the worker's last function ends."""
        await self._poll(context, context.stopping, 0)
        context.runtime.spawn(self._follow(context), cancel_on=context.grace_over)

    async def _follow(self, context: WorkerContext) -> None:
        try:
            while True:
                seconds = LONG_POLL_SECONDS if self._is_current else _CATCH_UP_SECONDS
                await self._poll(context, context.grace_over, seconds)
        except Exception as error:
            if not context.grace_over.aborted:
                context.fail(error)

    async def _poll(self, context: WorkerContext, signal: AbortSignal, wait_seconds: float) -> None:
        def on_retry() -> None:
            self._is_current = False
            self.interruptions += 1

        request = watch_request(self._ns, self._after, wait_seconds, prefix="")
        changes = codec.decode((await context.send(request, UNTIL_ABORTED, signal, on_retry)).body)
        self._after = changes["next"]
        # While the broker builds the index for a first watch, it returns no rows and no version.
        self._is_current = self._after > 0 and len(changes["rows"]) < _ROWS_PER_RESPONSE
        if changes.get("reset"):
            self._hints.clear()
            self.interruptions += 1
        for row in changes["rows"]:
            if row.get("value") in ("cancel", "terminate"):
                self._hints[row["key"]] = row["value"]
                self._on_hint(row["key"], row["value"])
            else:
                self._hints.pop(row["key"], None)
