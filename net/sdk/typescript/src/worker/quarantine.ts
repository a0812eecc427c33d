import { sleep } from '../support/async.js'

/** How long a pop may take to bring in a message that is ready. */
const popMillis = 100
/** How long a suspect runs before the process polls again. */
const pauseMillis = 1000

/** The delay of a suspect that is handed back because another one is running. */
export const suspectDelayMillis = 1000

/**
 * Runs one suspect at a time. A suspect is a message whose earlier lease expired, so it may have
 * crashed a process. A crash counts against the `deliveryLimit` of everything that the process has
 * leased, so other suspects do not wait here: they are handed back, or not popped at all.
 */
class Quarantine {
  /** Called when pops may start again. */
  readonly onResume = new Set<() => void>()
  readonly #pops = new Set<{ sentAt: number }>()
  #handBacks = 0
  #occupied = false
  #paused = false
  #timer?: NodeJS.Timeout

  get pausesPops(): boolean {
    return this.#paused
  }

  /** Returns the function to call when the pop's response has been taken in. */
  trackPop(): () => void {
    const pop = { sentAt: performance.now() }
    this.#pops.add(pop)
    return () => this.#pops.delete(pop)
  }

  /**
   * Calls `run` once no other suspect is about to run or be handed back, or `handBack` if one is
   * running. `run` may `leave` early, and must start no handler after that.
   */
  async admit(
    run: (leave: () => void) => Promise<unknown>,
    handBack: () => Promise<void>,
    stopping: AbortSignal,
  ): Promise<void> {
    if (this.#occupied) {
      this.#handBacks++
      return handBack().finally(() => this.#handBacks--)
    }
    this.#occupied = this.#paused = true
    let left = false
    const leave = () => {
      if (left) return
      left = true
      this.#occupied = false
      this.#resume()
    }
    try {
      // Lets the caller offer the other suspects of its batch first.
      await Promise.resolve()
      while (!this.#isQuiet() && !stopping.aborted) await sleep(5)
      this.#timer = setTimeout(() => this.#resume(), pauseMillis)
      await run(leave)
    } finally {
      leave()
    }
  }

  #isQuiet(): boolean {
    const now = performance.now()
    return this.#handBacks === 0 && [...this.#pops].every(({ sentAt }) => now - sentAt >= popMillis)
  }

  #resume(): void {
    clearTimeout(this.#timer)
    this.#paused = false
    for (const resume of this.onResume) resume()
  }
}

/** A crash ends the whole process, so all its workers share one. */
export const quarantine = new Quarantine()
