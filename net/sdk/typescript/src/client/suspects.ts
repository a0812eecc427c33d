import type { TracedMessage } from './pop.js'

type Delivered = Pick<TracedMessage, 'partitionId' | 'deliveryAttempt'>

/** Other processes may finish a failed partition, so the oldest ones are forgotten. */
const maxFailedPartitions = 10_000

/**
 * Decides which pops of a batch consumer are passed one message per call, so that only the culprit
 * of a failed batch spends retries.
 */
export class Suspects {
  /**
   * Any redelivery may be a batch that has failed in another process. One that succeeds ends this
   * suspicion, so that a replay runs in batches.
   */
  #anyRedelivery = true
  readonly #failedPartitions = new Set<string>()

  areIn(messages: readonly Delivered[]): boolean {
    return messages.some(
      ({ partitionId, deliveryAttempt }) =>
        deliveryAttempt > 1 && (this.#anyRedelivery || this.#failedPartitions.has(partitionId)),
    )
  }

  /** Call before the messages are handed back. */
  recordFailure(messages: readonly Delivered[]): void {
    this.#anyRedelivery = true
    for (const { partitionId } of messages) this.#failedPartitions.add(partitionId)
    for (const oldest of this.#failedPartitions) {
      if (this.#failedPartitions.size <= maxFailedPartitions) break
      this.#failedPartitions.delete(oldest)
    }
  }

  /** For the handled messages of a pop in which none has failed. */
  recordSuccess(messages: Iterable<Delivered>): void {
    for (const { partitionId, deliveryAttempt } of messages) {
      this.#failedPartitions.delete(partitionId)
      if (deliveryAttempt > 1) this.#anyRedelivery = false
    }
  }
}
