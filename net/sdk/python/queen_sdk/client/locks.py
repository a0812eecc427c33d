"""Locks and semaphores."""

import math
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Any

from .. import codec, forks, wire
from ..abort import AbortSignal
from ..durations import Duration, to_millis, to_whole_seconds
from ..errors import QueenError
from ..ids import uuid7
from ..runtime.base import M, operation
from ..session import Session, SessionBound
from .permit import Permit


async def _send(session: Session, operations: Sequence[codec.JsonObject]) -> Any:
    body = {"operations": [codec.present(op) for op in operations]}
    if all(op.get("op") == "get" for op in operations):
        return (await session.query(wire.path("locks"), body))["results"]
    return (await session.write_once(wire.path("locks"), codec.encode(body)))["results"]


def _deadline(wait: bool | Duration) -> float:
    if isinstance(wait, bool):
        return math.inf if wait else 0
    return time.monotonic() + to_millis(wait, "wait") / 1000


class Locks(SessionBound[M]):
    """Stateless lock operations, which return the broker's JSON."""

    async def _one(self, op: str, name: str, **fields: Any) -> Any:
        return (await _send(self._session, [{"op": op, "name": name, **fields}]))[0]

    @operation
    async def acquire(
        self, name: str, *, ttl: Duration, owner: str | None = None, limit: int | None = None
    ) -> Any:
        """Tries once to take a permit."""
        seconds = to_whole_seconds(ttl, "ttl")
        return await self._one("acquire", name, ttlSeconds=seconds, owner=owner, limit=limit)

    @operation
    async def renew(
        self, name: str, token: int, *, ttl: Duration, slot: int = 0, owner: str | None = None
    ) -> Any:
        """Extends a permit. The result has its new token."""
        ttl_s = to_whole_seconds(ttl, "ttl")
        return await self._one("renew", name, token=token, ttlSeconds=ttl_s, slot=slot, owner=owner)

    @operation
    async def release(self, name: str, token: int, *, slot: int = 0) -> Any:
        """Gives a permit up."""
        return await self._one("release", name, token=token, slot=slot)

    @operation
    async def get(self, name: str) -> Any:
        """Lists the holders."""
        return await self._one("get", name)

    @operation
    async def batch(self, operations: Sequence[codec.JsonObject]) -> Any:
        """Sends up to 64 operations in the API's own format."""
        return await _send(self._session, operations)


@dataclass(frozen=True)
class LockRun:
    """The outcome of `Lock.run`."""

    acquired: bool
    value: Any = None


class Lock(SessionBound[M]):
    """A lock, or one permit of a semaphore, that renews itself while it is held."""

    def __init__(
        self,
        session: Session,
        name: str,
        limit: int,
        ttl: Duration,
        owner: str | None,
        auto_renew: bool,
        renew_every: Duration | None,
    ) -> None:
        super().__init__(session)
        self.name = name
        self.owner = owner or uuid7()
        self._owner_is_generated = not owner
        self._limit = limit
        self._ttl_seconds = to_whole_seconds(ttl, "ttl")
        self._interval = self._ttl_seconds / 3
        if renew_every is not None:
            self._interval = to_millis(renew_every, "renew_every") / 1000
        if not 0 < self._interval < self._ttl_seconds:
            raise ValueError("renew_every must be greater than zero and shorter than ttl")
        self._auto_renew = auto_renew
        self._permit: Permit | None = None
        self._on_lost: list[Callable[[], object]] = []
        forks.watch(self)

    def after_fork(self) -> None:
        """A forked child is another owner, or the broker would grant it its parent's permit."""
        if self._owner_is_generated:
            self.owner = uuid7()

    def _current(self) -> Permit:
        if self._permit is None or not self._permit.held:
            raise QueenError(f"the lock {self.name!r} is not held", "LOCK_NOT_HELD")
        return self._permit

    def _granted(self, field: str) -> Any:
        return self._permit.grant.get(field) if self._permit and self.held else None

    @property
    def held(self) -> bool:
        """Whether the lock is held, as far as this process can tell."""
        return self._permit is not None and self._permit.held

    @property
    def token(self) -> int | None:
        """The fencing token. It increases with every grant and renewal."""
        token: int | None = self._granted("token")
        return token

    @property
    def slot(self) -> int | None:
        """Which of a semaphore's permits is held."""
        slot: int | None = self._granted("slot")
        return slot

    @property
    def expires_at(self) -> str | None:
        """When the permit ends on the broker's clock."""
        expires_at: str | None = self._granted("expiresAt")
        return expires_at

    @property
    def valid_until(self) -> datetime | None:
        """Until when the permit is certain, on this machine's clock."""
        if self._permit is None or not self.held:
            return None
        remaining = self._permit.valid_until - time.monotonic()
        return datetime.now(timezone.utc) + timedelta(seconds=remaining)

    @property
    def signal(self) -> AbortSignal:
        """Aborts with `lock_lost` or `released` when the latest permit ends."""
        forks.check()
        return (self._permit or self._current()).ended

    def guard(self) -> codec.JsonObject:
        """Returns the KV check that holds until the next renewal."""
        return dict(self._current().grant["guard"])

    def on_lost(self, callback: Callable[[], object]) -> "Lock[M]":
        """Registers a callback for a permit that ends without `release`."""
        self._session.callbacks.check("on_lost", callback)
        self._on_lost.append(callback)
        return self

    @operation
    async def acquire(
        self, *, wait: bool | Duration = False, signal: AbortSignal | None = None
    ) -> bool:
        """Takes the lock. `wait` keeps trying: for a duration, or until `signal` aborts."""
        return await self._acquire(_deadline(wait), signal) is not None

    @operation
    async def renew(self) -> bool:
        """Extends the lock by its `ttl`."""
        return self._permit is not None and await self._permit.renew()

    @operation
    async def release(self) -> bool:
        """Gives the lock up. Returns False if it was not held."""
        return self._permit is not None and await self._permit.release()

    @operation
    async def run(
        self,
        function: Callable[[], Any],
        *,
        wait: bool | Duration = False,
        signal: AbortSignal | None = None,
    ) -> LockRun:
        """Calls `function` while holding the lock. It also excludes other runs on this object."""
        deadline, permit = _deadline(wait), None
        remaining = None if deadline == math.inf else max(0, deadline - time.monotonic())
        turn = await self._session.turns.take([(self, "run")], signal, remaining)
        try:
            if turn is None or (permit := await self._acquire(deadline, signal)) is None:
                return LockRun(False)
            return LockRun(True, await self._runtime.call(function))
        finally:
            try:
                await self._release(permit)
            finally:
                self._session.turns.release(turn)

    def begin_close(self) -> None:
        """Part of the client's shutdown; a lock has nothing to stop early."""

    async def finish_close(self) -> None:
        """Part of the client's shutdown."""
        await self._release(self._permit)

    async def _release(self, permit: Permit | None) -> None:
        """A permit that cannot be released expires by itself."""
        try:
            if permit is not None:
                await permit.release()
        except QueenError as error:
            self._session.logger.warning("could not release the lock %r: %s", self.name, error)

    async def _acquire(self, deadline: float, signal: AbortSignal | None) -> Permit | None:
        pause = 0.1
        # Concurrent requests of one owner would get one token twice, as two permits.
        while turn := await self._session.turns.take([(self, "acquire")], signal):
            try:
                if not self.held and not (signal and signal.aborted):
                    await self._request_permit()
            finally:
                self._session.turns.release(turn)
            if (permit := self._permit) is not None and permit.held:
                return permit
            if (remaining := deadline - time.monotonic()) <= 0 or (signal and signal.aborted):
                break
            await self._runtime.sleep(min(remaining, random.uniform(0.1, pause)), signal)
            pause = min(2 * pause, 1)
        return None

    async def _request_permit(self) -> None:
        if self._permit is not None:
            self._permit.ended.abort("lock_lost")  # It must not release its successor.
        op = {"op": "acquire", "name": self.name, "owner": self.owner, "limit": self._limit}
        started = time.monotonic()
        grant = (await _send(self._session, [{**op, "ttlSeconds": self._ttl_seconds}]))[0]
        if grant["acquired"]:
            self._permit = permit = Permit(self._session, grant, self._ttl_seconds, started)
            self._session.track(self._session.locks, self)
            try:
                self._runtime.spawn(self._watch(permit))
            except RuntimeError:
                permit.ended.abort("lock_lost")  # Nothing would renew it.
                raise

    async def _renew_while_held(self, permit: Permit) -> None:
        # The permit's time runs from its request, however late the response was.
        requested_at = permit.valid_until - self._ttl_seconds
        while permit.held:
            renew_at = requested_at + self._interval if self._auto_renew else math.inf
            pause = min(renew_at, permit.valid_until) - time.monotonic()
            await self._runtime.sleep(max(0, pause), permit.ended)
            requested_at = time.monotonic()
            try:
                if self._auto_renew and permit.held:
                    await permit.renew()
            except QueenError as error:
                self._session.logger.warning("could not renew the lock %r: %s", self.name, error)

    async def _watch(self, permit: Permit) -> None:
        try:
            await self._renew_while_held(permit)
        except BaseException as error:
            if self._runtime.interrupts(error):  # The holder may not have been cancelled.
                self._runtime.restart(lambda: self._watch(permit))
            raise
        permit.ended.abort("lock_lost")
        if self._permit is permit:
            self._session.locks.discard(self)
        if permit.ended.reason == "lock_lost":
            for callback in self._on_lost:
                await self._session.callbacks.call_logged("on_lost", self, callback)
