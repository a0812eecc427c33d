import { describeError, isBelowLevel, isWaitedOut, toError } from '../errors.js'
import { runHandler } from '../handler-scope.js'
import { newCall } from '../http/attempts.js'
import { route } from '../http/path.js'
import { type QueueDefinition, validateDelivered } from '../queue-definition.js'
import { forwardAbort, Lazy, sharedController, sleep } from '../support/async.js'
import { rejectGenerator } from '../support/generators.js'
import { type AckOperation, renewLease, sendAcks, toAck } from './ack.js'
import { type ClientContext, tracked } from './context.js'
import { Delivery } from './deliveries.js'
import { byPartition } from './message.js'
import { pop, type PopSettings, recoverBatch, type TracedMessage } from './pop.js'
import { newPopName } from './pop-name.js'

export interface ConsumeSettings {
  each: boolean
  concurrency: number
  limit: number
  idleMillis: number
  autoAck: boolean
  renew: boolean
  renewMillis?: number
}

export interface Subscription {
  definition?: QueueDefinition
  pop: PopSettings
  consume: ConsumeSettings
  signal?: AbortSignal
}

const pollMillis = 100
const outageMillis = 1000
/** A third of the shortest lease. */
const minRenewMillis = 333
/** Limits the effect of a lease time that is lowered while a handler runs. */
const maxRenewMillis = 10_000

/** A consumer that starts when it is awaited and resolves when it stops. */
export class ConsumeOperation<Input> extends Lazy<void> {
  readonly #stop = sharedController()
  #lacksLeaseTime = false
  #onSuccess?: (input: Input, result: unknown) => unknown
  #onError?: (input: Input, error: Error) => unknown

  /** @internal */
  constructor(
    private readonly context: ClientContext,
    private readonly subscription: Subscription,
    private readonly handler: (input: Input) => unknown,
  ) {
    super()
  }

  /** Called after the handler returns. Turns automatic acks off. */
  onSuccess(callback: (input: Input, result: unknown) => unknown): this {
    this.#onSuccess = callback
    return this
  }

  /** Called after the handler throws. Turns automatic acks off, including `failed`. */
  onError(callback: (input: Input, error: Error) => unknown): this {
    this.#onError = callback
    return this
  }

  protected async execute(): Promise<void> {
    // `onSuccess` receives the handler's result, and may run it.
    if (!this.#onSuccess) rejectGenerator(this.handler, 'a handler')
    const links = [this.subscription.signal, this.context.closing].map((signal) =>
      forwardAbort(signal, this.#stop),
    )
    const loops = Array.from({ length: this.subscription.consume.concurrency }, () =>
      this.#loop().catch((error: unknown) => {
        this.#stop.abort()
        throw error
      }),
    )
    await tracked(this.context, Promise.allSettled(loops), this.#stop)
    for (const unlink of links) unlink()
    await Promise.all(loops)
  }

  async #loop(): Promise<void> {
    const { pop: settings, consume } = this.subscription
    const { signal } = this.#stop
    const { transport } = this.context
    let remaining = consume.limit
    let idleAt = performance.now() + consume.idleMillis
    let name = newPopName()
    let isFailing = false
    let isUnanswered = false
    while (remaining > 0 && !signal.aborted) {
      const waitMillis = Math.min(settings.timeout, transport.maxPollMillis)
      const timeout = Math.max(1, Math.ceil(Math.min(waitMillis, idleAt - performance.now())))
      // Messages that are committed on delivery cannot be handed back, so none may be left over.
      const wanted =
        settings.batch ??
        (settings.autoAck && settings.autopilot && remaining < Infinity ? 200 : undefined)
      const batch = wanted === undefined ? undefined : Math.min(wanted, remaining)
      let messages: TracedMessage[]
      try {
        messages = (await pop(transport, { ...settings, timeout, batch }, signal, name)).messages
      } catch (error) {
        // No pop is sent before the level is confirmed.
        isUnanswered = transport.level.isConfirmed
        if (signal.aborted) break
        if (!isWaitedOut(error) || performance.now() >= idleAt) throw error
        if (isBelowLevel(error)) transport.log.warnOnce(error.message)
        else if (!isFailing) transport.log.write('warn', `pop failed: ${toError(error).message}`)
        isFailing = true
        await sleep(outageMillis, signal)
        continue
      }
      name = newPopName()
      if (isFailing) this.context.transport.log.write('warn', 'pops succeed again')
      isFailing = isUnanswered = false
      if (messages.length > 0) {
        remaining -= await this.#process(messages, remaining)
        idleAt = performance.now() + consume.idleMillis
      } else if (performance.now() >= idleAt) return
      else if (!settings.wait) await sleep(pollMillis, signal)
    }
    if (!isUnanswered || settings.autoAck) return
    const unseen = await recoverBatch(transport, settings, name)
    if (unseen.length > 0) await this.#process(unseen, 0)
  }

  /** Returns the number of messages that the handler received. */
  async #process(messages: TracedMessage[], limit: number): Promise<number> {
    const { leaseId } = messages[0]!
    const delivery = new Delivery(messages)
    const finished = new AbortController()
    const started = new Set<TracedMessage>()
    /** An ack of a later message of their partitions would complete these. */
    const failed = new Map<string, TracedMessage>()
    const call = { running: true, owners: [this.context] }
    if (leaseId) this.context.deliveries.set(leaseId, delivery)
    if (leaseId && this.subscription.consume.renew)
      void this.#keepLease(leaseId, messages, delivery, finished.signal)
    try {
      for (const unit of this.subscription.consume.each
        ? messages.map((message) => [message])
        : [messages.slice(0, limit)]) {
        if (leaseId && (this.#stop.signal.aborted || started.size >= limit)) break
        if (!delivery.isOpen(unit[0]!) || failed.has(unit[0]!.partitionId)) continue
        if (delivery.isLost(unit[0]!)) continue
        for (const message of unit) started.add(message)
        const onThrow = () => unit.forEach((message) => failed.set(message.partitionId, message))
        await runHandler({ call, allowsWrites: true }, () => this.#handle(unit, delivery, onThrow))
      }
    } finally {
      call.running = false
      const handBack = byPartition(messages.filter((message) => !started.has(message))).flatMap(
        ([first]) => {
          if (delivery.isLost(first!)) return []
          // A failure that `onError` left without an ack comes back when its lease expires.
          const failure = failed.get(first!.partitionId)
          if (failure && delivery.isOpen(failure)) return []
          // The first open message is named, because an ack would complete the ones before it.
          return delivery.firstOpen(first!.partitionId) ?? []
        },
      )
      await this.#ack(
        handBack.map((message) => toAck(message, 'retry', {})),
        delivery,
      )
      finished.abort()
      if (leaseId) this.context.deliveries.delete(leaseId)
    }
    return started.size
  }

  async #handle(
    unit: TracedMessage[],
    delivery: Delivery<TracedMessage>,
    onThrow: () => void,
  ): Promise<void> {
    const { definition, consume } = this.subscription
    const input = (consume.each ? unit[0] : unit) as Input
    const open = () => unit.filter((message) => delivery.isOpen(message))
    let result: unknown
    try {
      if (definition?.schema)
        for (const message of unit) message.data = await validateDelivered(definition, message.data)
      result = await this.handler(input)
      if (!this.#onSuccess) rejectGenerator(result, 'a handler')
    } catch (thrown) {
      const error = toError(thrown)
      onThrow()
      if (this.#onError) await this.#onError(input, error)
      else {
        this.context.transport.log.write(
          'warn',
          `handler failed on "${unit[0]!.queue}": ${describeError(error)}`,
          {},
          error,
        )
        const acks = byPartition(open()).flatMap((failed) => {
          // Earlier messages without an ack must come back, not be completed by this one.
          const first = delivery.firstOpen(failed[0]!.partitionId)!
          const earlier = first === failed[0] ? [] : [toAck(first, 'retry', {})]
          return [...earlier, ...failed.map((message) => toAck(message, 'failed', { error }))]
        })
        await this.#ack(acks, delivery)
      }
      return
    }
    if (this.#onSuccess) await this.#onSuccess(input, result)
    else if (consume.autoAck && !this.#onError)
      await this.#ack(
        open().map((message) => toAck(message, true, {})),
        delivery,
      )
  }

  async #ack(acks: AckOperation[], delivery: Delivery<TracedMessage>): Promise<void> {
    if (this.subscription.pop.autoAck) return
    const { signal } = this.#stop
    let isFailing = false
    const { results, success, error } = await sendAcks(this.context, acks, async ({ message }) => {
      if (signal.aborted) return false
      if (!isFailing)
        this.context.transport.log.write('warn', `ack failed, trying again: ${message}`)
      isFailing = true
      await sleep(outageMillis, signal)
      return true
    })
    if (success) return
    this.context.transport.log.write('warn', `ack failed: ${error}`)
    acks.forEach((ack, index) => results[index]?.success || delivery.abandon(ack.partitionId))
  }

  /** Without an interval, it renews often enough for any lease until it knows the lease time. */
  async #keepLease(
    leaseId: string,
    messages: TracedMessage[],
    delivery: Delivery<TracedMessage>,
    finished: AbortSignal,
  ): Promise<void> {
    const { renewMillis } = this.subscription.consume
    const onKept = (partitionIds: string[]) => delivery.keepOnly(partitionIds)
    // Renewals are attempts of one call until one succeeds, so the broker rejects a late one.
    let attempts = newCall()
    let delay = renewMillis ?? minRenewMillis
    for (let needsLeaseTime = renewMillis === undefined; ; needsLeaseTime = false) {
      await sleep(delay, finished)
      if (finished.aborted) return
      // A quick handler causes no lookup, and a slow lookup delays no renewal.
      if (needsLeaseTime)
        void this.#renewalInterval(messages, finished).then((millis) => (delay = millis))
      const { success } = await renewLease(this.context, leaseId, onKept, attempts)
      if (success) attempts = newCall()
    }
  }

  /** A renewal's expiry is on the broker's clock, so it does not reveal the lease's length. */
  async #renewalInterval(messages: TracedMessage[], finished: AbortSignal): Promise<number> {
    const { transport } = this.context
    const lastOfEachQueue = new Map(messages.map((message) => [message.queue, message]))
    let millis = maxRenewMillis
    try {
      for (const { partitionId, transactionId } of lastOfEachQueue.values()) {
        const { queueConfig } = await transport.send<{ queueConfig: { leaseTime: number } }>({
          method: 'GET',
          path: route`/messages/${partitionId}/${transactionId}`,
          signal: finished,
        })
        millis = Math.min(millis, (queueConfig.leaseTime * 1000) / 3)
      }
      this.#lacksLeaseTime = false
      return millis
    } catch (error) {
      if (!finished.aborted && !this.#lacksLeaseTime) {
        this.#lacksLeaseTime = true
        transport.log.write(
          'warn',
          `could not read the queue's lease time: ${toError(error).message}`,
        )
      }
      return minRenewMillis
    }
  }
}
