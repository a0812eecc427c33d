import type { Mutex } from '../support/async.js'
import type { LockResult } from './locks.js'

/** The KV check that fences a transaction with a lock. */
export interface Guard {
  op: 'check'
  ns: string
  key: string
  expect: number
  required: true
}

/** One tenure of a lock, from its acquisition to its release or loss. Renewals change its token. */
export class Permit {
  readonly #ended = new AbortController()

  constructor(
    readonly name: string,
    public grant: LockResult,
    /** On the monotonic clock. */
    public deadline: number,
    /** Serializes the lock's requests. */
    private readonly requests: Mutex,
  ) {}

  get held(): boolean {
    return !this.signal.aborted && performance.now() < this.deadline
  }

  get signal(): AbortSignal {
    return this.#ended.signal
  }

  /** With the permit's newest token. The broker decides whether it still holds. */
  get guard(): Guard {
    return this.grant.guard as Guard
  }

  /** Whether a renewal has replaced `token`. Waits for a renewal in flight. */
  renewedSince(token: number): Promise<boolean> {
    return this.requests.run(() => this.held && this.grant.token !== token)
  }

  end(reason: Error): void {
    this.#ended.abort(reason)
  }
}
