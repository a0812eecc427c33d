import { toError } from '../errors.js'
import type { Operations } from '../generated/openapi.js'
import { type Query, route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import { Lazy } from '../support/async.js'

/** The creation or deletion of a queue. It starts when it is awaited. */
export class QueueOperation<R> extends Lazy<R> {
  #onSuccess?: (result: R) => unknown
  #onError?: (error: Error) => unknown

  /** @internal */
  constructor(private readonly send: () => Promise<R>) {
    super()
  }

  /** Called with the broker's response. */
  onSuccess(callback: (result: R) => unknown): this {
    this.#onSuccess = callback
    return this
  }

  /** Called on failure; the operation then resolves instead of throwing. */
  onError(
    callback: (error: Error) => unknown,
  ): QueueOperation<R | { success: false; error: string }> {
    this.#onError = callback
    return this as QueueOperation<R | { success: false; error: string }>
  }

  protected async execute(): Promise<R> {
    let result: R
    try {
      result = await this.send()
    } catch (error) {
      if (!this.#onError) throw error
      await this.#onError(toError(error))
      return { success: false, error: toError(error).message } as R
    }
    await this.#onSuccess?.(result)
    return result
  }
}

/** A query for dead letters, newest first. */
export class DeadLetterQuery {
  /** @internal */
  constructor(
    private readonly transport: Transport,
    private readonly query: Query,
  ) {}

  /** Default 100. */
  limit(limit: number): this {
    return this.#set({ limit })
  }

  /** Skips this many rows. */
  offset(offset: number): this {
    return this.#set({ offset })
  }

  /** The earliest failure time. */
  from(from: string | Date): this {
    return this.#set({ from })
  }

  /** The latest failure time. */
  to(to: string | Date): this {
    return this.#set({ to })
  }

  /** Runs the query. */
  get(): Promise<Operations['listDeadLetters']['response']> {
    return this.transport.send({ method: 'GET', path: route`/dlq`, query: this.query })
  }

  #set(query: Query): this {
    Object.assign(this.query, query)
    return this
  }
}
