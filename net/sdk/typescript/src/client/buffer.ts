import { randomUUIDv7 } from 'node:crypto'
import {
  hasCode,
  isOutcomeUnknown,
  isRejection,
  isWaitedOut,
  PushError,
  toError,
} from '../errors.js'
import { handlerScope } from '../handler-scope.js'
import { type Caller, currentCaller } from '../http/caller.js'
import { Attempts } from '../http/attempts.js'
import { fullQueueMillis } from '../http/retry.js'
import type { Transport } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'
import { Mutex, sleep } from '../support/async.js'
import { rejectGenerator } from '../support/generators.js'
import { decode } from '../support/json.js'
import { integerAtLeast, rejectUnknown } from '../support/options.js'
import { type OutgoingItem, pushRequest, type PushRow } from './push.js'
import type { QueueCreator } from './queue-creator.js'
import { type Activities, processIsExiting } from './signals.js'

/** Options of client-side batching. A queue has one buffer. */
export interface BufferOptions {
  /** Messages per batch. Default 100. */
  messageCount?: number
  /** How long an incomplete batch waits. Default 1000. */
  timeMillis?: number
  /** The number of messages at which pushes wait. Default: four batches. */
  maxSize?: number
  /** Default 250. */
  retryDelayMillis?: number
  /** Receives the items that the broker refuses. Without it, the next flush throws. */
  onBufferError?: (items: OutgoingItem[], error: Error) => unknown
}

/** The result of a buffered push. The messages are not durable yet. */
export interface Buffered {
  buffered: boolean
  count: number
}

/** A snapshot of a client's buffers. `oldestBufferAge` is in milliseconds. */
export interface BufferStats {
  activeBuffers: number
  totalBufferedMessages: number
  oldestBufferAge: number
  flushesPerformed: number
}

export type BufferSettings = Required<Omit<BufferOptions, 'onBufferError'>> & BufferOptions

export function toBufferSettings(options: BufferOptions): BufferSettings {
  rejectUnknown(
    options,
    ['messageCount', 'timeMillis', 'maxSize', 'retryDelayMillis', 'onBufferError'],
    'buffer()',
  )
  const messageCount = integerAtLeast(1, options.messageCount ?? 100, 'messageCount')
  return {
    messageCount,
    timeMillis: integerAtLeast(0, options.timeMillis ?? 1000, 'timeMillis'),
    maxSize: integerAtLeast(1, options.maxSize ?? 4 * messageCount, 'maxSize'),
    retryDelayMillis: integerAtLeast(0, options.retryDelayMillis ?? 250, 'retryDelayMillis'),
    onBufferError: options.onBufferError,
  }
}

/** The attempts for a batch that is refused as a whole, or that fails while the client closes. */
const maxAttempts = 5

/**
 * How long a repeated batch is still recognized, by its idempotency key or by its messages' ids.
 * A minute is left for the repeat to arrive.
 */
const repeatWindowOf = ({ options }: QueueDefinition): number =>
  (Math.max(600, options.dedupWindowSeconds ?? 3600) - 60) * 1000

interface BufferedItem {
  json: string
  /** Set if the token depends on the caller. */
  caller: Caller | undefined
}

interface QueueBuffer {
  queue: QueueDefinition
  settings: BufferSettings
  /** Includes the batch in flight. */
  readonly items: BufferedItem[]
  /** Serializes pushes, so that those that wait for space keep their order. */
  readonly admission: Mutex
  readonly sending: Mutex
  /** Pushes whose items are not all in `items` yet. */
  admitting: number
  since: number
  timer?: NodeJS.Timeout
  /** Set while there is something to flush. */
  endActivity?: () => void
  /** Why items were dropped that nobody has been told about. */
  dropped?: Error
}

/** One buffer per queue, each with at most one batch in flight. */
export class Buffers {
  readonly #buffers = new Map<string, QueueBuffer>()
  #flushes = 0

  constructor(
    private readonly transport: Transport,
    private readonly queues: QueueCreator,
    private readonly activities: Activities,
    private readonly closing: AbortSignal,
  ) {}

  async add(
    queue: QueueDefinition,
    settings: BufferSettings,
    prepare: () => Promise<string[]>,
  ): Promise<void> {
    // Accepting would lose the items, and throwing would end the process before the last flush.
    if (processIsExiting()) return new Promise(() => undefined)
    const buffer = this.#buffers.get(queue.name) ?? {
      queue,
      settings,
      items: [],
      admission: new Mutex(),
      sending: new Mutex(),
      admitting: 0,
      since: 0,
    }
    this.#buffers.set(queue.name, buffer)
    if (Object.keys(queue.options).length > 0) buffer.queue = queue
    buffer.admitting++
    buffer.endActivity ??= this.activities.begin({
      kind: 'buffer',
      finish: () => this.flush(queue.name),
    })
    const caller = this.transport.tokenVariesByCaller ? currentCaller() : undefined
    try {
      await buffer.admission.run(async () => {
        this.transport.assertOpen()
        const items = (await prepare()).map((json) => ({ json, caller }))
        await this.#admit(buffer, settings, items)
      })
    } finally {
      buffer.admitting--
      this.#restIfEmpty(buffer)
    }
  }

  /** Flushes one queue's buffer, or all of them. */
  async flush(queue?: string): Promise<void> {
    const buffers = [...this.#buffers.values()].filter(
      (buffer) => queue === undefined || buffer.queue.name === queue,
    )
    await Promise.all(buffers.map((buffer) => buffer.admission.run(() => this.#drain(buffer, 1))))
    const dropped = buffers.find((buffer) => buffer.dropped)?.dropped
    for (const buffer of buffers) buffer.dropped = undefined
    if (dropped) throw dropped
  }

  stats(): BufferStats {
    const active = [...this.#buffers.values()].filter((buffer) => buffer.items.length > 0)
    return {
      activeBuffers: active.length,
      totalBufferedMessages: active.reduce((sum, buffer) => sum + buffer.items.length, 0),
      oldestBufferAge: Math.max(0, ...active.map((buffer) => performance.now() - buffer.since)),
      flushesPerformed: this.#flushes,
    }
  }

  async #admit(
    buffer: QueueBuffer,
    settings: BufferSettings,
    items: BufferedItem[],
  ): Promise<void> {
    const { messageCount, maxSize, timeMillis } = settings
    for (const item of items) {
      while (buffer.items.length >= maxSize) await this.#drain(buffer, 1, 1)
      if (buffer.items.length === 0) {
        buffer.since = performance.now()
        buffer.settings = settings
      }
      buffer.items.push(item)
      if (buffer.items.length % messageCount === 0) void this.#drain(buffer, messageCount)
      buffer.timer ??= setTimeout(() => {
        buffer.timer = undefined
        void this.#drain(buffer, 1)
      }, timeMillis)
    }
  }

  /** Sends up to `maxBatches` batches while `minimum` items are waiting. Never rejects. */
  #drain(buffer: QueueBuffer, minimum: number, maxBatches = Infinity): Promise<void> {
    return buffer.sending.run(async () => {
      for (let sent = 0; sent < maxBatches && buffer.items.length >= minimum; sent++) {
        try {
          const batch = buffer.items.slice(0, buffer.settings.messageCount)
          if (this.transport.tokenVariesByCaller) await this.#deliverByToken(buffer, batch)
          else await this.#deliver(buffer, batch.length)
        } catch (error) {
          // Sending the later items would leave a gap in their partitions.
          this.#drop(buffer, buffer.items.splice(0), toError(error))
        }
        buffer.since = performance.now()
        this.#flushes++
      }
      this.#restIfEmpty(buffer)
    })
  }

  #restIfEmpty(buffer: QueueBuffer): void {
    if (buffer.items.length > 0) return
    clearTimeout(buffer.timer)
    buffer.timer = undefined
    if (buffer.admitting > 0) return
    buffer.endActivity?.()
    buffer.endActivity = undefined
  }

  /** Delivers `batch` in order. Only neighbours whose callers have the same token share a request. */
  async #deliverByToken(buffer: QueueBuffer, batch: BufferedItem[]): Promise<void> {
    const tokens = new Map<Caller | undefined, unknown>()
    let failed = false
    for (const { caller } of batch) {
      if (tokens.has(caller)) continue
      // A caller whose token is unknown equals no other, and its request waits out the failure.
      const resolve = () =>
        this.transport.resolveToken(false).catch(() => ((failed = true), caller))
      tokens.set(caller, failed ? caller : await caller!(resolve))
    }
    for (let start = 0, end = 1; end <= batch.length; end++) {
      const { caller } = batch[start]!
      if (end < batch.length && tokens.get(batch[end]!.caller) === tokens.get(caller)) continue
      await caller!(() => this.#deliver(buffer, end - start))
      start = end
    }
  }

  /** Removes the first `count` items. Throws if an outage outlasts the attempts of a closing client. */
  async #deliver(buffer: QueueBuffer, count: number): Promise<void> {
    const batch = buffer.items.slice(0, count)
    try {
      const results = await this.#send(
        buffer,
        batch.map(({ json }) => json),
      )
      const refused = batch.filter((_, index) => results[index]?.status === 'error')
      if (refused.length > 0) this.#drop(buffer, refused, new PushError(results))
    } catch (error) {
      if (isWaitedOut(error) && !isOutcomeUnknown(error)) throw error
      if (count > 1 && isRejection(error, 400, 413)) {
        await this.#deliver(buffer, count >> 1)
        return this.#deliver(buffer, count - (count >> 1))
      }
      this.#drop(buffer, batch, toError(error))
    }
    buffer.items.splice(0, count)
  }

  /** Waits out an outage or a full queue, unless the client is closing. */
  async #send(buffer: QueueBuffer, batch: string[]): Promise<PushRow[]> {
    const { name } = buffer.queue
    const [key, sent] = [randomUUIDv7(), new Attempts(repeatWindowOf(buffer.queue))]
    for (let attempts = 0; ;) {
      try {
        await this.queues.ensure(buffer.queue)
        return await this.transport.sendKeyed(pushRequest([buffer.queue], batch, true), key, sent)
      } catch (error) {
        if (isRejection(error, 400, 413) || isOutcomeUnknown(error)) throw error
        const waits = isWaitedOut(error) && !this.closing.aborted && !processIsExiting()
        if (!waits && ++attempts === maxAttempts) throw error
        const full = hasCode(error, 'queue_full')
        if (full) this.transport.log.warnOnce(`queue "${name}" is full; buffered pushes wait`)
        else if (waits)
          this.transport.log.warnOnce(
            `buffered pushes to "${name}" wait: ${toError(error).message}`,
          )
        await sleep(full ? fullQueueMillis(Math.random()) : buffer.settings.retryDelayMillis)
      }
    }
  }

  /** Does not wait for the callback, which may push to this buffer again. */
  #drop(buffer: QueueBuffer, batch: BufferedItem[], error: Error): void {
    const { onBufferError } = buffer.settings
    const report = (cause: unknown) => {
      buffer.dropped = toError(cause)
      this.transport.log.write(
        'error',
        `dropped ${batch.length} buffered messages for "${buffer.queue.name}": ${buffer.dropped.message}`,
      )
    }
    if (!onBufferError) return report(error)
    const items = batch.map(({ json }) => decode(json) as OutgoingItem)
    handlerScope
      .run(undefined, async () =>
        rejectGenerator(await onBufferError(items, error), 'onBufferError'),
      )
      .catch(report)
  }
}
