import type { Headers, Name } from '../client/message.js'
import { QueenError } from '../errors.js'
import { preparePayload, type QueueRef, toDefinition } from '../queue-definition.js'
import { type Duration, toMillis } from '../support/duration.js'
import { encode } from '../support/json.js'
import { rejectSurplus, rejectUnknown, toName } from '../support/options.js'
import { withTraceHeaders } from '../tracing.js'
import { type Queryable, Schema, schemaVersion } from './schema.js'

/** Options of `outbox()`. */
export interface OutboxOptions {
  /** The PostgreSQL schema. Default `queen`. */
  schema?: string
  /** Has no effect, because a push outside a transaction is always refused. */
  strict?: true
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
  /** Inserts a row and resolves with its `uid`. Outside a transaction it throws, so await it before committing. */
  push<I>(
    queue: QueueRef<unknown, I>,
    data: NoInfer<I>,
    options?: OutboxPushOptions,
  ): Promise<string>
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
    'outbox() needs the connection of an open transaction, not a pool or a connection in autocommit mode; await the push before the transaction ends',
    'OUTBOX_NO_TRANSACTION',
  )

/** Returns the outbox of the connection that holds the transaction. It never commits. */
export function outbox(client: Queryable, settings: OutboxOptions = {}): Outbox {
  rejectUnknown(settings, ['schema', 'strict'], 'outbox()')
  if ((settings.strict ?? true) !== true)
    throw new TypeError('outbox() has no strict: false; wrap the push in a transaction')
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
      rejectSurplus(arguments.length, 3, 'outbox.push()')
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
      const address = [
        toName(partition, 'partition'),
        headers ? encode(headers) : null,
        transactionId === undefined ? null : toName(transactionId, 'transactionId'),
        String(serialize),
        queueOptions === '{}' ? '' : queueOptions,
        ...timing,
      ]
      const prepared = preparePayload(definition, json)
      // Without an earlier await, the first statement keeps its place among the caller's statements.
      const [row, stored] = await Promise.all([schema.firstRow(client, selectTicket, []), prepared])
      const values = [definition.name, stored, ...address, row!.ticket]
      const insert = withTicket(delay === undefined ? immediate : delayed, values.length)
      const { uid } = await schema.selectVerified(client, `${insert} AS uid`, values)
      if (!uid) throw noTransaction()
      return uid
    },
  }
}
