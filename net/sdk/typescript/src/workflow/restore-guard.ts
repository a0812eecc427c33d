// Operations with one name are numbered in the order of their requests. Between concurrent branches,
// that order follows from the journal. If a restore has lost part of it, a branch could get a
// `step.key` that another one has used. No naming scheme prevents that in every program, so such a
// run blocks before the call.
import { route } from '../http/path.js'
import { toRunError } from './errors.js'
import { acceptKeysSignal, type Resources, type RunError } from './formats.js'
import { type Changes, type Send, watchRequest } from './reads.js'
import type { Run } from './run.js'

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
