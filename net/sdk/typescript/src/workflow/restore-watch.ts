import { HttpError, isTransient } from '../errors.js'
import type { Transport } from '../http/transport.js'
import type { Resources } from './formats.js'
import type { HintWatcher } from './hints.js'
import { type Changes, kvRequest, type Send, watchRequest } from './reads.js'

const maxAgeMillis = 700
/** A restore raises key versions to its time in microseconds. Writes alone never get this far. */
const minRestoredVersion = 1e15
/** Beyond this, the cluster clock counts as ahead of the wall clock. */
const clockToleranceMillis = 5000
/** Between two restores, versions grow by more than this. */
const minVersionJump = 500_000

/** The broker's last restore or forced recovery. */
export interface Restore {
  at: number
  /** Keys with a lower version were written before it. Absent if `at` is only an upper bound. */
  version?: number
}

interface ProbeResponse extends Changes<unknown> {
  restoredAt?: string | null
  restoredVersion?: number
}

/** For a watch that has no index yet, or a tenant that has never written a key. */
async function writeVersion({ probe }: Resources, send: Send): Promise<number> {
  const put = { op: 'put', ns: probe, key: 'version', value: 0, ttlSeconds: 1 }
  const request = kvRequest({ operations: [put] })
  const { results } = await send<{ results: [{ version: number }] }>(request)
  return results[0].version
}

interface Sample {
  sentAt: number
  interruptions: number
  /** Absent until the response. */
  restore?: Restore | null
  settled?: Promise<unknown>
}

/** Tells a worker's turns about the last restore. That is null if there was none, and in a fork. */
export class RestoreWatch {
  #sample?: Sample
  #noticed?: { version: number; at: number }

  constructor(
    private readonly transport: Transport,
    private readonly resources: Resources,
    private readonly hints: HintWatcher,
  ) {}

  /** Absent if the turn must call `read`. */
  get recent(): Restore | null | undefined {
    return this.#validSample?.restore
  }

  get #validSample(): Sample | undefined {
    const sample = this.#sample
    if (sample?.interruptions !== this.hints.interruptions) return undefined
    return performance.now() - sample.sentAt < maxAgeMillis ? sample : undefined
  }

  /** `now` is the broker's time. */
  async read(send: Send, now: number): Promise<Restore | null> {
    const shared = this.#validSample
    if (shared) await shared.settled
    if (shared?.restore !== undefined) return shared.restore
    const sample: Sample = { sentAt: performance.now(), interruptions: this.hints.interruptions }
    this.#sample = sample
    const read = this.#query(send, now).then((restore) => (sample.restore = restore))
    // An error belongs to this turn. The others then send their own requests.
    sample.settled = Promise.allSettled([read])
    return read
  }

  async #query(send: Send, now: number): Promise<Restore | null> {
    const { next, restoredAt, restoredVersion } = await send<ProbeResponse>(
      watchRequest({ ns: this.resources.probe, key: 'absent' }, 0, 0),
    )
    if (restoredVersion)
      return restoredAt ? { at: Date.parse(restoredAt), version: restoredVersion } : null
    const version = next || (await writeVersion(this.resources, send))
    if (version < minRestoredVersion || (await this.#isFork())) return null
    return { at: this.#findUpperBound(version, now) }
  }

  /**
   * For a restore below format level 10, which records no time. The latest version is an upper bound
   * on the wall clock. If the cluster clock is ahead of that, only the time of noticing it is one.
   */
  #findUpperBound(version: number, now: number): number {
    if (!this.#noticed || Math.abs(version - this.#noticed.version) > minVersionJump)
      this.#noticed = { version, at: now - Date.now() > clockToleranceMillis ? now : 0 }
    return Math.max(Math.floor(version / 1000), this.#noticed.at)
  }

  async #isFork(): Promise<boolean> {
    try {
      const health = await this.transport.send<{ fork?: object }>({
        method: 'GET',
        path: '/health',
        expects: 'raft',
        untraced: true,
      })
      return Boolean(health.fork)
    } catch (error) {
      if (isTransient(error) || error instanceof HttpError) return false
      throw error
    }
  }
}
