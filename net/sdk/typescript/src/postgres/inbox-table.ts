import { QueenError } from '../errors.js'
import type { PooledClient } from './connection.js'
import { hasSqlState, unavailable } from './failures.js'
import { type Queryable, Schema } from './schema.js'

const maxResultBytes = 65_536

const rolledBack = (options?: ErrorOptions) =>
  new QueenError(
    'the transaction rolled back, because its function ignored an SQL error; rethrow it or use a savepoint',
    'INBOX_ROLLED_BACK',
    options,
  )

const endedEarly = (key: string) =>
  new QueenError(
    `the function for inbox key "${key}" ended the transaction itself, so its SQL may be partly applied; remove its COMMIT or ROLLBACK, repair the data and delete the key`,
    'INBOX_ENDED_EARLY',
  )

/** The statements of the inbox. Each method needs an open transaction. */
export class InboxTable {
  readonly #schema: Schema
  readonly #table: string

  constructor(
    schema: string,
    private readonly keepMillis: number,
    private readonly idleTimeoutMillis: number,
  ) {
    this.#schema = new Schema(schema, 'and SELECT, INSERT, UPDATE and DELETE on inbox')
    this.#table = `${this.#schema.identifier}.inbox`
  }

  /** Verifies the schema and configures the transaction. `remote_apply` is stronger than `on`. */
  async prepare(sql: Queryable): Promise<void> {
    await this.#schema.selectVerified(
      sql,
      `set_config('idle_in_transaction_session_timeout', $1, true),
       CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
         THEN set_config('synchronous_commit', 'on', true) END`,
      [String(this.idleTimeoutMillis)],
    )
  }

  /** Resolves with the key's stored JSON, or else stores that of `apply`. */
  async once(sql: Queryable, key: string, apply: () => Promise<string>): Promise<string> {
    const xid = await this.#claim(sql, key)
    if (xid) return this.#store(sql, key, xid, await apply())
    // The key's commit may not have reached a synchronous standby, and only a write waits for it.
    const rewrite = `UPDATE ${this.#table} SET result = result WHERE key = $1 RETURNING result::text`
    const stored = await this.#schema.firstRow(sql, rewrite, [key])
    if (!stored) return this.once(sql, key, apply) // It expired between the two statements.
    if (!stored.result) throw endedEarly(key)
    return stored.result
  }

  /** Deletes up to `limit` expired rows, and resolves with their number. */
  async prune(sql: Queryable, limit: number): Promise<number> {
    const row = await this.#schema.firstRow(
      sql,
      `WITH deleted AS (
         DELETE FROM ${this.#table} WHERE key = ANY (ARRAY(
           SELECT key FROM ${this.#table} WHERE created_at < now() - $1::float8 * interval '1 ms'
           ORDER BY created_at LIMIT $2 FOR UPDATE SKIP LOCKED)) RETURNING 1)
       SELECT count(*)::text FROM deleted`,
      [this.keepMillis, limit],
    )
    return Number(row!.count)
  }

  /** Waits for any transaction that holds the key. Resolves with our own id if the key is new. */
  async #claim(sql: Queryable, key: string): Promise<string | null | undefined> {
    const insert = `INSERT INTO ${this.#table} (key) VALUES ($1) ON CONFLICT DO NOTHING
      RETURNING pg_current_xact_id()::text AS xid`
    try {
      return (await this.#schema.firstRow(sql, insert, [key]))?.xid
    } catch (error) {
      throw hasSqlState(error, 'timeout') ? unavailable(error) : error
    }
  }

  async #store(sql: Queryable, key: string, xid: string, json: string): Promise<string> {
    const bytes = Buffer.byteLength(json)
    if (bytes > maxResultBytes) {
      throw new QueenError(
        `the result has ${bytes} bytes, over the inbox's limit of ${maxResultBytes}; return less`,
        'INBOX_RESULT_TOO_LARGE',
      )
    }
    const update = `UPDATE ${this.#table} SET result = $1
      WHERE key = $2 AND pg_current_xact_id()::text = $3 RETURNING key`
    try {
      if (await this.#schema.firstRow(sql, update, [json, key, xid])) return json
    } catch (cause) {
      throw hasSqlState(cause, 'aborted') ? rolledBack({ cause }) : cause
    }
    throw endedEarly(key)
  }
}

/** PostgreSQL answers the `COMMIT` of a failed transaction with a rollback, and no error. */
export async function commit(client: PooledClient): Promise<void> {
  if ((await client.query('COMMIT')).command !== 'COMMIT') throw rolledBack()
}
