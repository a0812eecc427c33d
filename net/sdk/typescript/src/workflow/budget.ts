/**
 * What is left of a turn's transaction. Work that does not fit waits for the next turn. The rest of
 * the broker's limits is reserved for the record, its index rows, its hint, the pages of small
 * entries and the functions' timers.
 */
export class Budget {
  kv = 50
  #bytes = 2_500_000
  #timers = 110

  /** Whether one function could use its whole allowance, and have a page for its result. */
  get fitsFunctions(): boolean {
    return this.kv > 40 && this.#timers >= 0
  }

  spend(kv: number, bytes = 0, timers = 0): void {
    this.kv -= kv
    this.#bytes -= bytes
    this.#timers -= timers
  }

  /** Spends nothing, and returns false, if it does not fit. */
  trySpend(kv: number, bytes = 0, timers = 0): boolean {
    if (kv > this.kv || bytes > this.#bytes || timers > this.#timers) return false
    this.spend(kv, bytes, timers)
    return true
  }
}
