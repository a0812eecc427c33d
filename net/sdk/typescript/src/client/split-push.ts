// Sends a list that needs several requests: it exceeds the broker's limits, or has delayed items,
// which are timers.
import { Buffer } from 'node:buffer'
import { toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'
import {
  failedResults,
  isDelayed,
  jobName,
  type OutgoingItem,
  pushRequest,
  type PushRow,
} from './push.js'

const limits = { timers: 256, characters: 1 << 20 }
/** What the broker accepts in one request by default, less a margin for the envelope. */
const requestLimits = { items: 25_000, bytes: 60 << 20 }
/** Parts are smaller, so that other clients get their turn between them. */
const partLimits = { items: 5000, bytes: 8 << 20 }

/** The most that the broker counts for an item: 1 KiB extra, and its names four times. */
const weightOf = (bytes: number): number => 1024 + bytes + 3 * Math.min(bytes, 1024)

export function exceedsRequest(encoded: string[]): boolean {
  if (encoded.length > requestLimits.items) return true
  const weight = (bytesOf: (item: string) => number) =>
    encoded.reduce((sum, item) => sum + weightOf(bytesOf(item)), 0)
  // A UTF-16 code unit takes at most three bytes.
  if (weight((item) => 3 * item.length) <= requestLimits.bytes) return false
  return weight((item) => Buffer.byteLength(item)) > requestLimits.bytes
}

function splitPlain(indexes: number[], encoded: string[]): number[][] {
  if (!exceedsRequest(indexes.map((index) => encoded[index]!))) return [indexes]
  const parts: number[][] = []
  let bytes = Infinity
  for (const index of indexes) {
    const size = Buffer.byteLength(encoded[index]!)
    if (bytes + size > partLimits.bytes || parts.at(-1)!.length === partLimits.items) {
      parts.push([])
      bytes = 0
    }
    parts.at(-1)!.push(index)
    bytes += size
  }
  return parts
}

/** The indexes of each request, with the plain items first. A request may name a timer only once. */
function planRequests(items: OutgoingItem[], encoded: string[]): number[][] {
  const plain: number[] = []
  const requests: number[][] = []
  const names = new Set<string>()
  let characters = Infinity
  for (const [index, item] of items.entries()) {
    if (!isDelayed(item)) {
      plain.push(index)
      continue
    }
    const name = jobName(item.partition, item.transactionId)
    if (characters >= limits.characters || names.size === limits.timers || names.has(name)) {
      requests.push([])
      names.clear()
      characters = 0
    }
    requests.at(-1)!.push(index)
    names.add(name)
    characters += encoded[index]!.length
  }
  return [...splitPlain(plain, encoded), ...requests].filter((indexes) => indexes.length > 0)
}

async function sendTimers(
  transport: Transport,
  target: QueueDefinition,
  operations: string[],
): Promise<PushRow[]> {
  const { results } = await transport.sendOnce<{ results: Schemas['TimerResult'][] }>({
    method: 'POST',
    path: route`/timers`,
    expects: 'results',
    queues: [target],
    body: `{"operations":[${operations.join()}]}`,
  })
  return results.map(({ messageId, txn, queue, status }, index) => ({
    index,
    message_id: messageId,
    transaction_id: txn!,
    transactionId: txn!,
    queueName: queue,
    status: status === 'kept' ? 'duplicate' : 'queued',
  }))
}

/**
 * Sends one request at a time, and stops at the first failure, so that no partition has a gap.
 * Unless that was the first request, its items and the unsent ones get the status `error`.
 */
export async function pushInParts(
  transport: Transport,
  target: QueueDefinition,
  items: OutgoingItem[],
  encoded: string[],
): Promise<PushRow[]> {
  const rows: PushRow[] = []
  for (const indexes of planRequests(items, encoded)) {
    const part = indexes.map((index) => items[index]!)
    const bodies = indexes.map((index) => encoded[index]!)
    const sent = isDelayed(part[0]!)
      ? sendTimers(transport, target, bodies)
      : transport.sendOnce<PushRow[]>(pushRequest([target], bodies))
    const results = await sent.catch((error: unknown) => {
      if (rows.length === 0) throw error
      return failedResults(part, toError(error))
    })
    indexes.forEach((index, position) => (rows[index] = { ...results[position]!, index }))
    if (results.some(({ status }) => status === 'error')) {
      const unsent = failedResults(items, new Error('not sent, because an earlier part failed'))
      return unsent.map((row, index) => rows[index] ?? row)
    }
  }
  return rows
}
