// An id can be used again, and a message can wait for any time. So a start or a signal that finds a
// run which has not started may have been sent to an earlier run with that id.
import type { Message } from '../client/message.js'
import { NonRetryable } from '../errors.js'
import { endKey, limits, type MessageOf, type RunRecord } from './formats.js'
import { readRow, type Send } from './reads.js'
import type { Run } from './run.js'

/** Whether a client has pushed this start with the queued record. Before 0.11.0, clients do not say. */
export const isOwnStart = ({ startId }: RunRecord, message: Message): boolean =>
  !startId || startId === (message.replayOf ?? message).transactionId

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
  if (!mark) return false
  const retainedUntil = Date.parse(mark.expiresAt!) - limits.markSeconds * 1000
  // An operator who deletes the record frees the id before that time.
  if (run.at >= retainedUntil || retainedUntil > run.now()) return false
  if (run.at < Date.parse(mark.updatedAt!)) return true
  // A request's caller may have got `RunEnded`, and a replay would reach the client's new run.
  if (record.status === 'queued' || (payload.type === 'signal' && payload.replyTo)) return true
  throw new NonRetryable(
    'unknown outcome: the message was sent after a run with this id had ended, and the worker cannot tell whether its record still existed then; replay it only if that record had been deleted',
  )
}
