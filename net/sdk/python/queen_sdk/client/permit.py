"""One acquisition of a lock, through all of its renewals."""

import threading
import time
from typing import Any

from .. import codec, forks, wire
from ..abort import AbortSignal
from ..ids import uuid7
from ..runtime.base import Event
from ..session import Session
from ..transport.retry import RetryPolicy
from ..transport.transport import Request


class Permit:
    """A held lock. Each renewal replaces its token, so guards are read at commit time."""

    def __init__(
        self, session: Session, grant: codec.JsonObject, ttl_seconds: int, requested_at: float
    ) -> None:
        self.grant = grant
        self.valid_until = requested_at + ttl_seconds
        self.ended = AbortSignal()
        self._session = session
        self._ttl_seconds = ttl_seconds
        self._mutex = threading.Lock()
        self._in_flight: Event | None = None
        forks.watch(self)

    def after_fork(self) -> None:
        """The permit stays with the parent. A forked child neither holds nor releases it."""
        self._mutex, self._in_flight = threading.Lock(), None
        self.ended = AbortSignal()
        self.ended.abort("lock_lost")

    @property
    def held(self) -> bool:
        """Whether the permit is valid, as far as this process can tell."""
        forks.check()
        return not self.ended.aborted and time.monotonic() < self.valid_until

    async def superseded(self, guard: codec.JsonObject) -> bool:
        """Whether a guard failed only because this permit was renewed meanwhile."""
        if in_flight := self._in_flight:
            await in_flight.wait()
        return self.held and self.grant["guard"] != guard

    async def renew(self) -> bool:
        """Extends the permit, or ends it if the broker says that it is lost."""
        return await self._change("renew", ttlSeconds=self._ttl_seconds, owner=self.grant["owner"])

    async def release(self) -> bool:
        """Gives the permit up."""
        try:
            return await self._change("release")
        finally:
            self.ended.abort("released")

    async def _change(self, op: str, **fields: Any) -> bool:
        done = self._session.runtime.event()
        while True:
            with self._mutex:
                if (other := self._in_flight) is None:
                    self._in_flight = done
                    break
            await other.wait()
        try:
            return not self.ended.aborted and await self._send(op, fields)
        finally:
            self._in_flight = None
            done.set()

    async def _send(self, op: str, fields: codec.JsonObject) -> bool:
        started = time.monotonic()
        identity = {name: self.grant[name] for name in ("name", "slot", "token")}
        transport = self._session.transport
        request = Request(
            "POST",
            wire.path("locks"),
            codec.encode({"operations": [{"op": op, **identity, **fields}]}),
            {"Idempotency-Key": uuid7()},
            timeout_seconds=self._ttl_seconds / 3 / len(transport.endpoints.urls),
            expects=b'"results"',
        )
        policy = RetryPolicy(5, 50, 1000, deadline_seconds=self.valid_until - started)
        result = codec.decode((await transport.send(request, policy)).body)["results"][0]
        if op == "release":
            self.ended.abort("released")
            return bool(result["released"])
        if result["renewed"]:
            self.grant = {**self.grant, **result}
            self.valid_until = started + self._ttl_seconds
        else:
            self.ended.abort("lock_lost")
        return bool(result["renewed"])
