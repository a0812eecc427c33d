// Sends a list that has delayed items, which are timers and need requests of their own.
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

/** The indexes of each request, with the plain items first. A request may name a timer only once. */
function planRequests(items: OutgoingItem[], encoded: string[]): number[][] {
  const requests: number[][] = [[]]
  const names = new Set<string>()
  let characters = Infinity
  for (const [index, item] of items.entries()) {
    if (!isDelayed(item)) {
      requests[0]!.push(index)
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
  return requests.filter((indexes) => indexes.length > 0)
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

/** If a request after the first one fails, its items and the unsent ones get the status `error`. */
export async function pushWithDelays(
  transport: Transport,
  target: QueueDefinition,
  items: OutgoingItem[],
  encoded: string[],
): Promise<PushRow[]> {
  const rows: PushRow[] = []
  try {
    for (const indexes of planRequests(items, encoded)) {
      const first = items[indexes[0]!]!
      const bodies = indexes.map((index) => encoded[index]!)
      const results = await (isDelayed(first)
        ? sendTimers(transport, target, bodies)
        : transport.sendOnce<PushRow[]>(pushRequest([target], bodies)))
      indexes.forEach((index, position) => (rows[index] = { ...results[position]!, index }))
    }
    return rows
  } catch (error) {
    if (rows.length === 0) throw error
    return failedResults(items, toError(error)).map((failed, index) => rows[index] ?? failed)
  }
}
