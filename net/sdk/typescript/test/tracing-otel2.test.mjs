// The SDK needs only OpenTelemetry's API, so an application may have the provider of version 2.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { context, propagation, SpanKind, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base'
import { eventually, testBroker } from './support/helpers.mjs'

const exporter = new InMemorySpanExporter()
trace.setGlobalTracerProvider(
  new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }),
)
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())

test('with OpenTelemetry 2, a step continues the trace of its push', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  void broker.queen.worker('traced', { group: 'g' }, () => {}).run()
  const traceId = await trace.getTracer('test').startActiveSpan('request', async (span) => {
    await broker.queen.queue('traced').push('pushed')
    span.end()
    return span.spanContext().traceId
  })
  const step = () => exporter.getFinishedSpans().find(({ kind }) => kind === SpanKind.CONSUMER)
  await eventually(step)
  assert.equal(step().spanContext().traceId, traceId)
  assert.equal(step().attributes['queen.outcome'], 'committed')
})
