// Borrows a connection, and tells a failure of the database from one of the application.
import { QueenError } from '../errors.js'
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

/**
 * Gives `code` a view of the client that rejects statements once `code` has ended. The remaining
 * branch of a failed `Promise.all` would otherwise run in autocommit, or in another transaction.
 */
export async function withScopedClient<C extends PooledClient, R>(
  client: C,
  code: (client: C) => R | PromiseLike<R>,
): Promise<R> {
  let ended = false
  const query: PooledClient['query'] = (...statement) => {
    if (!ended) return client.query(...statement)
    const message = 'the function of inbox.transaction() has ended; await every statement in it'
    return Promise.reject(new QueenError(message, 'INBOX_LATE_STATEMENT'))
  }
  const get = (target: C, member: string | symbol): unknown =>
    member === 'query' ? query : Reflect.get(target, member)
  try {
    return await code(new Proxy(client, { get }))
  } finally {
    ended = true
  }
}
