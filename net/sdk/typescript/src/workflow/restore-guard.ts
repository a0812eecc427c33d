// `step.key` is a position in the run. A restore loses history, so that position may have been used
// for another call. A function that reads the key then waits for the operator's consent.
import { createHash } from 'node:crypto'
import type { Message } from '../client/message.js'
import { toRunError } from './errors.js'
import type { MessageOf, RunError, RunRecord } from './formats.js'
import type { Operation } from './operation.js'
import { readRow, type Send } from './reads.js'
import type { Restore } from './restore-watch.js'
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

/** The restore has also lost any record of which code was deployed. */
export const keptKeys =
  'it slept through a restore and uses step.key without consent, because the deployed code has no compensation for its sleep; if the code had one in the lost history, check its keys in the other system'

/** Only a cancellation can have woken such a run in the lost history. */
export const sleepsBeyond = (run: Run, open: Iterable<Operation>, restoredAt: number): boolean =>
  [...open].every((each) => each.request.kind === 'sleep' && run.dueTime(each) > restoredAt)

/** The record can lack open operations, so only a replay can confirm this. */
function maySleepThrough({ pending }: RunRecord, restoredAt: number): boolean {
  const operations = Object.entries(pending)
  return (
    operations.length > 0 &&
    operations.every(
      ([op, { since, until }]) =>
        op.startsWith('sleep:') && since < restoredAt && until! > restoredAt,
    )
  )
}

/** Call it before the turn changes the pending operations. */
function requireConsent(record: RunRecord, restoredAt: number): void {
  record.ambiguousKeys = true
  // An older worker may have taken turns since the restore.
  for (const [op, operation] of Object.entries(record.pending))
    if (op.startsWith('run:') && operation.since < restoredAt) operation.key = 'kept'
}

/** Applies a consent that was given at the time `at`. */
export function acceptKeys(record: RunRecord, at: number): void {
  record.ambiguousKeys = undefined
  record.consented = true
  record.checkedAt = Math.max(at, record.checkedAt ?? 0)
  for (const operation of Object.values(record.pending)) delete operation.key
}

/** Decides whether the run's keys need consent. The whole workflow may have got it already. */
export async function guardKeys(
  run: Run,
  restore: Restore,
  send: Send,
  mayHaveActed: () => Promise<boolean>,
): Promise<void> {
  const { record, resources } = run
  const isNewRestore = !record.ambiguousKeys && restore.at > (record.checkedAt ?? record.startedAt!)
  if (isNewRestore && (!maySleepThrough(record, restore.at) || (await mayHaveActed())))
    requireConsent(record, restore.at)
  record.checkedAt = Math.max(restore.at, run.now())
  if (!record.ambiguousKeys) return
  const row = await readRow({ send }, resources.probe, 'accepted')
  if (!row) return
  // After a forced recovery, versions can be ahead of the clock.
  const followsRestore = restore.version
    ? row.version >= restore.version
    : Math.max(Date.parse(row.updatedAt!), row.version / 1000) >= restore.at
  if (followsRestore) acceptKeys(record, record.checkedAt)
}

/** Why the run is shown as blocked, if one of its functions waits for consent. */
export function findAwaitedKey({ pending }: RunRecord, workflow: string): RunError | undefined {
  const op = Object.keys(pending).find((id) => pending[id]!.key === 'awaited')
  if (!op) return undefined
  return toRunError(
    'ambiguous_key',
    `the broker was restored, and the key of ${op} may have been used for another call; check that in the other system, then run "queenctl workflow accept-keys ${workflow} <id>" or terminate the run`,
  )
}
