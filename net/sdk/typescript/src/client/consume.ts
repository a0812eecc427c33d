import {
  describeError,
  isBelowLevel,
  isDuplicateRollback,
  isWaitedOut,
  NonRetryable,
  SchemaError,
  toError,
} from '../errors.js'
import { runHandler } from '../handler-scope.js'
import { type Attempts, newCall } from '../http/attempts.js'
import { route } from '../http/path.js'
import { type QueueDefinition, validateDelivered } from '../queue-definition.js'
import { forwardAbort, Lazy, sharedController, sleep } from '../support/async.js'
import type { Duration } from '../support/duration.js'
import { rejectGenerator } from '../support/generators.js'
import { assertExactPayload } from '../support/long-fractions.js'
import { type AckOperation, renewLease, sendAcks, toAck } from './ack.js'
import { type ClientContext, tracked } from './context.js'
import { Delivery, rolledBackAcks } from './deliveries.js'
import { byPartition, looksLikeJob } from './message.js'
import { overdueDelayMillis, OverdueHandlers } from './overdue-handlers.js'
import { pop, type PopSettings, recoverBatch, type TracedMessage } from './pop.js'
import { newPopName } from './pop-name.js'
import { Suspects } from './suspects.js'

/** Options of `consume()`. */
export interface ConsumeOptions {
  /** Stops the consumer once its running handlers have returned. */
  signal?: AbortSignal
  /** How long the lease is renewed for one handler call. Default `'5m'`. */
  timeout?: Duration
}

export interface ConsumeSettings {
  each: boolean
  concurrency: number
  limit: number
  idleMillis: number
  autoAck: boolean
}

export interface Subscription {
  definition?: QueueDefinition
  pop: PopSettings
  consume: ConsumeSettings
  signal?: AbortSignal
  timeoutMillis: number
}

const pollMillis = 100
const outageMillis = 1000
/** A third of the shortest lease. */
const minRenewMillis = 333
/** Limits the effect of a lease time that is lowered while a handler runs. */
const maxRenewMillis = 10_000

/** Messages that have succeeded or failed together. */
interface Outcome {
  messages: TracedMessage[]
  error?: Error
}

const isFinal = (error: Error): boolean =>
  error instanceof NonRetryable || error instanceof SchemaError || isDuplicateRollback(error)

/** The open message that has caused the error, if only one can have. */
function findCulprit(open: TracedMessage[], error: Error): TracedMessage | undefined {
  if (open.length === 1) return open[0]
  const acks = rolledBackAcks.get(error)
  if (acks?.length !== 1) return undefined
  const { partitionId, transactionId } = acks[0]!
  return open.find(
    (each) => each.partitionId === partitionId && each.transactionId === transactionId,
  )
}

/** The automatic ack would complete such a message without the rest of its transaction. */
function rejectUncommitted(messages: TracedMessage[], delivery: Delivery<TracedMessage>): void {
  const message = messages.find((each) => delivery.awaitsCommit(each))
  if (message)
    throw new TypeError(
      `the handler returned before the transaction that acks "${message.transactionId}" was committed; call and await its commit()`,
    )
}

/** A consumer that starts when it is awaited and resolves when it stops. */
export class ConsumeOperation<Input> extends Lazy<void> {
  readonly #stop = sharedController()
  readonly #overdue: OverdueHandlers
  readonly #suspects = new Suspects()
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
    this.#overdue = new OverdueHandlers(context.transport)
  }

  /** Called after the handler returns, before the automatic ack. It only observes. */
  onSuccess(callback: (input: Input, result: unknown) => unknown): this {
    this.#onSuccess = callback
    return this
  }

  /** Called after the handler throws, before the failure is acked. It only observes. */
  onError(callback: (input: Input, error: Error) => unknown): this {
    this.#onError = callback
    return this
  }

  protected async execute(): Promise<void> {
    rejectGenerator(this.handler, 'a handler')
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
    const renewals = new AbortController()
    const started = new Set<TracedMessage>()
    const call = { running: true, owners: [this.context] }
    // Messages without a lease cannot be handed back.
    const isHeld = (message: TracedMessage) => Boolean(leaseId) && this.#overdue.holds(message)
    let hasFailed = false
    const units =
      this.subscription.consume.each || this.#suspects.areIn(messages)
        ? messages.map((message) => [message])
        : [messages.filter((message) => !isHeld(message)).slice(0, limit)]
    if (leaseId) {
      this.context.deliveries.set(leaseId, delivery)
      void this.#keepLease(leaseId, messages, delivery, renewals.signal)
    }
    const mustEnd = () =>
      this.#stop.signal.aborted || started.size >= limit || renewals.signal.aborted
    try {
      for (const unit of units) {
        const [first] = unit
        if (!first || (leaseId && mustEnd())) break
        if (!delivery.isOpen(first) || delivery.isLost(first) || isHeld(first)) continue
        // A job that has waited for another may have been cancelled meanwhile.
        if (leaseId && started.size > 0 && looksLikeJob(first)) {
          if (!(await this.#renew(leaseId, delivery)) || mustEnd()) break
          if (delivery.isLost(first)) continue
        }
        const scope = { call, allowsWrites: true }
        const outcomes = await runHandler(scope, () => this.#handle(unit, delivery, renewals))
        for (const outcome of outcomes) for (const message of outcome.messages) started.add(message)
        hasFailed ||= outcomes.some(({ error }) => error)
      }
      if (!hasFailed) this.#suspects.recordSuccess(started)
    } finally {
      call.running = false
      const unstarted = byPartition(messages.filter((message) => !started.has(message)))
      const handBack = unstarted.flatMap(([first]) => {
        const open = delivery.firstOpen(first!.partitionId)
        if (!open || delivery.isLost(open)) return []
        return toAck(open, 'retry', isHeld(open) ? { delayMs: overdueDelayMillis } : {})
      })
      await this.#ack(handBack, delivery)
      renewals.abort()
      if (leaseId) this.context.deliveries.delete(leaseId)
    }
    return started.size
  }

  async #handle(
    unit: TracedMessage[],
    delivery: Delivery<TracedMessage>,
    renewals: AbortController,
  ): Promise<Outcome[]> {
    const { consume, timeoutMillis } = this.subscription
    const { log } = this.context.transport
    const running = this.#run(unit, delivery)
    const onTimeout = () => {
      renewals.abort()
      for (const [first] of byPartition(unit)) this.#overdue.add(first!, running)
      log.write(
        'warn',
        `handler on "${unit[0]!.queue}" timed out after ${timeoutMillis} ms, so its lease is no longer renewed`,
      )
    }
    const timer = unit[0]!.leaseId ? setTimeout(onTimeout, timeoutMillis) : undefined
    const outcomes = await running
    clearTimeout(timer)
    for (const { messages, error } of outcomes) {
      const open = messages.filter((message) => delivery.isOpen(message))
      if (error) {
        this.#suspects.recordFailure(messages)
        await this.#ack(this.#failureAcks(open, error, delivery), delivery)
      } else if (consume.autoAck)
        await this.#ack(
          open.map((message) => toAck(message, true, {})),
          delivery,
        )
    }
    return outcomes
  }

  #failureAcks(
    open: TracedMessage[],
    error: Error,
    delivery: Delivery<TracedMessage>,
  ): AckOperation[] {
    const culprit = isFinal(error) ? findCulprit(open, error) : undefined
    const heads = () => byPartition(open).map(([first]) => delivery.firstOpen(first!.partitionId)!)
    // A dead letter cannot pass an open message. Its ack releases the messages behind it.
    if (culprit && culprit === delivery.firstOpen(culprit.partitionId))
      return heads().map((head) =>
        head === culprit ? toAck(head, 'dlq', { error }) : toAck(head, 'retry', {}),
      )
    // Only the culprit may spend a retry. The messages come back one per call.
    if (open.length > 1) return heads().map((head) => toAck(head, 'retry', { error }))
    return open.flatMap((failed) => {
      // Earlier messages without an ack must come back too.
      const first = delivery.firstOpen(failed.partitionId)!
      const earlier = first === failed ? [] : [toAck(first, 'retry', {})]
      return [...earlier, toAck(failed, 'failed', { error })]
    })
  }

  /** Calls the handler with each partition's messages up to its first invalid one, which fails alone. */
  async #run(unit: TracedMessage[], delivery: Delivery<TracedMessage>): Promise<Outcome[]> {
    const { definition } = this.subscription
    const valid: TracedMessage[] = []
    const invalid: Outcome[] = []
    const cut = new Set<string>()
    for (const message of unit) {
      if (cut.has(message.partitionId)) continue
      try {
        assertExactPayload(message)
        if (definition?.schema) message.data = await validateDelivered(definition, message.data)
        valid.push(message)
      } catch (thrown) {
        invalid.push({ messages: [message], error: toError(thrown) })
        // Without a lease, the messages behind it would never come back.
        if (message.leaseId) cut.add(message.partitionId)
      }
    }
    const handled = valid.length > 0 ? [await this.#callHandler(valid, delivery)] : []
    for (const outcome of invalid) await this.#observe(outcome, this.#inputOf(outcome.messages))
    return [...handled, ...invalid]
  }

  /** A copy, because the handler may change its list. */
  #inputOf(messages: TracedMessage[]): Input {
    return (this.subscription.consume.each ? messages[0] : [...messages]) as Input
  }

  async #callHandler(
    messages: TracedMessage[],
    delivery: Delivery<TracedMessage>,
  ): Promise<Outcome> {
    const outcome: Outcome = { messages }
    const input = this.#inputOf(messages)
    let result: unknown
    try {
      result = await this.handler(input)
      rejectGenerator(result, 'a handler')
      if (this.subscription.consume.autoAck) rejectUncommitted(messages, delivery)
    } catch (thrown) {
      outcome.error = toError(thrown)
    }
    await this.#observe(outcome, input, result)
    return outcome
  }

  async #observe({ messages, error }: Outcome, input: Input, result?: unknown): Promise<void> {
    const report = (name: string, error: Error) => {
      const text = `${name} failed on "${messages[0]!.queue}": ${describeError(error)}`
      this.context.transport.log.write('warn', text, {}, error)
    }
    try {
      if (!error) await this.#onSuccess?.(input, result)
      else if (this.#onError) await this.#onError(input, error)
      else report('handler', error)
    } catch (thrown) {
      report(error ? 'onError' : 'onSuccess', toError(thrown))
    }
  }

  /** A partition whose ack fails is left to the expiry of its lease. */
  async #ack(acks: AckOperation[], delivery: Delivery<TracedMessage>): Promise<void> {
    if (this.subscription.pop.autoAck) return
    const { signal } = this.#stop
    const { log } = this.context.transport
    let isFailing = false
    const resend = async ({ message }: Error) => {
      if (signal.aborted) return false
      if (!isFailing) log.write('warn', `ack failed, trying again: ${message}`)
      isFailing = true
      await sleep(outageMillis, signal)
      return true
    }
    let rejected = acks
    try {
      const { results, success, error } = await sendAcks(this.context, acks, resend)
      rejected = acks.filter((_, index) => !results[index]?.success)
      if (!success) log.write('warn', `ack failed: ${error}`)
    } catch (error) {
      log.write('warn', `ack failed: ${toError(error).message}`)
    }
    for (const { partitionId } of rejected) delivery.abandon(partitionId)
  }

  /** Resolves with whether the lease was renewed, and tells `delivery` what it still covers. */
  async #renew(
    leaseId: string,
    delivery: Delivery<TracedMessage>,
    attempts?: Attempts,
  ): Promise<boolean> {
    const onKept = (partitionIds: string[]) => delivery.keepOnly(partitionIds)
    return (await renewLease(this.context, leaseId, onKept, attempts)).success
  }

  /** It renews often enough for any lease until it knows the lease time. */
  async #keepLease(
    leaseId: string,
    messages: TracedMessage[],
    delivery: Delivery<TracedMessage>,
    finished: AbortSignal,
  ): Promise<void> {
    // Renewals are attempts of one call until one succeeds, so the broker rejects a late one.
    let attempts = newCall()
    let delay = minRenewMillis
    for (let needsLeaseTime = true; ; needsLeaseTime = false) {
      await sleep(delay, finished)
      if (finished.aborted) return
      // A quick handler causes no lookup, and a slow lookup delays no renewal.
      if (needsLeaseTime)
        void this.#renewalInterval(messages, finished).then((millis) => (delay = millis))
      if (await this.#renew(leaseId, delivery, attempts)) attempts = newCall()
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
