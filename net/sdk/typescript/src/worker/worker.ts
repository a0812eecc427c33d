import { type ClientContext, tracked } from '../client/context.js'
import { byPartition, looksLikeJob, type Message } from '../client/message.js'
import { OverdueHandlers } from '../client/overdue-handlers.js'
import { createAsDefined } from '../client/queue-creator.js'
import { toError } from '../errors.js'
import type { Operations } from '../generated/openapi.js'
import { handlerScope, isCalledBy } from '../handler-scope.js'
import { currentCaller } from '../http/caller.js'
import { route } from '../http/path.js'
import { persistent, singleRound } from '../http/retry.js'
import type { Request } from '../http/transport.js'
import type { ObservedWorker } from '../probe.js'
import type { QueueDefinition, QueueOptions } from '../queue-definition.js'
import { explainRejectedOptions } from '../queue-options.js'
import { forwardAbort, sharedController, sleep } from '../support/async.js'
import { rejectGenerator } from '../support/generators.js'
import { InFlight } from '../support/in-flight.js'
import { type Batch, statesOf } from './batch.js'
import { BatchRun } from './batch-run.js'
import { Claims } from './claims.js'
import { Committer } from './committer.js'
import { describeEvent, type WorkerEvent } from './events.js'
import { ExpiryHistory } from './expiry-history.js'
import { FailurePolicy } from './failures.js'
import { assessHealth, Totals, type WorkerHealth } from './health.js'
import type { LeaseKeeper } from './keeper.js'
import { LoopMonitor } from './loop-monitor.js'
import { toSettings, type WorkerOptions, type WorkerSettings } from './options.js'
import type { PartitionRun } from './partition-run.js'
import type { RunContext } from './run-context.js'
import { Poller } from './poller.js'
import { quarantine } from './quarantine.js'
import { MarkerHints } from './read-ahead.js'
import { Reader } from './reader.js'
import { eagerRefill, type RefillPolicy } from './refill-policy.js'
import { Session } from './session.js'
import { Slots } from './slots.js'
import { StackRecorder } from './stack-recorder.js'
import type { Handler } from './handler.js'
import type { StoredKey } from './stored-key.js'
import { TimeoutStarter } from './timeout-starter.js'
import type { Turns } from './turns.js'

/** After the grace period, the time for handing messages back. */
const handBackMillis = 3000

/** A background task that lives as long as its worker, and whose error stops the worker. */
export interface Companion {
  /** Precedes the first pop. */
  prepare?(session: Session, signal: AbortSignal): Promise<void>
  run(session: Session, signal: AbortSignal): Promise<void>
}

/** Work that handlers have left running. A stopping worker gives it the grace period too. */
export interface BackgroundWork {
  busyWith(): string[]
  drained(): Promise<unknown>
  /** The grace period is over. */
  shutDown(): void
}

/** What the SDK's own handlers add to a worker. */
export interface WorkerExtension {
  companions: Companion[]
  background: BackgroundWork
  abandonsWait: RunContext['abandonsWait']
  refill: RefillPolicy
  /** Replaces the failure of a message whose payload has a rounded fraction. */
  onRounded: () => void
}

/** Leases partitions and runs a handler on their messages. Create one with `queen.worker()`. */
export class Worker {
  readonly #options: WorkerOptions<unknown>
  readonly #context: RunContext
  readonly #session: Session
  readonly #poller: Poller
  readonly #slots: Slots
  readonly #stacks: StackRecorder
  readonly #stopping = sharedController()
  readonly #halted = sharedController()
  readonly #loop = new LoopMonitor()
  readonly #totals = new Totals()
  readonly #batchRuns = new InFlight<BatchRun>()
  /** The partitions that occupy a slot or wait for one. */
  #partitions = 0
  #optionsRead?: Promise<void>
  #checkedUnordered?: Promise<void>
  #batches = 0
  #running?: Promise<void>
  #fatal?: Error

  /** @internal */
  constructor(
    private readonly client: ClientContext,
    private readonly keeper: LeaseKeeper,
    turns: Turns,
    queue: QueueDefinition,
    options: WorkerOptions<unknown>,
    handler: Handler<unknown, unknown>,
    private readonly extension?: WorkerExtension,
  ) {
    if (typeof handler !== 'function') throw new TypeError('worker() needs a handler function')
    rejectGenerator(handler, 'a handler')
    const settings = toSettings(options, {})
    if (options.group == null && !queue.options.unordered)
      throw new TypeError('worker() needs a group, unless its queue is defined as unordered')
    const [stopping, halted] = [this.#stopping.signal, this.#halted.signal]
    const emit = (event: WorkerEvent) => this.#emit(event)
    const fail = (error: Error) => this.#fail(error)
    const session = new Session(client.transport, queue.name, emit, extension?.onRounded)
    this.#session = session
    const claims = new Claims(session, halted)
    const refill = extension?.refill ?? eagerRefill
    this.#options = { ...options }
    this.#slots = new Slots(settings.concurrency)
    this.#stacks = new StackRecorder(session)
    this.#poller = new Poller(
      queue,
      session,
      stopping,
      {
        settings: () => this.#settings,
        partitions: () => this.#partitions,
        commitIsDue: () => this.#context.committer.isDue,
        process: (batch, sentAt) => this.#process(batch, sentAt),
        fail,
      },
      refill,
    )
    this.#context = {
      queue,
      settings,
      handler,
      turns,
      claims,
      stopping,
      emit,
      owners: [client, this],
      slots: this.#slots,
      expiries: new ExpiryHistory(),
      overdue: extension ? undefined : new OverdueHandlers(client.transport),
      timeouts: new TimeoutStarter(),
      queues: client.queues,
      failures: new FailurePolicy(),
      reader: new Reader(session, halted),
      // The batch that came with the commit reaches the slots later in this tick.
      onStalled: () => setImmediate(() => this.#slots.dismiss()),
      abandonsWait: extension?.abandonsWait,
      refreshOptions: () => this.#refreshOptions(),
      holdsLease: (message, signal) => this.#holdsLease(message, signal),
      hadOutageSince: (time) => session.hadOutageSince(time),
      committer: new Committer(
        session,
        halted,
        {
          fail,
          // The manual clock would never expire the lease in a response that a test drops.
          sendsSteps: () => !client.transport.probe?.willDropResponse(),
          reserveNext: (slotsFreed) => this.#poller.reserveNext(slotsFreed - this.#slots.waiting),
          onDispatched: () => this.#poller.onCommitsDispatched(),
        },
        refill,
      ),
    }
  }

  get #settings(): WorkerSettings {
    return this.#context.settings
  }

  get #runs(): PartitionRun[] {
    return this.#batchRuns.values().flatMap(({ runs }) => runs)
  }

  /** Runs until `stop()`, `close()` or a signal. Rejects only for faults of configuration. */
  run(): Promise<void> {
    return (this.#running ??= handlerScope.run(undefined, () =>
      tracked(this.client, this.#run(), this.#stopping),
    ))
  }

  /**
   * Stops polling, hands back unstarted messages and lets running handlers commit within `grace`.
   * Inside one of the worker's handlers it does not wait, because the stop waits for that handler.
   */
  async stop(): Promise<void> {
    const calledByHandler = isCalledBy(this)
    handlerScope.run(undefined, () => this.#stopping.abort())
    if (!calledByHandler) await Promise.allSettled([this.#running])
  }

  /** Describes the worker without sending a request. Use `healthy` for a liveness probe. */
  health(): WorkerHealth {
    const { concurrency: slots, timeoutMillis } = this.#settings
    const now = performance.now()
    const ages = this.#runs.flatMap((run) => run.running.map(({ startedAt }) => now - startedAt))
    const busy = Math.min(slots, this.#partitions)
    return assessHealth({ state: this.#state(), slots, busy }, this.#totals, ages, timeoutMillis)
  }

  #state(): WorkerHealth['state'] {
    if (!this.#stopping.signal.aborted) return this.#poller.subscribed ? 'running' : 'starting'
    return this.#running && !this.#halted.signal.aborted ? 'stopping' : 'stopped'
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    this.#session.caller = currentCaller()
    const unlink = forwardAbort(this.client.closing, this.#stopping)
    const observed = this.#observed()
    const { probe } = this.client.transport
    this.#loop.start((millis) => this.#emit({ type: 'blocked', millis }))
    probe?.workers.add(observed)
    try {
      if (!signal.aborted)
        await Promise.all([
          this.keeper.start(),
          this.#configureQueue(this.#context.queue.options),
          ...(this.extension?.companions ?? []).map((companion) => this.#startCompanion(companion)),
        ])
      quarantine.onResume.add(this.#poller.fillSoon)
      this.#poller.fill()
    } catch (error) {
      if (!signal.aborted) this.#fail(toError(error))
    }
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    quarantine.onResume.delete(this.#poller.fillSoon)
    await this.#drain()
    await this.#stacks.drained()
    this.#loop.stop()
    probe?.workers.delete(observed)
    unlink()
    if (this.#fatal) throw this.#fatal
  }

  async #startCompanion(companion: Companion): Promise<void> {
    const { signal } = this.#halted
    await companion.prepare?.(this.#session, this.#stopping.signal)
    companion.run(this.#session, signal).catch((error: unknown) => {
      if (!signal.aborted) this.#fail(toError(error))
    })
  }

  /** Sends `changes` as the queue's definition, and adapts the worker's settings to the result. */
  async #configureQueue(changes: QueueOptions): Promise<void> {
    const { name } = this.#context.queue
    const { options } = await this.#session
      .send<Operations['configureQueue']['response']>({
        method: 'POST',
        path: route`/configure`,
        expects: 'options',
        body: { queue: name, mode: 'define', options: changes },
        signal: this.#stopping.signal,
      })
      .catch((error: unknown) => {
        throw explainRejectedOptions(error, name)
      })
    this.client.queues.remember(name)
    if (options.unordered && this.#options.state)
      throw new TypeError(
        `queue "${name}" is a job queue, where each job has its own partition, so state would start empty every time; use step.kv`,
      )
    this.#context.settings = toSettings(this.#options, options)
    const warn = (text: string) => this.client.transport.log.warnOnce(`queue "${name}" ${text}`)
    if (this.#settings.retriesForever && options.deliveryLimit)
      warn("has a deliveryLimit, which dead-letters after crashes despite retry: 'forever'")
    if (!options.deadLetterQueue && !options.dlqAfterMaxRetries)
      warn('keeps no dead letters: a message that exhausts its retries is dropped')
  }

  /** Callers share the request in flight. An empty definition would create a missing queue with defaults. */
  #refreshOptions(): Promise<void> {
    const send = (request: Request) =>
      this.#session.send({ ...request, signal: this.#stopping.signal })
    return (this.#optionsRead ??= createAsDefined(this.#context.queue, send)
      .then(() => this.#configureQueue({}))
      .catch((error: unknown) => {
        if (!this.#stopping.signal.aborted) this.#fail(toError(error))
      })
      .finally(() => (this.#optionsRead = undefined)))
  }

  async #process(batch: Batch, sentAt: number): Promise<void> {
    const leaseId = batch.messages[0]!.leaseId!
    const partitions = byPartition(batch.messages)
    const { group, leaseSeconds } = this.#settings
    const mayBeOld = this.#loop.maxWaitMillis(sentAt) > (leaseSeconds * 1000) / 3
    const hints = batch.markers && !mayBeOld ? new MarkerHints(group, batch) : undefined
    const run: BatchRun = new BatchRun(this.#context, partitions, hints, () => {
      this.#partitions--
      if (run.runs.length === 0) this.#batchRuns.delete(run)
      this.#poller.fillSoon()
    })
    this.#batches++
    this.#partitions += partitions.length
    this.#batchRuns.set(run, run)
    const terms = { leaseId, seconds: leaseSeconds, partitions: partitions.length }
    run.lease = this.keeper.keep(terms, {
      lost: (reason, kept) => run.lose(reason, kept),
      failed: (error) => this.#fail(error),
    })
    try {
      await run.run(this.#prepare(batch, partitions, run, mayBeOld))
    } finally {
      run.lease.drop()
    }
  }

  /** Does what must precede a batch's handlers, and resolves with the partitions' states. */
  async #prepare(
    batch: Batch,
    partitions: Message[][],
    run: BatchRun,
    mayBeOld: boolean,
  ): Promise<StoredKey[]> {
    if (mayBeOld) await this.#confirmLease(batch.messages[0]!.leaseId!, run)
    // A queue can become unordered after the worker has started, but only before its first message.
    if (!this.#settings.unordered && batch.messages.every(looksLikeJob))
      await (this.#checkedUnordered ??= this.#refreshOptions())
    return statesOf(batch, partitions)
  }

  /** After a blocked event loop, the batch may belong to another worker. */
  async #confirmLease(leaseId: string, run: BatchRun): Promise<void> {
    const reason = 'it ended before its batch could start'
    try {
      const { success, partitionIds } = await this.#extend(leaseId, this.#settings.leaseSeconds)
      run.lose(reason, success ? partitionIds : [])
    } catch (error) {
      run.lose(toError(error).message)
    }
  }

  /** The caller holds SQL locks, so this does not wait for an outage to end. */
  async #holdsLease({ leaseId, partitionId }: Message, signal: AbortSignal): Promise<boolean> {
    const seconds = this.#settings.leaseSeconds
    const { success, partitionIds } = await this.#extend(leaseId!, seconds, signal, singleRound)
    return success && partitionIds.includes(partitionId)
  }

  #extend(
    leaseId: string,
    seconds: number,
    signal = this.#halted.signal,
    retry = persistent,
  ): Promise<{ success: boolean; partitionIds: string[] }> {
    return this.#session.send({
      method: 'POST',
      path: route`/lease/${leaseId}/extend`,
      expects: 'success',
      body: { seconds },
      signal,
      retry,
    })
  }

  async #drain(): Promise<void> {
    this.#slots.open()
    for (const run of this.#runs) run.stop()
    const drained = new AbortController()
    const background = this.extension?.background
    void this.#poller
      .drained()
      .then(() => background?.drained())
      .then(() => drained.abort())
    await sleep(this.#settings.graceMillis, drained.signal)
    for (const run of this.#runs) run.shutDown()
    background?.shutDown()
    await sleep(handBackMillis, drained.signal)
    this.#halted.abort(new Error('the worker stopped'))
    await this.#poller.drained()
  }

  #fail(error: Error): void {
    this.#fatal ??= error
    this.#stopping.abort()
  }

  #emit(event: WorkerEvent): void {
    this.#totals.record(event)
    if (event.type === 'deadLettered') this.#stacks.record(event.message, event.error)
    const { log } = this.client.transport
    const { onEvent, group } = this.#options
    const fields = { event: event.type, queue: this.#context.queue.name, group }
    // A shared request reports its outage in the asynchronous context of whichever handler began it.
    const call = () =>
      event.type === 'connection' ? handlerScope.run(undefined, onEvent!, event) : onEvent!(event)
    if (onEvent) return log.notify('onEvent', call, fields)
    const line = describeEvent(event)
    const error = 'message' in event && 'error' in event ? event.error : undefined
    if (line) log.write('warn', `worker ${group} on "${fields.queue}": ${line}`, fields, error)
  }

  #observed(): ObservedWorker {
    return {
      queue: this.#context.queue.name,
      group: this.#settings.group,
      subscription: this.#settings.subscription,
      batches: () => this.#batches,
      busyWith: () =>
        this.#poller.subscribed
          ? this.#runs
              .map((run) => `partition "${run.messages[0]!.partition}"`)
              .concat(this.extension?.background.busyWith() ?? [])
          : ['starting'],
      stop: () => this.stop(),
    }
  }
}
