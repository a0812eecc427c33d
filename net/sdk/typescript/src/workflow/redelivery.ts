// A seek of the consumer group delivers messages again, so a turn stores a mark for a message that
// must apply once. Marks expire, while a message can wait for any time. For an old message, a
// missing mark therefore proves nothing, and the run's record decides.
import type { Message } from '../client/message.js'
import { NonRetryable } from '../errors.js'
import { readRow, type Send } from './reads.js'
import type { Run } from './run.js'

/** It is the same for all workflows, because workers may disagree about an option. */
const markDays = 14
/** The extra hour covers the error in a worker's estimate of the broker's time. */
export const markExpiry = { ttlSeconds: markDays * 86_400 + 3600 }

/** For the turn's message. The turn must have read the broker's clock. */
export const mayHaveLostMark = (run: Run): boolean => run.now() - run.at >= markDays * 86_400_000

function hasPassed({ record }: Run, { partitionId, offset }: Message): boolean {
  return record.handledThrough?.[0] === partitionId && offset <= record.handledThrough[1]
}

export function recordPosition(run: Run, message: Message): void {
  if (!hasPassed(run, message)) run.record.handledThrough = [message.partitionId, message.offset]
}

/** For a message that may have lost its mark. Makes it a dead letter if the record cannot tell. */
export async function isOldRepeat(run: Run, message: Message, send: Send): Promise<boolean> {
  const { id, record, resources } = run
  if (hasPassed(run, message)) return true
  if (record.uid) return run.at < (record.startedAt ?? 0)
  // A turn that had applied the message would have written the record after it.
  const row = await readRow({ send }, resources.records, id)
  if (row && row.updatedAt! <= message.createdAt) return false
  throw new NonRetryable(
    `unknown outcome: the message is over ${markDays} days old, so a run that has expired may have handled it; replay it unless the consumer group was moved back or deleted since it was sent`,
  )
}
