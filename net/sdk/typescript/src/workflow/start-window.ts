// Keeps a function from starting after `terminate` has returned, whatever the hint watch has seen.
//
// A turn may start functions for one window after a read that found no termination, and only while
// it holds the lease. So `terminate` can return once a turn has ended the run, or else after one window.
// A child reads the stops of its ancestors too, so a run with children always takes the whole window.
import { backoffMillis } from '../http/retry.js'
import type { Transport } from '../http/transport.js'
import { sleep } from '../support/async.js'
import { type KeyId, keyId } from '../worker/effects.js'
import type { BrokerClock } from './broker-clock.js'
import { hasEnded, type RunRecord } from './formats.js'
import { listKeys, readKey, readRow, type Send } from './reads.js'
import type { Run } from './run.js'
import { readInheritedStop } from './stop-reader.js'

export const windowMillis = 1000
/** Leaves the turn time to start its functions. */
const maxAgeMillis = 700
/** Then the turn ends, so that the run's other messages are not held up. */
const maxReads = 3
const maxListedHints = 100
const maxListings = 100
const maxListingsPerRequest = 32
/** The broker's limit. */
const maxKeysPerRequest = 1024

/** The window's end, unless too little of it is left. All times are those of `performance.now()`. */
const windowFrom = (time: number, maxAge = maxAgeMillis): number | undefined =>
  performance.now() - time < maxAge ? time + windowMillis : undefined

/** The hints of the runs whose ids begin with one character. A scan needs a prefix. */
interface Listing {
  sentAt: number
  /** Absent until the response, and if there are too many. */
  ids?: Set<string>
  settled: Promise<unknown>
  isUsed: boolean
}

const prefixOf = ({ id }: Run): string => String.fromCodePoint(id.codePointAt(0)!)

/** Lets the turns of one worker share lists of the hints, so that most need no read. */
export class StartWindow {
  readonly #listings = new Map<string, Listing>()

  constructor(private readonly clock: BrokerClock) {}

  /** The end of the window, unless the turn must call `renew`. */
  current(run: Run): number | undefined {
    const listing = this.#listings.get(prefixOf(run))
    if (listing?.ids?.has(run.id) !== false || this.#mayLoseLease(run)) return undefined
    listing.isUsed = true
    return windowFrom(Math.min(listing.sentAt, run.ancestorsReadAt))
  }

  /**
   * Resolves with the end of a new window, which has passed if no function may start, or with
   * undefined if every check was outdated when its response arrived.
   */
  async renew(run: Run, leaseId: string, send: Send): Promise<number | undefined> {
    const { reader, settings } = run.step.host.worker
    if (!this.#mayLoseLease(run)) await this.#list(run, send)
    let end = this.current(run)
    const ancestorKeys = new Set<KeyId>()
    for (let reads = 1; !end && reads <= maxReads; reads++) {
      const sentAt = performance.now()
      // The first check finds the ancestors one by one. The later ones read them all at once.
      const known = new Map([...ancestorKeys].map((key) => [key, readKey(reader, key)]))
      void Promise.allSettled(known.values())
      const readAncestor = async (key: KeyId) => {
        const stored = await (known.get(key) ?? readKey(reader, key))
        ancestorKeys.add(key)
        return stored
      }
      const [inherited, hint, holdsLease] = await Promise.all([
        readInheritedStop(readAncestor, run.record.parent),
        readKey(reader, keyId(run.resources.hints, run.id)),
        !this.#mayLoseLease(run) || this.clock.read(send, leaseId, settings.leaseSeconds),
      ])
      const isTerminated = hint.value === 'terminate' || inherited === 'terminate'
      if (isTerminated || !holdsLease) return -Infinity
      end = windowFrom(sentAt, reads < maxReads ? maxAgeMillis : windowMillis)
    }
    return end
  }

  /** A lease begins after its message was created. */
  #mayLoseLease({ at, extendedAt, step }: Run): boolean {
    const age = performance.now() - Math.max(extendedAt, this.clock.toLocal(at))
    return age + windowMillis > step.host.worker.settings.leaseSeconds * 1000
  }

  async #list(run: Run, send: Send): Promise<void> {
    const prefix = prefixOf(run)
    const latest = this.#listings.get(prefix)
    if (latest && windowFrom(latest.sentAt)) return void (await latest.settled)
    if (this.#listings.size >= maxListings) this.#listings.clear()
    // A request costs far more than a scan, so it also renews the other listings that are in use.
    const others = [...this.#listings].flatMap(([other, { isUsed }]) =>
      isUsed && other !== prefix ? other : [],
    )
    const prefixes = [prefix, ...others].slice(0, maxListingsPerRequest)
    const sentAt = performance.now()
    const limit = Math.min(maxListedHints, Math.floor(maxKeysPerRequest / prefixes.length))
    const read = listKeys(send, run.resources.hints, prefixes, limit).then((pages) =>
      pages.forEach(({ rows, truncated }, index) => {
        if (!truncated) listings[index]!.ids = new Set(rows.map(({ key }) => key))
      }),
    )
    // An error belongs to this turn. The others then read their own hints.
    const settled: Promise<unknown> = Promise.allSettled([read])
    const listings = prefixes.map((each) => {
      const listing: Listing = { sentAt, settled, isUsed: false, ids: undefined }
      // The oldest listings come first.
      this.#listings.delete(each)
      this.#listings.set(each, listing)
      return listing
    })
    await read
  }
}

/** Call it after a termination has committed. If the reads fail, the window passes instead. */
export async function awaitTermination(
  transport: Transport,
  ns: string,
  id: string,
): Promise<void> {
  const signal = AbortSignal.timeout(windowMillis)
  for (let polls = 1; !signal.aborted; polls++) {
    const row = await readRow<RunRecord>(transport, ns, id, { signal }).catch(() => undefined)
    if (row && hasEnded(row.value) && !row.value.hasChildren) return
    await sleep(backoffMillis(4, 250, polls, 0), signal)
  }
}
