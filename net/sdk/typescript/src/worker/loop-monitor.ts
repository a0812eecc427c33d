const checkMillis = 250
const blockedThresholdMillis = 1000

/** Notices when the event loop does not run, because a handler blocks it or the process is frozen. */
export class LoopMonitor {
  #timer?: NodeJS.Timeout
  #latest = 0
  #previous = 0

  start(onBlocked: (millis: number) => void): void {
    this.#latest = this.#previous = performance.now()
    this.#timer = setInterval(() => {
      this.#previous = this.#latest
      this.#latest = performance.now()
      const millis = Math.round(this.#latest - this.#previous - checkMillis)
      if (millis >= blockedThresholdMillis) onBlocked(millis)
    }, checkMillis)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /**
   * How long a response that is read now can have waited in its socket. After a pause the timer
   * fires before the socket is read, so the check before the latest one sets the bound.
   */
  maxWaitMillis(sentAt: number): number {
    return performance.now() - Math.max(sentAt, this.#previous)
  }
}
