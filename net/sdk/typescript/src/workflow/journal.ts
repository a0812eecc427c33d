import { QueenError } from '../errors.js'
import { concat, encode, encodeAccepted, quote } from '../support/json.js'
import { byteSize, type Entry, limits, type Resources, type RunRecord } from './formats.js'
import type { ReadValue } from './reads.js'

/** Keeps a response below the broker's 4 MiB. */
const pagesPerRead = 64
/** A full journal still takes this many entries after a cancellation. */
const compensationEntries = 100

export const pageKeys = (uid: string, first: number, end: number): string[] =>
  Array.from({ length: end - first }, (_, index) => `${uid}/${first + index}`)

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

/** The entries of the pages from `firstPage` on, and of the tail. */
export async function loadEntries(
  read: ReadValue,
  resources: Resources,
  { uid, pages, tail }: RunRecord,
  firstPage = 0,
): Promise<Entry[]> {
  const load = async (key: string) => {
    const page = await read(resources.journal, key)
    if (Array.isArray(page)) return page as Entry[]
    throw new QueenError(`journal page "${resources.journal}/${key}" is missing`, 'JOURNAL_MISSING')
  }
  const loaded: Entry[][] = []
  for (let first = firstPage; first < pages; first += pagesPerRead)
    loaded.push(
      ...(await Promise.all(
        pageKeys(uid!, first, Math.min(pages, first + pagesPerRead)).map(load),
      )),
    )
  return [...loaded.flat(), ...tail]
}

/** The end of the journal, as much as fits one page. */
export async function loadLatest(
  read: ReadValue,
  resources: Resources,
  record: RunRecord,
): Promise<Entry[]> {
  const firstPage = Math.max(0, record.pages - limits.pageBytes / limits.tailBytes)
  const entries = await loadEntries(read, resources, record, firstPage)
  return paginate(entries.reverse())[0]!.reverse()
}

/** The size of a run's journal, including the values that are stored in chunks. */
export class Journal {
  length = 0
  bytes = 0
  last?: Entry
  /** What a restart began with. It must not call for the next restart. */
  readonly #carried = { entries: 0, bytes: 0 }
  /** While the entries fit the record: their JSON, without marks and without the last brace. */
  #encoded? = ''
  #advisedRestart = false
  #cancelledAt = -Infinity

  get isFull(): boolean {
    return this.#reaches(limits.journal) && this.length > this.#cancelledAt + compensationEntries
  }

  get exceedsFormatOne(): boolean {
    return this.#reaches(limits.formatOneJournal)
  }

  /**
   * Reuses the JSON of a short journal, which keeps only its last mark: it is cheaper for another
   * worker to replay than to store with every mark.
   */
  encodeRecord(record: Partial<RunRecord>): string {
    const { pages, tail } = record
    if (pages || !this.#encoded) return encodeAccepted(record)
    // A copy without the tail would cost as much as this saves.
    record.tail = undefined
    const fields = encodeAccepted(record).slice(0, -1)
    record.tail = tail
    const { mark } = this.last!
    return `${fields},"tail":[${this.#encoded}${mark ? `,"mark":${quote(mark)}` : ''}}]}`
  }

  /** Counts an entry that is stored. */
  count(entry: Entry): void {
    this.last = entry
    this.length++
    const json = encode(entry.mark ? { ...entry, mark: undefined } : entry)
    this.bytes += Buffer.byteLength(json) + 1 + (entry.stored?.bytes ?? 0)
    if (this.bytes < limits.tailBytes)
      this.#encoded = concat(this.#encoded!, this.length > 1 ? '},' : '', json.slice(0, -1))
    else this.#encoded = undefined
    if (entry.start && (entry.carried || entry.stored))
      this.#carried.entries = 1 + (entry.carried ?? 0)
    if (this.length <= this.#carried.entries) this.#carried.bytes = this.bytes
    if (entry.cancel) this.#cancelledAt = this.length
    this.#advisedRestart ||= entry.shouldRestart ?? false
  }

  /** Counts a new entry. `shouldRestart` is stored in it, because SDKs count bytes differently. */
  append(entry: Entry): void {
    this.count(entry)
    const isLong =
      this.length - this.#carried.entries >= limits.restart.entries ||
      this.bytes - this.#carried.bytes >= limits.restart.bytes
    if (isLong && !this.#advisedRestart) entry.shouldRestart = this.#advisedRestart = true
  }

  #reaches({ entries, bytes }: { entries: number; bytes: number }): boolean {
    return this.length >= entries || this.bytes >= bytes
  }
}
