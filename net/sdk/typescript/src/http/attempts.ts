import { randomUUIDv7 } from 'node:crypto'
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
  #sentAtWall = Infinity

  /**
   * `windowMillis` is for a write whose repeats the broker recognizes only for that long.
   * `call` identifies the attempts of a write that has no key.
   */
  constructor(
    private readonly windowMillis = Infinity,
    private readonly call?: string,
  ) {}

  /** The value of `Queen-Attempt`. */
  get header(): string {
    return this.call ? `${this.number};call=${this.call}` : String(this.number)
  }

  get inDoubt(): boolean {
    return this.number > 1
  }

  /** Records an attempt that may have taken effect, or may still do so. */
  abandon(sentAt = performance.now()): void {
    this.number++
    this.#inDoubtSince ??= sentAt
  }

  /** Call before each attempt. Throws if the broker may no longer recognize it as a repeat. */
  begin(): void {
    if (this.windowMillis === Infinity) return
    if (!this.inDoubt) this.#sentAtWall = Date.now()
    else if (this.#doubtMillis() >= this.windowMillis)
      throw unknownOutcome('it is too old to be repeated')
  }

  /** Throws unless the latest response accounts for the earlier attempts too. */
  assertKnown(status: number, body: WriteResponse, cause?: Error): void {
    if (this.inDoubt && leavesOutcomeUnknown(status, body, this.isFinal, this.#doubtMillis()))
      throw unknownOutcome(`its repeat (HTTP ${status}) does not rule that out`, cause)
  }

  // The monotonic clock stands still while the machine is suspended.
  #doubtMillis(): number {
    return Math.max(performance.now() - this.#inDoubtSince!, Date.now() - this.#sentAtWall)
  }
}

/** The attempts of a new call that has no idempotency key. */
export const newCall = (): Attempts => new Attempts(Infinity, randomUUIDv7())

export const unknownOutcome = (detail: string, cause?: unknown): NetworkError =>
  new NetworkError(
    `the outcome is unknown: an attempt may have applied or may still apply, and ${detail}`,
    'OUTCOME_UNKNOWN',
    { cause },
  )
