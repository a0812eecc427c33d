import { QueenError } from '../errors.js'
import { type HandlerCall, runHandler } from '../handler-scope.js'
import { isPromise } from '../support/async.js'
import { generatorError, isGenerator } from '../support/generators.js'
import { type Effects, noEffects } from './effects.js'
import type { AbortReason } from './handler.js'
import type { StagedStep } from './step.js'

export interface ExecutionResult {
  effects: Effects
  failure?: { error: unknown }
  cancelled?: AbortReason
}

const resolved = Promise.resolve()

/** One call of application code that stages a step, with its timeout and cancellation. */
export class Execution implements HandlerCall {
  /** Resolves when the code ends, which may be long after its cancellation. */
  readonly returned: Promise<void>
  /** When the timeout began, or will begin. */
  startedAt = performance.now()
  /** Whether the code has not returned yet. */
  running = true
  timedOut = false
  /** From `startedAt` until the code returned. */
  elapsedMillis?: number
  #settled = false
  #timer?: NodeJS.Timeout

  constructor(
    code: () => unknown,
    private readonly step: StagedStep,
    private readonly timeoutMillis: number,
    readonly owners: readonly object[],
    /** Whether a read of the code has had to wait for an outage, which makes a timeout no failure. */
    private readonly metOutage: () => boolean,
    /** Called once, from a microtask, when the code ends or is cancelled. */
    private readonly onResult: (result: ExecutionResult) => void,
    /** Receives what the code has returned. It must not throw. */
    private readonly onReturn?: (value: unknown) => void,
  ) {
    step.host.worker.timeouts.add(this)
    this.returned = this.#run(code)
  }

  startTimer(): void {
    if (this.#settled) return
    clearTimeout(this.#timer)
    const leftMillis = Math.ceil(this.startedAt + this.timeoutMillis - performance.now())
    this.#timer = setTimeout(() => this.cancel('timeout'), Math.max(0, leftMillis))
  }

  /** Restarts the timeout, and adds `millis` to it. */
  extend(millis: number): void {
    if (this.#settled) return
    this.startedAt = performance.now() + millis
    this.startTimer()
  }

  /** Does nothing once there is a result. */
  cancel(reason: AbortReason): void {
    if (this.#settled) return
    this.timedOut = reason === 'timeout'
    const error = new QueenError(
      `the handler timed out after ${this.timeoutMillis} ms`,
      'HANDLER_TIMEOUT',
    )
    const result = {
      effects: noEffects(),
      ...(reason === 'timeout' && !this.metOutage()
        ? { failure: { error } }
        : { cancelled: reason }),
    }
    this.#settle(result, false)
    this.step.abort(reason)
  }

  #run(code: () => unknown): Promise<void> {
    try {
      const returned = runHandler({ call: this, allowsWrites: false }, code)
      if (!isPromise(returned)) {
        // The other calls of the batch run before the next microtask, and their time must not count.
        this.elapsedMillis = performance.now() - this.startedAt
        return resolved.then(() => this.#finish(undefined, returned))
      }
      return Promise.resolve(returned).then(
        (value) => this.#finish(undefined, value),
        (error: unknown) => this.#finish({ error }),
      )
    } catch (error) {
      return Promise.resolve(this.#finish({ error }, undefined, false))
    }
  }

  #finish(
    failure: ExecutionResult['failure'],
    value?: unknown,
    isInMicrotask = true,
  ): Promise<void> | void {
    if (isGenerator(value)) failure = { error: generatorError('a handler') }
    if (!failure) this.onReturn?.(value)
    this.running = false
    this.elapsedMillis ??= performance.now() - this.startedAt
    // Code that blocked the event loop returns before its timer can fire.
    if (this.elapsedMillis > this.timeoutMillis) this.cancel('timeout')
    const result = this.step.finish(failure)
    return isPromise(result)
      ? result.then((late) => this.#settle(late, true))
      : this.#settle(result, isInMicrotask)
  }

  #settle(result: ExecutionResult, isInMicrotask: boolean): void {
    if (this.#settled) return
    this.#settled = true
    clearTimeout(this.#timer)
    if (isInMicrotask) this.onResult(result)
    else void resolved.then(() => this.onResult(result))
  }
}
