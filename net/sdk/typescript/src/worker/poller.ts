import { hostname } from 'node:os'
import { newPopName, type PopName } from '../client/pop-name.js'
import { recoveryOf } from '../client/pop-recovery.js'
import { toError } from '../errors.js'
import { route } from '../http/path.js'
import type { Request } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'
import type { Batch, NextPop } from './batch.js'
import { maxPartitionsPerPop, type WorkerSettings } from './options.js'
import { quarantine } from './quarantine.js'
import type { RefillPolicy } from './refill-policy.js'
import type { Session } from './session.js'

/** The worker, as its poller sees it. */
export interface BatchConsumer {
  settings(): WorkerSettings
  /** The partitions that occupy a slot or wait for one. */
  partitions(): number
  /** Must count the batch's partitions before it returns. */
  process(batch: Batch, sentAt: number): Promise<void>
  /** Whether a commit will leave in this iteration of the event loop. */
  commitIsDue(): boolean
  fail(error: Error): void
}

interface Reservation {
  slots: number
  name: PopName
}

const longPollMillis = 30_000
const maxScaledBatch = 1000
/** How long the pop of a commit may keep idle slots from other pops. */
const idleLoanMillis = 100

const popHeaders = { 'queen-worker': `${hostname().slice(0, 100)}:${process.pid}` }

/** Leases batches for a worker's free slots. A pop reserves the slots that it may fill. */
export class Poller {
  /** Whether a pop has returned, so that the consumer group exists. */
  subscribed = false
  /** Pops, each until its batch has been processed. */
  readonly #work = new Set<Promise<unknown>>()
  #reservedSlots = 0
  #openPops = 0
  #refill?: 'scheduled' | 'afterCommit'

  constructor(
    private readonly queue: QueueDefinition,
    private readonly session: Session,
    private readonly stopping: AbortSignal,
    private readonly worker: BatchConsumer,
    private readonly policy: RefillPolicy,
  ) {}

  /** Starts pops for all free slots. */
  fill(): void {
    const slotsPerPop = this.#slotsPerPop()
    while (!this.stopping.aborted && !quarantine.pausesPops) {
      const slots = Math.min(this.#freeSlots(), slotsPerPop)
      // Slots become free one by one. Waiting for the open pop keeps each from getting its own.
      if (slots <= 0 || (slots < slotsPerPop && this.#openPops > 0)) return
      const reservation = this.#reserve(slots)
      this.#track(this.#accept(this.#poll(reservation), reservation))
    }
  }

  /** Slots that one commit frees are refilled by one pop. */
  readonly fillSoon = (): void => {
    if (!this.#refill) this.#scheduleRefill(this.policy.commitsPopFirst)
  }

  /** The commits that were due reserve their slots in this tick. A refill yields to them only once. */
  onCommitsDispatched(): void {
    if (this.#refill === 'afterCommit') this.#scheduleRefill(false)
  }

  #scheduleRefill(yieldsToCommit: boolean): void {
    this.#refill = 'scheduled'
    setImmediate(() => {
      this.#refill = yieldsToCommit && this.worker.commitIsDue() ? 'afterCommit' : undefined
      if (!this.#refill) this.fill()
    })
  }

  /** Reserves slots that a commit frees, for a pop that travels with it. */
  reserveNext(slotsFreed: number): NextPop | undefined {
    if (slotsFreed <= 0 || this.stopping.aborted || quarantine.pausesPops) return undefined
    const wanted = this.policy.slotsForCommit(slotsFreed, this.#freeSlots())
    const slots = Math.min(wanted, this.#slotsPerPop())
    const { promise: delivered, resolve: deliver } = Promise.withResolvers<Batch | undefined>()
    const reservation = this.#reserve(slots)
    if (slots > slotsFreed) this.#releaseIfLate(reservation, delivered)
    this.#track(this.#accept(delivered, reservation))
    return {
      parameters: this.#parameters(slots, this.queue.name),
      name: reservation.name,
      deliver,
    }
  }

  /** After `stopping` has aborted: resolves when every pop has ended and its batch is finished. */
  async drained(): Promise<void> {
    await Promise.all(this.#work)
  }

  #reserve(slots: number): Reservation {
    this.#reservedSlots += slots
    return { slots, name: newPopName(popHeaders) }
  }

  /** A slow commit must not stop new work. Its batch may then have to wait for slots. */
  #releaseIfLate(reservation: Reservation, response: Promise<unknown>): void {
    const timer = setTimeout(() => {
      this.#reservedSlots -= reservation.slots
      reservation.slots = 0
      this.fill()
    }, idleLoanMillis)
    void response.then(() => clearTimeout(timer))
  }

  #freeSlots(): number {
    const taken = this.worker.partitions() + this.#reservedSlots
    return Math.max(0, this.worker.settings().concurrency - taken)
  }

  /** Whether the size of a pop grows with its slots. */
  #scalesBatch(): boolean {
    const { batchPerPartition, batch } = this.worker.settings()
    return batchPerPartition && batch > 1
  }

  #slotsPerPop(): number {
    return Math.min(
      this.#scalesBatch() ? Infinity : this.worker.settings().batch,
      maxPartitionsPerPop,
    )
  }

  #parameters(slots: number, queue?: string) {
    const { subscription, leaseSeconds, state, onceField, batch } = this.worker.settings()
    const scales = this.#scalesBatch()
    return {
      queue,
      partitions: slots,
      leaseSeconds,
      state: state?.ns,
      onceField,
      batch: scales ? Math.min(maxScaledBatch, batch * slots) : batch,
      perPartition: scales ? batch : undefined,
      ...subscription,
    }
  }

  async #poll({ slots, name }: Reservation): Promise<Batch | undefined> {
    const { transport } = this.session
    const timeout = Math.min(longPollMillis, transport.maxPollMillis)
    const query = { ...this.#parameters(slots), wait: this.subscribed, timeout }
    const request: Request = {
      method: 'GET',
      path: route`/pop/queue/${this.queue.name}`,
      query,
      headers: name.headers,
      attempts: name.attempts,
      queues: [this.queue],
      waitMillis: timeout,
      expects: 'messages',
      signal: this.stopping,
      drainOnAbort: true,
      // A pop that does not wait shows at once that an outage has ended.
      onRetry: () => (query.wait = false),
      followsLeader: true,
    }
    this.#openPops++
    try {
      const batch = await this.session.send<Batch | undefined>(request)
      this.subscribed = true
      return batch
    } catch (error) {
      if (!this.stopping.aborted) throw error
      return await this.session.send(recoveryOf(request, transport))
    } finally {
      this.#openPops--
    }
  }

  /** Turns a reservation into runs. */
  async #accept(response: Promise<Batch | undefined>, reservation: Reservation): Promise<void> {
    const sentAt = performance.now()
    const untrack = quarantine.trackPop()
    let batch: Batch | undefined
    try {
      batch = await response
    } finally {
      untrack()
    }
    const first = batch?.messages[0]
    const processing = first && this.worker.process(batch!, sentAt)
    this.#reservedSlots -= reservation.slots
    if (first && this.policy.commitsPopFirst) this.fillSoon()
    else this.fill()
    await processing
  }

  #track(work: Promise<void>): void {
    const tracked: Promise<unknown> = work.then(
      () => this.#work.delete(tracked),
      (error: unknown) => {
        this.#work.delete(tracked)
        if (!this.stopping.aborted) this.worker.fail(toError(error))
      },
    )
    this.#work.add(tracked)
  }
}
