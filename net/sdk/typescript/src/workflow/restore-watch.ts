import { HttpError, isTransient } from '../errors.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import type { Resources } from './formats.js'
import type { HintWatcher } from './hints.js'
import { type Changes, type Send, watchRequest } from './reads.js'

const maxAgeMillis = 700
/** A restore raises key versions to its time in microseconds. Writes alone never get this far. */
const minRestoredVersion = 1e15

/** A watch that matches no key returns the latest version. */
async function readLatestVersion({ probe }: Resources, send: Send): Promise<number> {
  const { next } = await send<Changes<unknown>>(watchRequest({ ns: probe, key: 'absent' }, 0, 0))
  if (next > 0) return next
  // The watch has no index yet, or no key has ever been written.
  const put = { op: 'put', ns: probe, key: 'version', value: 0, ttlSeconds: 1 }
  const { results } = await send<{ results: [{ version: number }] }>({
    method: 'POST',
    path: route`/kv`,
    expects: 'results',
    body: { operations: [put] },
  })
  return results[0].version
}

interface Sample {
  sentAt: number
  interruptions: number
  /** Absent until the response. */
  restoredAt?: number
  settled?: Promise<unknown>
}

/** Tells a worker's turns when the broker was last restored. That is 0 for never, and in a fork. */
export class RestoreWatch {
  #sample?: Sample

  constructor(
    private readonly transport: Transport,
    private readonly resources: Resources,
    private readonly hints: HintWatcher,
  ) {}

  /** Absent if the turn must call `read`. */
  get recent(): number | undefined {
    return this.#validSample?.restoredAt
  }

  get #validSample(): Sample | undefined {
    const sample = this.#sample
    if (sample?.interruptions !== this.hints.interruptions) return undefined
    return performance.now() - sample.sentAt < maxAgeMillis ? sample : undefined
  }

  async read(send: Send): Promise<number> {
    const shared = this.#validSample
    if (shared) await shared.settled
    if (shared?.restoredAt !== undefined) return shared.restoredAt
    const sample: Sample = { sentAt: performance.now(), interruptions: this.hints.interruptions }
    this.#sample = sample
    const read = this.#query(send).then((time) => (sample.restoredAt = time))
    // An error belongs to this turn. The others then send their own requests.
    sample.settled = Promise.allSettled([read])
    return read
  }

  async #query(send: Send): Promise<number> {
    const version = await readLatestVersion(this.resources, send)
    if (version < minRestoredVersion) return 0
    // Each later write adds a microsecond, which can only make more runs wait for consent.
    const upperBound = Math.floor(version / 1000)
    try {
      const health = await this.transport.send<{ fork?: object }>({
        method: 'GET',
        path: '/health',
        expects: 'raft',
        untraced: true,
      })
      return health.fork ? 0 : upperBound
    } catch (error) {
      if (isTransient(error) || error instanceof HttpError) return upperBound
      throw error
    }
  }
}
