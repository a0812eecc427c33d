import type { Schemas } from '../generated/openapi.js'

/** Text that travels beside a payload. Names are lowercase. */
export type Headers = Record<string, string>

/** A partition name or key. Numbers are sent as text. */
export type Name = string | number | bigint

/** A delivered message. */
export type Message<T = unknown> = Omit<Schemas['Message'], 'data' | 'replayOf' | 'retryCount'> & {
  data: T
  /** How many retries `failed` acks have spent in this consumer group. */
  retryCount: number
  /** The original of a replayed dead letter. */
  replayOf?: { messageId: string; transactionId: string; consumerGroup: string } | null
}

/** Splits a pop's messages by partition and keeps their order. */
export function byPartition<M extends Message>(messages: readonly M[]): M[][] {
  const partitions = new Map<string, M[]>()
  for (const message of messages) {
    const list = partitions.get(message.partitionId)
    if (list) list.push(message)
    else partitions.set(message.partitionId, [message])
  }
  return [...partitions.values()]
}

/** True for every job. A message of an ordered queue can have such names by chance. */
export const looksLikeJob = ({ partition, transactionId, replayOf }: Message): boolean =>
  partition.endsWith(`/${transactionId}`) ||
  (Boolean(replayOf) && partition.endsWith(`/${replayOf!.transactionId}`))

/** The partition that the producer named, for a message of an unordered queue. */
export function producerPartition({ partition, transactionId, replayOf }: Message): string {
  // A replayed dead letter has a new id, but returns to the partition of its first one.
  const id = [transactionId, replayOf?.transactionId].find(
    (id) => id !== undefined && partition.endsWith(`/${id}`),
  )
  if (id !== undefined) return partition.slice(0, -id.length - 1)
  // Only a replay hides a job's id; the queue may be ordered by now.
  const isPlainCopy = !replayOf && transactionId.startsWith('dlq:')
  return partition.replace(isPlainCopy ? /\/[^/]*$/ : /\/dlq:[^/]*$/, '')
}

/** The `headers` of an operation as JSON text, with a leading comma. */
export const headersMember = (headers: Headers | undefined): string =>
  headers === undefined ? '' : `,"headers":${JSON.stringify(headers)}`
