// What an error of the driver means. Pure functions.
import { describeError, QueenError } from '../errors.js'

/**
 * The database is unavailable or set up wrongly, whatever the message. The codes are
 * `DATABASE_UNAVAILABLE`, `DATABASE_READ_ONLY`, `DATABASE_PRIVILEGES`, `DATABASE_SCHEMA_MISSING`
 * and `DATABASE_SCHEMA_VERSION`.
 */
export class DatabaseError extends QueenError {}

const sqlStates = {
  any: /^[\dA-Z]{5}$/,
  /** Not a lost or refused connection, or a transaction that an earlier statement aborted. */
  abortsTransaction: /^(?!08|25P02|28|53300|57P)(\d[\dA-Z]|XX)[\dA-Z]{3}$/,
  conflict: /^(40001|40P01)$/,
  missingObject: /^(3F000|42P01|42703|42883)$/,
  denied: /^42501$/,
  readOnly: /^25006$/,
  aborted: /^25P02$/,
  timeout: /^(55P03|57014)$/,
  diskFull: /^53100$/,
}

const maxCauses = 8

/** `originalCode` and `meta` are Prisma's. */
interface DriverError {
  code?: unknown
  originalCode?: unknown
  cause?: unknown
  meta?: { driverAdapterError?: unknown }
}

/** Also searches the causes, because query builders wrap the driver's errors. */
export function hasSqlState(error: unknown, kind: keyof typeof sqlStates): boolean {
  for (let depth = 0; depth <= maxCauses && error; depth++) {
    const { code, originalCode = code, cause, meta } = error as DriverError
    if (typeof originalCode === 'string' && sqlStates[kind].test(originalCode)) return true
    error = cause ?? meta?.driverAdapterError
  }
  return false
}

export const unavailable = (cause: unknown): DatabaseError =>
  new DatabaseError(
    `PostgreSQL is unavailable (${describeError(cause)}); check the server and the pool's connection string`,
    'DATABASE_UNAVAILABLE',
    { cause },
  )

export const missingSchema = (schema: string, options?: ErrorOptions): DatabaseError =>
  new DatabaseError(
    `schema ${schema} is missing from this database, or incomplete; apply the output of "queenctl postgres schema"`,
    'DATABASE_SCHEMA_MISSING',
    options,
  )

/** Adds the cause and the fix to an error of one of the SDK's own statements. */
export function explain(cause: unknown, schema: string, grants: string): unknown {
  if (hasSqlState(cause, 'missingObject')) return missingSchema(schema, { cause })
  if (hasSqlState(cause, 'denied')) {
    return new DatabaseError(
      `${describeError(cause)}; grant this role USAGE on schema ${schema}, SELECT on meta, ${grants}`,
      'DATABASE_PRIVILEGES',
      { cause },
    )
  }
  if (hasSqlState(cause, 'readOnly')) {
    return new DatabaseError(
      'the server or the transaction is read-only; connect to the primary and use a read-write transaction',
      'DATABASE_READ_ONLY',
      { cause },
    )
  }
  return cause
}

/** Waits as long as the outage has lasted, which doubles the delay. `random` is in [0, 1). */
export const outageDelayMillis = (outageMillis: number, random: number): number =>
  Math.round(Math.max(1000, Math.min(30_000, outageMillis) * (1 - random / 5)))
