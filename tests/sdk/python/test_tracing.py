"""Tracing against a stand-in, because Debian 12 does not package OpenTelemetry."""

import sys
from contextvars import ContextVar
from types import SimpleNamespace

import aiohttp
import pytest

from queen_sdk import workflow


@pytest.fixture
def telemetry(monkeypatch):
    current, spans = ContextVar("context", default={}), []

    class Span:
        def __init__(self, name, attributes, context=None, kind=None, links=()):
            context = context or current.get()
            self.name, self.parent, self.attributes = name, context["traceparent"], attributes
            self.ended, self.links = False, links
            self.set_attribute = attributes.__setitem__
            self.errors = []
            self.set_status = self.record_exception = self.errors.append
            spans.append(self)

        def end(self):
            self.ended = True

    def current_span(context=None):
        name = (context or current.get()).get("traceparent")
        return SimpleNamespace(get_span_context=lambda: SimpleNamespace(name=name, is_valid=name))

    modules = {
        "context": SimpleNamespace(
            get_current=current.get,
            attach=current.set,
            detach=current.reset,
            _SUPPRESS_INSTRUMENTATION_KEY="suppressed",
            set_value=lambda key, value: {**current.get(), key: value},
        ),
        "propagate": SimpleNamespace(inject=lambda to: to.update(current.get()), extract=dict),
        "trace": SimpleNamespace(
            get_tracer=lambda name: SimpleNamespace(start_span=Span),
            INVALID_SPAN=SimpleNamespace(parent="no", name="parent"),
            Link=lambda origin: origin.name,
            get_current_span=current_span,
            Status=lambda code, text: text,
            StatusCode=SimpleNamespace(ERROR="error"),
            SpanKind=SimpleNamespace(CONSUMER="consumer"),
            set_span_in_context=lambda span, parent: {
                **parent,
                "traceparent": f"{span.parent}>{span.name}",
            },
        ),
    }
    monkeypatch.setitem(sys.modules, "opentelemetry", SimpleNamespace(**modules))
    for name, module in modules.items():
        monkeypatch.setitem(sys.modules, f"opentelemetry.{name}", module)
    return current, spans


@pytest.mark.parametrize("kind", ["asyncio"])
def test_runs_of_a_schedule_start_traces_and_polls_start_none(telemetry, broker, app, monkeypatch):
    current, spans = telemetry
    request, suppressed = aiohttp.ClientSession.request, set()

    def instrumented(*arguments, **options):
        suppressed.add(current.get().get("suppressed"))
        return request(*arguments, **options)

    async def handler(message, step):
        if message.data == "subscribe":
            step.schedule("in", "daily", "renew", every="1d", delay="1d")

    monkeypatch.setattr(aiohttp.ClientSession, "request", instrumented)
    app.start(handler)
    token = current.set({"traceparent": "root"})
    broker.client().queue("in").push("subscribe")
    current.reset(token)
    broker.advance("2d")
    assert [(x.parent, x.links) for x in spans[1:]] == [("no>parent", ["root>process in"])] * 2
    assert suppressed == {True}


def test_one_trace_spans_a_push_a_step_and_a_timer(telemetry, broker, app):
    current, spans = telemetry

    async def first(message, step):
        step.schedule("later", "t", 1, delay="1h")

    async def second(message, step):
        step.push("out", 1)

    app.start(first)
    app.start(second, "later")
    token = current.set({"traceparent": "root", "baggage": "user=7"})
    broker.client().queue("in").push(1)
    current.reset(token)
    broker.advance("1h")
    (headers,) = (row["headers"] for row in broker.messages("out"))
    del headers["x-queen-identity"]
    assert headers == {"traceparent": "root>process in>process later", "baggage": "user=7"}
    assert [(x.ended, x.attributes["queen.outcome"]) for x in spans] == [(True, "committed")] * 2
    assert {span.attributes["messaging.operation.name"] for span in spans} == {"process"}


@pytest.mark.asyncio
async def test_each_attempt_of_a_workflow_function_has_a_span(telemetry, broker):
    @workflow("invoice")
    async def invoice(ctx, _):
        await ctx.run("charge", lambda step: 1 / 0, attempts=2)

    current, spans = telemetry
    current.set({"traceparent": "request"})
    async with broker.async_client() as queen:
        await queen.workflow(invoice).worker().start()
        await queen.workflow(invoice).start("a", None)
        await broker.advance_async("1s")
    own = [span for span in spans if span.attributes.get("queen.workflow.run") == "a"]
    assert [span.name for span in own] == ["run charge", "run charge", "failed wf.invoice"]
    assert all(span.ended and "division by zero" in str(span.errors) for span in own)
    assert own[0].parent == "request>process wf.invoice"
