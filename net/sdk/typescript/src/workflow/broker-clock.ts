import { HttpError, isTransient } from '../errors.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import type { Send } from './reads.js'

/** Returns the broker's time in milliseconds since 1970. */
export type Now = () => number

/** Then one turn takes a new sample, while the others keep the old one. */
const refreshMillis = 10_000
const maxSampleAgeMillis = 60_000

/**
 * Follows the broker's clock, because timers take a delay while sleeps have a deadline, and the
 * worker's own clock may be wrong. Extending a lease reveals the time to a token of any scope.
 */
export class BrokerClock {
  #isManual?: Promise<boolean>
  #refreshAt = 0
  #sample?: { takenAt: number; now: Now; maxOffset: number }

  constructor(private readonly transport: Transport) {}

  /** Absent if the turn must call `read`. A manual clock can jump, so it is read in every turn. */
  get recent(): Now | undefined {
    const sample = this.#sample
    const time = performance.now()
    return sample && time < this.#refreshAt && time - sample.takenAt < maxSampleAgeMillis
      ? sample.now
      : undefined
  }

  /** The earliest `performance.now()` at which the broker's clock can have shown `time`. */
  toLocal(time: number): number {
    return time - (this.#sample?.maxOffset ?? Infinity)
  }

  /** Resolves with undefined if the lease is lost, so that the turn cannot commit. */
  async read(send: Send, leaseId: string, seconds: number): Promise<Now | undefined> {
    this.#refreshAt = performance.now() + refreshMillis
    const isManual = await (this.#isManual ??= this.#checkManual())
    const sentAt = performance.now()
    const { success, newExpiresAt } = await send<{ success: boolean; newExpiresAt: string }>({
      method: 'POST',
      path: route`/lease/${leaseId}/extend`,
      expects: 'success',
      body: { seconds },
    })
    if (!success) return undefined
    const time = Date.parse(newExpiresAt) - seconds * 1000
    if (isManual) return () => time
    const takenAt = performance.now()
    const now = () => time + Math.floor(performance.now() - takenAt)
    this.#sample = { takenAt, now, maxOffset: time - sentAt }
    return now
  }

  async #checkManual(): Promise<boolean> {
    try {
      const health = await this.transport.send<{ clock?: string }>({
        method: 'GET',
        path: '/health',
        expects: 'raft',
      })
      return health.clock === 'manual'
    } catch (error) {
      // A gateway may hide the route, but the manual clock needs a single node on loopback.
      if (isTransient(error) || error instanceof HttpError) return false
      this.#isManual = undefined
      throw error
    }
  }
}
