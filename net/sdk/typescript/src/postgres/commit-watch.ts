// Learns how a transaction of `pg` ends from the server's replies. A statement could not tell,
// because the client may by then be closed, or belong to another user of its pool.
import { EventEmitter } from 'node:events'

/** Whether the transaction has committed. Undefined if a savepoint's rollback leaves that open. */
export type CommitWatch = () => boolean | undefined

/** `client` must be in the transaction. Returns undefined for the client of another library. */
export function watchCommit(client: object): CommitWatch | undefined {
  const { connection } = client as { connection?: unknown }
  if (!('connectionParameters' in client && connection instanceof EventEmitter)) return undefined
  let hasCommitted = false
  let hasRolledBack = false
  const onCommand = ({ text }: { text: string }): void => {
    hasRolledBack ||= text === 'ROLLBACK'
    hasCommitted = text === 'COMMIT'
    if (hasCommitted) stop()
  }
  const onReady = ({ status }: { status: string }): void => {
    if (status === 'I') stop()
  }
  const stop = (): void => {
    connection.off('commandComplete', onCommand).off('readyForQuery', onReady)
  }
  // One transaction may call the inbox for any number of keys.
  connection.setMaxListeners(0).on('commandComplete', onCommand).on('readyForQuery', onReady)
  return () => (hasCommitted && hasRolledBack ? undefined : hasCommitted)
}
