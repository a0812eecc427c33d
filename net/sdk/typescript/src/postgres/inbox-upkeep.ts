import { describeError, RetryAfter } from '../errors.js'
import { Log, type Logger } from '../support/log.js'
import { type DatabaseError, outageDelayMillis } from './failures.js'

const pruneIntervalMillis = 60_000
const pruneRows = 1000

/** Paces an inbox's retries during an outage, and its deletions of expired rows. */
export class InboxUpkeep {
  readonly #log: Log
  #outageStart?: number
  #nextPrune = 0

  constructor(logger: Logger | undefined) {
    this.#log = new Log(logger, false)
  }

  retryLater(cause: DatabaseError): RetryAfter {
    if (this.#outageStart === undefined) this.warn('is waiting for its database', cause)
    this.#outageStart ??= performance.now()
    const millis = outageDelayMillis(performance.now() - this.#outageStart, Math.random())
    return new RetryAfter(`${millis}ms`, cause.message, { cause })
  }

  /** Ends an outage, and calls `prune` if it is due. After a full batch, it is due again at once. */
  async afterSuccess(prune: (limit: number) => Promise<number>): Promise<void> {
    this.#outageStart = undefined
    if (performance.now() < this.#nextPrune) return
    this.#nextPrune = performance.now() + pruneIntervalMillis
    if ((await prune(pruneRows)) === pruneRows) this.#nextPrune = 0
  }

  warn(event: string, error: unknown): void {
    this.#log.write('warn', `the inbox ${event}: ${describeError(error)}`)
  }
}
