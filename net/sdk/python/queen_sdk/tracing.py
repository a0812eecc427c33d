"""OpenTelemetry propagation and consumer spans. Without the package, nothing is traced."""

import importlib
import re
from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any

from .message import Message
from .scopes import scope
from .wire import Headers

# The broker's default limits for the headers of one message.
_MAX_HEADERS = 64
_MAX_HEADER_BYTES = 8192
_HEADER_NAME = re.compile(r"(?!queen-)[a-z0-9._-]{1,64}")
# The broker appends the due time to the id of each run of a recurring timer.
_RECURRENCE = re.compile(r"@\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$")


def fits_limits(headers: Headers) -> bool:
    """Whether a broker with default settings accepts this many headers."""
    size = sum(len(f"{name}{value}".encode(errors="replace")) for name, value in headers.items())
    return len(headers) <= _MAX_HEADERS and size <= _MAX_HEADER_BYTES


def merge_headers(automatic: Headers, explicit: Headers) -> dict[str, str]:
    """Adds as much trace context as the broker accepts, since tracing must not fail a push."""
    context = {
        name.lower(): value
        for name, value in automatic.items()
        if _HEADER_NAME.fullmatch(name.lower()) and isinstance(value, str)
    }
    for least_important in ("baggage", "tracestate", ""):
        if context and fits_limits(merged := {**context, **explicit}):
            return merged
        context.pop(least_important, None)
    return dict(explicit)


class _Carrier(dict[str, str]):
    """A message's headers, which a propagator may look up in its own spelling."""

    def get(self, name: str, default: Any = None) -> Any:
        return super().get(name.lower(), default)


class Span:
    """The span of one handler call. This base class records nothing."""

    def activate(self) -> AbstractContextManager[object]:
        """Makes the span and the message's baggage current for a block."""
        return nullcontext()

    def end(self, outcome: str, error: str | None = None, cause: object = None) -> None:
        """Ends the span once the outcome of the commit is known."""


NO_SPAN = Span()


class _RecordingSpan(Span):
    def __init__(self, api: Any, span: Any, parent: Any) -> None:
        self._api = api
        self._span = span
        self._parent = parent

    @scope
    def activate(self) -> Iterator[None]:
        context = self._api.trace.set_span_in_context(self._span, self._parent)
        token = self._api.context.attach(context)
        try:
            yield
        finally:
            self._api.context.detach(token)

    def end(self, outcome: str, error: str | None = None, cause: object = None) -> None:
        self._span.set_attribute("queen.outcome", outcome)
        if isinstance(cause, BaseException):
            with suppress(Exception):  # Its `__str__` may raise, which must not stop the worker.
                self._span.record_exception(cause)
        if error is not None:
            kind = "_OTHER" if cause is None else type(cause).__name__
            self._span.set_attribute("error.type", kind)
            self._span.set_status(self._api.trace.Status(self._api.trace.StatusCode.ERROR, error))
        self._span.end()


class Tracing:
    """Uses the application's global tracer provider and propagator."""

    def __init__(self) -> None:
        self._api: Any = None
        try:
            for module in ("context", "propagate", "trace"):
                importlib.import_module(f"opentelemetry.{module}")
        except ImportError:
            return
        self._api = importlib.import_module("opentelemetry")
        self._tracer = self._api.trace.get_tracer("queen_sdk")

    @scope
    def without_new_trace(self, untraced: bool) -> Iterator[None]:
        """Keeps HTTP instrumentation from starting a trace, or with `untraced` any span."""
        api = self._api
        # Instrumentations share this key, although the API does not declare it public.
        key = api and getattr(api.context, "_SUPPRESS_INSTRUMENTATION_KEY", None)
        if not key or (not untraced and api.trace.get_current_span().get_span_context().is_valid):
            yield
            return
        token = api.context.attach(api.context.set_value(key, True))
        try:
            yield
        finally:
            api.context.detach(token)

    def inject(self, headers: Headers | None) -> dict[str, str] | None:
        """Adds the current trace context to a message's headers. Explicit headers win."""
        carrier: dict[str, str] = {}
        if self._api is not None:
            self._api.propagate.inject(carrier)
        return merge_headers(carrier, headers or {}) or None

    def workflow_span(self, name: str, attributes: dict[str, Any]) -> Span:
        """Starts a child of the current span for a workflow's function, or its run's failure."""
        if self._api is None:
            return NO_SPAN
        span = self._tracer.start_span(name, attributes=attributes)
        return _RecordingSpan(self._api, span, self._api.context.get_current())

    def consumer_span(self, message: Message[Any]) -> Span:
        """Starts a span that continues the trace in the message's headers.

        Each run of a recurring timer starts a trace of its own, with a link to that one.
        """
        if self._api is None:
            return NO_SPAN
        parent = self._api.propagate.extract(_Carrier(message.headers))
        trace, options = self._api.trace, {}
        if _RECURRENCE.search((message.replay_of or message.raw)["transactionId"]):
            origin = trace.get_current_span(parent).get_span_context()
            options["links"] = [trace.Link(origin)] if origin.is_valid else []
            parent = trace.set_span_in_context(trace.INVALID_SPAN, parent)
        span = self._tracer.start_span(
            f"process {message.queue}",
            context=parent,
            kind=self._api.trace.SpanKind.CONSUMER,
            attributes={
                "messaging.system": "queen",
                "messaging.operation.name": "process",
                "messaging.operation.type": "process",
                "messaging.destination.name": message.queue,
                "messaging.destination.partition.id": message.partition,
                "messaging.consumer.group.name": message.consumer_group,
                "messaging.message.id": message.id,
            },
            **options,
        )
        return _RecordingSpan(self._api, span, parent)
