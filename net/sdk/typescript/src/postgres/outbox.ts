import type { Headers, Name } from '../client/message.js'
import { QueenError } from '../errors.js'
import { type QueueRef, toDefinition, validateEncoded } from '../queue-definition.js'
import { isPromise } from '../support/async.js'
import { type Duration, toMillis } from '../support/duration.js'
import { encode } from '../support/json.js'
import { rejectUnknown, toName } from '../support/options.js'
import { withTraceHeaders } from '../tracing.js'
import { hasSqlState } from './failures.js'
import { type Queryable, Schema, schemaVersion } from './schema.js'

/** Options of `outbox()`. */
export interface OutboxOptions {
  /** The PostgreSQL schema. Default `queen`. */
  schema?: string
  /** Rejects a push outside a transaction instead of warning. It costs one more statement. */
  strict?: boolean
}

/** Options of a message in the outbox. */
export interface OutboxPushOptions {
  /** Default `Default`. */
  partition?: Name
  headers?: Headers
  /** The deduplication key. By default, the row's `uid`. */
  transactionId?: Name
  /** Locks the partition until the transaction ends, so that messages follow commit order. */
  serialize?: boolean
  /** The time from this call until delivery. The job's name is `<partition>/<transactionId>`. */
  delay?: Duration
}

/** Writes messages in the caller's SQL transaction. The relay publishes them after the commit. */
export interface Outbox {
  /** Inserts a row and resolves with its `uid`. Await it before committing. */
  push<I>(
    queue: QueueRef<unknown, I>,
    data: NoInfer<I>,
    options?: OutboxPushOptions,
  ): Promise<string>
}

const hasNoWrites = '(pg_current_xact_id_if_assigned() IS NULL)::text AS unwritten'
let hasWarned = false

/** Call after the insert. */
async function isCommitted(client: Queryable): Promise<boolean> {
  if ('idleCount' in client) return true
  try {
    const { rows } = await client.query(`SELECT ${hasNoWrites}`, [])
    return (rows[0] as { unwritten: string }).unwritten === 'true'
  } catch (error) {
    // Any other error leaves the insert's result as it is, and a retry could publish twice.
    if (hasSqlState(error, 'abortsTransaction')) throw error
    return false
  }
}

/** Autocommit stays accepted, because a program may have no other writes. */
async function warnIfCommitted(client: Queryable): Promise<void> {
  if (!(await isCommitted(client)) || hasWarned) return
  hasWarned = true
  process.emitWarning(
    'outbox() got a pool or a connection in autocommit mode, so each message commits on its own; pass the connection that holds the transaction, and strict: true to reject any other',
    { code: 'QUEEN_OUTBOX_NO_TRANSACTION' },
  )
}

/** A random token for each unfinished push. The rollback of a savepoint removes those added in it. */
const tokens = "coalesce(current_setting('queen.push_tokens', true), '')"
const selectTicket = `SELECT pg_current_xact_id()::text || ' '
  || right(set_config('queen.push_tokens', ${tokens} || left(gen_random_uuid()::text, 18), true), 18) AS ticket`

/**
 * The insert itself must check the ticket, because a rollback can run between any two statements.
 * It also removes the token, so that the setting stays short.
 */
const withTicket = (insert: string, parameter: number): string =>
  `CASE WHEN pg_current_xact_id_if_assigned()::text = split_part($${parameter}::text, ' ', 1)
    AND length(${tokens}) > length(set_config('queen.push_tokens',
      replace(${tokens}, split_part($${parameter}::text, ' ', 2), ''), true)) THEN ${insert} END`

const noTransaction = () =>
  new QueenError(
    'a strict outbox needs an open transaction, not a pool or a connection in autocommit mode; await the push before the transaction ends',
    'OUTBOX_NO_TRANSACTION',
  )

/** Returns the outbox of the connection that holds the transaction. It never commits. */
export function outbox(client: Queryable, settings: OutboxOptions = {}): Outbox {
  rejectUnknown(settings, ['schema', 'strict'], 'outbox()')
  if (typeof client?.query !== 'function')
    throw new TypeError('outbox() needs a client with a query(text, values) method')
  const schema = new Schema(settings.schema ?? 'queen', 'EXECUTE on push and INSERT on outbox')
  // All parameters are text, because some drivers encode a value by the type that the server infers.
  const message = '$1::text, $2::text::json, $3::text, $4::text::json, $5::text, $6::text::boolean'
  // The schema of 0.9.0 has only `push`, and ignores the setting.
  const immediate = `CASE WHEN version = ${schemaVersion}
    AND set_config('queen.queue_options', $7::text, true) IS NOT NULL
    THEN ${schema.identifier}.push(${message})::text END`
  const delayed = `CASE version WHEN ${schemaVersion} THEN ${schema.identifier}.enqueue(${message},
    $8::text::float8 * interval '1 ms', nullif($7::text, '')::json)::text END`
  return {
    async push(queue, data, options = {}) {
      rejectUnknown(
        options,
        ['partition', 'headers', 'transactionId', 'serialize', 'delay'],
        'outbox.push()',
      )
      const { partition = 'Default', transactionId, serialize = false, delay } = options
      const definition = toDefinition(queue)
      const json = encode(data)
      const headers = withTraceHeaders(options.headers)
      const queueOptions = JSON.stringify(definition.options ?? {})
      const timing = delay === undefined ? [] : [String(toMillis(delay, 'delay'))]
      const values: unknown[] = [
        definition.name,
        json,
        toName(partition, 'partition'),
        headers ? encode(headers) : null,
        transactionId === undefined ? null : toName(transactionId, 'transactionId'),
        String(serialize),
        queueOptions === '{}' ? '' : queueOptions,
        ...timing,
      ]
      let insert = delay === undefined ? immediate : delayed
      const validated = validateEncoded(definition, json)
      // Without a needless await, the first statement keeps its place among the caller's statements.
      if (settings.strict) {
        const [row] = await Promise.all([schema.firstRow(client, selectTicket, []), validated])
        values.push(row!.ticket)
        insert = withTicket(insert, values.length)
      } else if (isPromise(validated)) await validated
      const columns = `${hasNoWrites}, ${insert} AS uid`
      const { uid, unwritten } = await schema.selectVerified(client, columns, values)
      if (settings.strict && !uid) throw noTransaction()
      // An earlier write proves that a transaction is open.
      if (unwritten === 'true' && !hasWarned) await warnIfCommitted(client)
      return uid!
    },
  }
}
