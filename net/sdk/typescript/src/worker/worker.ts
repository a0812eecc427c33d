import { hostname } from 'node:os'
import { type ClientContext, tracked } from '../client/context.js'
import { byPartition, type Message } from '../client/message.js'
import { HttpError, RetryAfter, toError } from '../errors.js'
import type { Operations } from '../generated/openapi.js'
import { handlerScope } from '../handler-scope.js'
import { route } from '../http/path.js'
import type { ObservedWorker } from '../probe.js'
import type { QueueDefinition, QueueOptions } from '../queue-definition.js'
import { forwardAbort, sharedController, sleep } from '../support/async.js'
import { type Batch, type NextPop, statesOf, supportsSteps } from './batch.js'
import type { Outcome } from './commit-plan.js'
import { Committer } from './committer.js'
import { describeEvent, type WorkerEvent } from './events.js'
import { FailureCounts, outcomeOfError } from './failures.js'
import type { LeaseKeeper } from './keeper.js'
import {
  maxPartitionsPerPop,
  toSettings,
  type WorkerOptions,
  type WorkerSettings,
} from './options.js'
import { PartitionRun, type RunContext } from './partition-run.js'
import { Session, type StoredKey } from './session.js'
import { Slots } from './slots.js'
import type { Handler } from './step.js'

const longPollMillis = 30_000
/** After the grace period, the time for handing messages back. */
const handBackMillis = 3000
const blockedCheckMillis = 250
const blockedThresholdMillis = 1000
/** How long pops take single messages after a batch with a repeated id. */
const singlePopMillis = 60_000

const popHeaders = { 'queen-worker': `${hostname().slice(0, 100)}:${process.pid}` }

/** Brokers before 0.8.0 may put one id into a batch twice, which no ack can tell apart. */
const repeatsId = (messages: Message[]) =>
  new Set(messages.map(({ transactionId }) => transactionId)).size < messages.length

const looksLikeJob = ({ partition, transactionId }: Message) =>
  partition.endsWith(`/${transactionId}`)

/** Leases partitions and runs a handler on their messages. Create one with `queen.worker()`. */
export class Worker {
  readonly #options: WorkerOptions<unknown>
  readonly #context: RunContext
  readonly #stopping = sharedController()
  readonly #halted = sharedController()
  readonly #failures = new FailureCounts()
  readonly #slots: Slots
  /** The partitions that occupy a slot or wait for one. */
  readonly #runs = new Set<PartitionRun>()
  readonly #polls = new Set<Promise<void>>()
  #reservedSlots = 0
  #openPops = 0
  #refillScheduled = false
  #optionsReread?: Promise<void>
  #batches = 0
  #subscribed = false
  #brokerHasSteps = false
  #singlePopsUntil = 0
  #running?: Promise<void>
  #fatal?: Error

  /** @internal */
  constructor(
    private readonly client: ClientContext,
    private readonly keeper: LeaseKeeper,
    queue: QueueDefinition,
    options: WorkerOptions<unknown>,
    handler: Handler<unknown, unknown>,
  ) {
    if (typeof handler !== 'function') throw new TypeError('worker() needs a handler function')
    const settings = toSettings(options, {})
    this.#options = { ...options }
    this.#slots = new Slots(settings.concurrency)
    const emit = (event: WorkerEvent) => this.#emit(event)
    const session = new Session(client.transport, queue.name, emit)
    const committer = new Committer(session, this.#halted.signal, {
      fail: (error) => this.#fail(error),
      // The manual clock would never expire the lease in a response that a test drops.
      sendsSteps: () => this.#brokerHasSteps && !client.transport.probe?.willDropResponse(),
      reserveNext: (slotsFreed) => this.#reserveNext(slotsFreed),
    })
    const outcomeOf = (message: Message, error: Error) => this.#outcomeOf(message, error)
    this.#context = {
      queue,
      settings,
      handler,
      session,
      committer,
      stopping: this.#stopping.signal,
      emit,
      outcomeOf,
    }
  }

  get #settings(): WorkerSettings {
    return this.#context.settings
  }

  /** Runs until `stop()`, `close()` or a signal. Rejects only for faults of configuration. */
  run(): Promise<void> {
    return (this.#running ??= handlerScope.run(undefined, () => tracked(this.client, this.#run())))
  }

  /** Stops polling, hands back unstarted messages and lets running handlers commit within `grace`. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await Promise.allSettled([this.#running])
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    const unlink = forwardAbort(this.client.closing, this.#stopping)
    const observed = this.#observed()
    const { probe } = this.client.transport
    const watchdog = this.#watchEventLoop()
    probe?.workers.add(observed)
    try {
      if (!signal.aborted)
        await Promise.all([this.keeper.start(), this.#configureQueue(this.#context.queue.options)])
      this.#fillSlots()
    } catch (error) {
      if (!signal.aborted) this.#fail(toError(error))
    }
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    await this.#drain()
    clearInterval(watchdog)
    probe?.workers.delete(observed)
    unlink()
    if (this.#fatal) throw this.#fatal
  }

  /** Merges `changes` into the queue's options, and adapts the worker's settings to the result. */
  async #configureQueue(changes: QueueOptions): Promise<void> {
    const { queue, session } = this.#context
    const body = { queue: queue.name, mode: 'merge', options: changes }
    const { options } = await session.send<Operations['configureQueue']['response']>({
      method: 'POST',
      path: route`/configure`,
      body,
      signal: this.#stopping.signal,
    })
    this.#context.settings = toSettings(this.#options, options)
    const warn = (text: string) => session.transport.log.warnOnce(`queue "${queue.name}" ${text}`)
    if (options.deliveryLimit === 0)
      warn('has no deliveryLimit: a message that crashes its worker is redelivered forever')
    if (!options.deadLetterQueue && !options.dlqAfterMaxRetries)
      warn('keeps no dead letters: a message that exhausts its retries is dropped')
  }

  /** A queue can become unordered after the worker has started, but only before its first message. */
  #rereadOptions(): Promise<void> {
    return (this.#optionsReread ??= this.#configureQueue({}).catch((error: unknown) => {
      if (!this.#stopping.signal.aborted) this.#fail(toError(error))
    }))
  }

  /** Starts pops for all free slots. A pop reserves the slots that it may fill. */
  #fillSlots(): void {
    const { concurrency, unordered } = this.#settings
    const batch = performance.now() < this.#singlePopsUntil ? 1 : this.#settings.batch
    const slotsPerPop = Math.min(batch, maxPartitionsPerPop)
    while (!this.#stopping.signal.aborted) {
      const slots = Math.min(concurrency - this.#runs.size - this.#reservedSlots, slotsPerPop)
      if (slots <= 0) return
      // Jobs free their slots one by one. Waiting for the open pop keeps each from getting its own.
      if (unordered && slots < slotsPerPop && this.#openPops > 0) return
      this.#reservedSlots += slots
      this.#track(this.#poll(slots, batch))
    }
  }

  /** Registers work that a shutdown waits for. */
  #track(work: Promise<void>): void {
    const poll: Promise<void> = work
      .catch((error: unknown) => {
        if (!this.#stopping.signal.aborted) this.#fail(toError(error))
      })
      .finally(() => this.#polls.delete(poll))
    this.#polls.add(poll)
  }

  #popParameters(slots: number, batch: number) {
    const { subscription, leaseSeconds, state } = this.#settings
    const ns = this.#brokerHasSteps ? state?.ns : undefined
    return { ...subscription, batch, partitions: slots, leaseSeconds, state: ns }
  }

  #reserveNext(slotsFreed: number): NextPop | undefined {
    const { batch } = this.#settings
    const slots = Math.min(slotsFreed - this.#slots.waiting, batch)
    if (slots <= 0 || this.#stopping.signal.aborted) return undefined
    this.#reservedSlots += slots
    let deliver!: NextPop['deliver']
    const delivered = new Promise<Batch | undefined>((resolve) => (deliver = resolve))
    this.#track(delivered.then((next) => this.#accept(next, slots)))
    const parameters = { queue: this.#context.queue.name, ...this.#popParameters(slots, batch) }
    return { parameters, headers: popHeaders, deliver }
  }

  async #poll(slots: number, batch: number): Promise<void> {
    const { queue, session } = this.#context
    this.#openPops++
    const response = await session.send<Batch | undefined>({
      method: 'GET',
      path: route`/pop/queue/${queue.name}`,
      query: {
        ...this.#popParameters(slots, batch),
        wait: this.#subscribed,
        timeout: longPollMillis,
      },
      headers: popHeaders,
      waitMillis: longPollMillis,
      signal: this.#stopping.signal,
      drainOnAbort: true,
    })
    this.#openPops--
    this.#subscribed = true
    await this.#accept(response, slots)
  }

  /** Turns the reservation of `slots` into runs. */
  async #accept(batch: Batch | undefined, slots: number): Promise<void> {
    const processing = batch?.messages.length ? this.#process(batch) : undefined
    this.#reservedSlots -= slots
    this.#fillSlots()
    await processing
  }

  async #process(batch: Batch): Promise<void> {
    const { messages } = batch
    this.#brokerHasSteps = supportsSteps(messages[0]!)
    const { leaseSeconds, timeoutMillis } = this.#settings
    const leaseId = messages[0]!.leaseId!
    const leased = byPartition(messages)
    const partitions = leased.filter((partition) => !repeatsId(partition))
    if (partitions.length < leased.length)
      this.#singlePopsUntil = performance.now() + singlePopMillis
    const deadlines = new BigInt64Array(new SharedArrayBuffer(8 * partitions.length))
    const timeoutNanos = BigInt(timeoutMillis) * 1_000_000n
    const runs = partitions.map(
      (partition, index) =>
        new PartitionRun(
          this.#context,
          partition,
          (running) =>
            Atomics.store(deadlines, index, running ? process.hrtime.bigint() + timeoutNanos : 0n),
          this.#freeSlot,
        ),
    )
    this.#batches++
    for (const run of runs) this.#runs.add(run)
    const lost = (reason: string, kept: string[] = []) => {
      for (const run of runs)
        if (!kept.includes(run.messages[0]!.partitionId)) run.loseLease(reason)
    }
    this.keeper.keep(leaseId, leaseSeconds, deadlines, {
      lost,
      failed: (error) => this.#fail(error),
    })
    try {
      if (!this.#settings.unordered && messages.every(looksLikeJob)) await this.#rereadOptions()
      const states = statesOf(batch, partitions) ?? (await this.#loadStates(partitions))
      await Promise.all(
        runs.map((run, index) => {
          const start = () => run.run(states[index])
          return this.#slots.take()?.then(start) ?? start()
        }),
      )
    } finally {
      this.keeper.drop(leaseId)
    }
    if (partitions.length < leased.length) await this.#expireSoon(leaseId)
  }

  /** Without a result here, each partition loads its own state and reports its own error. */
  async #loadStates(partitions: Message[][]): Promise<StoredKey[]> {
    const { state } = this.#settings
    if (!state || partitions.length === 0) return []
    try {
      return await this.#context.session.read(
        state.ns,
        partitions.map(([first]) => first!.partition),
        this.#stopping.signal,
      )
    } catch (error) {
      if (error instanceof HttpError && (error.status === 401 || error.status === 403))
        this.#fail(error)
      return []
    }
  }

  /** Gives up partitions that no ack can address. They come back one message at a time. */
  async #expireSoon(leaseId: string): Promise<void> {
    this.client.transport.log.warnOnce(
      `a batch of queue "${this.#context.queue.name}" repeats a transactionId; popping single messages for a minute`,
    )
    this.#singlePopsUntil = performance.now() + singlePopMillis
    await this.#context.session.send({
      method: 'POST',
      path: route`/lease/${leaseId}/extend`,
      body: { seconds: 1 },
      signal: this.#halted.signal,
    })
  }

  readonly #freeSlot = (run: PartitionRun): void => {
    this.#runs.delete(run)
    this.#slots.release()
    // Slots that one commit frees are refilled by one pop.
    if (this.#refillScheduled) return
    this.#refillScheduled = true
    setImmediate(() => {
      this.#refillScheduled = false
      this.#fillSlots()
    })
  }

  async #drain(): Promise<void> {
    this.#slots.open()
    const drained = new AbortController()
    void Promise.all(this.#polls).then(() => drained.abort())
    await sleep(this.#settings.graceMillis, drained.signal)
    for (const run of this.#runs) run.shutDown()
    await sleep(handBackMillis, drained.signal)
    this.#halted.abort(new Error('the worker stopped'))
    await Promise.all(this.#polls)
  }

  #outcomeOf(message: Message, error: Error): Outcome {
    const failures = this.#failures.record(
      message,
      error instanceof RetryAfter ? 'retry' : 'failed',
    )
    return outcomeOfError(error, this.#settings.backoff, failures, Math.random())
  }

  #watchEventLoop(): NodeJS.Timeout {
    let checkedAt = performance.now()
    return setInterval(() => {
      const millis = Math.round(performance.now() - checkedAt - blockedCheckMillis)
      checkedAt = performance.now()
      if (millis >= blockedThresholdMillis) this.#emit({ type: 'blocked', millis })
    }, blockedCheckMillis)
  }

  #fail(error: Error): void {
    this.#fatal ??= error
    this.#stopping.abort()
  }

  #emit(event: WorkerEvent): void {
    const { log } = this.client.transport
    const fields = {
      event: event.type,
      queue: this.#context.queue.name,
      group: this.#settings.group,
    }
    try {
      const { onEvent } = this.#options
      const line = onEvent ? void onEvent(event) : describeEvent(event)
      if (line) log.write('warn', `worker ${fields.group} on "${fields.queue}": ${line}`, fields)
    } catch (error) {
      log.write('error', `onEvent threw: ${toError(error).message}`, fields)
    }
  }

  #observed(): ObservedWorker {
    return {
      queue: this.#context.queue.name,
      group: this.#settings.group,
      subscription: this.#settings.subscription,
      batches: () => this.#batches,
      busyWith: () =>
        this.#subscribed
          ? [...this.#runs].map((run) => `partition "${run.messages[0]!.partition}"`)
          : ['starting'],
      stop: () => this.stop(),
    }
  }
}
