import { setImmediate } from 'node:timers'
import type { KvRow } from '../client/kv.js'
import { isRejection, QueenError } from '../errors.js'
import { route } from '../http/path.js'
import { type KeyId, splitKeyId } from './effects.js'
import type { Session } from './session.js'
import { StoredKey } from './stored-key.js'

/** A request for one key. Exactly one of its callbacks is called. */
export interface Read {
  id: KeyId
  resolve(stored: StoredKey): void
  reject(error: unknown): void
}

const limits = { keys: 256, namespaces: 64, requests: 8 }

/** The keys of the longest prefix of `reads` that fits in one request, by namespace. */
function planRead(reads: Read[]): { count: number; keys: Map<string, Set<string>> } {
  const keys = new Map<string, Set<string>>()
  let count = 0
  for (const { id } of reads.slice(0, limits.keys)) {
    const { ns, key } = splitKeyId(id)
    if (!keys.has(ns) && keys.size === limits.namespaces) break
    keys.getOrInsertComputed(ns, () => new Set()).add(key)
    count++
  }
  return { count, keys }
}

/**
 * Merges the reads of concurrent callers. A request takes the reads that have gathered by the end
 * of the tick, and waits for others only at the limit. No read joins a request that has been sent.
 */
export class Reader {
  readonly #waiting: Read[] = []
  #scheduled = false
  #inFlight = 0

  constructor(
    private readonly session: Pick<Session, 'send'>,
    private readonly halted?: AbortSignal,
  ) {}

  read(read: Read): void {
    this.#waiting.push(read)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#scheduled || this.#waiting.length === 0) return
    this.#scheduled = true
    setImmediate(() => {
      this.#scheduled = false
      while (this.#waiting.length > 0 && this.#inFlight < limits.requests) void this.#dispatch()
    })
  }

  async #dispatch(): Promise<void> {
    const { count, keys } = planRead(this.#waiting)
    this.#inFlight++
    await this.#send(this.#waiting.splice(0, count), keys)
    this.#inFlight--
    this.#schedule()
  }

  async #send(reads: Read[], keys: Map<string, Set<string>>): Promise<void> {
    const operations = [...keys].map(([ns, names]) => ({ op: 'getMany', ns, keys: [...names] }))
    const stored = new Map<KeyId, StoredKey>()
    let failure: unknown
    try {
      const { results } = await this.session.send<{
        results: { rows: KvRow[]; missing: string[] }[]
      }>({
        method: 'POST',
        path: route`/kv`,
        expects: 'results',
        body: JSON.stringify({ operations }),
        signal: this.halted,
      })
      results.forEach(({ rows, missing }, index) => {
        const { ns } = operations[index]!
        for (const key of missing) stored.set(`${ns}/${key}`, StoredKey.absent)
        for (const row of rows) stored.set(`${ns}/${row.key}`, StoredKey.fromRow(row))
      })
    } catch (error) {
      if (!isRejection(error, 400, 403, 413)) return reads.forEach((read) => read.reject(error))
      failure = error
    }
    for (const read of reads) {
      const result = stored.get(read.id)
      if (result) read.resolve(result)
      // One invalid key, or a response that reached its size limit, must not fail the others.
      else if (reads.length > 1) void this.#send([read], planRead([read]).keys)
      else
        read.reject(
          failure ?? new QueenError(`the broker did not return "${read.id}"`, 'READ_INCOMPLETE'),
        )
    }
  }
}
