import { hasCode, NetworkError, PushError, toError } from '../errors.js'
import { handlerScope } from '../handler-scope.js'
import { fullQueueMillis } from '../http/retry.js'
import type { Transport } from '../http/transport.js'
import { Mutex, sleep } from '../support/async.js'
import { decode } from '../support/json.js'
import { integerAtLeast, rejectUnknown } from '../support/options.js'
import { type OutgoingItem, sendItems } from './push.js'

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
  /** Receives a batch that was rejected five times. Without it, the next flush throws. */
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

const maxRejections = 5

interface QueueBuffer {
  readonly queue: string
  settings: BufferSettings
  /** Encoded items, including the batch in flight. */
  readonly items: string[]
  /** Serializes pushes, so that those that wait for space keep their order. */
  readonly admission: Mutex
  readonly sending: Mutex
  since: number
  timer?: NodeJS.Timeout
  /** Why a batch was dropped that nobody has been told about. */
  dropped?: Error
}

/** One buffer per queue, each with at most one batch in flight. */
export class Buffers {
  readonly #buffers = new Map<string, QueueBuffer>()
  #flushes = 0

  constructor(
    private readonly transport: Transport,
    private readonly closing: AbortSignal,
  ) {}

  add(queue: string, settings: BufferSettings, prepare: () => Promise<string[]>): Promise<void> {
    const buffer = this.#buffers.get(queue) ?? {
      queue,
      settings,
      items: [],
      admission: new Mutex(),
      sending: new Mutex(),
      since: 0,
    }
    this.#buffers.set(queue, buffer)
    return buffer.admission.run(async () => {
      this.transport.assertOpen()
      const { messageCount, maxSize, timeMillis } = settings
      for (const item of await prepare()) {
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
    })
  }

  /** Flushes one queue's buffer, or all of them. */
  async flush(queue?: string): Promise<void> {
    const buffers = [...this.#buffers.values()].filter(
      (buffer) => queue === undefined || buffer.queue === queue,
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

  /** Sends up to `maxBatches` batches while `minimum` items are waiting. Never rejects. */
  #drain(buffer: QueueBuffer, minimum: number, maxBatches = Infinity): Promise<void> {
    return buffer.sending.run(async () => {
      for (let sent = 0; sent < maxBatches && buffer.items.length >= minimum; sent++) {
        const batch = buffer.items.slice(0, buffer.settings.messageCount)
        await this.#deliver(buffer, batch)
        buffer.items.splice(0, batch.length)
        buffer.since = performance.now()
        this.#flushes++
      }
      if (buffer.items.length > 0) return
      clearTimeout(buffer.timer)
      buffer.timer = undefined
    })
  }

  async #deliver(buffer: QueueBuffer, batch: string[]): Promise<void> {
    const { queue } = buffer
    for (let rejections = 0; ;) {
      try {
        const results = await sendItems(this.transport, queue, batch, { rejectWhenFull: true })
        batch = batch.filter((_, index) => results[index]?.status === 'error')
        if (batch.length === 0) return
        throw new PushError(results)
      } catch (error) {
        // An outage or a full queue is waited out, unless the client is closing.
        const full = hasCode(error, 'queue_full')
        const outage =
          error instanceof NetworkError || (error as { status?: number }).status === 503
        if (!(full || outage) || this.closing.aborted) rejections++
        if (rejections === maxRejections) return this.#drop(buffer, batch, toError(error))
        if (full) this.transport.log.warnOnce(`queue "${queue}" is full; buffered pushes wait`)
        await sleep(full ? fullQueueMillis(Math.random()) : buffer.settings.retryDelayMillis)
      }
    }
  }

  /** Does not wait for the callback, which may push to this buffer again. */
  #drop(buffer: QueueBuffer, batch: string[], error: Error): void {
    const { onBufferError } = buffer.settings
    const report = (cause: unknown) => {
      buffer.dropped = toError(cause)
      this.transport.log.write(
        'error',
        `dropped ${batch.length} buffered messages for "${buffer.queue}": ${buffer.dropped.message}`,
      )
    }
    if (!onBufferError) return report(error)
    const items = batch.map((item) => decode(item, true) as OutgoingItem)
    handlerScope.run(undefined, async () => await onBufferError(items, error)).catch(report)
  }
}
