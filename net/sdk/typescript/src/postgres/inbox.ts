import { randomUUID } from 'node:crypto'
import { describeError, QueenError, RetryAfter } from '../errors.js'
import { assertMayStage, deadLetterSteps, inboxScope, stagedInInbox } from '../handler-scope.js'
import { sleep } from '../support/async.js'
import { type Duration, toMillis, toTimerMillis } from '../support/duration.js'
import { decode, encode } from '../support/json.js'
import { Log, type Logger } from '../support/log.js'
import { rejectUnknown } from '../support/options.js'
import {
  type ConnectionPool,
  type PooledClient,
  withScopedClient,
  withTransaction,
} from './connection.js'
import { DatabaseError, hasSqlState, outageDelayMillis } from './failures.js'
import { commit, InboxTable } from './inbox-table.js'

/** Options of an `Inbox`. */
export interface InboxOptions {
  /** How long a message is remembered. Default `'7d'`. The shortest of a schema's inboxes applies. */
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
  /** By default, that of the connection. */
  isolation?: (typeof isolationLevels)[number]
}

/** The step of a worker's handler, or of a workflow's `ctx.run`. */
export interface InboxStep {
  readonly key: string
  readonly signal: AbortSignal
  readonly state?: unknown
}

/** A function's result, as decoded from JSON. */
export type InboxResult<R> = R extends void ? null : R extends Date ? string : R

const maxNameBytes = 200
const maxReruns = 5
const rerunBaseMillis = 10
const pruneIntervalMillis = 60_000
const pruneRows = 1000

/** Shared by all inboxes, because two of them may use one table. */
const usedNames = new WeakMap<InboxStep, Set<string>>()

/** A second transaction with the same key would be skipped silently. */
function reserveKey(step: InboxStep, name: string): string {
  if (typeof step?.key !== 'string')
    throw new TypeError("the first argument of inbox.transaction() must be the handler's step")
  if (typeof name !== 'string' || Buffer.byteLength(name) > maxNameBytes)
    throw new RangeError(`name must be a string of at most ${maxNameBytes} bytes`)
  const names = usedNames.get(step) ?? new Set()
  if (names.has(name)) {
    throw new QueenError(
      `this handler already has an inbox transaction named "${name}"; give each its own name`,
      'INBOX_NAME_REUSED',
    )
  }
  usedNames.set(step, names.add(name))
  return `${step.key}${deadLetterSteps.has(step) ? ':dead-letter' : ''}/${name}`
}

function encodeResult(result: unknown): string {
  try {
    return encode(result ?? null)
  } catch (cause) {
    throw new TypeError(
      "the function of inbox.transaction() must return JSON or nothing, and not a query's result object",
      { cause },
    )
  }
}

/** Calls application code that must leave the step as it is, and encodes its result. */
async function callWithoutStaging(step: InboxStep, code: () => unknown): Promise<string> {
  const scope = { running: true }
  const state = encode(step.state ?? null)
  try {
    const result = await inboxScope.run(scope, code)
    if (encode(step.state ?? null) !== state) throw stagedInInbox()
    return encodeResult(result)
  } finally {
    scope.running = false
  }
}

function positiveMillis(duration: Duration, option: string, convert = toTimerMillis): number {
  const millis = convert(duration, option)
  if (millis === 0) throw new RangeError(`${option} must be greater than zero`)
  return millis
}

/** Applies a handler's SQL once, however often the handler runs. */
export class Inbox<C extends PooledClient = PooledClient> {
  readonly #pool: ConnectionPool<C>
  readonly #table: InboxTable
  readonly #log: Log
  readonly #connectTimeoutMillis: number
  #outageStart?: number
  #nextPrune = 0

  constructor(pool: ConnectionPool<C>, options: InboxOptions = {}) {
    rejectUnknown(
      options,
      ['keep', 'idleTimeout', 'connectTimeout', 'schema', 'logger'],
      'new Inbox()',
    )
    // A `Client` of `pg` has `connect` too.
    if (typeof pool?.connect !== 'function' || 'connectionParameters' in pool)
      throw new TypeError('new Inbox() needs a connection pool, such as a Pool of pg')
    const { keep = '7d', idleTimeout = '30s', connectTimeout = '10s', schema = 'queen' } = options
    this.#pool = pool
    this.#table = new InboxTable(
      schema,
      positiveMillis(keep, 'keep', toMillis),
      positiveMillis(idleTimeout, 'idleTimeout'),
    )
    this.#connectTimeoutMillis = positiveMillis(connectTimeout, 'connectTimeout')
    this.#log = new Log(options.logger, false)
    // Without a listener, a restart of the database would end the process.
    pool.on('error', (error) => this.#warn('lost an idle connection', error))
  }

  /**
   * Runs `apply` in an SQL transaction and stores its JSON result. If the step's message has been
   * applied already, resolves with the stored result instead. `apply` must stage nothing.
   * Throws `RetryAfter` while the database is unavailable or set up wrongly.
   */
  async transaction<R>(
    step: InboxStep,
    apply: (sql: C) => R | PromiseLike<R>,
    options: InboxTransactionOptions = {},
  ): Promise<InboxResult<R>> {
    rejectUnknown(options, ['name', 'isolation'], 'inbox.transaction()')
    const { name = '', isolation } = options
    if (isolation !== undefined && !isolationLevels.includes(isolation))
      throw new RangeError(`isolation must be one of: ${isolationLevels.join(', ')}`)
    assertMayStage()
    const key = reserveKey(step, name)
    const work = (sql: C) =>
      this.#table.once(sql, key, () => callWithoutStaging(step, () => withScopedClient(sql, apply)))
    for (let reruns = 0; ; reruns++) {
      try {
        const json = await this.#run(work, isolation, step.signal)
        this.#outageStart = undefined
        await this.#pruneIfDue(step.signal)
        return decode(json, true) as InboxResult<R>
      } catch (error) {
        if (error instanceof DatabaseError) throw this.#retryLater(error)
        if (reruns === maxReruns || !hasSqlState(error, 'conflict')) throw error
      }
      await sleep(Math.random() * rerunBaseMillis * 2 ** reruns, step.signal)
    }
  }

  /** Throws a `DatabaseError` unless the inbox can work. It changes nothing; call it at start. */
  async check(): Promise<void> {
    await this.#run(async (sql) => {
      await sql.query('SAVEPOINT queen_check')
      await this.#table.once(sql, randomUUID(), () => Promise.resolve('null'))
      await this.#table.prune(sql, 0)
      await sql.query('ROLLBACK TO queen_check')
    }, 'read committed')
  }

  #run<R>(
    work: (sql: C) => Promise<R>,
    isolation: InboxTransactionOptions['isolation'],
    signal?: AbortSignal,
  ): Promise<R> {
    const begin = isolation ? `BEGIN ISOLATION LEVEL ${isolation}` : 'BEGIN'
    const settings = { begin, connectTimeoutMillis: this.#connectTimeoutMillis, signal }
    return withTransaction(this.#pool, settings, async (sql) => {
      await this.#table.prepare(sql)
      const result = await work(sql)
      await commit(sql)
      return result
    })
  }

  #retryLater(cause: DatabaseError): RetryAfter {
    if (this.#outageStart === undefined) this.#warn('is waiting for its database', cause)
    this.#outageStart ??= performance.now()
    const millis = outageDelayMillis(performance.now() - this.#outageStart, Math.random())
    return new RetryAfter(`${millis}ms`, cause.message, { cause })
  }

  /** After a full batch, the next transaction deletes another. */
  async #pruneIfDue(signal: AbortSignal): Promise<void> {
    if (performance.now() < this.#nextPrune) return
    this.#nextPrune = performance.now() + pruneIntervalMillis
    try {
      const prune = (sql: C) => this.#table.prune(sql, pruneRows)
      if ((await this.#run(prune, 'read committed', signal)) === pruneRows) this.#nextPrune = 0
    } catch (error) {
      this.#warn('could not delete expired rows', error)
    }
  }

  #warn(event: string, error: unknown): void {
    this.#log.write('warn', `the inbox ${event}: ${describeError(error)}`)
  }
}
