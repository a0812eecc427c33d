import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { type Queryable, Schema } from '../postgres/schema.js'
import { killWithParent } from './watchdog.js'

/** Options of `relayOutbox`. */
export interface RelayOptions {
  /** The application's pool, on which `settle` checks that the outbox is empty. */
  pool: Queryable
  /** The PostgreSQL schema. Default `queen`. */
  schema?: string
}

/** How a relay reaches the test's broker. */
export interface RelayTarget {
  url: string
  /** The path of the broker's program. */
  program: string
  token?: string
  /** As PEM. */
  ca?: string
}

const keptLogChars = 4096

const findQueenctl = (broker: string): string =>
  process.env.QUEENCTL ||
  (basename(broker) === broker ? 'queenctl' : join(dirname(broker), 'queenctl'))

/** A `queenctl outbox run` that publishes to a test's broker. */
export class RelayProcess {
  readonly #schema: Schema
  readonly #pool: Queryable
  readonly #directory: string
  readonly #child: ChildProcess
  readonly #exited: Promise<void>
  #hasExited = false
  #log = ''

  constructor(databaseUrl: string, { pool, schema = 'queen' }: RelayOptions, target: RelayTarget) {
    this.#schema = new Schema(schema, 'SELECT on outbox')
    this.#pool = pool
    const directory = (this.#directory = mkdtempSync(join(tmpdir(), 'queen-relay-')))
    const file = (flag: string, content: string | undefined): string[] => {
      if (content === undefined) return []
      writeFileSync(join(directory, flag), content, { mode: 0o600 })
      return [`--${flag}`, join(directory, flag)]
    }
    const command = [
      ...['outbox', 'run', basename(directory), '--server', target.url],
      ...['--schema', schema, '--poll', '5ms'],
      ...file('database-file', databaseUrl),
      ...file('token-file', target.token),
      ...file('ca-cert', target.ca),
    ]
    const libpq = Object.entries(process.env).filter(([name]) => name.startsWith('PG'))
    // Another home keeps the developer's own contexts out of the test.
    const env = { PATH: process.env.PATH, HOME: directory, ...Object.fromEntries(libpq) }
    const child = spawn(findQueenctl(target.program), command, {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const record = (text: unknown) => (this.#log = (this.#log + String(text)).slice(-keptLogChars))
    child.on('error', record)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', record)
    killWithParent(child, directory, record)
    this.#child = child
    this.#exited = new Promise((resolve) =>
      child.on('close', () => {
        this.#hasExited = true
        resolve()
      }),
    )
  }

  /** Describes the committed rows that are not published yet. Throws if the relay has ended. */
  async backlog(): Promise<string[]> {
    if (this.#hasExited)
      throw new Error(`the outbox relay has ended; set QUEENCTL if it is missing\n${this.#log}`)
    const count = `(SELECT count(*) FROM ${this.#schema.identifier}.outbox)::text AS waiting`
    const { waiting } = await this.#schema.selectVerified(this.#pool, count, [])
    return waiting === '0' ? [] : [`${waiting} rows are in the outbox\n${this.#log}`]
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#exited
    await rm(this.#directory, { recursive: true, force: true })
  }
}
