import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

/** Unlike `instanceof`, this holds when a library such as Bluebird has replaced the global `Promise`. */
export const isPromise = (value: unknown): value is Promise<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'

/** Resolves after `millis`, or as soon as `signal` aborts. */
export async function sleep(millis: number, signal?: AbortSignal): Promise<void> {
  try {
    await delay(millis, undefined, { signal })
  } catch (error) {
    if (!signal?.aborted) throw error
  }
}

/** A controller whose signal any number of requests may listen to. */
export function sharedController(): AbortController {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  return controller
}

/** Aborts `controller` when `signal` aborts, until the returned function is called. */
export function forwardAbort(
  signal: AbortSignal | undefined,
  controller: AbortController,
): () => void {
  const abort = () => controller.abort(signal?.reason)
  if (signal?.aborted) abort()
  signal?.addEventListener('abort', abort, { once: true })
  return () => signal?.removeEventListener('abort', abort)
}

/** Like `promise`, but rejects as soon as one of `signals` aborts. The work itself continues. */
export async function abortable<T>(
  promise: Promise<T>,
  ...signals: (AbortSignal | undefined)[]
): Promise<T> {
  const stop = new AbortController()
  const aborted = new Promise<never>((_, reject) =>
    stop.signal.addEventListener('abort', () => reject(stop.signal.reason as Error)),
  )
  const links = signals.map((signal) => forwardAbort(signal, stop))
  try {
    return await Promise.race([promise, aborted])
  } finally {
    for (const unlink of links) unlink()
  }
}

/** Runs asynchronous tasks one at a time, in order. */
export class Mutex {
  #tail: Promise<unknown> = Promise.resolve()

  run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#tail.then(task)
    this.#tail = result.catch(() => undefined)
    return result
  }
}

/** Counts tasks, so that a shutdown can wait for them. */
export class PendingTasks {
  #count = 0
  #idle?: PromiseWithResolvers<void>

  readonly #onSettled = (): void => {
    if (--this.#count > 0) return
    this.#idle?.resolve()
    this.#idle = undefined
  }

  /** Marks a rejection as handled, so the caller must report it through a derived promise. */
  add<T>(task: Promise<T>): Promise<T> {
    this.#count++
    task.then(this.#onSettled, this.#onSettled)
    return task
  }

  /** Includes the tasks that are added meanwhile. */
  async settled(): Promise<void> {
    while (this.#count > 0) await (this.#idle ??= Promise.withResolvers()).promise
  }
}

/** A promise that starts its work once: at `start`, or when it is first awaited. */
export abstract class Lazy<T> implements Promise<T> {
  readonly [Symbol.toStringTag] = 'Promise'
  #result?: Promise<T>

  protected abstract execute(): Promise<T>

  protected start(): Promise<T> {
    return (this.#result ??= this.execute())
  }

  then<A = T, B = never>(
    onFulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    return this.start().then(onFulfilled, onRejected)
  }

  catch<B = never>(onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null): Promise<T | B> {
    return this.then(undefined, onRejected)
  }

  finally(onFinally?: (() => void) | null): Promise<T> {
    return this.then().finally(onFinally)
  }
}

/** An abort controller that is created only if its signal is used, because both cost microseconds. */
export class LazyAbort {
  #controller?: AbortController
  #reason: unknown
  aborted = false

  get signal(): AbortSignal {
    if (!this.#controller) {
      this.#controller = sharedController()
      if (this.aborted) this.#controller.abort(this.#reason)
    }
    return this.#controller.signal
  }

  abort(reason?: unknown): void {
    if (this.aborted) return
    this.aborted = true
    this.#reason = reason
    this.#controller?.abort(reason)
  }
}
