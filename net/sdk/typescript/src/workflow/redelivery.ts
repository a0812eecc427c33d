// A seek of the consumer group delivers messages again, so a turn stores a mark for a message that
// must apply once. Marks expire, while a message can wait for any time. For an old message, a
// missing mark therefore proves nothing, and the broker's record of rewinds or the run's decides.
import type { Message } from '../client/message.js'
import { NonRetryable } from '../errors.js'
import { limits } from './formats.js'
import { readRow, type Send } from './reads.js'
import type { Run } from './run.js'
import type { TurnMessage } from './turn-table.js'

/** When the consumer group was last moved back or deleted, and since when the broker records that. */
interface Rewinds {
  rewoundAt?: string | null
  completeSince?: string | null
}

/** It is the same for all workflows, because workers may disagree about an option. */
const markDays = 14
export const markExpiry = { ttlSeconds: limits.markSeconds }

/** For the turn's message. The turn must have read the broker's clock. */
export const mayHaveLostMark = (run: Run): boolean => run.now() - run.at >= markDays * 86_400_000

function hasPassed({ record }: Run, { partitionId, offset }: Message): boolean {
  return record.handledThrough?.[0] === partitionId && offset <= record.handledThrough[1]
}

export function recordPosition(run: Run, message: Message): void {
  if (!hasPassed(run, message)) run.record.handledThrough = [message.partitionId, message.offset]
}

/** For a message that may have lost its mark. Makes it a dead letter if nothing can tell. */
export async function isOldRepeat(run: Run, message: Message, send: Send): Promise<boolean> {
  const { id, record, resources } = run
  const { rewoundAt, completeSince } =
    (await readRow<Rewinds>({ send }, resources.probe, 'rewinds'))?.value ?? {}
  const wasRewound = message.createdAt <= (rewoundAt ?? '')
  if (!wasRewound && completeSince && completeSince < message.createdAt) return false
  if (hasPassed(run, message)) return true
  if (record.uid) return run.at < (record.startedAt ?? 0)
  // A first delivery rules out a seek, but not an unrecorded deletion, which no signal may risk.
  const isSignal = (message.data as TurnMessage).type === 'signal'
  if (!wasRewound && message.deliveryAttempt === 1 && !isSignal) return false
  // A turn that had applied the message would have written the record after it.
  const row = await readRow({ send }, resources.records, id)
  if (row && row.updatedAt! <= message.createdAt) return false
  throw new NonRetryable(
    `unknown outcome: the message is over ${markDays} days old, and its consumer group ${wasRewound ? 'was' : 'may have been'} moved back or deleted since it was sent; replay it unless a run that has expired has handled it`,
  )
}
