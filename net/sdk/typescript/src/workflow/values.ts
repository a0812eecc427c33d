// Values that are too large for an entry or a record. Their chunks are immutable and are written
// before the step that refers to them, so a turn that does not commit leaves only garbage.
import { createHash } from 'node:crypto'
import { QueenError } from '../errors.js'
import { decode, encode } from '../support/json.js'
import { findRoundedFraction } from '../support/long-fractions.js'
import { type Entry, isLarger, limits, type Resources, type ValueHolder } from './formats.js'
import { kvRequest, type ReadValue, type Send } from './reads.js'
import { warnOfRounding } from './warnings.js'

/** 60 KiB as base64. */
const chunkBytes = 45 << 10
const chunksPerRequest = 48

/** The chunks that one turn must write. */
export class ValueWriter {
  #chunks?: Map<string, string>

  constructor(private readonly ns: string) {}

  get isEmpty(): boolean {
    return !this.#chunks
  }

  /** Replaces a large `value` with `stored`, in a copy. `owner` is the prefix of the chunks' keys. */
  store<T extends ValueHolder>(owner: string, holder: T, inlineBytes = limits.inlineBytes): T {
    if (!isLarger(holder.value, inlineBytes)) return holder
    const json = Buffer.from(encode(holder.value))
    const ref = createHash('sha256').update(json).digest('hex').slice(0, 32)
    const chunks = Math.ceil(json.length / chunkBytes)
    this.#chunks ??= new Map()
    for (let index = 0; index < chunks; index++) {
      const chunk = json.toString('base64', index * chunkBytes, (index + 1) * chunkBytes)
      this.#chunks.set(`${owner}/${ref}/${index}`, chunk)
    }
    return { ...holder, value: undefined, stored: { ref, chunks, bytes: json.length } }
  }

  async flush(send: Send): Promise<void> {
    const { ns } = this
    const puts = [...(this.#chunks ?? [])].map(([key, value]) => ({
      op: 'put',
      ns,
      key,
      value,
      forever: true,
    }))
    this.#chunks = undefined
    while (puts.length > 0) {
      const body = { operations: puts.splice(0, chunksPerRequest) }
      await send(kvRequest(body))
    }
  }
}

export async function loadValue(
  read: ReadValue,
  { values }: Resources,
  owner: string,
  { value, stored }: ValueHolder,
): Promise<unknown> {
  if (!stored) return value
  const load = async (_: unknown, index: number) => {
    const key = `${owner}/${stored.ref}/${index}`
    const chunk = await read(values, key)
    if (typeof chunk === 'string') return Buffer.from(chunk, 'base64')
    throw new QueenError(`chunk "${values}/${key}" is missing`, 'JOURNAL_MISSING')
  }
  const chunks = await Promise.all(Array.from({ length: stored.chunks }, load))
  const text = Buffer.concat(chunks).toString()
  if (findRoundedFraction(text)) warnOfRounding()
  return decode(text)
}

/** The entries with each stored value in place. */
export async function withValues(
  read: ReadValue,
  resources: Resources,
  owner: string,
  entries: readonly Entry[],
): Promise<Entry[]> {
  const complete: Entry[] = []
  for (const entry of entries)
    complete.push(
      entry.stored
        ? { ...entry, stored: undefined, value: await loadValue(read, resources, owner, entry) }
        : entry,
    )
  return complete
}
