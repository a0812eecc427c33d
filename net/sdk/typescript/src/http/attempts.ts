import { NetworkError } from '../errors.js'
import { leavesOutcomeUnknown, type WriteResponse } from './failover.js'

/**
 * Numbers the attempts under one idempotency key or pop name, so that the broker can discard
 * those that the client has abandoned. Every request that repeats the key or name needs it.
 */
export class Attempts {
  /** For the header `Queen-Attempt`. Above 1, it costs the broker a log entry. */
  number = 1
  /** The latest response promised that no earlier attempt will take effect. */
  isFinal = false
  #inDoubtSince?: number

  get inDoubt(): boolean {
    return this.number > 1
  }

  /** Records an attempt that may have taken effect, or may still do so. */
  abandon(sentAt = performance.now()): void {
    this.number++
    this.#inDoubtSince ??= sentAt
  }

  /** Throws if the latest response says that nothing was written, but an earlier attempt may apply. */
  assertKnown(status: number, body: WriteResponse, cause?: Error): void {
    if (this.#inDoubtSince === undefined) return
    if (leavesOutcomeUnknown(status, body, this.isFinal, performance.now() - this.#inDoubtSince))
      throw new NetworkError(
        `the outcome is unknown: a repeat wrote nothing (HTTP ${status}), but an earlier attempt got no response and may apply`,
        'OUTCOME_UNKNOWN',
        { cause },
      )
  }
}
