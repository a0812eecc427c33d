/**
 * A long-lived map of short-lived work.
 *
 * V8 links each outgrown table of a `Map` or `Set` to its successor. Once one table is in the old
 * generation, all later ones keep their entries alive until a full collection. Replacing the map
 * now and then ends that chain, so that finished work is collected while it is young.
 */
export class InFlight<K, V = K> {
  #entries = new Map<K, V>()
  #deletions = 0

  get size(): number {
    return this.#entries.size
  }

  get oldestKey(): K | undefined {
    return this.#entries.keys().next().value
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)
  }

  set(key: K, value: V): void {
    this.#entries.set(key, value)
  }

  delete(key: K): boolean {
    if (!this.#entries.delete(key)) return false
    if (++this.#deletions >= this.#entries.size) {
      this.#entries = new Map(this.#entries)
      this.#deletions = 0
    }
    return true
  }

  /** A copy, in the order of insertion. */
  values(): V[] {
    return [...this.#entries.values()]
  }
}
