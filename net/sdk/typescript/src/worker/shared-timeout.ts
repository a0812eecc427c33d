import { handlerScope } from '../handler-scope.js'
import { forwardAbort, sharedController } from '../support/async.js'

const shareMillis = 1000

/**
 * Limits the duration of frequent operations. Those that start within a second share a signal and a
 * timer, so an operation may time out that much early.
 */
export class SharedTimeout {
  #signal?: AbortSignal
  #sharedUntil = 0

  constructor(
    private readonly millis: number,
    private readonly reason: string,
    /** Aborts every signal, and ends the timers. */
    private readonly halted: AbortSignal,
  ) {}

  /** Returns the signal for an operation that starts at `now`, on `performance`'s clock. */
  start(now: number): AbortSignal {
    if (!this.#signal || this.#signal.aborted || now >= this.#sharedUntil) {
      this.#sharedUntil = now + shareMillis
      // In a handler's scope, the timer would keep that handler's batch in memory.
      this.#signal = handlerScope.run(undefined, () => this.#createSignal())
    }
    return this.#signal
  }

  #createSignal(): AbortSignal {
    if (this.halted.aborted) return this.halted
    const controller = sharedController()
    const unlink = forwardAbort(this.halted, controller)
    const timer = setTimeout(() => controller.abort(new Error(this.reason)), this.millis)
    controller.signal.addEventListener('abort', () => {
      clearTimeout(timer)
      unlink()
    })
    return controller.signal
  }
}
