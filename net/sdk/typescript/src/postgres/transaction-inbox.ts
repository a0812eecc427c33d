import { QueenError } from '../errors.js'
import { abortable } from '../support/async.js'
import { decode } from '../support/json.js'
import { rejectUnknown } from '../support/options.js'
import type { StagedStep } from '../worker/step.js'
import { watchClientErrors, watchPoolErrors } from './client-errors.js'
import { watchCommit } from './commit-watch.js'
import { DatabaseError } from './failures.js'
import { InboxCall } from './inbox-call.js'
import { type Claim, isSkipped, type Verdict } from './inbox-claim.js'
import {
  claimOf,
  type InboxKeyOptions,
  type InboxResult,
  type InboxStep,
  nameReused,
  recordUse,
} from './inbox-step.js'
import type { InboxTable } from './inbox-table.js'
import { InboxUpkeep } from './inbox-upkeep.js'
import { type InboxOptions, positiveMillis, tableOf } from './inbox.js'
import type { Queryable } from './schema.js'

const unverified =
  'cannot verify that the transaction of once() has committed, so a silent rollback would lose its SQL; pass the option pool to TransactionInbox'
const notCommitted =
  'the handler returned, but the transaction of inbox.once() has not committed; commit it first, and look for an ignored SQL error or an enclosing transaction'

/** An inbox for transactions that the application or its ORM opens and commits. */
export class TransactionInbox {
  readonly #table: InboxTable
  readonly #upkeep: InboxUpkeep
  readonly #pool: Queryable | undefined
  readonly #connectTimeoutMillis: number
  /** The id of the transaction that pruned last, until it is known to have ended. */
  #unconfirmedPrune?: string
  readonly #reportLostConnection = (error: Error) => this.#upkeep.warn('lost a connection', error)

  /** Verifies the commits of a `pg` client. For another client, it only warns that it cannot. */
  constructor(options?: Omit<InboxOptions, 'connectTimeout'>)
  /**
   * Verifies each commit with a query on `pool`, which must be outside any transaction.
   * `connectTimeout` limits the wait for its answer.
   */
  constructor(options: InboxOptions & { pool: Queryable })
  constructor(options: InboxOptions & { pool?: Queryable } = {}) {
    rejectUnknown(
      options,
      ['keep', 'idleTimeout', 'connectTimeout', 'schema', 'logger', 'pool'],
      'new TransactionInbox()',
    )
    if (options.pool !== undefined && typeof options.pool?.query !== 'function')
      throw new TypeError('pool needs a query(text, values) method')
    const { connectTimeout = '10s' } = options
    this.#pool = options.pool
    this.#connectTimeoutMillis = positiveMillis(connectTimeout, 'connectTimeout')
    this.#table = tableOf(options)
    this.#upkeep = new InboxUpkeep(options.logger)
    watchPoolErrors(options.pool, this.#reportLostConnection)
  }

  /** How many messages this inbox has skipped because their identity showed them to be repeats. */
  get skipped(): number {
    return this.#upkeep.skipped
  }

  /**
   * Calls `apply` and stores its JSON result in the open transaction of `client`. If the step's
   * message has been applied already, resolves with the stored result instead. The transaction must
   * roll back if this throws, and otherwise commit before the handler ends.
   */
  async once<R>(
    step: InboxStep,
    client: Queryable,
    apply: () => R | PromiseLike<R>,
    options: InboxKeyOptions = {},
  ): Promise<InboxResult<R>> {
    rejectUnknown(options, ['name', 'key', 'undo'], 'inbox.once()')
    const claim = claimOf(step, options, this.#table.keepMillis)
    if (typeof client?.query !== 'function')
      throw new TypeError('inbox.once() needs a client with a query(text, values) method')
    watchClientErrors(client, this.#reportLostConnection)
    const table = this.#table
    const call = new InboxCall(step, claim, this.#upkeep)
    let isNameReused = false
    try {
      const xid = await table.prepare(client)
      // The application may rerun a transaction, as after a serialization failure.
      const previous = recordUse(step, claim.message, xid)
      if (previous !== undefined) {
        recordUse(step, claim.message, previous) // A refused call must not count.
        isNameReused = !(previous && (await table.hasRolledBack(client, previous)))
        if (isNameReused) throw nameReused(options.name)
        recordUse(step, claim.message, xid)
      }
      const { json, verdict } = await table.once(client, xid, claim, () => call.apply(apply))
      const hasWritten = !isSkipped(verdict) || (await table.hasWritten(client))
      this.#upkeep.report(claim, verdict)
      await this.#checkLastPrune(client, xid)
      await this.#upkeep.afterSuccess((limit) => {
        this.#unconfirmedPrune = xid
        return table.prune(client, limit, this.#upkeep.reportExpiredKeys)
      })
      call.recordSuccess(
        // Without a write, another transaction has committed the work.
        hasWritten ? this.#commitCheck(step, client, xid, claim, verdict) : () => Promise.resolve(),
      )
      step.signal.throwIfAborted()
      return decode(json) as InboxResult<R>
    } catch (error) {
      this.#upkeep.reportError(claim, error)
      const failure = error instanceof DatabaseError ? this.#upkeep.retryLater(error) : error
      // After a reused name, the check of the first call must stay.
      if (!isNameReused) call.recordError(failure)
      throw failure
    }
  }

  /** A rollback loses the record of `keep`, without which other inboxes delete rows too early. */
  async #checkLastPrune(client: Queryable, xid: string): Promise<void> {
    const pruned = this.#unconfirmedPrune
    // After a failover, the server may not have assigned a higher id.
    if (!pruned || BigInt(pruned) >= BigInt(xid)) return
    const status = await this.#table.status(client, pruned)
    if (status === 'in progress' || pruned !== this.#unconfirmedPrune) return
    this.#unconfirmedPrune = undefined
    if (status !== 'committed') this.#upkeep.pruneSoon()
  }

  /** The inbox's row also reveals the rollback of a savepoint. */
  #commitCheck(step: InboxStep, client: Queryable, xid: string, claim: Claim, verdict: Verdict) {
    const pool = this.#pool
    const watch = pool ? undefined : watchCommit(client)
    return async () => {
      let hasCommitted
      try {
        hasCommitted = pool
          ? await this.#withTimeout(step, this.#table.hasCommitted(pool, xid, claim, verdict))
          : watch?.()
      } catch (error) {
        throw this.#upkeep.retryCheckLater(error)
      }
      this.#upkeep.afterCheck()
      if (hasCommitted === undefined) this.#upkeep.warnRarely(unverified)
      else if (!hasCommitted) throw new QueenError(notCommitted, 'INBOX_NOT_COMMITTED')
    }
  }

  /** A query that gets its connection too late still runs, and the pool then takes that back. */
  async #withTimeout<T>(step: InboxStep, query: Promise<T>): Promise<T> {
    const millis = this.#connectTimeoutMillis
    // The handler's timeout would spend a retry. A workflow's function has a timer of its own.
    const { delivered, host } = step as Partial<StagedStep>
    if (delivered && !step.signal.aborted) host?.extendTimeout(millis)
    const deadline = new AbortController()
    const timer = setTimeout(
      () => deadline.abort(new Error(`no answer within ${millis} ms`)),
      millis,
    )
    try {
      return await abortable(query, deadline.signal)
    } finally {
      clearTimeout(timer)
    }
  }
}
