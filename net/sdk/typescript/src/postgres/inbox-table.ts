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

/**
 * The statements of the inbox. Each method needs an open transaction. Keys are accessed only through
 * `ON CONFLICT`, which takes no predicate locks, so serializable handlers do not conflict here.
 */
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

  /** Verifies the schema, configures the transaction, and resolves with its id. */
  async prepare(sql: Queryable): Promise<string> {
    // `remote_apply` is stronger than `on`. A standby cannot assign an id, and fails in `once`.
    const { xid } = await this.#schema.selectVerified(
      sql,
      `CASE WHEN NOT pg_is_in_recovery() THEN pg_current_xact_id()::text END AS xid,
       set_config('idle_in_transaction_session_timeout', $1::text, true),
       CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
         THEN set_config('synchronous_commit', 'on', true) END`,
      [String(this.idleTimeoutMillis)],
    )
    return xid ?? ''
  }

  /** Resolves with the JSON of the first stored key, or else of `apply`. All keys have it afterwards. */
  async once(
    sql: Queryable,
    xid: string,
    keys: string[],
    apply: () => Promise<string>,
  ): Promise<string> {
    const { added, unfinished, result } = await this.#claim(sql, xid, keys)
    if (!added) {
      throw new QueenError(
        'the inbox needs the client of an open transaction, not a pool or a client in autocommit mode',
        'INBOX_NO_TRANSACTION',
      )
    }
    if (unfinished) throw endedEarly(unfinished)
    const json = result ?? (await apply())
    return added === 'true' ? this.#store(sql, xid, keys, json) : json
  }

  async hasRolledBack(sql: Queryable, xid: string): Promise<boolean> {
    const select = 'SELECT pg_xact_status($1::text::xid8) AS status'
    return (await this.#schema.firstRow(sql, select, [xid]))!.status === 'aborted'
  }

  /** Deletes up to `limit` expired rows, and resolves with their number. */
  async prune(sql: Queryable, limit: number): Promise<number> {
    const row = await this.#schema.firstRow(
      sql,
      `WITH deleted AS (
         DELETE FROM ${this.#table} WHERE key = ANY (ARRAY(
           SELECT key FROM ${this.#table} WHERE created_at < now() - $1::text::float8 * interval '1 ms'
           ORDER BY created_at LIMIT $2::text::int FOR UPDATE SKIP LOCKED)) RETURNING 1)
       SELECT count(*)::text FROM deleted`,
      [String(this.keepMillis), String(limit)],
    )
    return Number(row!.count)
  }

  /** Inserts the keys in $1, unless the transaction in $2 has ended. */
  #upsert(result: string, change: string): string {
    return `INSERT INTO ${this.#table} (key, result)
      SELECT value, ${result} FROM json_array_elements_text($1::text::json)
      WHERE pg_current_xact_id()::text = $2::text
      ON CONFLICT (key) DO UPDATE SET ${change}`
  }

  /**
   * Waits for any transaction that holds a key. The update keeps a stored key while its message is
   * retried, and makes the commit wait for a synchronous standby, which may not have the key yet.
   */
  async #claim(sql: Queryable, xid: string, keys: string[]) {
    const claim = `WITH claimed AS (
        ${this.#upsert('NULL', 'created_at = now()')} RETURNING key, result, xmax = 0 AS added)
      SELECT bool_or(added)::text AS added,
        min(key) FILTER (WHERE result IS NULL AND NOT added) AS unfinished,
        (array_agg(result::text) FILTER (WHERE NOT added))[1] AS result
      FROM claimed`
    try {
      return (await this.#schema.firstRow(sql, claim, [JSON.stringify(keys), xid]))!
    } catch (error) {
      throw hasSqlState(error, 'timeout') ? unavailable(error) : error
    }
  }

  async #store(sql: Queryable, xid: string, keys: string[], json: string): Promise<string> {
    const bytes = Buffer.byteLength(json)
    if (bytes > maxResultBytes) {
      throw new QueenError(
        `the result has ${bytes} bytes, over the inbox's limit of ${maxResultBytes}; return less`,
        'INBOX_RESULT_TOO_LARGE',
      )
    }
    const update = `${this.#upsert('$3::text::json', 'result = excluded.result')} RETURNING key`
    try {
      if (await this.#schema.firstRow(sql, update, [JSON.stringify(keys), xid, json])) return json
    } catch (cause) {
      throw hasSqlState(cause, 'aborted') ? rolledBack({ cause }) : cause
    }
    throw endedEarly(keys[0]!)
  }
}

/** PostgreSQL answers the `COMMIT` of a failed transaction with a rollback, and no error. */
export async function commit(client: PooledClient): Promise<void> {
  if ((await client.query('COMMIT')).command !== 'COMMIT') throw rolledBack()
}
