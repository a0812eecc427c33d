import { type Expiry, expiryNames, toExpiry, type WireExpiry } from '../client/kv-operations.js'
import type { Where } from '../client/pop.js'
import { maxDelayMillis } from '../errors.js'
import type { QueueOptions } from '../queue-definition.js'
import { type Duration, isTemporalDuration, toMillis, toTimerMillis } from '../support/duration.js'
import { rejectGenerator } from '../support/generators.js'
import { encode } from '../support/json.js'
import { integerAtLeast, rejectUnknown } from '../support/options.js'
import type { WorkerEvent } from './events.js'
import type { Migration } from './state-migration.js'
import type { DeadLetterHandler } from './handler.js'

/** Per-partition state: the KV row in `ns` whose key is the partition name. Needs `ttl` or `forever`. */
export interface StateOptions<S> extends Omit<Expiry, 'until'> {
  ns: string
  initial: S
  /** Converts a stored row of any age, including the current one, before the handler sees it. */
  migrate?(stored: Partial<NoInfer<S>>): NoInfer<S>
}

/** Options of `queen.worker()`. */
export interface WorkerOptions<S = undefined> {
  /** The consumer group. A queue that is defined as `unordered` needs none. */
  group?: string
  /** Where a new group starts. Default `all`, but the second group of a job queue must say it. */
  from?: 'all' | 'new' | Date
  /** Partitions in progress at once. Default 8. */
  concurrency?: number
  /** Messages per pop. By default 50 for each partition and 1,000 in all, or 64 on an unordered queue. */
  batch?: number
  /** Default `'30s'`. It is renewed at a third of its length. */
  lease?: Duration
  /** Per handler call. Default `'5m'`. */
  timeout?: Duration
  /** How long `stop()` waits for running handlers. Default `'25s'`. */
  grace?: Duration
  /** The delay after a failure, which doubles up to `max`. It replaces the queue's backoff. */
  backoff?: Duration | { initial?: Duration; max?: Duration }
  /**
   * `'limit'`, the default, obeys the queue's `retryLimit`, if it has one. With `'forever'` a
   * message keeps its place and is retried with the backoff, unless the handler throws `NonRetryable`.
   */
  retry?: 'limit' | 'forever'
  /** Runs before the worker dead-letters a message. It cannot run for a `deliveryLimit` dead letter. */
  onDeadLetter?: DeadLetterHandler<NoInfer<S>>
  where?: Where
  state?: StateOptions<S>
  /**
   * The top-level member of the payload that the handler passes to `step.once`. It only saves a
   * request: markers then come with the batch.
   */
  onceField?: string
  /** Replaces the default logging. */
  onEvent?: (event: WorkerEvent) => void
}

/** A delay that grows by `factor` with each failure. Up to the share `jitter` is taken off at random. */
export interface Backoff {
  /** The broker applies the queue's backoff to a `failed` ack, and the worker to a `retry` ack. */
  of: 'worker' | 'queue'
  initialMillis: number
  maxMillis: number
  /** Only the queue's backoff can set these. */
  factor?: number
  jitter?: number
}

export const maxPartitionsPerPop = 64

const defaultGroup = '__QUEUE_MODE__'

export interface WorkerSettings {
  group: string
  subscription: Record<string, string | undefined>
  concurrency: number
  batch: number
  /** Whether `batch` applies to each partition of a pop, where the broker supports that. */
  batchPerPartition: boolean
  leaseSeconds: number
  timeoutMillis: number
  graceMillis: number
  backoff: Backoff
  retriesForever: boolean
  onDeadLetter?: DeadLetterHandler<unknown>
  retryLimit: number
  deliveryLimit: number
  unordered: boolean
  onceField?: string
  state?: { ns: string; initialJson: string | undefined; expiry: WireExpiry; migrate?: Migration }
}

function backoffOf(queue: QueueOptions): Backoff {
  return {
    of: 'queue',
    initialMillis: queue.retryDelay ?? 0,
    maxMillis: queue.retryDelayMax ?? maxDelayMillis,
    factor: queue.retryBackoff ?? 1,
    ...(queue.retryJitter ? { jitter: queue.retryJitter } : {}),
  }
}

/** Reads the option `backoff` of a worker or a workflow function. */
export function toBackoff(option: WorkerOptions['backoff']): Backoff {
  if (option === 'queue')
    throw new TypeError("backoff: 'queue' no longer exists: omit backoff to get the queue's")
  const backoff =
    typeof option === 'string' || isTemporalDuration(option) ? { initial: option } : (option ?? {})
  rejectUnknown(backoff, ['initial', 'max'], 'backoff')
  const initialMillis = toMillis(backoff.initial ?? '1s', 'backoff')
  const maxMillis = backoff.max
    ? toMillis(backoff.max, 'backoff.max')
    : Math.max(initialMillis, 300_000)
  if (maxMillis > maxDelayMillis) throw new RangeError("backoff must be at most '7d'")
  return { of: 'worker', initialMillis, maxMillis }
}

/** Some defaults depend on `queue`, the options that the broker reports. */
export function toSettings(options: WorkerOptions<unknown>, queue: QueueOptions): WorkerSettings {
  rejectUnknown(
    options,
    [
      'group',
      'from',
      'concurrency',
      'batch',
      'lease',
      'timeout',
      'grace',
      'backoff',
      'retry',
      'onDeadLetter',
      'where',
      'state',
      'onceField',
      'onEvent',
    ],
    'worker()',
  )
  const { from, retry = 'limit', onDeadLetter, where, state, onceField } = options
  const group = options.group ?? defaultGroup
  if (typeof group !== 'string' || group === '') throw new TypeError('group must be a name')
  if (from !== undefined && from !== 'all' && from !== 'new' && !(from instanceof Date))
    throw new TypeError("from must be 'all', 'new' or a Date")
  if (retry !== 'limit' && retry !== 'forever')
    throw new TypeError("retry must be 'limit' or 'forever'")
  if (onDeadLetter !== undefined && typeof onDeadLetter !== 'function')
    throw new TypeError('onDeadLetter must be a function')
  rejectGenerator(onDeadLetter, 'onDeadLetter')
  if (onceField !== undefined && (typeof onceField !== 'string' || onceField === ''))
    throw new TypeError('onceField must be the name of a member of the payload')
  if (state) {
    rejectUnknown(
      state,
      ['ns', 'initial', 'migrate', ...expiryNames.filter((name) => name !== 'until')],
      'state',
    )
    if (state.migrate !== undefined && typeof state.migrate !== 'function')
      throw new TypeError('state.migrate must be a function')
    if (!/^[a-z0-9][a-z0-9._-]{0,63}$/.test(state.ns ?? '')) {
      throw new TypeError(
        'state.ns must be 1 to 64 of a-z, 0-9, ".", "_" and "-", starting with a letter or digit',
      )
    }
  }
  return {
    group,
    subscription: {
      consumerGroup: group,
      ...(from instanceof Date
        ? { subscriptionFrom: from.toISOString() }
        : { subscriptionMode: from }),
      where: typeof where === 'object' ? encode(where) : (where ?? 'none'),
      conflation: 'false',
    },
    concurrency: integerAtLeast(1, options.concurrency ?? 8, 'concurrency'),
    batch: integerAtLeast(
      1,
      options.batch ?? (queue.unordered ? maxPartitionsPerPop : 50),
      'batch',
    ),
    batchPerPartition: options.batch === undefined && !queue.unordered,
    leaseSeconds: integerAtLeast(
      1,
      Math.ceil(toTimerMillis(options.lease ?? '30s', 'lease') / 1000),
      'lease in seconds',
    ),
    timeoutMillis: integerAtLeast(
      1,
      toTimerMillis(options.timeout ?? '5m', 'timeout'),
      'timeout in milliseconds',
    ),
    graceMillis: toTimerMillis(options.grace ?? '25s', 'grace'),
    backoff: options.backoff === undefined ? backoffOf(queue) : toBackoff(options.backoff),
    retriesForever: retry === 'forever',
    onDeadLetter,
    retryLimit: queue.retryLimit ?? Infinity,
    deliveryLimit: queue.deliveryLimit ?? 0,
    unordered: queue.unordered ?? false,
    onceField,
    state: state && {
      ns: state.ns,
      initialJson: state.initial === undefined ? undefined : encode(state.initial),
      expiry: toExpiry(state),
      migrate: state.migrate?.bind(state) as Migration | undefined,
    },
  }
}
