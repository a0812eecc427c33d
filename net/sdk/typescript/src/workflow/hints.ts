import { InFlight } from '../support/in-flight.js'
import type { Session } from '../worker/session.js'
import type { Companion } from '../worker/worker.js'
import type { Hint } from './formats.js'
import { type Changes, longPollMillis, watchRequest } from './reads.js'

/**
 * Follows a workflow's cancellation hints. A `cancel` message waits behind the functions that hold
 * the run's lease, so only its hint can abort them.
 */
export class HintWatcher implements Companion {
  readonly #hints = new Map<string, Hint>()
  readonly #listeners = new InFlight<string, (hint: Hint) => void>()
  #after = 0

  constructor(private readonly ns: string) {}

  /** May be out of date. */
  get(id: string): Hint | undefined {
    return this.#hints.get(id)
  }

  /** Reports a run's new hints until the returned function is called. */
  listen(id: string, listener: (hint: Hint) => void): () => void {
    this.#listeners.set(id, listener)
    // After a lost lease, the run's next turn can begin before this one has ended.
    return () => this.#listeners.get(id) === listener && this.#listeners.delete(id)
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
        this.#listeners.get(key)?.(value)
      } else this.#hints.delete(key)
    }
  }
}
