import { setImmediate } from 'node:timers'
import { handlerScope } from '../handler-scope.js'

interface Timed {
  startTimer(): void
}

/** Starts the timers of a worker's handlers at the end of the tick, when most no longer need one. */
export class TimeoutStarter {
  #waiting: Timed[] = []

  add(call: Timed): void {
    if (this.#waiting.push(call) === 1) handlerScope.run(undefined, setImmediate, this.#start)
  }

  readonly #start = (): void => {
    for (const call of this.#waiting) call.startTimer()
    this.#waiting = []
  }
}
