"""What the parts of one running worker share."""

import random
from collections.abc import Callable, Iterable
from typing import Any

from .. import codec
from ..abort import AbortSignal
from ..definitions import describe_request
from ..errors import QueenError
from ..long_fractions import decode_for_workflow
from ..message import Message
from ..runtime.base import HttpResponse
from ..session import Session
from ..transport.retry import COMMIT, RetryPolicy, is_below_level, is_refused, is_transient
from ..transport.transport import Request
from .events import EventKind, WorkerEvent, log_event
from .expiry_history import ExpiryHistory
from .failures import Attempt, FailurePolicy, FirstWaits
from .health import Vitals
from .options import WorkerOptions
from .outcomes import Outcome
from .traits import QueueTraits


class WorkerContext:
    """Settings, shutdown signals and event reporting. Any thread may use it."""

    def __init__(
        self, session: Session, options: WorkerOptions, handler: Callable[..., Any]
    ) -> None:
        self.session = session
        self.runtime = session.runtime
        self.options = options
        self.handler = handler
        # See `WorkerExtension`.
        self.abandons_wait: Callable[[str], bool] | None = None
        self.runs_workflow = False
        # The stages of a shutdown: no new handler, no running handler, no request.
        self.stopping = AbortSignal()
        self.grace_over = AbortSignal()
        self.give_up = AbortSignal()
        self.fatal_error: Exception | None = None
        # Set once the first poll has been answered or has failed.
        self.contacted = self.runtime.event()
        self.vitals = Vitals()
        self._has_logged_level = False
        self.traits = QueueTraits()
        self.expiries = ExpiryHistory()
        self._traits_confirmed = False
        self._first_waits = FirstWaits()

    def decode(self, body: bytes) -> Any:
        """Decodes JSON with the client's number type."""
        if self.runs_workflow:
            return decode_for_workflow(body, self.session.decimals)
        return self.session.decode(body)

    def adopt_traits(self, options: codec.JsonObject) -> None:
        """Records the queue's options, and stops a worker that cannot work with them."""
        self.traits = QueueTraits.from_options(options)
        if self.traits.unordered and self.options.state:
            self.fail(
                ValueError(
                    f"queue {self.options.queue.name!r} is a job queue, where each job has its own "
                    "partition, so state would start empty every time; use step.kv"
                )
            )

    def fail(self, error: Exception) -> None:
        """Stops the worker so that `run()` raises the error."""
        self.fatal_error = self.fatal_error or error
        self.stopping.abort("shutdown")

    def emit(
        self, kind: EventKind, message: Message[Any] | None = None, count: int = 1, **details: Any
    ) -> None:
        """Reports an event that concerns `count` messages. Its callback cannot affect commits."""
        self.vitals.count(kind, count)
        on_event = self.options.on_event
        if on_event is None and kind == "committed":
            return
        event = WorkerEvent(kind, self.options.queue.name, self.options.group, message, **details)
        if on_event is None:
            log_event(self.session.logger, event)
        else:
            self.session.callbacks.notify("on_event", self, on_event, event)

    def report_connection(self, error: Exception) -> None:
        """Reports a request that failed and will be retried. The log gets one per outage."""
        was_connected, self.vitals.connected = self.vitals.connected, False
        # Only an operator can end this wait, so the log gets it despite `on_event`.
        if is_below_level(error) and not self._has_logged_level:
            self._has_logged_level = True
            names = self.options.queue.name, self.options.group
            self.session.logger.warning("waiting (queue %r, group %r): %s", *names, error)
        if (was_connected and not is_below_level(error)) or self.options.on_event is not None:
            self.emit("connection", error=str(error), exception=error)
        self.contacted.set()

    def final_outcome(
        self, outcome: Outcome, message: Message[Any], failure: Outcome | None
    ) -> Outcome:
        """Applies the failure policy. With `failure`, the outcome is that of `on_dead_letter`."""
        if outcome.status == "completed" and failure is None:
            return outcome
        policy = FailurePolicy(self.options, self.traits)
        key = message.partition, message.id
        delivery, since = message.delivery_attempt, self._first_waits.get(*key)
        attempt = Attempt(delivery, message.retry_count, random.random(), since)
        if failure is None:
            final = policy.after_handler(outcome, attempt)
        else:
            final = policy.after_compensation(failure, outcome, attempt)
        if final.status == "retry" and outcome.status != "retry":
            self._first_waits.record(*key, delivery if since is None else since)
        return final

    async def is_last_failure(self, message: Message[Any]) -> bool:
        """Whether a `failed` ack would dead-letter the message, by the queue's current limit."""
        try:
            await self._refresh_traits(self.give_up)
        except QueenError as error:
            if not is_refused(error, 403, 404):
                raise
            self.session.logger.warning("using the last known retry_limit: %s", error)
        attempt = Attempt(message.delivery_attempt, message.retry_count, 0)
        return FailurePolicy(self.options, self.traits).is_last_failure(attempt)

    async def _refresh_traits(self, signal: AbortSignal) -> None:
        response = await self.send(describe_request(self.options.queue), COMMIT, signal)
        self.adopt_traits(codec.decode(response.body)["options"])

    async def send(
        self,
        request: Request,
        policy: RetryPolicy,
        signal: AbortSignal,
        on_retry: Callable[[], None] | None = None,
    ) -> HttpResponse:
        """Sends a request, reporting each retry."""

        def report(error: Exception) -> None:
            self.report_connection(error)
            if on_retry:
                on_retry()

        response = await self.session.send(request, policy, signal, report)
        was_connected, self.vitals.connected = self.vitals.connected, True
        self._has_logged_level = False
        if not was_connected and self.options.on_event is None:
            names = self.options.queue.name, self.options.group
            self.session.logger.warning("connection (queue %r, group %r): restored", *names)
        return response

    async def confirm_traits(self, partitions: Iterable[str]) -> None:
        """Notices a queue that was made unordered after the worker had started.

        That is possible only before its first message, and puts a slash in every partition name.
        """
        if self._traits_confirmed or self.traits.unordered:
            return
        if all("/" in name for name in partitions):
            try:
                await self._refresh_traits(self.stopping)
            except QueenError as error:
                if is_transient(error):
                    return
        self._traits_confirmed = True
