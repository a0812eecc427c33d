import type { KeyId } from './effects.js'

interface Ticket {
  readonly keys: readonly KeyId[]
  admit(): void
}

/**
 * Lets the workers of one client take turns on contended keys, in order of arrival. A ticket
 * joins the queues of all its keys at once, so tickets cannot wait for each other in a cycle.
 */
export class Turns {
  readonly #queues = new Map<KeyId, Ticket[]>()

  /** Whether some step has the turn on the key, or waits for it. */
  isTaken(key: KeyId): boolean {
    return this.#queues.size > 0 && this.#queues.has(key)
  }

  /** `granted` resolves when it is the caller's turn. `release` ends the turn, or the wait. */
  request(keys: readonly KeyId[]): { granted: Promise<void>; release: () => void } {
    const { promise: granted, resolve: admit } = Promise.withResolvers<void>()
    const ticket = { keys, admit }
    for (const key of keys) this.#queues.getOrInsert(key, []).push(ticket)
    this.#admitIfFirst(ticket)
    return { granted, release: () => this.#release(ticket) }
  }

  #release(ticket: Ticket): void {
    for (const key of ticket.keys) {
      const queue = this.#queues.get(key)!
      queue.splice(queue.indexOf(ticket), 1)
      if (queue.length === 0) this.#queues.delete(key)
      else this.#admitIfFirst(queue[0]!)
    }
  }

  #admitIfFirst(ticket: Ticket): void {
    if (ticket.keys.every((key) => this.#queues.get(key)![0] === ticket)) ticket.admit()
  }
}
