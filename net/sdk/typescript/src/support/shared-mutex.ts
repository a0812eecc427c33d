/**
 * A fair lock with one exclusive holder or many shared ones. Acquiring returns a promise only if
 * the caller must wait, because a promise per message is a measurable cost.
 */
export class SharedMutex {
  readonly #waiting: { shared: boolean; admit: () => void }[] = []
  /** The number of shared holders, or -1 for an exclusive one. */
  #holders = 0

  acquire(mode: 'shared' | 'exclusive'): Promise<void> | undefined {
    const shared = mode === 'shared'
    if (this.#waiting.length === 0 && this.#take(shared)) return undefined
    return new Promise((admit) => this.#waiting.push({ shared, admit }))
  }

  release(): void {
    this.#holders = Math.max(0, this.#holders - 1)
    while (this.#waiting.length > 0 && this.#take(this.#waiting[0]!.shared))
      this.#waiting.shift()!.admit()
  }

  #take(shared: boolean): boolean {
    if (shared ? this.#holders < 0 : this.#holders !== 0) return false
    this.#holders = shared ? this.#holders + 1 : -1
    return true
  }
}
