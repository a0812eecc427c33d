import { randomUUIDv7 } from 'node:crypto'
import { setImmediate } from 'node:timers'
import { PushError, toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Request } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'
import { Lazy } from '../support/async.js'
import { type Duration, toMillis } from '../support/duration.js'
import { encodeWith, quote } from '../support/json.js'
import { toName } from '../support/options.js'
import { withTraceHeaders } from '../tracing.js'
import type { Headers, Name } from './message.js'
import { encodeTimer } from './timer-operation.js'

interface Envelope {
  partition?: Name
  /** The deduplication key. Default: a new UUIDv7. */
  transactionId?: string
  traceId?: string
  headers?: Headers
  /** Stores it as a timer until then. It then takes no `traceId`, and no `/` in its `transactionId`. */
  delay?: Duration
}

/** A payload in an envelope, or a bare payload that has no `data` or `payload` property. */
export type PushItem<T = unknown> = (Envelope & ({ data: T } | { payload: T })) | T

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
export interface OutgoingItem extends Envelope {
  queue: string
  partition: string
  transactionId: string
  payload: unknown
}

const envelopeNames = [
  'data',
  'payload',
  'partition',
  'transactionId',
  'traceId',
  'headers',
  'delay',
]

export function toOutgoing(
  item: unknown,
  queue: string,
  defaultPartition = 'Default',
): OutgoingItem {
  const wrapped = typeof item === 'object' && item !== null && ('data' in item || 'payload' in item)
  const envelope = (wrapped ? item : { data: item }) as Envelope & {
    data?: unknown
    payload?: unknown
  }
  const unknown = Object.keys(envelope).find((name) => !envelopeNames.includes(name))
  if (unknown !== undefined) {
    throw new TypeError(
      `unknown option "${unknown}" in a pushed item; the options are ${envelopeNames.join(', ')}. ` +
        'Wrap a payload that has its own "data" or "payload" property: push({ data: value })',
    )
  }
  const outgoing: OutgoingItem = {
    queue,
    partition: toName(envelope.partition ?? defaultPartition, 'partition'),
    transactionId: envelope.transactionId ?? randomUUIDv7(),
    traceId: envelope.traceId,
    headers: withTraceHeaders(envelope.headers),
    payload: 'data' in envelope ? envelope.data : envelope.payload,
  }
  if (envelope.delay !== undefined) outgoing.delay = envelope.delay
  return outgoing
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

let unstartedPushes = 0
let startCheck: 'idle' | 'scheduled' | 'warned' = 'idle'

/** A push looks like a promise, so a program may drop it and expect it to be sent. */
function warnOfUnstartedPush(): void {
  startCheck = unstartedPushes === 0 ? 'idle' : 'warned'
  if (startCheck === 'warned')
    process.emitWarning(
      'a push has not been awaited, and sends nothing until it is; await it, or call its catch()',
      { code: 'QUEEN_UNSTARTED_PUSH' },
    )
}

/** A push that starts when it is awaited. For a buffered push, only `onError` applies. */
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
    unstartedPushes += 1
    if (startCheck !== 'idle') return
    startCheck = 'scheduled'
    setImmediate(warnOfUnstartedPush)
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

  protected execute(): Promise<R> {
    unstartedPushes -= 1
    try {
      return this.send().then(
        (outcome) => this.#succeed(outcome),
        (error: unknown) => this.#fail(error),
      )
    } catch (error) {
      return this.#fail(error)
    }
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
