import type { KvRow } from '../client/kv.js'
import { route } from '../http/path.js'
import { persistent } from '../http/retry.js'
import type { Request, Transport } from '../http/transport.js'
import { encode } from '../support/json.js'
import type { WorkerEvent } from './events.js'

/** A key as JSON text. An absent one has version 0. */
export interface StoredKey {
  version: number
  json?: string
}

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

  async read(ns: string, keys: string[], signal: AbortSignal): Promise<StoredKey[]> {
    const body = { operations: [{ op: 'getMany', ns, keys }] }
    const { results } = await this.send<{ results: [{ rows: KvRow[] }] }>({
      method: 'POST',
      path: route`/kv`,
      body,
      signal,
    })
    const rows = new Map(
      results[0].rows.map(({ key, version, value }) => [key, { version, json: encode(value) }]),
    )
    return keys.map((key) => rows.get(key) ?? { version: 0 })
  }
}
