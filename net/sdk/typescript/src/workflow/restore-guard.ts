// Operations with one name are numbered in the order of their requests. Between concurrent branches,
// that order follows from the journal. If a restore has lost part of it, a branch could get a
// `step.key` that another one has used. No naming scheme prevents that in every program, so such a
// run blocks before the call.
import { createHash } from 'node:crypto'
import type { Message } from '../client/message.js'
import { route } from '../http/path.js'
import { toRunError } from './errors.js'
import { acceptKeysSignal, type MessageOf, type Resources, type RunError } from './formats.js'
import { type Changes, type Send, watchRequest } from './reads.js'
import type { Run } from './run.js'

/**
 * A schedule repeats its start after a restore, under a new message id. Its run gets a uid that the
 * repeat reproduces, and so the same keys. Any other start can also be delivered to an SDK of
 * format 1, which executes the first function under the message id.
 */
export function assignUid(
  { id, record }: Run,
  { checkedAt }: MessageOf<'start'>,
  envelope: Message,
): string {
  if (!checkedAt || !record.origin || record.again)
    return envelope.replayOf?.messageId ?? envelope.id
  record.checkedAt = checkedAt
  const digits = createHash('sha256')
    .update(`${envelope.queue}\0${id}\0${record.origin}`)
    .digest('hex')
  return digits.replace(/(.{8})(.{4})(.{3})(.{3})(.{12}).*/, '$1-$2-8$3-8$4-$5')
}

/** A watch that matches no key returns the latest version. */
async function readLatestVersion({ probe }: Resources, send: Send): Promise<number> {
  const { next } = await send<Changes<unknown>>(watchRequest({ ns: probe, key: 'absent' }, 0, 0))
  if (next > 0) return next
  // The watch has no index yet, or no key has ever been written.
  const put = { op: 'put', ns: probe, key: 'version', value: 0, ttlSeconds: 1 }
  const { results } = await send<{ results: [{ version: number }] }>({
    method: 'POST',
    path: route`/kv`,
    expects: 'results',
    body: { operations: [put] },
  })
  return results[0].version
}

/** Why an operation whose number depends on the order of branches must not begin, if so. */
export async function findAmbiguity(
  run: Run,
  op: string,
  send: Send,
): Promise<RunError | undefined> {
  const { record } = run
  const checkedAt = record.checkedAt ?? record.startedAt!
  // A restore raises versions to its time in microseconds, and they grow more slowly than time.
  if ((await readLatestVersion(run.resources, send)) / 1000 <= checkedAt) {
    record.checkedAt = Math.max(checkedAt, run.at)
    return undefined
  }
  record.extended = true
  return toRunError(
    'ambiguous_key',
    `the broker was restored, and a concurrent branch may have used the key of ${op} for another call; check that in the other system, then send the signal ${acceptKeysSignal} or terminate the run`,
  )
}
