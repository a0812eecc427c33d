import { maxEncodedBytes } from '../support/json.js'
import { byteSize, type Entry, limits } from './formats.js'

/** Entries, and their size as a JSON array. */
export interface Page {
  entries: readonly Entry[]
  bytes: number
}

export const pageKeys = (uid: string, pages: number): string[] =>
  Array.from({ length: pages }, (_, index) => `${uid}/${index}`)

/** Cuts entries into as few pages as their order allows. */
export function paginate(entries: readonly Entry[]): Entry[][] {
  const pages: Entry[][] = []
  let bytes = Infinity
  for (const entry of entries) {
    const size = byteSize(entry) + 1
    if (bytes + size > limits.pageBytes) {
      pages.push([])
      bytes = 1
    }
    pages.at(-1)!.push(entry)
    bytes += size
  }
  return pages
}

/** A run's sealed pages and its tail, with their size. */
export class Journal {
  readonly entries: Entry[] = []
  readonly #sealedBytes: number = 0
  /** Only an upper bound while the whole journal is below the smallest limit. */
  #tailBytes: number
  #isExact = false

  /** Appends to `tail` in place. */
  constructor(
    pages: readonly Page[],
    private readonly tail: Entry[],
  ) {
    for (const { entries, bytes } of pages) {
      this.entries.push(...entries)
      this.#sealedBytes += bytes
    }
    this.entries.push(...tail)
    this.#tailBytes = maxEncodedBytes(tail)
    this.#measureIfLarge()
  }

  get needsSealing(): boolean {
    return this.#tailBytes > limits.tailBytes
  }

  /** The number of entries that may still be appended. It is negative beyond either limit. */
  get freeEntries(): number {
    return this.#bytes > limits.journal.bytes ? -1 : limits.journal.entries - this.entries.length
  }

  /** Whether it has reached three quarters of either limit. */
  get isNearlyFull(): boolean {
    const { entries, bytes } = limits.journal
    return this.entries.length >= 0.75 * entries || this.#bytes >= 0.75 * bytes
  }

  get #bytes(): number {
    return this.#sealedBytes + this.#tailBytes
  }

  fits(entry: Entry): boolean {
    return this.freeEntries > 0 && this.#bytes + byteSize(entry) < limits.journal.bytes
  }

  append(entry: Entry): void {
    this.entries.push(entry)
    this.tail.push(entry)
    this.#tailBytes += (this.#isExact ? byteSize(entry) : maxEncodedBytes(entry)) + 1
    this.#measureIfLarge()
    const isLong =
      this.entries.length >= limits.restart.entries || this.#bytes >= limits.restart.bytes
    // The mark is stored, because another SDK may count the bytes differently.
    if (
      isLong &&
      !this.entries.some(({ shouldRestart }) => shouldRestart) &&
      this.#outgrewCarried()
    )
      entry.shouldRestart = true
  }

  #measureIfLarge(): void {
    if (this.#isExact || this.#bytes <= limits.tailBytes) return
    this.#tailBytes = byteSize(this.tail)
    this.#isExact = true
  }

  /** Carried entries must not call for the next restart, or the code might never consume them. */
  #outgrewCarried(): boolean {
    const { carried } = this.entries[0]!
    if (!carried) return true
    const outgrew = (unit: 'entries' | 'bytes', total: number, own: number) =>
      own >= Math.min(limits.restart[unit], limits.journal[unit] - total)
    const own = this.entries.slice(1 + carried)
    return (
      outgrew('entries', this.entries.length, own.length) ||
      outgrew('bytes', this.#bytes, byteSize(own))
    )
  }
}
