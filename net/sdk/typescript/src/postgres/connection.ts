// Borrows a connection, and tells a failure of the database from one of the application.
import { abortable } from '../support/async.js'
import { DatabaseError, hasSqlState, unavailable } from './failures.js'
import type { Queryable } from './schema.js'

/** What the inbox uses of a `PoolClient` of `pg`. */
export interface PooledClient extends Queryable {
  query(text: string, values?: unknown[]): Promise<{ rows: unknown[]; command: string }>
  release(destroy?: boolean): void
  on(event: 'error', listener: (error: Error) => void): unknown
  off(event: 'error', listener: (error: Error) => void): unknown
}

/** What the inbox uses of a `Pool` of `pg`. */
export interface ConnectionPool<C extends PooledClient> {
  connect(): Promise<C>
  /** Never called. TypeScript infers `C` only if the overloads line up with those of `pg`. */
  connect(callback: never): unknown
  on(event: 'error', listener: (error: Error) => void): unknown
}

interface TransactionSettings {
  begin: string
  connectTimeoutMillis: number
  signal?: AbortSignal
}

/** The deadline includes `BEGIN`, because that is where a pooler waits for its server. */
async function open<C extends PooledClient>(
  pool: ConnectionPool<C>,
  { begin, connectTimeoutMillis, signal }: TransactionSettings,
  onError: (error: Error) => void,
): Promise<C> {
  const deadline = new AbortController()
  const timer = setTimeout(
    () => deadline.abort(new Error(`no connection within ${connectTimeoutMillis} ms`)),
    connectTimeoutMillis,
  )
  // `pg` throws synchronously for a malformed connection string.
  const connecting = new Promise<C>((resolve) => resolve(pool.connect()))
  let client: C | undefined
  try {
    client = await abortable(connecting, signal, deadline.signal)
    client.on('error', onError)
    await abortable(client.query(begin), signal, deadline.signal)
    return client
  } catch (error) {
    if (client) client.release(true)
    else connecting.then((late) => late.release()).catch(() => undefined)
    signal?.throwIfAborted()
    throw unavailable(error)
  } finally {
    clearTimeout(timer)
  }
}

/**
 * Begins a transaction for `work`, which must end it. Rolls back if `work` throws, and closes the
 * connection if the signal aborts. After a `DatabaseError`, a commit may or may not have happened.
 */
export async function withTransaction<C extends PooledClient, R>(
  pool: ConnectionPool<C>,
  settings: TransactionSettings,
  work: (client: C) => Promise<R>,
): Promise<R> {
  const { signal } = settings
  signal?.throwIfAborted()
  let connectionError: Error | undefined
  const onError = (error: Error) => (connectionError ??= error)
  const client = await open(pool, settings, onError)
  let reusable = false
  try {
    const result = await abortable(work(client), signal)
    reusable = true
    return result
  } catch (error) {
    signal?.throwIfAborted()
    // After a failover, only a new connection reaches the primary.
    if (error instanceof DatabaseError) throw error
    const cause = connectionError ?? error
    reusable = await abortable(client.query('ROLLBACK'), signal).then(
      () => true,
      () => false,
    )
    throw reusable && !hasSqlState(error, 'diskFull') ? error : unavailable(cause)
  } finally {
    client.release(!reusable)
    if (reusable) client.off('error', onError)
  }
}
