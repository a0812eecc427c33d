import { persistent } from '../http/retry.js'
import type { Request, Transport } from '../http/transport.js'
import type { WorkerEvent } from './events.js'

/** A worker's requests: they outlast any outage, and report its start and end. */
export class Session {
  #connected = true

  constructor(
    readonly transport: Transport,
    private readonly queue: string,
    private readonly emit: (event: WorkerEvent) => void,
  ) {}

  async send<T>(request: Request): Promise<T> {
    const onRetry = (error: Error) => {
      request.onRetry?.(error)
      if (this.#connected) this.emit({ type: 'connection', state: 'lost', error })
      this.#connected = false
    }
    const result = await this.transport.send<T>({
      ...request,
      affinity: this.queue,
      retry: persistent,
      bigints: true,
      onRetry,
    })
    if (!this.#connected) this.emit({ type: 'connection', state: 'restored' })
    this.#connected = true
    return result
  }
}
