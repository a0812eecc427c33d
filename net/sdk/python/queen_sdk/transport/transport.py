"""Sends a request to the cluster: tokens, failover, retries and idempotency keys."""

import logging
import random
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from .. import codec
from ..abort import AbortSignal, any_of
from ..errors import HttpError, NetworkError, NotSent, QueenError
from ..queues import Queue
from ..runtime.base import HttpRequest, HttpResponse, Runtime
from .attempts import Attempts, unknown_outcome
from .endpoints import Endpoints
from .failover import Health, health_of, repeats_unfenced, stall_limit_ms
from .level import LEVEL, LevelCheck, level_of
from .retry import RetryPolicy, is_below_level, may_have_executed, reaction_to
from .silence import SilenceWatch
from .tokens import TokenSource

_MAX_PROBE_SECONDS = 2
_HEALTH = "/health"
_LEVEL_HEADER = {"Queen-Level": str(LEVEL)}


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
    # Text that every successful response of the route contains, and a proxy's own JSON does not.
    expects: bytes = b""
    # `Session.request` decodes fractions as `Decimal`, whatever the client's option.
    decimals: bool = False
    # It succeeds only with a response that shows the format level, whatever its status.
    reads_level: bool = False
    attempts: Attempts = field(default_factory=Attempts)
    # For a named long poll: it is repeated at a new leader.
    follows_leader: bool = False
    # A repeat could take effect twice, so it waits at a silent node. See `_may_repeat`.
    unrepeatable: bool = False
    # The definitions through which it writes or pops. `Session.send` creates a missing queue.
    queues: Collection[Queue[Any]] = ()

    @property
    def has_identity(self) -> bool:
        """Whether the broker can recognize the other attempts of the request."""
        is_named = "Idempotency-Key" in self.headers or "Queen-Pop-Id" in self.headers
        return is_named or self.target == "/api/v1/steps"


class _MovedToLeader(Exception):
    """A long poll was aborted, in order to repeat it at the leader."""


@dataclass(frozen=True)
class Transport:
    """Turns requests into successful responses or exceptions."""

    runtime: Runtime
    endpoints: Endpoints
    policy: RetryPolicy
    timeout_seconds: float
    headers: Mapping[str, str]
    tokens: TokenSource
    logger: logging.Logger
    # Runs health probes on threads that keep neither a request nor the process waiting.
    background: Runtime
    level: LevelCheck = field(default_factory=LevelCheck)
    _silence: dict[str, SilenceWatch] = field(default_factory=dict)

    def __post_init__(self) -> None:
        for url in self.endpoints.urls if self.endpoints.fails_over else ():
            watch = SilenceWatch(self.background, partial(self._is_silent, url))
            self._silence.setdefault(url, watch)

    async def send(
        self,
        request: Request,
        policy: RetryPolicy | None = None,
        signal: AbortSignal | None = None,
        on_retry: Callable[[QueenError], object] | None = None,
    ) -> HttpResponse:
        """Sends the request until it succeeds, the policy gives up or the signal aborts."""
        started, policy = time.monotonic(), policy or self.policy
        attempts = {"overloaded": 0, "failed": 0}
        while True:
            try:
                if not self.level.has_passed and request.target != _HEALTH:
                    await self._check_level(request.timeout_seconds or self.timeout_seconds, signal)
                return await self._try_nodes(request, signal)
            except _MovedToLeader:
                continue
            except (HttpError, NetworkError) as error:
                reaction = reaction_to(error)
                waits = policy.waits_for_level and is_below_level(error)
                if (reaction.action == "report" and not waits) or error.code == "outcome_unknown":
                    _check_refusal(request, error)
                    raise
                kind = "overloaded" if reaction.budget == "capacity" else "failed"
                attempts[kind] += 1
                delay = policy.delay_seconds(
                    error, attempts[kind], time.monotonic() - started, random.random()
                )
                if delay is None:
                    _check_refusal(request, error)
                    raise
                if on_retry:
                    on_retry(error)
            await self.runtime.sleep(delay, signal)

    async def _check_level(self, timeout_seconds: float, signal: AbortSignal | None) -> None:
        async def read_level() -> int:
            request = Request("GET", _HEALTH, timeout_seconds=timeout_seconds, reads_level=True)
            level = level_of(await self._try_nodes(request, signal))
            assert level is not None
            return level

        wait_seconds = timeout_seconds * len(self.endpoints.urls)
        await self.level.run(read_level, self.runtime, signal, wait_seconds, self.tokens.shared)

    async def _try_nodes(self, request: Request, signal: AbortSignal | None) -> HttpResponse:
        errors: list[QueenError] = []
        for url in self.endpoints.take_due_probes(time.monotonic()):
            self._start_probe(url)
        token = await self._token(request, signal)
        exchange = self._exchange_despite_stalls
        if request.unrepeatable or not self.endpoints.has_one_address:
            exchange = self._exchange
        for url in self.endpoints.candidates(
            request.affinity, self._caller(token), time.monotonic()
        ):
            if signal:
                signal.raise_if_aborted()
            request.attempts.begin()
            sent_at = time.monotonic()
            try:
                response = await exchange(url, request, signal, token)
                if response.status == 401 and self.tokens.refreshable:
                    token = await self._token(request, signal, refresh=True)
                    response = await exchange(url, request, signal, token)
                if not _is_success(response, request):
                    raise _level_error(response) if request.reads_level else _http_error(response)
            except (HttpError, NetworkError) as error:
                reaction = reaction_to(error)
                if reaction.in_doubt:
                    request.attempts.abandon(sent_at)
                if signal:
                    signal.raise_if_aborted()
                if reaction.avoids_node:
                    self.endpoints.record_failure(url, time.monotonic())
                else:
                    self.endpoints.record_success(url)
                if reaction.in_doubt and not _may_repeat(request, error):
                    raise unknown_outcome(f"it cannot be repeated safely ({error})") from error
                if reaction.action != "move":
                    raise
                errors.append(error)
                continue
            except BaseException:  # After a move or a cancellation, it may be sent again.
                request.attempts.abandon(sent_at)
                raise
            self.endpoints.record_success(url)
            return response
        # A response says more than a network error, and may carry Retry-After.
        # That binds only its sender, so the node that is ready first decides.
        responses = [error for error in errors if isinstance(error, HttpError)]
        if responses:
            raise min(responses, key=lambda error: error.retry_after_seconds or 0)
        raise errors[0]

    async def _exchange_despite_stalls(
        self, url: str, request: Request, signal: AbortSignal | None, token: str | None
    ) -> HttpResponse:
        """A new connection through a load balancer may reach another node."""
        timeout, stalls = request.timeout_seconds or self.timeout_seconds, 0
        size = len(request.body or b"")
        while (limit := stall_limit_ms(request.target, size, stalls)) and limit / 1000 < timeout:
            try:
                return await self._exchange(url, request, signal, token, limit / 1000)
            except NetworkError as error:
                if not _is_timeout(error) or (signal and signal.aborted):
                    raise
                if may_have_executed(error):
                    request.attempts.abandon(time.monotonic() - limit / 1000)
            self.runtime.close_idle()
            request.attempts.begin()
            stalls += 1
        return await self._exchange(url, request, signal, token)

    async def _health(self, url: str) -> Health:
        timeout = min(self.timeout_seconds, _MAX_PROBE_SECONDS)
        headers = {**self.headers, **_LEVEL_HEADER}
        if (token := self.tokens.latest) is not None:
            headers["Authorization"] = f"Bearer {token}"
        probe = HttpRequest(url, "GET", _HEALTH, headers, None, timeout)
        try:
            response = await self.background.send(probe, None)
        except NetworkError as error:
            return health_of(_is_timeout(error), 0, False)
        if response.status == 200:
            return health_of(False, 200, response.body.startswith(b"{"))
        return health_of(False, response.status, _http_error(response).from_broker)

    async def _is_silent(self, url: str) -> bool:
        """A node that refuses connections is not silent: it may still be finishing its requests."""
        if await self._health(url) == "silent":
            for other in self.endpoints.urls:
                if other != url and await self._health(other) == "healthy":
                    return True
        return False

    def _start_probe(self, url: str) -> None:
        # The probe becomes due again, so the lack of a thread need not fail a request.
        with suppress(RuntimeError):
            self.background.spawn(self._probe(url))

    async def _probe(self, url: str) -> None:
        if await self._health(url) == "healthy":
            self.endpoints.record_healthy(url, time.monotonic())
        else:
            self.endpoints.record_failure(url, time.monotonic())

    async def _token(
        self, request: Request, signal: AbortSignal | None, refresh: bool = False
    ) -> str | None:
        if signal:
            signal.raise_if_aborted()
        timeout = request.timeout_seconds or self.timeout_seconds
        try:
            return await self.tokens.get(self.runtime, refresh, timeout, signal)
        except NetworkError:
            if signal:
                signal.raise_if_aborted()
            raise

    def _caller(self, token: str | None) -> str:
        return "" if self.tokens.shared else token or ""

    async def _exchange(
        self,
        url: str,
        request: Request,
        signal: AbortSignal | None,
        token: str | None,
        stall_limit_seconds: float | None = None,
    ) -> HttpResponse:
        headers = {**self.headers, **request.headers, **_LEVEL_HEADER}
        if request.has_identity:
            headers["Queen-Attempt"] = str(request.attempts.number)
        elif request.method != "GET":
            headers["Queen-Attempt"] = request.attempts.header_with_call()
        if request.body is not None:
            headers["Content-Type"] = "application/json"
        timeout = stall_limit_seconds or request.timeout_seconds or self.timeout_seconds
        if token is not None:
            headers["Authorization"] = f"Bearer {token}"
        attempt = HttpRequest(
            url,
            request.method,
            request.target,
            headers,
            request.body,
            timeout + request.long_poll_seconds,
            long_poll=request.long_poll_seconds > 0,
        )
        caller = self._caller(token)
        if signal and request.follows_leader and self.endpoints.follows_leader:
            response = await self._send_movable(attempt, caller, signal)
        elif self.endpoints.fails_over and not request.unrepeatable:
            response = await self._send_watched(attempt, signal)
        else:
            response = await self.runtime.send(attempt, signal)
        request.attempts.is_final = response.headers.get("queen-final") == "true"
        for due in self.endpoints.observe(url, caller, response, time.monotonic()):
            self._start_probe(due)
        if self.endpoints.take_balancer_warning():
            self.logger.warning(
                "one of several URLs has reached different nodes; if it is a load balancer, "
                "a request to a frozen node waits for its timeout, "
                "so give either the nodes' URLs or a single load balancer's"
            )
        return response

    async def _send_watched(
        self, attempt: HttpRequest, *signals: AbortSignal | None
    ) -> HttpResponse:
        with any_of(*filter(None, signals)) as ended, self._silence[attempt.url].request(ended):
            return await self.runtime.send(attempt, ended)

    async def _send_movable(
        self, attempt: HttpRequest, caller: str, signal: AbortSignal
    ) -> HttpResponse:
        with self.endpoints.waiting_pop(attempt.url, caller) as moved:
            try:
                return await self._send_watched(attempt, signal, moved)
            except NetworkError as error:
                if moved.aborted:
                    raise _MovedToLeader from error
                raise


def _check_refusal(request: Request, error: QueenError) -> None:
    """A repeat that the leader has not run says nothing about a write's earlier attempts."""
    is_early = isinstance(error, HttpError) and error.status in (401, 403, 408, 429, 507)
    if is_early and request.unrepeatable and request.method != "GET":
        request.attempts.check_error(error)


def _may_repeat(request: Request, error: QueenError) -> bool:
    if not request.unrepeatable:
        return True
    if not isinstance(error, HttpError):
        return repeats_unfenced(request.method, request.target)
    code = error.code if error.from_broker else None
    return repeats_unfenced(request.method, request.target, error.status, code or "")


def _is_timeout(error: NetworkError) -> bool:
    return isinstance(error.__cause__, TimeoutError)


def _is_success(response: HttpResponse, request: Request) -> bool:
    if request.reads_level:
        return level_of(response) is not None
    if response.status == 204:
        return True
    body = response.body.strip()
    is_json = body[:1] + body[-1:] in (b"{}", b"[]")
    return response.status < 300 and is_json and request.expects in body


def _level_error(health: HttpResponse) -> HttpError | NotSent:
    """A caller would take a rejection such as `not_found` for the result of its own request.

    The node therefore counts as unavailable, unless it has refused the token.
    """
    error = _http_error(health)
    text = f"{_HEALTH} reports no format level: {error}"
    if error.status not in (401, 403) and reaction_to(error).action == "report":
        return NotSent(text)
    if error.from_broker:
        return error
    return HttpError(error.status, {"error": text}, error.retry_after_seconds)


def _http_error(response: HttpResponse) -> HttpError:
    try:
        body = codec.decode(response.body)
    except ValueError:
        body = response.body[:200].decode(errors="replace")
    retry_after = response.headers.get("retry-after", "")
    return HttpError(response.status, body, float(retry_after) if retry_after.isdigit() else None)
