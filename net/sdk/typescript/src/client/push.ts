import { randomUUIDv7 } from 'node:crypto'
import { PushError, toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Request } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'
import { Lazy } from '../support/async.js'
import { type Duration, toMillis } from '../support/duration.js'
import { encodeWith, quote } from '../support/json.js'
import { rejectSurplus, rejectUnknown, toName } from '../support/options.js'
import { withTraceHeaders } from '../tracing.js'
import type { Headers, Name } from './message.js'
import { encodeTimer } from './timer-operation.js'

/** Options of one pushed message. */
export interface PushOptions {
  partition?: Name
  /** The deduplication key. Default: a new UUIDv7. */
  transactionId?: string
  traceId?: string
  headers?: Headers
  /** Stores it as a timer until then. It then takes no `traceId`, and no `/` in its `transactionId`. */
  delay?: Duration
}

/** An element of a pushed list. */
export interface PushItem<T = unknown> extends PushOptions {
  data: T
}

type Unambiguous<T> = T extends readonly unknown[] | { data: unknown } | { payload: unknown }
  ? never
  : T

/** A value that `push` takes without options. `Given` is inferred if the queue has no type. */
export type BareValue<Input, Given> = unknown extends Input
  ? Unambiguous<Given>
  : Unambiguous<Input>

/** The outcome for one pushed item. */
export type PushResult = Schemas['Pushed'] & {
  /** The argument of `job()`, if the queue is unordered. */
  jobName: string
}

export type PushRow = Schemas['Pushed']

export const jobName = (partition: string, transactionId: string): string =>
  `${partition}/${transactionId}`

export const isDelayed = (item: OutgoingItem): boolean => item.delay !== undefined

/** An item as it is sent. */
export interface OutgoingItem extends PushOptions {
  queue: string
  partition: string
  transactionId: string
  payload: unknown
}

const optionNames = ['partition', 'transactionId', 'traceId', 'headers', 'delay']
const itemNames = ['data', ...optionNames]

/** A buffer or a schema encodes later, when the caller may have changed its object. */
const copyOf = (headers?: Headers): Headers | undefined =>
  headers?.constructor === Object ? { ...headers } : headers

const hasMember = (value: unknown, name: string): boolean =>
  typeof value === 'object' && value !== null && name in value

/** Reads the arguments of a `push`: a value with options, a list of items, or a bare value. */
export function toOutgoing(
  pushed: unknown[],
  queue: string,
  partition = 'Default',
): OutgoingItem[] {
  rejectSurplus(pushed.length, 2, 'push()')
  const [value, options = {}] = pushed as [unknown, PushOptions?]
  if (pushed[1] !== undefined) {
    rejectUnknown(options, optionNames, 'push()')
  } else if (Array.isArray(value)) {
    return Array.from(value as PushItem[], (item, index) => {
      if (!hasMember(item, 'data')) {
        const advice = hasMember(item, 'payload')
          ? 'rename payload to data'
          : 'write push(values.map((data) => ({ data }))) for a message each, or push(values, {}) for one message'
        throw new TypeError(`item ${index} of push() has no "data"; ${advice}`)
      }
      rejectUnknown(item, itemNames, 'an item of push()')
      return toItem(item.data, item, queue, partition)
    })
  } else if (hasMember(value, 'data') || hasMember(value, 'payload')) {
    throw new TypeError(
      'push() got an object with "data" or "payload", which could be an item or a value; write push(value, options) with {} for no options, or push([{ data: value, ...options }])',
    )
  }
  return [toItem(value, options, queue, partition)]
}

function toItem(
  payload: unknown,
  options: PushOptions,
  queue: string,
  defaultPartition: string,
): OutgoingItem {
  const item: OutgoingItem = {
    queue,
    partition: toName(options.partition ?? defaultPartition, 'partition'),
    transactionId: options.transactionId ?? randomUUIDv7(),
    traceId: options.traceId,
    headers: withTraceHeaders(copyOf(options.headers)),
    payload,
  }
  if (options.delay !== undefined) item.delay = options.delay
  return item
}

/** Uses `ensure`, so that a repeat does not postpone the job. */
function encodeDelayed(item: OutgoingItem, delay: Duration, json: string): string {
  const { queue, partition, transactionId: txn, traceId, headers } = item
  if (traceId) throw new TypeError('a delayed push takes no traceId; put it in a header')
  // Otherwise "a" with "b/c" would replace the timer of "a/b" with "c".
  if (!/^[^/]+$/.test(txn))
    throw new TypeError('the transactionId of a delayed push must not contain "/" or be empty')
  const timerKey = jobName(partition, txn)
  const delayMs = toMillis(delay, 'delay')
  return encodeTimer({ op: 'ensure', queue, timerKey, partition, txn, headers, delayMs, json })
}

/** `json` is the encoded payload. A delayed item becomes a timer operation. */
export const encodeItem = (item: OutgoingItem, json: string): string => {
  if (item.delay !== undefined) return encodeDelayed(item, item.delay, json)
  const { queue, partition, transactionId, traceId, headers } = item
  if (traceId === undefined && headers === undefined && typeof transactionId === 'string')
    return `{"queue":${quote(queue)},"partition":${quote(partition)},"transactionId":${quote(transactionId)},"payload":${json}}`
  return encodeWith({ queue, partition, transactionId, traceId, headers }, 'payload', json)
}

/** `queues` are the definitions of one queue, through which the items were pushed. */
export const pushRequest = (
  queues: QueueDefinition[],
  items: string[],
  rejectWhenFull = false,
): Request => ({
  method: 'POST',
  path: route`/push`,
  expects: 'array',
  body: `{"items":[${items.join()}]}`,
  affinity: queues[0]!.name,
  queues,
  rejectWhenFull,
})

type ItemCallback = (items: OutgoingItem[]) => unknown

/**
 * A push, which has started. Like any promise, it ends the process if it fails and nothing handles
 * that. For a buffered push, only `onError` applies.
 */
export class PushOperation<R = PushResult[]> extends Lazy<R> {
  #onSuccess?: ItemCallback
  #onDuplicate?: ItemCallback
  #onError?: (items: OutgoingItem[], error: Error) => unknown

  /** @internal */
  constructor(
    private readonly items: OutgoingItem[],
    private readonly send: () => Promise<R>,
    private readonly resultOfFailure: (error: Error) => R,
  ) {
    super()
    void this.start()
  }

  /** Called with the items that were stored. */
  onSuccess(callback: ItemCallback): this {
    this.#onSuccess = callback
    return this
  }

  /** Called with the items whose `transactionId` was already known. */
  onDuplicate(callback: ItemCallback): this {
    this.#onDuplicate = callback
    return this
  }

  /** Called with the items that failed; the push then resolves instead of throwing. */
  onError(callback: (items: OutgoingItem[], error: Error) => unknown): this {
    this.#onError = callback
    return this
  }

  /** Calls no callback synchronously, because the caller has yet to chain them. */
  protected execute(): Promise<R> {
    let sent
    try {
      sent = this.send()
    } catch (error) {
      sent = Promise.reject(toError(error))
    }
    return sent.then(
      (outcome) => this.#succeed(outcome),
      (error: unknown) => this.#fail(error),
    )
  }

  #succeed(outcome: R): R | Promise<R> {
    if (!Array.isArray(outcome)) return outcome
    const results = outcome as PushResult[]
    results.forEach(
      (row, index) => (row.jobName = jobName(this.items[index]!.partition, row.transactionId)),
    )
    if (this.#onSuccess || this.#onDuplicate || results.some(({ status }) => status === 'error'))
      return this.#report(results).then(() => outcome)
    return outcome
  }

  async #fail(error: unknown): Promise<R> {
    if (!this.#onError) throw error
    await this.#onError(this.items, toError(error))
    return this.resultOfFailure(toError(error))
  }

  async #report(results: PushResult[]): Promise<void> {
    const select = (status: string) =>
      this.items.filter((_, index) => results[index]?.status === status)
    const [queued, duplicates, rejected] = [select('queued'), select('duplicate'), select('error')]
    if (queued.length > 0) await this.#onSuccess?.(queued)
    if (duplicates.length > 0) await this.#onDuplicate?.(duplicates)
    if (rejected.length === 0) return
    if (!this.#onError) throw new PushError(results)
    await this.#onError(rejected, new PushError(results))
  }
}

export const failedResults = (items: OutgoingItem[], error: Error): PushResult[] =>
  items.map(({ transactionId, queue, partition }, index) => ({
    index,
    transactionId,
    transaction_id: transactionId,
    queueName: queue,
    jobName: jobName(partition, transactionId),
    status: 'error',
    error: error.message,
  }))
