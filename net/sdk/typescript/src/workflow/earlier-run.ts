// An id can be used again, and a message can wait for any time. So a start or a signal that finds a
// run which has not started may have been sent to an earlier run with that id.
import type { Message } from '../client/message.js'
import { NonRetryable } from '../errors.js'
import type { KvRow } from '../client/kv.js'
import {
  earlySignalsKey,
  endKey,
  type Entry,
  limits,
  type MessageOf,
  type RunRecord,
} from './formats.js'
import { readRow, type Send } from './reads.js'
import type { Run } from './run.js'

/** Whether a client has pushed this start with the queued record. Before 0.11.0, clients do not say. */
export const isOwnStart = ({ startId }: RunRecord, message: Message): boolean =>
  !startId || startId === (message.replayOf ?? message).transactionId

/** Whether the record that the mark outlasts has expired while the turn's message was waiting. */
function outwaitedRecord(run: Run, mark: KvRow<unknown>): boolean {
  const retainedUntil = Date.parse(mark.expiresAt!) - limits.markSeconds * 1000
  // An operator who deletes the record frees the id before that time.
  return run.at < retainedUntil && retainedUntil <= run.now()
}

/** For an id without a record. `signals` is the value of `earlySignalsKey`. */
export async function restoreEarlySignals(run: Run, signals: Entry[], send: Send): Promise<void> {
  const mark = await readRow({ send }, run.resources.seen, earlySignalsKey(run.id))
  if (!mark || !outwaitedRecord(run, mark)) return
  run.record.tail = signals
  if (signals.some(({ replyTo }) => replyTo)) run.record.extended = true
  run.save()
}

/** A message id is a UUIDv7, which begins with the time of its push. A schedule's uid is not. */
const timeOfId = (id: string): number | undefined =>
  id[14] === '7' ? parseInt(id.slice(0, 8) + id.slice(9, 13), 16) : undefined

/** For a replayed dead letter, whose `createdAt` is the time of its replay. */
export async function isReplayForEarlierRun(
  run: Run,
  originalId: string,
  send: Send,
): Promise<boolean> {
  const { uid, startedAt, generation } = run.record
  const sentAt = timeOfId(originalId) ?? Infinity
  const beganAt = (uid && timeOfId(uid)) || (startedAt ?? run.at)
  if (sentAt >= beganAt) return false
  if (uid && generation) return true
  // Without an end in between, it is an early signal for this run.
  const mark = await readRow({ send }, run.resources.seen, endKey(run.id))
  const endedAt = mark ? Date.parse(mark.updatedAt!) : Infinity
  return sentAt <= endedAt && endedAt <= (startedAt ?? run.at)
}

/**
 * For a run that is unstarted, or queued without a uid. `hasEndMark` means that `endKey` exists.
 * Makes the message a dead letter if nothing can tell.
 */
export async function predatesRun(
  run: Run,
  message: Message,
  hasEndMark: boolean,
  send: Send,
): Promise<boolean> {
  const { id, record, resources } = run
  const payload = message.data as MessageOf<'start' | 'signal'>
  if (record.status === 'queued' && (payload.type === 'start' || record.again)) {
    // The epoch of a request tells its run.
    if (payload.type === 'start' ? isOwnStart(record, message) : payload.replyTo) return false
    const queuedAt =
      record.retriedAt ??
      record.queuedAt ??
      (await readRow({ send }, resources.records, id))?.updatedAt
    return message.createdAt <= (queuedAt ?? '')
  }
  const mark = hasEndMark ? await readRow({ send }, resources.seen, endKey(id)) : undefined
  if (!mark || !outwaitedRecord(run, mark)) return false
  if (run.at < Date.parse(mark.updatedAt!)) return true
  // A request's caller may have got `RunEnded`, and a replay would reach the client's new run.
  if (record.status === 'queued' || (payload.type === 'signal' && payload.replyTo)) return true
  throw new NonRetryable(
    'unknown outcome: the message was sent after a run with this id had ended, and the worker cannot tell whether its record still existed then; replay it only if that record had been deleted',
  )
}
