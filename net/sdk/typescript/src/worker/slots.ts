/**
 * Limits the partitions that a worker has in progress. A batch that came with a commit is leased
 * even if that commit rolls back, so some of its partitions may have to wait here.
 */
export class Slots {
  readonly #waiting: ((granted: boolean) => void)[] = []

  constructor(private free: number) {}

  get waiting(): number {
    return this.#waiting.length
  }

  /** Takes a slot. Returns a promise only if none is free now, which is false after `dismiss`. */
  take(): Promise<boolean> | undefined {
    if (this.free === 0) return new Promise((resolve) => this.#waiting.push(resolve))
    this.free--
    return undefined
  }

  release(): void {
    const next = this.#waiting.shift()
    if (next) next(true)
    else this.free++
  }

  /** Ends the waits without a slot. */
  dismiss(): void {
    for (const next of this.#waiting.splice(0)) next(false)
  }

  /** Removes the limit, so that waiting partitions can be handed back. */
  open(): void {
    this.free = Infinity
    for (const next of this.#waiting.splice(0)) next(true)
  }
}
