import { isBelowLevel } from '../errors.js'
import type { Caller } from '../http/caller.js'
import { persistent } from '../http/retry.js'
import type { Request, Transport } from '../http/transport.js'
import { markRounded, type OnRounded } from '../support/long-fractions.js'
import type { WorkerEvent } from './events.js'

/** A worker's requests: they outlast any outage, and report its start and end. */
export class Session {
  /** The context of every request, so that none takes the token of the handler that caused it. */
  caller: Caller = (task) => task()
  #connected = true
  #restoredAt = -Infinity

  constructor(
    readonly transport: Transport,
    private readonly queue: string,
    private readonly emit: (event: WorkerEvent) => void,
    private readonly onRounded: OnRounded = markRounded,
  ) {}

  /** Whether there has been an outage at any time since `time`, which is on `performance`'s clock. */
  hadOutageSince(time: number): boolean {
    return !this.#connected || this.#restoredAt >= time
  }

  async send<T>(request: Request): Promise<T> {
    const onRetry = (error: Error) => {
      request.onRetry?.(error)
      if (isBelowLevel(error)) this.transport.log.warnOnce(error.message)
      if (this.#connected) this.emit({ type: 'connection', state: 'lost', error })
      this.#connected = false
    }
    const persistentRequest = {
      ...request,
      affinity: this.queue,
      retry: request.retry ?? persistent,
      onRounded: this.onRounded,
      untraced: true,
      onRetry,
    }
    const result = await this.caller(() => this.transport.send<T>(persistentRequest))
    if (!this.#connected) {
      this.#connected = true
      this.#restoredAt = performance.now()
      this.emit({ type: 'connection', state: 'restored' })
    }
    return result
  }
}
