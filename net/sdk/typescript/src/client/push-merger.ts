import { setImmediate } from 'node:timers'
import { isRejection } from '../errors.js'
import type { Transport } from '../http/transport.js'
import type { QueueDefinition } from '../queue-definition.js'
import { pushRequest, type PushRow } from './push.js'

/** One call of `push`. */
export interface PushCall {
  /** Encoded items. */
  items: string[]
  transactionIds: string[]
}

interface WaitingCall extends PushCall {
  definition: QueueDefinition
  resolve(results: PushRow[]): void
  reject(error: unknown): void
}

const limits = { items: 1000, characters: 1 << 20 }

/**
 * Cuts calls into requests. A call is never split. Calls that repeat an id stay apart, because
 * within one request a repeat is a duplicate even if the queue does not deduplicate.
 */
export function packCalls<T extends PushCall>(calls: T[]): T[][] {
  const requests: T[][] = []
  const ids = new Set<string>()
  let items = Infinity
  let characters = 0
  for (const call of calls) {
    const size = call.items.reduce((sum, item) => sum + item.length, 0)
    if (
      items + call.items.length > limits.items ||
      characters + size > limits.characters ||
      call.transactionIds.some((id) => ids.has(id))
    ) {
      requests.push([])
      ids.clear()
      items = characters = 0
    }
    requests.at(-1)!.push(call)
    for (const id of call.transactionIds) ids.add(id)
    items += call.items.length
    characters += size
  }
  return requests
}

/** Sends the pushes of one tick to a queue in one request. Each gets the result it would get alone. */
export class PushMerger {
  #waiting = new Map<string, WaitingCall[]>()

  constructor(private readonly transport: Transport) {}

  push(definition: QueueDefinition, { items, transactionIds }: PushCall): Promise<PushRow[]> {
    if (this.transport.tokenVariesByCaller)
      return this.transport.sendOnce(pushRequest([definition], items))
    const queue = definition.name
    if (this.#waiting.size === 0) setImmediate(() => this.#dispatch())
    return new Promise((resolve, reject) =>
      this.#waiting
        .getOrInsert(queue, [])
        .push({ definition, items, transactionIds, resolve, reject }),
    )
  }

  #dispatch(): void {
    const waiting = this.#waiting
    this.#waiting = new Map()
    for (const calls of waiting.values()) {
      for (const request of packCalls(calls.filter(({ items }) => items.length > 0)))
        void this.#send(request)
      for (const call of calls) if (call.items.length === 0) void this.#send([call])
    }
  }

  async #send(calls: WaitingCall[]): Promise<void> {
    try {
      const items: string[] = []
      for (const call of calls) for (const item of call.items) items.push(item)
      const queues = [...new Set(calls.map(({ definition }) => definition))]
      const results = await this.transport.sendOnce<PushRow[]>(pushRequest(queues, items))
      let start = 0
      for (const call of calls) {
        const own = results.slice(start, (start += call.items.length))
        own.forEach((result, index) => (result.index = index))
        call.resolve(own)
      }
    } catch (error) {
      // A rejection that may follow a lost success arrives as an unknown outcome.
      const wroteNothing = isRejection(error, 400, 403, 413)
      for (const call of calls) {
        if (wroteNothing && calls.length > 1) void this.#send([call])
        else call.reject(error)
      }
    }
  }
}
