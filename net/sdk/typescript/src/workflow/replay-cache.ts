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

/**
 * Keeps suspended code between turns, by uid. It is valid only for a journal that contains the
 * `mark` of its last entry, which rules out turns that rolled back and history that a restore lost.
 */
export class ReplayCache {
  readonly #runs = new InFlight<string, SuspendedRun>()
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

  keep(uid: string, run: SuspendedRun): void {
    this.take(uid)?.replay.close()
    this.#runs.set(uid, run)
    this.#bytes += weigh(run)
    while (this.#bytes > this.maxBytes) this.take(this.#runs.oldestKey!)!.replay.close()
  }
}
