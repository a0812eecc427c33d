import type { Message } from '../client/message.js'

const maxPartitions = 10_000

/**
 * Decides which messages the quarantine isolates. One expiry is usually a crash that the message did
 * not cause, so it is a suspect only from the second.
 */
export class ExpiryHistory {
  readonly #last = new Map<string, Pick<Message, 'deliveryAttempt' | 'offset'>>()

  /** Call it once for each delivery. */
  isSuspect(
    { afterExpiry, partitionId, deliveryAttempt, offset }: Message,
    deliveryLimit: number,
  ): boolean {
    if (!afterExpiry) return false
    // With so few deliveries, a harmless message cannot afford another crash.
    if (deliveryLimit <= 3) return deliveryLimit > 0
    const last = this.#last.get(partitionId)
    if (this.#last.size >= maxPartitions) this.#last.clear()
    this.#last.set(partitionId, { deliveryAttempt, offset })
    // The attempt also rises with each further message of the expired batch.
    const followsAck = last && deliveryAttempt === last.deliveryAttempt + 1 && offset > last.offset
    return deliveryAttempt > 2 && !followsAck
  }
}
