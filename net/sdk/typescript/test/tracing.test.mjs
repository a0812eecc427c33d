import assert from 'node:assert/strict'
import http from 'node:http'
import { test } from 'node:test'
import { context, propagation, SpanKind, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import {
  CompositePropagator,
  W3CBaggagePropagator,
  W3CTraceContextPropagator,
} from '@opentelemetry/core'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { defineWorkflow, NonRetryable } from 'queen-sdk'
import { testBroker } from './support/helpers.mjs'

const exporter = new InMemorySpanExporter()
trace.setGlobalTracerProvider(
  new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }),
)
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]
propagation.setGlobalPropagator(new CompositePropagator({ propagators }))

test('one trace spans a push, a step and a timer', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  void broker.queen
    .worker('traced', { group: 'g' }, ({ data }, step) => {
      if (data === 'pushed') step.schedule('traced', 'k', 'fired', { delay: '1h' })
    })
    .run()
  await trace.getTracer('test').startActiveSpan('request', async (span) => {
    await broker.queen.queue('traced').push('pushed')
    span.end()
  })
  await broker.advance('1h')
  const spans = exporter.getFinishedSpans()
  const steps = spans.filter((span) => span.kind === SpanKind.CONSUMER)
  assert.equal(new Set(spans.map((span) => span.spanContext().traceId)).size, 1)
  assert.deepEqual(
    steps.map((span) => span.attributes['queen.outcome']),
    ['committed', 'committed'],
  )
  assert.equal(steps[1].parentSpanContext.spanId, steps[0].spanContext().spanId)
})

test('each run of a schedule has its own trace with a link and a stack, and polling has none', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  exporter.reset()
  const tracer = trace.getTracer('test')
  const { request } = http
  t.mock.method(http, 'request', (options) => {
    tracer.startSpan(options.path, { kind: SpanKind.CLIENT }).end()
    return request(options)
  })
  const renew = () => {
    throw new NonRetryable('no')
  }
  const origin = await tracer.startActiveSpan('startup', async (span) => {
    await broker.queen.timer('daily').key('k').cron('0 0 * * *').payload({}).ensure()
    void broker.queen.worker('daily', { group: 'g' }, renew).run()
    return span.spanContext().traceId
  })
  await broker.advance('2d')
  const spans = (kind) => exporter.getFinishedSpans().filter((span) => span.kind === kind)
  const runs = spans(SpanKind.CONSUMER)
  assert.equal(new Set([origin, ...runs.map((run) => run.spanContext().traceId)]).size, 3)
  for (const { links, events } of runs) {
    assert.equal(links[0].context.traceId, origin)
    assert.match(events[0].attributes['exception.stacktrace'], /at renew/)
  }
  assert.deepEqual(
    spans(SpanKind.CLIENT).map(({ name }) => name),
    ['/api/v1/timers'],
  )
})

test('baggage that exceeds the header limit is left out, and a failed step names its error type', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  exporter.reset()
  const entry = { value: 'x'.repeat(4080) }
  const baggage = propagation.setBaggage(
    context.active(),
    propagation.createBaggage({ a: entry, b: entry }),
  )
  await trace
    .getTracer('test')
    .startActiveSpan('request', {}, baggage, async () => await broker.queen.queue('large').push(1))
  assert.deepEqual(Object.keys((await broker.messages('large'))[0].headers), ['traceparent'])
  void broker.queen
    .worker('large', { group: 'g' }, () => Promise.reject(new RangeError('no')))
    .run()
  await broker.settle()
  const [{ attributes }] = exporter.getFinishedSpans()
  assert.deepEqual(
    [attributes['messaging.operation.name'], attributes['error.type']],
    ['process', 'RangeError'],
  )
})

test('each attempt of a workflow function has a span, and so has the failure of its run', async (t) => {
  const broker = await testBroker()
  t.after(() => broker.stop())
  exporter.reset()
  function charge() {
    trace.getActiveSpan().setAttribute('own', true)
    throw new RangeError('down')
  }
  const code = (ctx) => ctx.run('charge', charge, { attempts: 2 })
  const runs = broker.queen.workflow(defineWorkflow('invoice', {}, code))
  void runs.worker().run()
  await runs.start('a')
  await broker.advance('1s')
  const spans = exporter
    .getFinishedSpans()
    .filter(({ attributes }) => attributes['queen.workflow.run'] === 'a')
  assert.deepEqual(
    spans.map(({ name, attributes }) => [
      name,
      attributes['queen.workflow.attempt'],
      attributes['error.type'],
    ]),
    [
      ['run charge', 1, 'RangeError'],
      ['run charge', 2, 'RangeError'],
      ['failed wf.invoice', undefined, 'StepFailed'],
    ],
  )
  assert.ok(spans[0].attributes.own && spans[0].parentSpanContext)
  assert.match(spans[0].events[0].attributes['exception.stacktrace'], /charge/)
})
