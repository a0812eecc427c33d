// `pg` emits `error` on a checked-out client whose connection ends between two statements, as after
// the inbox's `idleTimeout`. The pool does not listen then, so the event would end the process.
import { EventEmitter } from 'node:events'

type Report = (error: Error) => void

const watched = new WeakSet<object>()

function listen(client: unknown, report: Report): void {
  if (!(client instanceof EventEmitter) || watched.has(client)) return
  watched.add(client)
  // The socket's end follows the server's message as a second error.
  client.once('error', report).on('error', () => {})
}

/**
 * Reports the first error of a pooled `pg` client. Its next statement still fails, and the pool then
 * replaces it. A client without a pool is left alone, because only a restart may replace it.
 */
export function watchClientErrors(client: object, report: Report): void {
  if ('release' in client) listen(client, report)
}

/** Watches each client that a `pg` pool hands out, because an adapter hides it from the inbox. */
export function watchPoolErrors(pool: unknown, report: Report): void {
  if (!(pool instanceof EventEmitter) || watched.has(pool)) return
  watched.add(pool)
  pool.on('acquire', (client: unknown) => listen(client, report))
}
