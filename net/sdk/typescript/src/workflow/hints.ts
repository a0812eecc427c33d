import type { Session } from '../worker/session.js'
import type { Companion } from '../worker/worker.js'
import type { Hint } from './formats.js'
import { type Changes, longPollMillis, watchRequest } from './reads.js'

/** A repeated `cancel` must not interrupt the compensation of a run that is `cancelled`. */
export const stopsFunctions = (hint: unknown, cancelled: boolean): boolean =>
  hint === 'terminate' || (hint === 'cancel' && !cancelled)

/**
 * Follows a workflow's cancellation hints. A `cancel` or `terminate` message waits behind the run's
 * other messages, and may go to another worker, so only its hint can stop functions at once.
 */
export class HintWatcher implements Companion {
  readonly #hints = new Map<string, Hint>()
  #after = 0

  constructor(
    private readonly ns: string,
    private readonly onHint: (id: string, hint: Hint) => void,
  ) {}

  /** May be out of date. */
  get(id: string): Hint | undefined {
    return this.#hints.get(id)
  }

  prepare(session: Session, signal: AbortSignal): Promise<void> {
    return this.#poll(session, signal, 0)
  }

  async run(session: Session, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) await this.#poll(session, signal, longPollMillis)
  }

  async #poll(session: Session, signal: AbortSignal, waitMillis: number): Promise<void> {
    const request = watchRequest({ ns: this.ns, prefix: '' }, this.#after, waitMillis)
    const { rows, next, reset } = await session.send<Changes<unknown>>({ ...request, signal })
    this.#after = next
    if (reset) this.#hints.clear()
    for (const { key, value } of rows) {
      if (value === 'cancel' || value === 'terminate') {
        this.#hints.set(key, value)
        this.onHint(key, value)
      } else this.#hints.delete(key)
    }
  }
}
