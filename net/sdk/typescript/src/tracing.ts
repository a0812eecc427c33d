// OpenTelemetry support. Everything here does nothing unless @opentelemetry/api is installed.
import type * as OpenTelemetry from '@opentelemetry/api'
import { createRequire } from 'node:module'
import type { Headers, Message } from './client/message.js'

function load(): typeof OpenTelemetry | undefined {
  try {
    return createRequire(__filename)('@opentelemetry/api') as typeof OpenTelemetry
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND') return undefined
    throw error
  }
}

const api = load()

export const traceHeaderNames = ['traceparent', 'tracestate', 'baggage']

/** Adds the active trace context. Explicit headers win. */
export function withTraceHeaders(headers: Headers | undefined): Headers | undefined {
  const carrier: Headers = {}
  api?.propagation.inject(api.context.active(), carrier)
  const entries = Object.entries(carrier).filter(([name]) => traceHeaderNames.includes(name))
  return entries.length > 0 ? { ...Object.fromEntries(entries), ...headers } : headers
}

/** Covers one run of a handler and the commit of its step. */
export interface StepSpan {
  run<T>(handler: () => T): T
  end(outcome: string, error?: string): void
}

const noSpan: StepSpan = { run: (handler) => handler(), end: () => undefined }

export function startStepSpan(message: Message<unknown>): StepSpan {
  if (!api) return noSpan
  const parent = api.propagation.extract(api.ROOT_CONTEXT, message.headers ?? {})
  const attributes = {
    'messaging.system': 'queen',
    'messaging.operation.type': 'process',
    'messaging.destination.name': message.queue,
    'messaging.destination.partition.id': message.partition,
    'messaging.consumer.group.name': message.consumerGroup,
    'messaging.message.id': message.id,
  }
  const span = api.trace
    .getTracer('queen-sdk')
    .startSpan(`process ${message.queue}`, { kind: api.SpanKind.CONSUMER, attributes }, parent)
  return {
    run: (handler) => api.context.with(api.trace.setSpan(parent, span), handler),
    end(outcome, error) {
      span.setAttribute('queen.outcome', outcome)
      if (error !== undefined) span.setStatus({ code: api.SpanStatusCode.ERROR, message: error })
      span.end()
    },
  }
}
