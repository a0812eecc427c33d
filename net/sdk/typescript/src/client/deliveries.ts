import { byPartition, type Message } from './message.js'

interface SentAck {
  partitionId: string
  transactionId: string
  leaseId?: string | null
  status: 'completed' | 'failed' | 'retry' | 'dlq'
}

/** Which messages of a pop have been acked. An accepted ack leaves no open message before it. */
export class Delivery<M extends Message> {
  readonly #open: Map<string, M[]>
  readonly #staged = new Set<M>()
  #kept?: Set<string>

  constructor(messages: readonly M[]) {
    this.#open = new Map(byPartition(messages).map((list) => [list[0]!.partitionId, list]))
  }

  isOpen(message: M): boolean {
    return this.#open.get(message.partitionId)!.includes(message)
  }

  firstOpen(partitionId: string): M | undefined {
    return this.#open.get(partitionId)?.[0]
  }

  record({ partitionId, transactionId, status }: SentAck): void {
    const open = this.#open.get(partitionId) ?? []
    const index = open.findIndex((message) => message.transactionId === transactionId)
    // Every status but `completed` ends the partition's lease.
    if (index >= 0) open.splice(0, status === 'completed' ? index + 1 : open.length)
  }

  /** Notes that a transaction has staged the ack, or that its commit has returned or thrown. */
  setStaged({ partitionId, transactionId }: SentAck, isStaged: boolean): void {
    const message = this.#open
      .get(partitionId)
      ?.find((each) => each.transactionId === transactionId)
    if (!message) return
    if (isStaged) this.#staged.add(message)
    else this.#staged.delete(message)
  }

  awaitsCommit(message: M): boolean {
    return this.#staged.has(message) && this.isOpen(message)
  }

  /** The other partitions have lost their lease, as a cancelled job does. */
  keepOnly(partitionIds: readonly string[]): void {
    // The responses to two renewals can arrive in either order.
    const kept = new Set(partitionIds)
    this.#kept = this.#kept?.intersection(kept) ?? kept
  }

  isLost(message: M): boolean {
    return this.#kept?.has(message.partitionId) === false
  }

  abandon(partitionId: string): void {
    this.#open.set(partitionId, [])
  }
}

/** The pops that `consume` is working on, by lease id. */
export type Deliveries = Map<string, Pick<Delivery<Message>, 'record' | 'setStaged'>>

/** The acks of a transaction, by the error of its rollback. */
export const rolledBackAcks = new WeakMap<Error, readonly SentAck[]>()

export function recordAcks(deliveries: Deliveries, acks: readonly SentAck[]): void {
  for (const ack of acks) if (ack.leaseId) deliveries.get(ack.leaseId)?.record(ack)
}
