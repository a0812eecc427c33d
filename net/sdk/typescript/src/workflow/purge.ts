import { hasEnded, type MessageOf } from './formats.js'
import { pageKeys } from './journal.js'
import { listKeys, type Send } from './reads.js'
import type { Run } from './run.js'

const keysPerTurn = 50

/** Deletes as many pages or chunks as one transaction can, and requests a turn for the rest. */
export async function purge(run: Run, message: MessageOf<'purge'>, send: Send): Promise<void> {
  const { uid, pages, values: prefix, remainingMs } = message
  const { record, resources, step } = run
  // A record needs its data until it expires. The message may belong to an end before a retry.
  if (uid === record.uid || (prefix && record.uid?.startsWith(prefix))) {
    if (hasEnded(record)) run.schedulePurge()
    return
  }
  if (remainingMs) return run.schedule(message, remainingMs)
  if (pages > 0) {
    const kept = Math.max(0, pages - keysPerTurn)
    for (const key of pageKeys(uid, kept, pages)) step.kv.delete(resources.journal, key)
    if (kept > 0 || prefix) run.send({ ...message, pages: kept })
  } else if (prefix) {
    const { rows, truncated } = (await listKeys(send, resources.values, [prefix], keysPerTurn))[0]!
    for (const { key } of rows) step.kv.delete(resources.values, key)
    if (truncated) run.send(message)
  }
}
