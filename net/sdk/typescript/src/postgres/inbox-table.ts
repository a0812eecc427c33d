import { NonRetryable, QueenError, RetryAfter } from '../errors.js'
import type { PooledClient } from './connection.js'
import { hasSqlState, unavailable } from './failures.js'
import {
  type Claim,
  decodeUndo,
  encodeInput,
  emptyUndo,
  encodeUndo,
  hasOtherInput,
  isSkipped,
  judge,
  undoneKeys,
  type Verdict,
} from './inbox-claim.js'
import { type Queryable, Schema } from './schema.js'

const maxResultBytes = 65_536

const rolledBack = (options?: ErrorOptions) =>
  new QueenError(
    'the transaction rolled back, because its function ignored an SQL error; rethrow it or use a savepoint',
    'INBOX_ROLLED_BACK',
    options,
  )

/** `<group>=<key>/<name>` with escaped parts, but not `<group>:<id>/<name>` whose group has "=". */
const businessKey = '^[^:#=/]*=[^:#=/]+(:dead-letter)?/(?!.*:[^/]{19,}/)'

const endedEarly = (key: string) =>
  new QueenError(
    `the function for inbox key "${key}" ended the transaction itself, so its SQL may be partly applied; remove its COMMIT or ROLLBACK, repair the data and delete the key`,
    'INBOX_ENDED_EARLY',
  )

/** Dead letters are grouped by this text, so it names no key. */
const conflict = () =>
  Object.assign(
    new NonRetryable(
      'inbox conflict: an earlier step ran again, and the inbox cannot tell whether this message is new work; replay this dead letter to apply it, or delete it if the database already has its effect; before you delete a round of a loop, check that another round is pending, or else the loop ends',
    ),
    { code: 'INBOX_CONFLICT' },
  )

/**
 * Lacks the text that makes the broker mark a replay as consent, which would also override the
 * handler's conflicts. The key comes after the 120 bytes by which dead letters are grouped.
 */
const hookConflict = (consentKey: string) =>
  Object.assign(
    new NonRetryable(
      `inbox conflict in the dead-letter hook: its SQL and its step's writes were omitted, because the inbox cannot tell whether they are new work; to apply them, insert the inbox key "${consentKey}" and replay this dead letter`,
    ),
    { code: 'INBOX_CONFLICT' },
  )

/** A final error would make the message a dead letter without the hook's effects. */
const hookAwaitsLostWork = ({ destination, message }: Claim) =>
  new RetryAfter(
    '10s',
    `inbox conflict: this hook may repeat work that inbox_lost lists for "${destination}"; delete those rows to apply its SQL, or insert the inbox key "${message}" to skip it`,
  )

/** Repeats the failure's text, so that the dead letter names the cause and has its signature. */
const alreadyUndone = (failure: string) =>
  Object.assign(new NonRetryable(failure), { code: 'INBOX_UNDONE' })

/** A failed function would make its run compensate for work that may have succeeded. */
const awaitsLostWork = () =>
  new RetryAfter(
    '10s',
    'inbox conflict: this function may repeat work that inbox_lost lists for its workflow; terminate the run if the database already has its effect, and then delete those rows',
  )

/** A consent can cover a whole workflow, so it does not say whether this run is new work. */
const awaitsInputDecision = ({ message, place, input }: Claim) =>
  new RetryAfter(
    '10s',
    `inbox conflict: this function was applied with another input or other signals; delete the inbox keys "${present(message, place).join('" and "')}" to apply it, or "${input!.key}" to skip it`,
  )

/** `isListed` says that the only cause is a row of `inbox_lost`. */
function conflictError(claim: Claim, stored: Map<string, string>, isListed: boolean): Error {
  if (hasOtherInput(claim, stored)) return awaitsInputDecision(claim)
  if (claim.functionMark) return awaitsLostWork()
  if (!claim.consentKey) return conflict()
  return isListed ? hookAwaitsLostWork(claim) : hookConflict(claim.consentKey)
}

const present = (...keys: (string | undefined)[]): string[] => [
  ...new Set(keys.filter((key) => key !== undefined)),
]

/** Lists an override for `inbox_lost`, because the other marks describe the first output. */
const overrideMark = (claim: Claim) => claim.work && `override#${claim.work}`

/**
 * The statements of the inbox. Each method needs an open transaction. A new message uses only
 * `ON CONFLICT`, which takes no predicate locks, so serializable handlers do not conflict here.
 */
export class InboxTable {
  readonly #schema: Schema
  readonly #table: string
  /** Whether the table `inbox_lost` exists, which an operator creates after a restore. */
  #hasLostTable = false

  constructor(
    schema: string,
    readonly keepMillis: number,
    private readonly idleTimeoutMillis: number,
  ) {
    this.#schema = new Schema(
      schema,
      "and SELECT, INSERT, UPDATE and DELETE on inbox (SELECT and DELETE on any inbox_lost); if the inbox's function changes the role, restore it before the function returns",
    )
    this.#table = `${this.#schema.identifier}.inbox`
  }

  /** Verifies the schema, configures the transaction, and resolves with its id. */
  async prepare(sql: Queryable): Promise<string> {
    // `remote_apply` is stronger than `on`. A standby cannot assign an id, and fails in `once`.
    const { xid, lost } = await this.#schema.selectVerified(
      sql,
      `CASE WHEN NOT pg_is_in_recovery() THEN pg_current_xact_id()::text END AS xid,
       to_regclass($2::text)::text AS lost,
       set_config('idle_in_transaction_session_timeout', $1::text, true),
       CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
         THEN set_config('synchronous_commit', 'on', true) END`,
      [String(this.idleTimeoutMillis), `${this.#table}_lost`],
    )
    this.#hasLostTable = Boolean(lost)
    return xid ?? ''
  }

  /** Resolves with the stored JSON if the work has been applied, or else with that of `apply`. */
  async once(
    sql: Queryable,
    xid: string,
    claim: Claim,
    apply: () => Promise<string>,
  ): Promise<{ json: string; verdict: Verdict }> {
    const results = present(claim.message, claim.work, claim.place)
    const { owner, input } = claim
    const marks = present(
      claim.placeMark,
      claim.stepMark,
      claim.functionMark,
      owner?.key,
      input?.key,
    )
    const shared = [...claim.sets.flat(), ...present(claim.epochKey)]
    const stored = await this.#claim(sql, xid, [...results, ...marks], shared)
    const added = (keys: string[]) => keys.filter((key) => !stored.has(key))
    const hasOverridden = owner !== undefined && stored.get(owner.key) === `[${owner.json}]`
    const isOwner = !owner || hasOverridden || stored.get(owner.key) === owner.json
    let judged = judge(claim, stored)
    if (judged === 'conflict' && (await this.#hasConsentRow(sql, claim))) judged = 'override'
    const refuse = async (error: Error) => {
      claim.failStep?.(error)
      await this.#release(sql, added([...results, ...marks, ...shared]))
      throw error
    }
    // A handler may still skip work that a replay or another message has applied since the undo.
    const undo = (claim.isUndo || !isSkipped(judged)) && (await this.#upsertUndo(sql, xid, claim))
    if (undo && !claim.isUndo) {
      if (!undo.isEmpty) return refuse(alreadyUndone(undo.failure))
      // Only a handler that started after the undo can still be running under the lease.
      await claim.confirmLease?.().catch(refuse)
      await this.#release(sql, present(claim.undoKey))
    } else if (undo) {
      await this.#release(sql, added([...results, ...marks, ...shared]))
      return { json: undo.json, verdict: 'redelivery' }
    }
    if (claim.isUndo) {
      // The rows are locked, so if the lease still holds, every later delivery sees this undo.
      await claim.confirmLease?.().catch(refuse)
      const { failure = '' } = claim
      const applied = undoneKeys(claim, stored, hasOverridden)
      if (applied.length === 0 || !isOwner || !stored.has(claim.epochKey!)) {
        await this.#release(sql, added([...results, ...marks, ...shared]))
        // The record stops a slow handler, so it must commit like any other undo.
        await this.#store(sql, xid, present(claim.undoKey), [], emptyUndo)
        const refusal = isOwner ? 'rewound' : 'shared'
        return { json: 'null', verdict: applied.length > 0 ? refusal : 'unapplied' }
      }
      const undone = present(...applied, owner?.key, overrideMark(claim))
      const json = await apply()
      await this.#store(sql, xid, [claim.message], [], json) // Fails if the transaction has ended.
      await this.#release(sql, [...undone, ...added([...results, ...marks, ...shared])])
      await this.#upsertUndo(sql, xid, claim, encodeUndo({ failure, json }))
      return { json, verdict: 'undone' }
    }
    const verdict = await this.#compareWithLost(sql, claim, judged)
    // The other keys describe the first output that was applied, so a repeat leaves none behind.
    const own = verdict === 'conflict' ? [] : present(claim.message, claim.work)
    if (verdict === 'new') {
      const opened = claim.sets.flatMap(([step, set]) => (stored.has(step) ? [] : [set]))
      await this.#prolong(sql, xid, opened)
    } else {
      const others = [...results, ...marks, ...shared].filter((key) => !own.includes(key))
      await this.#release(sql, added(others))
    }
    if (verdict === 'conflict') {
      claim.onConflict?.()
      const error = conflictError(claim, stored, judged === 'new')
      claim.failStep?.(error)
      claim.recordConflict?.(error)
      throw error
    }
    // An undo needs this key for as long as the message is retried.
    if (claim.epochKey && stored.has(claim.epochKey))
      await this.#prolong(sql, xid, [claim.epochKey])
    const json =
      verdict === 'new' || verdict === 'override'
        ? await apply()
        : stored.get(results.find((key) => stored.has(key))!)!
    const mark = claim.destination && JSON.stringify(`queen-output ${claim.destination}`)
    if (verdict === 'new') await this.#store(sql, xid, added(results), added(marks), json, mark)
    else if (added(own).length > 0)
      await this.#store(sql, xid, added(own), [], json, 'null', verdict === 'override')
    if (verdict === 'new' && input) await this.#store(sql, xid, [input.key], [], encodeInput(input))
    if (verdict === 'override' && mark)
      await this.#store(sql, xid, present(overrideMark(claim)), [], mark)
    if (verdict === 'override' && claim.epochKey)
      await this.#store(sql, xid, [claim.epochKey], [], 'null')
    if (owner && !(isOwner && isSkipped(verdict))) {
      const applier = verdict === 'override' ? `[${owner.json}]` : owner.json
      // Once a second message relies on the work, none may undo it.
      const next = isSkipped(verdict) ? 'null' : applier
      const isChanged = next !== (stored.get(owner.key) ?? 'null')
      await this.#store(sql, xid, [owner.key], [], next, 'null', isChanged)
    }
    return { json, verdict }
  }

  async #hasConsentRow(sql: Queryable, { consentKey }: Claim): Promise<boolean> {
    const select = `SELECT 1 AS found FROM ${this.#table} WHERE key = $1::text`
    return Boolean(consentKey && (await this.#schema.firstRow(sql, select, [consentKey])))
  }

  /** While lost work has not been repeated, new work may be the same under another key. */
  async #compareWithLost(sql: Queryable, claim: Claim, verdict: Verdict): Promise<Verdict> {
    if (!claim.destination) return verdict
    // Results of operations are not compared, so a function's name may stand for other work.
    if (this.#hasLostTable && verdict === 'unverified' && claim.onConflict) return 'conflict'
    const lost = `${this.#table}_lost`
    if (isSkipped(verdict)) {
      const renew = `UPDATE ${this.#table} SET created_at = now() WHERE key = $1::text RETURNING key`
      const override = overrideMark(claim)
      const wasOverride = override && (await this.#schema.firstRow(sql, renew, [override]))
      const repeated = wasOverride
        ? [override]
        : present(claim.placeMark, claim.stepMark, claim.functionMark)
      if (this.#hasLostTable) await this.#release(sql, [claim.message, ...repeated], lost)
    }
    if (!this.#hasLostTable || verdict !== 'new' || claim.hasConsent) return verdict
    const select = `SELECT 1 AS found FROM ${lost} WHERE destination = $1::text LIMIT 1`
    return (await this.#schema.firstRow(sql, select, [claim.destination])) ? 'conflict' : verdict
  }

  /**
   * Whether what transaction `xid` wrote for the claim is visible outside it. A pool may lend the
   * connection on which that transaction is still open. The row of a business key may be another
   * message's, which must no longer be able to undo the work.
   */
  async hasCommitted(sql: Queryable, xid: string, claim: Claim, verdict: Verdict) {
    const select = `SELECT 1 AS committed
      WHERE pg_current_xact_id_if_assigned()::text IS DISTINCT FROM $1::text
        AND ($2::text::boolean OR pg_xact_status($1::text::xid8) IS DISTINCT FROM 'aborted')
        AND EXISTS (SELECT FROM ${this.#table} WHERE key = $3::text
          AND (NOT $4::text::boolean OR json_typeof(result) = 'array'))
        AND ($4::text::boolean OR NOT EXISTS (SELECT FROM ${this.#table} WHERE key = $5::text
          AND json_typeof(result) = 'string' AND result::text <> $6::text))`
    const { isUndo = false, owner } = claim
    const key = isUndo ? claim.undoKey : claim.message
    const values = [xid, isSkipped(verdict), key, isUndo, owner?.key ?? '', owner?.json ?? '']
    return Boolean(await this.#schema.firstRow(sql, select, values.map(String)))
  }

  /**
   * Stores `json` in the undo row unless that records an undo, and resolves with the recorded one.
   * A mere lookup inserts the row too, because a SELECT would take a predicate lock.
   */
  async #upsertUndo(sql: Queryable, xid: string, { undoKey }: Claim, json = 'null') {
    if (!undoKey) return undefined
    const upsert = this.#insert(
      '$3::text::json',
      `UPDATE SET created_at = now(), result = coalesce(nullif(inbox.result::text, 'null'), $3::text)::json
        RETURNING '=' || result::text AS undo`,
    )
    const row = await this.#schema.firstRow(sql, upsert, [JSON.stringify([undoKey]), xid, json])
    if (!row) throw endedEarly(undoKey)
    return decodeUndo(row.undo!.slice(1))
  }

  /**
   * Whether this transaction, which an earlier attempt may have left open, has applied work, undone
   * it or cleared its owner.
   */
  async hasWritten(sql: Queryable): Promise<boolean> {
    const select = "SELECT 1 AS written WHERE current_setting('queen.stored', true) = 'on'"
    return Boolean(await this.#schema.firstRow(sql, select, []))
  }

  async hasRolledBack(sql: Queryable, xid: string): Promise<boolean> {
    return (await this.status(sql, xid)) === 'aborted'
  }

  /** The result of `pg_xact_status`, which fails for an id that the server has not assigned. */
  async status(sql: Queryable, xid: string) {
    const select = 'SELECT pg_xact_status($1::text::xid8) AS status'
    return (await this.#schema.firstRow(sql, select, [xid]))!.status
  }

  /**
   * Records this inbox's `keep`, deletes up to `limit` rows that are older than every recorded one,
   * and resolves with their number. A record has a random key, so that no transaction waits for it.
   * It is valid while it is dated over two hours ahead, so its lookup reads no prolonged rows.
   */
  async prune(sql: Queryable, limit: number, onBusinessKeys?: () => void): Promise<number> {
    const row = await this.#schema.firstRow(
      sql,
      `WITH own AS (SELECT ceil($1::text::float8) AS ms),
       keeps AS (
         SELECT split_part(key, '#', 2)::float8 AS ms, created_at FROM ${this.#table}
         WHERE created_at > now() + interval '2 hours' AND key ~ '^keep#[0-9]+#[^/]*$'),
       recorded AS (
         INSERT INTO ${this.#table} (key, result, created_at)
         SELECT concat('keep#', ms::bigint, '#', gen_random_uuid()), 'null',
           now() + ms * interval '1 ms' + interval '1 day'
         FROM own WHERE NOT EXISTS (SELECT FROM keeps WHERE keeps.ms >= own.ms
           AND created_at > now() + own.ms * interval '1 ms' + interval '3 hours')),
       deleted AS (
         DELETE FROM ${this.#table} WHERE key = ANY (ARRAY(
           SELECT key FROM ${this.#table} WHERE created_at < now() - interval '1 ms'
             * (SELECT greatest(ms, (SELECT max(ms) FROM keeps)) FROM own)
           ORDER BY created_at LIMIT $2::text::int FOR UPDATE SKIP LOCKED)) RETURNING key)
       SELECT count(*)::text, bool_or(key ~ '${businessKey}')::text AS keyed FROM deleted`,
      [String(this.keepMillis), String(limit)],
    )
    if (row!.keyed === 'true') onBusinessKeys?.()
    return Number(row!.count)
  }

  /** Inserts the keys in $1, unless the transaction in $2 has ended. */
  #insert(result: string, onConflict: string): string {
    return `INSERT INTO ${this.#table} (key, result)
      SELECT value, ${result} FROM json_array_elements_text($1::text::json) WITH ORDINALITY
      WHERE pg_current_xact_id()::text = $2::text
      ON CONFLICT (key) DO ${onConflict}`
  }

  /**
   * Inserts the missing keys, and resolves with the results of the others. Waits for any transaction
   * that holds a key. The update keeps a stored key while its message is retried, and makes the commit
   * wait for a synchronous standby, which may not have the key yet. It would lock the `shared` keys,
   * which concurrent messages need.
   */
  async #claim(sql: Queryable, xid: string, keys: string[], shared: string[]) {
    const lock = `WITH claimed AS (${this.#insert('NULL', 'UPDATE SET created_at = now()')}
        RETURNING key, result, xmax = 0 AS added)
      SELECT '=' || json_agg(json_build_array(key, added, result::text))::text AS list FROM claimed`
    const rows = await this.#list<[string, boolean, string | null]>(sql, lock, keys, xid)
    if (rows.length === 0) {
      throw new QueenError(
        'the inbox needs the client of an open transaction, not a pool or a client in autocommit mode',
        'INBOX_NO_TRANSACTION',
      )
    }
    const stored = new Map<string, string>()
    for (const [key, added, result] of rows) {
      if (added) continue
      if (result === null) throw endedEarly(key)
      stored.set(key, result)
    }
    if (shared.length === 0) return stored
    const mark = `WITH added AS (${this.#insert("'null'", 'NOTHING')} RETURNING key)
      SELECT '=' || json_agg(key)::text AS list FROM added`
    const added = await this.#list<string>(sql, mark, shared, xid)
    for (const key of shared) if (!added.includes(key)) stored.set(key, 'null')
    return stored
  }

  /** The column starts with `=`, so that no plugin of an ORM takes it for JSON and parses it. */
  async #list<T>(sql: Queryable, text: string, keys: string[], xid: string): Promise<T[]> {
    try {
      const row = await this.#schema.firstRow(sql, text, [JSON.stringify(keys), xid])
      return JSON.parse(row!.list?.slice(1) ?? '[]') as T[]
    } catch (error) {
      throw hasSqlState(error, 'timeout') ? unavailable(error) : error
    }
  }

  /** A set's key must expire after that of its step, or else a late member would be a conflict. */
  async #prolong(sql: Queryable, xid: string, keys: string[]): Promise<void> {
    if (keys.length === 0) return
    const update = this.#insert("'null'", "UPDATE SET created_at = now() + interval '1 hour'")
    await this.#schema.firstRow(sql, `${update} RETURNING key`, [JSON.stringify(keys), xid])
  }

  async #release(sql: Queryable, keys: string[], table = this.#table): Promise<void> {
    if (keys.length === 0) return
    const remove = `DELETE FROM ${table}
      WHERE key = ANY (ARRAY(SELECT json_array_elements_text($1::text::json))) RETURNING key`
    await this.#schema.firstRow(sql, remove, [JSON.stringify(keys)])
  }

  /** `mustCommit` records, in the same statement, that a rollback would lose something. */
  async #store(
    sql: Queryable,
    xid: string,
    keys: string[],
    marks: string[],
    json: string,
    mark = 'null',
    mustCommit = true,
  ) {
    const bytes = Buffer.byteLength(json)
    if (bytes > maxResultBytes) {
      throw new QueenError(
        `the result has ${bytes} bytes, over the inbox's limit of ${maxResultBytes}; return less`,
        'INBOX_RESULT_TOO_LARGE',
      )
    }
    const result = 'CASE WHEN ordinality <= $4::text::int THEN $3::text ELSE $5::text END::json'
    const returned = mustCommit ? "set_config('queen.stored', 'on', true)" : 'key'
    const update = `${this.#insert(result, 'UPDATE SET result = excluded.result')} RETURNING ${returned}`
    const values = [JSON.stringify([...keys, ...marks]), xid, json, String(keys.length), mark]
    try {
      if (await this.#schema.firstRow(sql, update, values)) return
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
