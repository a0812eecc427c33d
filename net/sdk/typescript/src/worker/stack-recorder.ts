import type { Message } from '../client/message.js'
import { route } from '../http/path.js'
import { singleRound } from '../http/retry.js'
import { stackFrames } from '../support/stack.js'
import type { Session } from './session.js'

const maxInFlight = 16

/**
 * Stores the stack of a dead letter's error as a trace of its message. In the error text, it would
 * change the signature by which dead letters are grouped and replayed.
 */
export class StackRecorder {
  readonly #requests = new Set<Promise<unknown>>()

  constructor(private readonly session: Session) {}

  /** Best effort: the dead letter has committed, and its event has the stack too. */
  record({ transactionId, partitionId, consumerGroup }: Message, error: Error): void {
    const stack = stackFrames(error)
    if (!stack || this.#requests.size >= maxInFlight) return
    const send = () =>
      this.session.transport.send({
        method: 'POST',
        path: route`/traces`,
        body: { transactionId, partitionId, consumerGroup, eventType: 'error', data: { stack } },
        timeoutMillis: 2000,
        retry: singleRound,
        untraced: true,
      })
    const request: Promise<unknown> = Promise.allSettled([this.session.caller(send)]).then(() =>
      this.#requests.delete(request),
    )
    this.#requests.add(request)
  }

  /** Waits for the requests in flight. */
  async drained(): Promise<void> {
    await Promise.all(this.#requests)
  }
}
