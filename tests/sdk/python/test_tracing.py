"""Tracing against a stand-in, because Debian 12 does not package OpenTelemetry."""

import sys
from contextvars import ContextVar
from types import SimpleNamespace

import pytest


@pytest.fixture
def telemetry(monkeypatch):
    current, spans = ContextVar("context", default={}), []

    class Span:
        def __init__(self, name, context, kind, attributes):
            self.name, self.parent, self.attributes = name, context["traceparent"], attributes
            self.ended = False
            self.set_attribute = attributes.__setitem__
            spans.append(self)

        def end(self):
            self.ended = True

    modules = {
        "context": SimpleNamespace(attach=current.set, detach=current.reset),
        "propagate": SimpleNamespace(inject=lambda to: to.update(current.get()), extract=dict),
        "trace": SimpleNamespace(
            get_tracer=lambda name: SimpleNamespace(start_span=Span),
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
    assert [row["headers"] for row in broker.messages("out")] == [
        {"traceparent": "root>process in>process later", "baggage": "user=7"}
    ]
    assert [(x.ended, x.attributes["queen.outcome"]) for x in spans] == [(True, "committed")] * 2
    assert {span.attributes["messaging.operation.name"] for span in spans} == {"process"}
