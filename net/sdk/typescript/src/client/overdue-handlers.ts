import type { Transport } from '../http/transport.js'
import { sharedByCopies } from '../support/copies.js'
import type { Message } from './message.js'

/** The delay of a partition that is handed back because of an overdue handler. */
export const overdueDelayMillis = 1000

/** For each partition that has any, the number of overdue handlers in this process. */
const counts = sharedByCopies('overdue-handlers', new Map<string, number>())

/**
 * The handlers that have timed out and are still running. Their process starts nothing else of
 * their partitions, because their late effects would overwrite those of later messages.
 */
export class OverdueHandlers {
  readonly #cluster: string

  constructor({ settings }: Transport) {
    this.#cluster = settings.urls.toSorted().join()
  }

  /** Holds the message's partition until `returned` settles. */
  add(message: Message, returned: Promise<unknown>): void {
    const key = this.#keyOf(message)
    counts.set(key, (counts.get(key) ?? 0) + 1)
    const release = () => {
      const left = counts.get(key)! - 1
      if (left > 0) counts.set(key, left)
      else counts.delete(key)
    }
    returned.then(release, release)
  }

  holds(message: Message): boolean {
    return counts.size > 0 && counts.has(this.#keyOf(message))
  }

  #keyOf({ tenant, queue, consumerGroup, partitionId }: Message): string {
    return JSON.stringify([this.#cluster, tenant, queue, consumerGroup, partitionId])
  }
}
