// OpenTelemetry support. Everything here does nothing unless @opentelemetry/api is installed.
import type * as OpenTelemetry from '@opentelemetry/api'
import { createRequire } from 'node:module'
import type { Headers, Message } from './client/message.js'
import { describeError } from './errors.js'

function load(): typeof OpenTelemetry | undefined {
  try {
    return createRequire(__filename)('@opentelemetry/api') as typeof OpenTelemetry
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND') return undefined
    throw error
  }
}

const api = load()

/** Where all copies of the API keep their providers. Many applications install it and register none. */
const registry = Symbol.for('opentelemetry.js.api.1')
const isRegistered = (): boolean => registry in globalThis

export const traceHeaderNames = ['traceparent', 'tracestate', 'baggage']

/** The broker's default limits for the headers of a message. */
const headerLimits = { count: 64, bytes: 8192 }

/** JSON would turn a `Map`, or the `Headers` of `fetch`, into `{}`. */
export function checkHeaders(headers: Headers | undefined): void {
  if (typeof headers === 'object' && headers !== null && Symbol.iterator in headers)
    throw new TypeError('headers must be a plain object; use Object.fromEntries(headers)')
}

export function fitsLimits(headers: Headers): boolean {
  const entries = Object.entries(headers)
  const bytes = Buffer.byteLength(entries.flat().join(''))
  return entries.length <= headerLimits.count && bytes <= headerLimits.bytes
}

/** Adds as much of the active trace context as fits. Explicit headers win. */
export function withTraceHeaders(headers: Headers | undefined): Headers | undefined {
  checkHeaders(headers)
  if (!api || !isRegistered()) return headers
  const carrier: Headers = {}
  api.propagation.inject(api.context.active(), carrier)
  let result = headers
  for (const name of traceHeaderNames) {
    if (carrier[name] === undefined) continue
    const extended = { [name]: carrier[name], ...result }
    if (!fitsLimits(extended)) break
    result = extended
  }
  return result
}

/** The context key that OpenTelemetry's SDK and instrumentations check. */
const suppression = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

/** Keeps HTTP instrumentation from starting a trace for a request, or with `untraced` any span. */
export function withoutNewTrace<T>(send: () => T, untraced = false): T {
  if (!api || !isRegistered()) return send()
  const active = api.context.active()
  if (!untraced && api.trace.getSpan(active)) return send()
  return api.context.with(active.setValue(suppression, true), send)
}

/** The broker appends the due time to the id of each run of a recurring timer. */
const isRecurrence = ({ transactionId, replayOf }: Message): boolean =>
  /@\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/.test(replayOf?.transactionId ?? transactionId)

/** Covers one run of a handler and the commit of its step. */
export interface StepSpan {
  run<T>(handler: () => T): T
  /** A step that did not commit has an `error`, or only an outcome that says why. */
  end(outcome: string, error?: Error): void
}

export function startStepSpan(message: Message<unknown>): StepSpan | undefined {
  if (!api || !isRegistered()) return undefined
  const parent = api.propagation.extract(api.ROOT_CONTEXT, message.headers ?? {})
  const attributes = {
    'messaging.system': 'queen',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': message.queue,
    'messaging.destination.partition.id': message.partition,
    'messaging.consumer.group.name': message.consumerGroup,
    'messaging.message.id': message.id,
  }
  const origin = isRecurrence(message) && api.trace.getSpanContext(parent)
  const ownTrace = origin && { root: true, links: [{ context: origin }] }
  const span = api.trace
    .getTracer('queen-sdk')
    .startSpan(
      `process ${message.queue}`,
      { kind: api.SpanKind.CONSUMER, attributes, ...ownTrace },
      parent,
    )
  return {
    run: (handler) => api.context.with(api.trace.setSpan(parent, span), handler),
    end(outcome, error) {
      span.setAttribute('queen.outcome', outcome)
      if (error) span.recordException(error)
      if (error || (outcome !== 'committed' && outcome !== 'handed_back')) {
        span.setAttribute('error.type', error?.name ?? outcome)
        span.setStatus({
          code: api.SpanStatusCode.ERROR,
          message: error ? describeError(error) : outcome,
        })
      }
      span.end()
    },
  }
}

/** Starts a child of the active span for a workflow's function, or for the failure of its code. */
export function startWorkflowSpan(
  name: string,
  attributes: () => Record<string, string | number>,
): StepSpan | undefined {
  if (!api || !isRegistered()) return undefined
  const span = api.trace.getTracer('queen-sdk').startSpan(name, { attributes: attributes() })
  return {
    run: (code) => api.context.with(api.trace.setSpan(api.context.active(), span), code),
    end(outcome, error) {
      span.setAttribute('queen.outcome', outcome)
      if (error) {
        span.recordException(error)
        span.setAttribute('error.type', error.name)
        span.setStatus({ code: api.SpanStatusCode.ERROR, message: describeError(error) })
      }
      span.end()
    },
  }
}
