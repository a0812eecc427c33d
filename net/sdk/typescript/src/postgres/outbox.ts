import type { Headers, Name } from '../client/message.js'
import { type QueueRef, toDefinition, validateEncoded } from '../queue-definition.js'
import { encode } from '../support/json.js'
import { rejectUnknown, toName } from '../support/options.js'
import { withTraceHeaders } from '../tracing.js'
import { type Queryable, Schema, schemaVersion } from './schema.js'

/** Options of `outbox()`. */
export interface OutboxOptions {
  /** The PostgreSQL schema. Default `queen`. */
  schema?: string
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

/** Returns the outbox of the connection that holds the transaction. It never commits. */
export function outbox(client: Queryable, settings: OutboxOptions = {}): Outbox {
  rejectUnknown(settings, ['schema'], 'outbox()')
  if (typeof client?.query !== 'function')
    throw new TypeError('outbox() needs a client with a query(text, values) method')
  const schema = new Schema(settings.schema ?? 'queen', 'EXECUTE on push and INSERT on outbox')
  const column = `CASE version WHEN ${schemaVersion}
    THEN ${schema.identifier}.push($1, $2, $3, $4, $5, $6)::text END AS uid`
  return {
    async push(queue, data, options = {}) {
      rejectUnknown(
        options,
        ['partition', 'headers', 'transactionId', 'serialize'],
        'outbox.push()',
      )
      const { partition = 'Default', transactionId, serialize = false } = options
      const definition = toDefinition(queue)
      const json = encode(data)
      const headers = withTraceHeaders(options.headers)
      const validated = validateEncoded(definition, json)
      // Without a needless await, the statement keeps its place among the caller's statements.
      if (validated instanceof Promise) await validated
      const { uid } = await schema.selectVerified(client, column, [
        definition.name,
        json,
        toName(partition, 'partition'),
        headers ? encode(headers) : null,
        transactionId === undefined ? null : toName(transactionId, 'transactionId'),
        serialize,
      ])
      return uid!
    },
  }
}
