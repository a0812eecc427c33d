import { InFlight } from '../support/in-flight.js'
import type { Journal } from './journal.js'
import type { Replay } from './replay.js'

/** Code that has seen a journal up to its last entry, which is in `page` or later. */
export interface SuspendedRun {
  replay: Replay
  journal: Journal
  page: number
}

/** An estimate of the memory, which includes the promises of each operation. */
const weigh = ({ journal }: SuspendedRun): number =>
  (32 << 10) + 512 * journal.length + journal.bytes

const maxSpares = 15

function hasExecuted(run: SuspendedRun | undefined, op: string): boolean {
  const request = run?.replay.operations.open.get(op)?.request
  return request?.kind === 'run' && request.hasExecuted === true
}

/**
 * Keeps suspended code between turns, by uid. It is valid only for a journal that contains the
 * `mark` of its last entry, which rules out turns that rolled back and history that a restore lost.
 *
 * A function executes at most once in each replay. The replay that a retry cannot use becomes a spare,
 * which catches up for the retry of a later function. Otherwise each would replay the whole journal.
 */
export class ReplayCache {
  readonly #runs = new InFlight<string, SuspendedRun>()
  readonly #spares = new Map<string, SuspendedRun[]>()
  #bytes = 0

  constructor(private readonly maxBytes = 128 << 20) {}

  /** The caller owns the result. */
  take(uid: string): SuspendedRun | undefined {
    const run = this.#runs.get(uid)
    if (!run) return undefined
    this.#runs.delete(uid)
    this.#bytes -= weigh(run)
    return run
  }

  /** How many of the run's replays have executed an open function. */
  executions(uid: string, op: string): number {
    const inSpares = this.#spares.get(uid)?.filter((spare) => hasExecuted(spare, op)).length ?? 0
    return inSpares + Number(hasExecuted(this.#runs.get(uid), op))
  }

  /** Takes the latest replay that has not executed the function. */
  takeUnused(uid: string, op: string): SuspendedRun | undefined {
    const all = this.#spares.get(uid) ?? []
    const latest = this.#runs.get(uid)
    if (latest) {
      all.push(latest)
      this.#runs.delete(uid)
    }
    const unused = all.findLast((each) => !hasExecuted(each, op))
    if (unused) this.#bytes -= weigh(unused)
    const spares = all.filter((each) => each !== unused)
    this.#spares.delete(uid)
    this.#spares.set(uid, spares)
    this.trimSpares(uid, maxSpares)
    return unused
  }

  /** Closes all but the latest `count`. */
  trimSpares(uid: string, count: number): void {
    const spares = this.#spares.get(uid)
    if (!spares) return
    while (spares.length > count) {
      const oldest = spares.shift()!
      this.#bytes -= weigh(oldest)
      oldest.replay.close()
    }
    if (spares.length === 0) this.#spares.delete(uid)
  }

  /** Evicts spares first, and then the runs whose last turn is the oldest. */
  keep(uid: string, run: SuspendedRun): void {
    this.take(uid)?.replay.close()
    this.#runs.set(uid, run)
    this.#bytes += weigh(run)
    while (this.#bytes > this.maxBytes) {
      const [owner] = this.#spares.keys()
      if (owner) this.trimSpares(owner, this.#spares.get(owner)!.length - 1)
      else this.take(this.#runs.oldestKey!)!.replay.close()
    }
  }
}
