import { describeError, QueenError, RetryAfter } from '../errors.js'
import { Log, type Logger } from '../support/log.js'
import { type DatabaseError, outageDelayMillis } from './failures.js'
import { type Claim, isSkipped, type Verdict } from './inbox-claim.js'

const pruneIntervalMillis = 60_000
const pruneRows = 1000

const reports: Partial<Record<Verdict, string>> = {
  repeat:
    'skipped a repeat: it has applied the same content from the same step; if no restore, seek or failover explains it, check that each tenant has its own inbox schema, and that no producer pushes new work under the generated id of another message',
  unverified:
    'skipped a repeat: it has applied this position of the same step, with unknown content',
  override:
    'applied a replayed dead letter, although it has applied other content from the same step',
  unapplied: 'undid nothing, because it has not applied the transaction with this name and key',
  shared:
    'undid nothing, because another message has applied or used the transaction with this name and key',
  rewound:
    "undid nothing, because the message may have completed earlier: the SQL was applied before a seek, a restore, a replay or the group's deletion, or without a record of the cursor's epoch; check the dead letter, whose SQL stays applied",
  redelivery:
    'skipped the SQL of a replayed dead letter, because an earlier attempt has committed it',
}
const oldMessage =
  'applied a message that is older than keep; if it was delivered before, its SQL may have applied twice'
const staleName =
  'skipped SQL after a delayed push, whose job has a new name in each attempt; if that SQL stored the name, it cannot cancel the job, so push the job through the outbox instead'
const repeatedFailure =
  "repeats a failure after its undo; the hook gets the code INBOX_UNDONE instead of the original error, and its step's writes are lost if it ignores that code"
const expiredKeys =
  'has deleted business keys that are older than keep; if one of their events arrives again, its SQL applies again, so keep must cover the longest time between duplicates'
const unknownTenant =
  "skipped a business key that was applied without a record of its tenant, by an older SDK or broker; if tenants share this inbox, check that it was not another tenant's"
const warningIntervalMillis = 60_000

/** Paces an inbox's retries and its deletions of expired rows, and reports what it skips. */
export class InboxUpkeep {
  skipped = 0
  readonly #log: Log
  #outageStart?: number
  /** Separate from an outage, because a successful transaction precedes each commit check. */
  #checkFailureStart?: number
  #nextPrune = 0
  #hasReportedExpiredKeys = false
  readonly #nextWarnings = new Map<string, number>()

  constructor(logger: Logger | undefined) {
    this.#log = new Log(logger, false)
  }

  retryLater(cause: DatabaseError): RetryAfter {
    if (this.#outageStart === undefined) this.warn('is waiting for its database', cause)
    this.#outageStart ??= performance.now()
    const millis = outageDelayMillis(performance.now() - this.#outageStart, Math.random())
    return new RetryAfter(`${millis}ms`, cause.message, { cause })
  }

  retryCheckLater(cause: unknown): RetryAfter {
    const event = `the inbox could not check the commit of once() (${describeError(cause)}); the check needs a free connection, so enlarge the pool if it is full, or else check the server`
    if (this.#checkFailureStart === undefined) this.#log.write('warn', event)
    this.#checkFailureStart ??= performance.now()
    const millis = outageDelayMillis(performance.now() - this.#checkFailureStart, Math.random())
    return new RetryAfter(`${millis}ms`, event, { cause })
  }

  /** Records that the database has answered a commit check. */
  afterCheck(): void {
    this.#checkFailureStart = undefined
  }

  /** Ends an outage, and calls `prune` if it is due. After a full batch, it is due again at once. */
  async afterSuccess(prune: (limit: number) => Promise<number>): Promise<void> {
    this.#outageStart = undefined
    if (performance.now() < this.#nextPrune) return
    this.#nextPrune = performance.now() + pruneIntervalMillis
    if ((await prune(pruneRows)) === pruneRows) this.pruneSoon()
  }

  pruneSoon(): void {
    this.#nextPrune = 0
  }

  /** Warns only once, because keys expire continually. No later call can tell that its key has expired. */
  readonly reportExpiredKeys = (): void => {
    if (!this.#hasReportedExpiredKeys) this.#log.write('warn', `the inbox ${expiredKeys}`)
    this.#hasReportedExpiredKeys = true
  }

  report({ message, isReplay, isOld, hasJobName, hasTenant }: Claim, verdict: Verdict): void {
    if (isOld && verdict === 'new') {
      if (isReplay) this.#log.write('warn', `the inbox ${oldMessage} (key ${message})`)
      else this.warnRarely(oldMessage)
    }
    if (hasJobName && isSkipped(verdict))
      this.#log.write('warn', `the inbox ${staleName} (key ${message})`)
    if (hasTenant && verdict === 'unverified')
      return this.#log.write('warn', `the inbox ${unknownTenant} (key ${message})`)
    if (verdict === 'repeat' || verdict === 'unverified') this.skipped++
    if (!reports[verdict] || (verdict === 'redelivery' && !isReplay)) return
    this.#log.write(
      'warn',
      `the inbox ${reports[verdict]} (key ${message}; ${this.skipped} repeats so far)`,
    )
  }

  /** Logs a repeated failure and a hook's conflict, which the dead letter may not reveal. */
  reportError({ message, consentKey }: Claim, error: unknown): void {
    if (!(error instanceof QueenError)) return
    if (error.code === 'INBOX_UNDONE')
      this.#log.write('warn', `the inbox ${repeatedFailure} (key ${message})`)
    if (error.code === 'INBOX_CONFLICT' && consentKey)
      this.#log.write('warn', `${error.message} (key ${message})`)
  }

  /** Logs that a handler has returned normally after an error of the inbox itself. */
  reportIgnored(key: string, error: unknown): void {
    this.warn(`did not commit a transaction, and the handler ignored the error (key ${key})`, error)
  }

  /** For what can hold for every message. */
  warnRarely(event: string): void {
    if (performance.now() < (this.#nextWarnings.get(event) ?? 0)) return
    this.#nextWarnings.set(event, performance.now() + warningIntervalMillis)
    this.#log.write('warn', `the inbox ${event}`)
  }

  warn(event: string, error: unknown): void {
    this.#log.write('warn', `the inbox ${event}: ${describeError(error)}`)
  }
}
