import { randomUUID } from 'node:crypto'
import type { Name } from '../client/message.js'
import { sleep } from '../support/async.js'
import { type Duration, toMillis, toTimerMillis } from '../support/duration.js'
import { decode } from '../support/json.js'
import type { Logger } from '../support/log.js'
import { rejectUnknown } from '../support/options.js'
import {
  type ConnectionPool,
  type PooledClient,
  withScopedClient,
  withTransaction,
} from './connection.js'
import { DatabaseError, hasSqlState } from './failures.js'
import { InboxCall } from './inbox-call.js'
import type { Claim, Verdict } from './inbox-claim.js'
import { claimOf, type InboxResult, type InboxStep, nameReused, recordUse } from './inbox-step.js'
import { commit, InboxTable } from './inbox-table.js'
import { InboxUpkeep } from './inbox-upkeep.js'

/** Options of an `Inbox`. */
export interface InboxOptions {
  /** How long a message is remembered. Default `'7d'`. The longest of a schema's inboxes applies. */
  keep?: Duration
  /** How long the server waits for a transaction's next statement. Default `'30s'`. */
  idleTimeout?: Duration
  /** How long a transaction waits for a working connection. Default `'10s'`. */
  connectTimeout?: Duration
  /** The PostgreSQL schema. Default `queen`. */
  schema?: string
  /** Default `console`. */
  logger?: Logger
}

const isolationLevels = ['read committed', 'repeatable read', 'serializable'] as const

/** Options of `inbox.transaction()`. */
export interface InboxTransactionOptions {
  /** Tells apart the transactions of one handler. Empty by default. */
  name?: string
  /** A business key, such as a payment's id. The SQL then applies once per key and consumer group. */
  key?: Name
  /** In `onDeadLetter`: the SQL reverses the handler's transaction with this name and key, if that is applied. */
  undo?: boolean
  /** By default, that of the connection. */
  isolation?: (typeof isolationLevels)[number]
}

const maxReruns = 5
const rerunBaseMillis = 10

export function positiveMillis(
  duration: Duration,
  option: string,
  convert = toTimerMillis,
): number {
  const millis = convert(duration, option)
  if (millis === 0) throw new RangeError(`${option} must be greater than zero`)
  return millis
}

export const tableOf = ({
  keep = '7d',
  idleTimeout = '30s',
  schema = 'queen',
}: InboxOptions): InboxTable =>
  new InboxTable(
    schema,
    positiveMillis(keep, 'keep', toMillis),
    positiveMillis(idleTimeout, 'idleTimeout'),
  )

/** Applies a handler's SQL once, however often the handler runs. */
export class Inbox<C extends PooledClient = PooledClient> {
  readonly #pool: ConnectionPool<C>
  readonly #table: InboxTable
  readonly #upkeep: InboxUpkeep
  readonly #connectTimeoutMillis: number

  constructor(pool: ConnectionPool<C>, options: InboxOptions = {}) {
    rejectUnknown(
      options,
      ['keep', 'idleTimeout', 'connectTimeout', 'schema', 'logger'],
      'new Inbox()',
    )
    // A `Client` of `pg` has `connect` too.
    if (typeof pool?.connect !== 'function' || 'connectionParameters' in pool)
      throw new TypeError('new Inbox() needs a connection pool, such as a Pool of pg')
    const { connectTimeout = '10s' } = options
    this.#pool = pool
    this.#table = tableOf(options)
    this.#connectTimeoutMillis = positiveMillis(connectTimeout, 'connectTimeout')
    this.#upkeep = new InboxUpkeep(options.logger)
    // Without a listener, a restart of the database would end the process.
    pool.on('error', (error) => this.#upkeep.warn('lost an idle connection', error))
  }

  /** How many messages this inbox has skipped because their identity showed them to be repeats. */
  get skipped(): number {
    return this.#upkeep.skipped
  }

  /**
   * Runs `apply` in an SQL transaction and stores its JSON result. If the step's message has been
   * applied already, resolves with the stored result instead. `apply` must stage nothing.
   * Throws `RetryAfter` while the database is unavailable or set up wrongly. A conflict or an
   * unknown commit outcome fails the step even if the handler catches the error.
   */
  async transaction<R>(
    step: InboxStep,
    apply: (sql: C) => R | PromiseLike<R>,
    options: InboxTransactionOptions = {},
  ): Promise<InboxResult<R>> {
    rejectUnknown(options, ['name', 'key', 'undo', 'isolation'], 'inbox.transaction()')
    const { isolation } = options
    if (isolation !== undefined && !isolationLevels.includes(isolation))
      throw new RangeError(`isolation must be one of: ${isolationLevels.join(', ')}`)
    const claim = claimOf(step, options, this.#table.keepMillis)
    const call = new InboxCall(step, claim, this.#upkeep)
    if (recordUse(step, claim.message) !== undefined) {
      call.recordRepeat()
      throw nameReused(options.name)
    }
    const work = async (sql: C, xid: string) => {
      const result = await this.#table.once(sql, xid, claim, () =>
        call.apply(() => withScopedClient(sql, apply)),
      )
      call.isCommitting = true
      return result
    }
    const outcome = this.#withReruns(step, claim, () => {
      call.isCommitting = false
      return this.#run(work, isolation, step.signal)
    }).catch((error: unknown) => {
      call.recordError(error)
      throw error
    })
    call.waitAtEnd(outcome)
    return decode(await outcome) as InboxResult<R>
  }

  /** Resolves with the JSON result of the first run that has no serialization failure or deadlock. */
  async #withReruns(
    step: InboxStep,
    claim: Claim,
    run: () => Promise<{ json: string; verdict: Verdict }>,
  ): Promise<string> {
    for (let reruns = 0; ; reruns++) {
      try {
        const { json, verdict } = await run()
        this.#upkeep.report(claim, verdict)
        await this.#upkeep.afterSuccess((limit) => this.#prune(limit, step.signal))
        return json
      } catch (error) {
        if (error instanceof DatabaseError) throw this.#upkeep.retryLater(error)
        this.#upkeep.reportError(claim, error)
        if (reruns === maxReruns || !hasSqlState(error, 'conflict')) throw error
      }
      await sleep(Math.random() * rerunBaseMillis * 2 ** reruns, step.signal)
    }
  }

  /** Throws a `DatabaseError` unless the inbox can work. It changes nothing; call it at start. */
  async check(): Promise<void> {
    await this.#run(async (sql, xid) => {
      await sql.query('SAVEPOINT queen_check')
      const claim = { message: randomUUID(), sets: [], isReplay: false }
      await this.#table.once(sql, xid, claim, () => Promise.resolve('null'))
      await this.#table.prune(sql, 0)
      await sql.query('ROLLBACK TO queen_check')
    }, 'read committed')
  }

  #run<R>(
    work: (sql: C, xid: string) => Promise<R>,
    isolation: InboxTransactionOptions['isolation'],
    signal?: AbortSignal,
  ): Promise<R> {
    const begin = isolation ? `BEGIN ISOLATION LEVEL ${isolation}` : 'BEGIN'
    const settings = { begin, connectTimeoutMillis: this.#connectTimeoutMillis, signal }
    return withTransaction(this.#pool, settings, async (sql) => {
      const result = await work(sql, await this.#table.prepare(sql))
      await commit(sql)
      return result
    })
  }

  async #prune(limit: number, signal: AbortSignal): Promise<number> {
    try {
      const prune = (sql: C) => this.#table.prune(sql, limit, this.#upkeep.reportExpiredKeys)
      return await this.#run(prune, 'read committed', signal)
    } catch (error) {
      this.#upkeep.warn('could not delete expired rows', error)
      return 0
    }
  }
}
