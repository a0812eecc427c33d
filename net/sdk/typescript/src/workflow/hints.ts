import type { Session } from '../worker/session.js'
import type { Companion } from '../worker/worker.js'
import { type Changes, longPollMillis, watchRequest } from './reads.js'
import type { Stop } from './stop.js'

/** A response with this many rows may be incomplete. */
const rowsPerResponse = 1000
const catchUpMillis = 1000

/**
 * Follows a workflow's cancellation hints. A `cancel` or `terminate` message waits behind the run's
 * other messages, and may go to another worker, so only its hint can stop functions at once.
 */
export class HintWatcher implements Companion {
  /** How often the watch has lost its connection or its place, as a restore makes it do. */
  interruptions = 0
  readonly #hints = new Map<string, Stop>()
  #after = 0
  #isCurrent = false

  constructor(
    private readonly ns: string,
    private readonly onHint: (id: string, hint: Stop) => void,
  ) {}

  /** May be out of date. */
  get(id: string): Stop | undefined {
    return this.#hints.get(id)
  }

  /** Whether a turn must read the run's hint: it has one, or the watch may have missed it. */
  mayHave(id: string): boolean {
    return !this.#isCurrent || this.#hints.has(id)
  }

  prepare(session: Session, signal: AbortSignal): Promise<void> {
    return this.#poll(session, signal, 0)
  }

  async run(session: Session, signal: AbortSignal): Promise<void> {
    while (!signal.aborted)
      await this.#poll(session, signal, this.#isCurrent ? longPollMillis : catchUpMillis)
  }

  async #poll(session: Session, signal: AbortSignal, waitMillis: number): Promise<void> {
    const request = watchRequest({ ns: this.ns, prefix: '' }, this.#after, waitMillis)
    const onRetry = () => {
      this.#isCurrent = false
      this.interruptions++
    }
    const { rows, next, reset } = await session.send<Changes<unknown>>({
      ...request,
      signal,
      onRetry,
    })
    this.#after = next
    // While the broker builds the index for a first watch, it returns no rows and no version.
    this.#isCurrent = next > 0 && rows.length < rowsPerResponse
    if (reset) {
      this.#hints.clear()
      this.interruptions++
    }
    for (const { key, value } of rows) {
      if (value === 'cancel' || value === 'terminate') {
        this.#hints.set(key, value)
        this.onHint(key, value)
      } else this.#hints.delete(key)
    }
  }
}
