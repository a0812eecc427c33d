"""Gives a step that keeps losing version conflicts its keys to itself.

Within a client, steps take turns. Across processes, they claim the keys. Both happen before the
handler starts and for all keys at once, so nothing can deadlock.
"""

import random

from ..abort import AbortSignal, any_of
from ..codec import JsonObject
from ..runtime.turns import Turn
from ..transport.retry import backoff_ms
from .claims import Claims
from .context import WorkerContext
from .effects import MAX_KV_OPERATIONS, ONCE_NAMESPACE, Effects, Key
from .plan import KvOp, Rejection, claim_check

_CONFLICTS_BEFORE_CLAIM = 2


class Contention:
    """The contended keys of one partition's run."""

    def __init__(self, context: WorkerContext, claims: Claims) -> None:
        # While there are any, the run takes one message at a time.
        self.wanted: list[Key] = []
        self._context = context
        self._turns = context.session.turns
        self._claims = claims
        self._conflicts = 0
        self._must_claim = False
        # Conflicts that neither a turn nor a claim can prevent.
        self._unavoidable = 0
        self._handler_seconds = 0.0
        self._turn: Turn | None = None
        self._claimed: list[JsonObject] = []

    def lost(self, failed: KvOp, handler_seconds: float) -> None:
        """Records a conflict of the run's first uncommitted message."""
        key = failed.contended_key
        assert key is not None
        self._conflicts += 1
        self._handler_seconds = max(self._handler_seconds, handler_seconds)
        self._unavoidable += self._conflicts > _CONFLICTS_BEFORE_CLAIM
        self._must_claim |= self._conflicts >= _CONFLICTS_BEFORE_CLAIM
        self._must_claim |= failed.fields["ns"] != key[0]
        if key[0] != ONCE_NAMESPACE and key not in self.wanted:
            self.wanted = [*self.wanted, key][-MAX_KV_OPERATIONS:]

    def committed(self, effects: Effects) -> None:
        """Keeps the keys that the step used, since the next message probably needs them too."""
        self.wanted = [key for key in self.wanted if key in effects.reads or key in effects.writes]
        self._conflicts = self._unavoidable = 0
        self._must_claim, self._handler_seconds = False, 0

    async def enter(self, lease_lost: AbortSignal) -> None:
        """Waits for the wanted keys, unless the worker stops or the lease is lost."""
        if not (self.wanted or self._unavoidable):
            return
        with any_of(lease_lost, self._context.stopping) as signal:
            if self._unavoidable:
                pause_ms = backoff_ms(5, 1000, self._unavoidable, random.random())
                await self._context.runtime.sleep(pause_ms / 1000, signal)
            self._turn = await self._turns.take(self.wanted, signal)
            if self._turn and self.wanted and self._must_claim:
                seconds = self._handler_seconds
                self._claimed = await self._claims.acquire(self.wanted, seconds, signal)

    async def leave(self) -> None:
        """Gives up whatever `enter` took."""
        claimed, self._claimed = self._claimed, []
        turn, self._turn = self._turn, None
        try:
            if claimed:
                await self._claims.release(claimed)
        finally:
            self._turns.release(turn)

    def local_conflict(self, effects: Effects) -> Rejection | None:
        """Rejects a commit that would overwrite a key during another step's turn."""
        for ns, name in effects.claimable_writes():
            if self._turns.taken_by_other((ns, name), self._turn):
                failed = KvOp({"ns": ns, "key": name, "expect": 0})
                return Rejection("kv_precondition", "another step has the key", failed)
        return None

    def unclaimed(self, effects: Effects) -> list[Key]:
        """The written keys for which the commit must check that nobody else has a claim."""
        keys = effects.claimable_writes()
        own = {claim["key"] for claim in self._claimed}
        return [key for key in keys if claim_check(key).key[1] not in own] if own else keys
