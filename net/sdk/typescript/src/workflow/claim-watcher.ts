import { claimNamespace } from '../worker/claims.js'
import type { KeyId } from '../worker/effects.js'
import type { Session } from '../worker/session.js'
import type { Companion } from '../worker/worker.js'
import { type Changes, longPollMillis, watchRequest } from './reads.js'

/**
 * Spares a workflow's commits the claim checks of its own keys, until a step claims one of them.
 * A commit that is planned before the watch reports that claim can still write the key, and the
 * claiming step then runs again. Every later commit checks the claims.
 */
export class ClaimWatcher implements Companion {
  #sawNone = false

  constructor(private readonly prefix: string) {}

  readonly isUnclaimed = (id: KeyId): boolean => this.#sawNone && id.startsWith(this.prefix)

  async run(session: Session, signal: AbortSignal): Promise<void> {
    const target = { ns: claimNamespace, prefix: this.prefix }
    try {
      for (let after = 0; !signal.aborted; this.#sawNone = true) {
        const request = watchRequest(target, after, this.#sawNone ? longPollMillis : 0)
        const { rows, next } = await session.send<Changes<unknown>>({
          ...request,
          signal,
          onRetry: () => (this.#sawNone = false),
        })
        if (rows.length > 0) break
        after = next
      }
    } catch {
      // Commits check their claims again, and report a token that lacks the namespace.
    }
    this.#sawNone = false
  }
}
