import { DatabaseError, explain, missingSchema } from './failures.js'

/** A client of `pg`, or anything else with its `query(text, values)`. */
export interface Queryable {
  query(text: string, values: unknown[]): PromiseLike<{ rows: unknown[] }>
}

export const schemaVersion = 1

/** PostgreSQL would truncate a longer name. */
const maxIdentifierBytes = 63

/** Statements return text, which the application's type parsers leave alone. */
type Row = Record<string, string | null>

/** Runs statements against the schema of `queenctl postgres schema`, and explains their errors. */
export class Schema {
  readonly identifier: string

  constructor(
    name: string,
    /** The privileges that the statements need. */
    private readonly grants: string,
  ) {
    if (!name || name.includes('\0') || Buffer.byteLength(name) > maxIdentifierBytes)
      throw new RangeError(`schema must be a name of 1 to ${maxIdentifierBytes} bytes`)
    this.identifier = `"${name.replaceAll('"', '""')}"`
  }

  async firstRow(sql: Queryable, text: string, values: unknown[]): Promise<Row | undefined> {
    try {
      return (await sql.query(text, values)).rows[0] as Row | undefined
    } catch (error) {
      throw explain(error, this.identifier, this.grants)
    }
  }

  /** Selects `columns`, and verifies the schema's version in the same round trip. */
  async selectVerified(sql: Queryable, columns: string, values: unknown[]): Promise<Row> {
    const text = `SELECT version::text, ${columns} FROM ${this.identifier}.meta`
    const row = await this.firstRow(sql, text, values)
    if (!row) throw missingSchema(this.identifier)
    const version = Number(row.version)
    if (version === schemaVersion) return row
    const fix =
      version > schemaVersion
        ? 'upgrade queen-sdk'
        : 'apply the output of "queenctl postgres schema"'
    throw new DatabaseError(
      `schema ${this.identifier} has version ${version}, but this SDK supports version ${schemaVersion}; ${fix}`,
      'DATABASE_SCHEMA_VERSION',
    )
  }
}
