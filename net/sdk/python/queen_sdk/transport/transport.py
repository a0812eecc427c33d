"""Sends a request to the cluster: tokens, failover, retries and idempotency keys."""

import logging
import random
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from .. import codec
from ..abort import AbortSignal
from ..errors import HttpError, NetworkError, QueenError
from ..runtime.base import HttpRequest, HttpResponse, Runtime
from .endpoints import Endpoints
from .retry import RetryPolicy, has_status, is_transient

_MAX_REMEMBERED_WARNINGS = 1000


@dataclass(frozen=True, slots=True)
class Request:
    """A request that may be sent several times, always with the same bytes."""

    method: str
    target: str
    body: bytes | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    affinity: str = ""
    timeout_seconds: float | None = None
    long_poll_seconds: float = 0


@dataclass(frozen=True)
class Transport:
    """Turns requests into successful responses or exceptions."""

    runtime: Runtime
    endpoints: Endpoints
    policy: RetryPolicy
    timeout_seconds: float
    headers: Mapping[str, str]
    bearer_token: str | Callable[[], str] | None
    logger: logging.Logger
    _warned: set[str] = field(default_factory=set)

    async def send(
        self,
        request: Request,
        policy: RetryPolicy | None = None,
        signal: AbortSignal | None = None,
        on_retry: Callable[[QueenError], object] | None = None,
    ) -> HttpResponse:
        """Sends the request until it succeeds, the policy gives up or the signal aborts."""
        started = time.monotonic()
        attempts = {"overloaded": 0, "failed": 0}
        while True:
            try:
                return await self._try_nodes(request, signal)
            except (HttpError, NetworkError) as error:
                if not is_transient(error):
                    raise
                kind = "overloaded" if has_status(error, 429) else "failed"
                attempts[kind] += 1
                delay = (policy or self.policy).delay_seconds(
                    error, attempts[kind], time.monotonic() - started, random.random()
                )
                if delay is None:
                    raise
                if on_retry:
                    on_retry(error)
            await self.runtime.sleep(delay, signal)

    async def _try_nodes(self, request: Request, signal: AbortSignal | None) -> HttpResponse:
        errors: list[QueenError] = []
        for url in self.endpoints.candidates(request.affinity, time.monotonic()):
            if signal:
                signal.raise_if_aborted()
            try:
                response = await self._exchange(url, request, signal)
                if response.status == 401 and callable(self.bearer_token):
                    response = await self._exchange(url, request, signal)
                if response.status >= 300:
                    raise _http_error(response)
            except (HttpError, NetworkError) as error:
                if signal:
                    signal.raise_if_aborted()
                if not is_transient(error) or has_status(error, 429, 507):
                    raise
                self.endpoints.record_failure(url, time.monotonic())
                errors.append(error)
                continue
            self.endpoints.record_success(url)
            if ignored := response.headers.get("queen-ignored"):
                self._warn_ignored(ignored, request)
            return response
        # A response says more than a network error, and may carry Retry-After.
        raise max(errors, key=lambda error: isinstance(error, HttpError))

    def _warn_ignored(self, ignored: str, request: Request) -> None:
        """Logs each ignored field once, since a busy worker would repeat it with every commit."""
        names = {name.strip() for name in re.sub(r"\[\d+\]", "[]", ignored).split(",")}
        if not names <= self._warned:
            if len(self._warned) >= _MAX_REMEMBERED_WARNINGS:
                self._warned.clear()
            self._warned.update(names)
            route = request.target.partition("?")[0]
            self.logger.warning("the broker ignored %s in %s", ignored, route)

    async def _exchange(
        self, url: str, request: Request, signal: AbortSignal | None
    ) -> HttpResponse:
        headers = {**self.headers, **request.headers}
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        if self.bearer_token is not None:
            try:
                token = self.bearer_token() if callable(self.bearer_token) else self.bearer_token
            except Exception as error:
                raise NetworkError(f"the bearer_token function failed: {error!r}") from error
            headers["Authorization"] = f"Bearer {token}"
        timeout = (request.timeout_seconds or self.timeout_seconds) + request.long_poll_seconds
        attempt = HttpRequest(url, request.method, request.target, headers, request.body, timeout)
        return await self.runtime.send(attempt, signal)


def _http_error(response: HttpResponse) -> HttpError:
    try:
        body = codec.decode(response.body)
    except ValueError:
        body = response.body[:200].decode(errors="replace")
    retry_after = response.headers.get("retry-after", "")
    return HttpError(response.status, body, float(retry_after) if retry_after.isdigit() else None)
