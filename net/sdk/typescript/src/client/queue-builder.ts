import { type Operations, queueOptionNames, type Schemas } from '../generated/openapi.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { route } from '../http/path.js'
import {
  preparePayload,
  type QueueDefinition,
  type QueueOptions,
  validateDelivered,
} from '../queue-definition.js'
import { type QueueSettings, toQueueOptions } from '../queue-options.js'
import { toTimerMillis } from '../support/duration.js'
import { encode } from '../support/json.js'
import { hasRoundedPayload } from '../support/long-fractions.js'
import {
  integerAtLeast,
  rejectEmptyFilters,
  rejectSurplus,
  rejectUnknown,
  toList,
  toName,
} from '../support/options.js'
import {
  type Buffered,
  type BufferOptions,
  type BufferSettings,
  toBufferSettings,
} from './buffer.js'
import { ConsumeOperation, type ConsumeOptions, type ConsumeSettings } from './consume.js'
import type { ClientContext } from './context.js'
import {
  cancelMatching,
  Job,
  type JobCancelOptions,
  type JobListOptions,
  type JobPage,
  sendRetry,
} from './jobs.js'
import type { Name } from './message.js'
import {
  explain,
  type HeldPartition,
  pop,
  type PopResult,
  type PopSettings,
  type TracedMessage,
  type Where,
} from './pop.js'
import {
  type BareValue,
  encodeItem,
  failedResults,
  isDelayed,
  type PushItem,
  PushOperation,
  type PushOptions,
  type PushResult,
  toOutgoing,
} from './push.js'
import { exceedsRequest, pushInParts } from './split-push.js'
import { DeadLetterQuery, QueueOperation } from './queue-admin.js'

/** Options of `fetch`: the first offset by partition (default 0), and a size limit (default 8 MiB). */
export interface FetchOptions {
  offsets?: Record<string, number> | Map<string, number>
  maxBytes?: number
}

function rejectPopOptions(argumentCount: number, call: string): void {
  if (argumentCount > 0)
    throw new TypeError(`${call} takes no options; chain them, as in group(name).batch(10).${call}`)
}

/**
 * A builder for calls on one queue. Every setter but `partition` changes the builder itself.
 * `Handled` is what a `consume` handler receives, and `Pushed` is what `push` resolves with.
 */
export class QueueBuilder<
  Output = unknown,
  Input = Output,
  Handled = TracedMessage<Output>[],
  Pushed = PushResult[],
> {
  readonly #pop: PopSettings
  readonly #consume: ConsumeSettings = {
    each: false,
    concurrency: 1,
    limit: Infinity,
    idleMillis: Infinity,
    autoAck: true,
  }
  /** Shared with the copies that `partition` makes, until the next `config`. */
  #config?: { options: QueueOptions; isSent: boolean }
  #buffer?: BufferSettings

  /** @internal */
  constructor(
    private readonly context: ClientContext,
    private readonly definition?: QueueDefinition<Output, Input>,
  ) {
    this.#pop = { queue: definition?.name, autopilot: true, wait: true, timeout: 30_000 }
  }

  /** Returns a copy for one partition. Default `Default`, which a pop reads as "any partition". */
  partition(name: Name): this {
    const copy = new QueueBuilder(this.context, this.definition) as this
    copy.#config = this.#config
    copy.#buffer = this.#buffer
    return copy
      .#setConsume(this.#consume)
      .#setPop({ ...this.#pop, partition: toName(name, 'partition') })
  }
  /** A label: stored by `create`, and selected by a pop without a queue. */
  namespace(namespace: string): this {
    return this.#setPop({ namespace })
  }
  /** A label, like `namespace`. */
  task(task: string): this {
    return this.#setPop({ task })
  }
  /** The consumer group. */
  group(consumerGroup: string): this {
    return this.#setPop({ consumerGroup })
  }
  /** The most messages per pop. */
  batch(size: number): this {
    return this.#setPop({ batch: integerAtLeast(1, size, 'batch') })
  }
  /** The most partitions per pop. */
  partitions(count: number): this {
    return this.#setPop({ partitions: integerAtLeast(1, count, 'partitions') })
  }
  /** Whether the broker chooses the sizes that are not set. Default true; otherwise they are 1. */
  autopilot(autopilot = true): this {
    return this.#setPop({ autopilot })
  }
  /** Whether a pop waits for messages. Default true. */
  wait(wait = true): this {
    return this.#setPop({ wait })
  }
  /** How long a pop waits. Default 30000. */
  timeoutMillis(millis: number): this {
    return this.#setPop({ timeout: integerAtLeast(0, millis, 'timeoutMillis') })
  }
  /** Where a new group starts. */
  subscriptionMode(subscriptionMode: 'new' | 'all' | 'new-only' | 'from_beginning'): this {
    return this.#setPop({ subscriptionMode })
  }
  /** Starts a new group at a time, or at `'now'`. */
  subscriptionFrom(subscriptionFrom: string | Date): this {
    return this.#setPop({ subscriptionFrom })
  }
  /** The group's filter. */
  where(where: Where): this {
    return this.#setPop({ where: typeof where === 'string' ? where : encode(where) })
  }
  /** Delivers only the newest message of each partition. */
  conflation(conflation = true): this {
    return this.#setPop({ conflation })
  }
  /** Commits at delivery without a lease: at-most-once. */
  commitOnDelivery(autoAck = true): this {
    return this.#setPop({ autoAck })
  }
  /** Passes single messages to the handler instead of arrays. */
  each(): QueueBuilder<Output, Input, TracedMessage<Output>, Pushed> {
    this.#consume.each = true
    return this as unknown as QueueBuilder<Output, Input, TracedMessage<Output>, Pushed>
  }
  /** The number of consume loops. Default 1. */
  concurrency(loops: number): this {
    return this.#setConsume({ concurrency: integerAtLeast(1, loops, 'concurrency') })
  }
  /** Stops each loop after this many messages. */
  limit(messages: number): this {
    return this.#setConsume({ limit: integerAtLeast(1, messages, 'limit') })
  }
  /** Stops a loop that has received nothing for this long. */
  idleMillis(millis: number): this {
    return this.#setConsume({ idleMillis: integerAtLeast(0, millis, 'idleMillis') })
  }
  /** Whether messages are acked when the handler returns. Default true. */
  autoAck(autoAck = true): this {
    return this.#setConsume({ autoAck })
  }
  /** Always throws: `consume` renews its leases by itself, up to its option `timeout`. */
  renewLease(): never {
    throw new TypeError(
      "consume() always renews its leases, for up to 5 minutes per handler call; remove renewLease(), and pass consume(handler, { timeout: '1h' }) for a slower handler",
    )
  }

  /** Sets the options that `create` sends. */
  config(options: QueueOptions): this
  /** The same, with durations such as `retryDelay: '5s'`. */
  config(options: QueueSettings): this
  config(options: QueueSettings): this {
    rejectUnknown(options, queueOptionNames, 'config()')
    this.#config = {
      options: { ...this.#config?.options, ...toQueueOptions(options) },
      isSent: false,
    }
    return this
  }

  /** Creates the queue. If it exists, only the options that the definition or `config` names change. */
  create(): QueueOperation<Operations['configureQueue']['response']> {
    if (arguments.length > 0)
      throw new TypeError('create() takes no options; write config(options).create()')
    const { name, options } = this.#queue()
    const config = this.#config
    const body = {
      queue: name,
      namespace: this.#pop.namespace,
      task: this.#pop.task,
      options: { ...options, ...config?.options },
    }
    const { transport, queues } = this.context
    return new QueueOperation(async () => {
      if (config) config.isSent = true
      const response = await transport.write<Operations['configureQueue']['response']>({
        method: 'POST',
        path: route`/configure`,
        body,
      })
      queues.remember(name)
      return response
    })
  }

  /** Deletes the queue with its messages, groups, timers and dead letters. */
  delete(): QueueOperation<Operations['deleteQueue']['response']> {
    const { name } = this.#queue()
    const { transport, queues } = this.context
    return new QueueOperation(() =>
      transport
        .write<Operations['deleteQueue']['response']>({
          method: 'DELETE',
          path: route`/resources/queues/${name}`,
        })
        .finally(() => queues.forget(name)),
    )
  }

  /** Makes `push` collect messages in memory and send them in batches. */
  buffer(options: BufferOptions = {}): QueueBuilder<Output, Input, Handled, Buffered> {
    this.#buffer = toBufferSettings(options)
    return this as unknown as QueueBuilder<Output, Input, Handled, Buffered>
  }

  /** Sends this queue's buffered messages. */
  flushBuffer(): Promise<void> {
    return this.context.buffers.flush(this.#queue().name)
  }

  /** Pushes a list of items. A duplicate is a result, not an error. */
  push(items: readonly PushItem<Input>[]): PushOperation<Pushed>
  /** Pushes one value, whatever it is. */
  push(value: Input, options: PushOptions): PushOperation<Pushed>
  /** Pushes one value that cannot be mistaken for an item or a list. */
  push<V>(value: BareValue<Input, V>): PushOperation<Pushed>
  push(...pushed: unknown[]): PushOperation<Pushed> {
    assertOutsideHandler()
    this.#rejectUnsentConfig('push()')
    const queue = this.#queue()
    const buffer = this.#buffer
    const outgoing = toOutgoing(pushed, queue.name, this.#pop.partition)
    const hasDelays = outgoing.some(isDelayed)
    if (buffer && hasDelays)
      throw new TypeError('a buffered push takes no delay; push a list without buffer()')
    const { transport, queues, pushes, pendingPushes, buffers } = this.context
    const prepare = async (payloads: string[]) => {
      if (queue.schema)
        for (const [index, json] of payloads.entries())
          payloads[index] = await preparePayload(queue, json)
      return outgoing.map((item, index) => encodeItem(item, payloads[index]!))
    }
    const submit = (items: string[]) =>
      hasDelays || exceedsRequest(items)
        ? pushInParts(transport, queue, outgoing, items)
        : pushes.push(queue, {
            items,
            transactionIds: outgoing.map((item) => item.transactionId),
          })
    const createAndSubmit = (items: string[]) =>
      queues.ensure(queue)?.then(() => submit(items)) ?? submit(items)
    const send = (): Promise<unknown> => {
      // The caller may change its values as soon as `push` returns.
      const payloads = outgoing.map((item) => encode(item.payload))
      if (buffer)
        return buffers
          .add(queue, buffer, () => prepare(payloads))
          .then(() => ({ buffered: true, count: outgoing.length }))
      return pendingPushes.add(
        queue.schema
          ? prepare(payloads).then(createAndSubmit)
          : createAndSubmit(outgoing.map((item, index) => encodeItem(item, payloads[index]!))),
      )
    }
    const failed = (error: Error) =>
      buffer ? { buffered: false, count: 0 } : failedResults(outgoing, error)
    return new PushOperation(outgoing, send, failed) as PushOperation<Pushed>
  }

  /** A job of an unordered queue. Its name is `<partition>/<transactionId>`, a push's `jobName`. */
  job(name: string): Job {
    const { transport } = this.context
    return new Job(transport, this.#queue().name, toName(name, 'name'), this.#pop.consumerGroup)
  }

  /** A page of jobs with counts by status, within the builder's `group` and `partition` if set. */
  jobs(options: JobListOptions = {}): Promise<JobPage> {
    rejectUnknown(options, ['status', 'limit', 'after'], 'jobs()')
    const { consumerGroup, partition } = this.#pop
    return this.context.transport.send({
      method: 'GET',
      path: route`/jobs/${this.#queue().name}`,
      expects: 'jobs',
      query: { ...options, consumerGroup, partition },
    })
  }

  /** Ends every backoff in the builder's `group`, or in all groups. Resolves with their number. */
  retryJobs(): Promise<number> {
    const { consumerGroup, partition } = this.#pop
    if (partition !== undefined)
      throw new TypeError('retryJobs() cannot select a partition; use job(name).retry()')
    this.#rejectWhere('retryJobs()')
    rejectEmptyFilters(this.#pop, ['consumerGroup'], 'retryJobs()')
    return sendRetry(this.context.transport, this.#queue().name, { all: true, consumerGroup })
  }

  /** Cancels the unfinished jobs, within the builder's `partition` if set. Resolves with their number. */
  cancelJobs(options: JobCancelOptions = {}): Promise<number> {
    rejectUnknown(options, ['status', 'strict'], 'cancelJobs()')
    const { consumerGroup, partition } = this.#pop
    if (consumerGroup !== undefined)
      throw new TypeError('cancelJobs() cannot select a group; a cancellation applies to all')
    this.#rejectWhere('cancelJobs()')
    rejectEmptyFilters(options, ['status'], 'cancelJobs()')
    const { transport } = this.context
    return cancelMatching(transport, this.#queue().name, { status: options.status, partition })
  }

  #rejectUnsentConfig(call: string): void {
    if (this.#config?.isSent === false)
      throw new TypeError(
        `${call} does not apply config(); await config(options).create() first, or use defineQueue(name, options)`,
      )
  }

  #rejectWhere(call: string): void {
    if (this.#pop.where !== undefined)
      throw new TypeError(`${call} cannot filter with where(); list the jobs and use job(name)`)
  }

  /** Leases messages. A failure throws; it never looks like an empty queue. */
  async pop(): Promise<TracedMessage<Output>[]> {
    rejectPopOptions(arguments.length, 'pop()')
    return (await this.popResult()).messages
  }

  /** Like `pop`, with the sizes that the broker chose. */
  async popResult(): Promise<PopResult<Output>> {
    rejectPopOptions(arguments.length, 'popResult()')
    this.#rejectUnsentConfig('pop()')
    const result = await pop<Output>(this.context.transport, this.#pop, this.context.closing)
    if (this.definition?.schema)
      for (const message of result.messages)
        if (!hasRoundedPayload(message))
          message.data = await validateDelivered(this.definition, message.data)
    return result
  }

  /** Lists up to 1,000 partitions that have messages for the group, and what delays each. Leases nothing. */
  explain(): Promise<HeldPartition[]> {
    return explain(this.context.transport, { ...this.#pop, queue: this.#queue().name })
  }

  /** Pops and handles messages at least once, until a limit, the signal or `close()` stops it. */
  consume(
    handler: (input: Handled) => unknown,
    options: ConsumeOptions = {},
  ): ConsumeOperation<Handled> {
    rejectSurplus(arguments.length, 2, 'consume()')
    this.#rejectUnsentConfig('consume()')
    rejectUnknown(options, ['signal', 'timeout'], 'consume()')
    const timeoutMillis = toTimerMillis(options.timeout ?? '5m', 'timeout')
    const subscription = {
      definition: this.definition,
      pop: { ...this.#pop },
      consume: { ...this.#consume },
      signal: options.signal,
      timeoutMillis: integerAtLeast(1, timeoutMillis, 'timeout in milliseconds'),
    }
    return new ConsumeOperation(this.context, subscription, handler)
  }

  /** Starts a query for the queue's dead letters. */
  dlq(group = this.#pop.consumerGroup): DeadLetterQuery {
    const partition = this.#pop.partition === 'Default' ? undefined : this.#pop.partition
    return new DeadLetterQuery(this.context.transport, {
      queue: this.#queue().name,
      consumerGroup: group,
      partition,
    })
  }

  /** Reads partitions by offset without consuming them. */
  async fetch(
    partitions: Name | readonly Name[],
    options: FetchOptions = {},
  ): Promise<Map<string, Schemas['FetchedPartition']>> {
    rejectUnknown(options, ['offsets', 'maxBytes'], 'fetch()')
    const { maxBytes = 8 << 20 } = options
    const offsets =
      options.offsets instanceof Map
        ? options.offsets
        : new Map(Object.entries(options.offsets ?? {}))
    const entries = toList(partitions).map((name) => {
      const partition = toName(name, 'partition')
      return { queue: this.#queue().name, partition, offset: offsets.get(partition) ?? 0, maxBytes }
    })
    const response = await this.context.transport.send<Operations['fetch']['response']>({
      method: 'POST',
      path: route`/fetch`,
      body: { entries },
    })
    return new Map(response.entries.map((entry) => [entry.partition, entry]))
  }

  #queue(): QueueDefinition<Output, Input> {
    if (!this.definition) throw new TypeError('this call needs a queue name: queen.queue(name)')
    return this.definition
  }

  #setPop(settings: Partial<PopSettings>): this {
    Object.assign(this.#pop, settings)
    return this
  }

  #setConsume(settings: Partial<ConsumeSettings>): this {
    Object.assign(this.#consume, settings)
    return this
  }
}
