import type { Message } from '../client/message.js'
import type { Batch } from './batch.js'
import { type KeyId, markerId, splitMarkerId } from './effects.js'
import type { Reader } from './reader.js'
import { StoredKey } from './stored-key.js'

/** An older marker is read again, so that a handler rarely runs for a fact that was marked since. */
const maxAgeMillis = 250
const maxMessages = 64
/** Predicting ends for a handler that gains nothing from it. */
const maxUnusedPredictions = 4
/** From the message, so `data.payment.id` is the deepest field. */
const maxDepth = 3

const isName = (value: unknown): value is string | number | bigint =>
  ['string', 'number', 'bigint'].includes(typeof value)

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** `read` is absent until the response arrives. */
interface Marker {
  read?: { stored: StoredKey; at: number }
}

interface Field {
  path: string[]
  text: string
}

/** The longest field of `value` that `key` contains. */
function longestField(key: string, value: unknown, depth: number): Field | undefined {
  if (isName(value)) {
    const text = String(value)
    return text && key.includes(text) ? { path: [], text } : undefined
  }
  if (depth === 0 || !isRecord(value)) return undefined
  let longest: Field | undefined
  for (const name of Object.keys(value)) {
    const field = longestField(key, value[name], depth - 1)
    if (field && field.text.length > (longest?.text.length ?? 0))
      longest = { path: [name, ...field.path], text: field.text }
    if (longest?.text === key) break
  }
  return longest
}

/** Replaces the longest field of `message` in `key` by that field of each `later` message. */
export function predictKeys(key: string, message: Message, later: Message[]): string[] {
  const { data, transactionId, id, headers } = message
  const field = longestField(key, { data, transactionId, id, headers }, maxDepth)
  if (!field) return []
  const { path, text } = field
  const start = key.lastIndexOf(text)
  const follow = (value: unknown, name: string) => (isRecord(value) ? value[name] : undefined)
  return later
    .map((other) => path.reduce(follow, other))
    .filter(isName)
    .map((value) => key.slice(0, start) + String(value) + key.slice(start + text.length))
}

/**
 * Reads the `once` markers that a partition's later messages will probably ask for, so that each
 * does not cost a round trip. The commit checks their versions like those of any other read.
 */
export class ReadAhead {
  readonly #markers = new Map<KeyId, Marker>()
  #unusedPredictions = 0

  constructor(
    private readonly reader: Reader,
    private readonly messages: Message[],
  ) {}

  /** The marker, if it was read recently. */
  take(id: KeyId): StoredKey | undefined {
    const read = this.#markers.get(id)?.read
    if (!read) return undefined
    if (performance.now() - read.at <= maxAgeMillis) {
      this.#unusedPredictions = 0
      return read.stored
    }
    this.clear()
    return undefined
  }

  /** `id` is the marker that the message at `index` asks for. */
  request(id: KeyId, index: number): void {
    const message = this.messages[index]
    if (!message || this.#unusedPredictions++ >= maxUnusedPredictions) return
    const later = this.messages.slice(index + 1, index + 1 + maxMessages)
    const { prefix, key } = splitMarkerId(id)
    for (const predicted of predictKeys(key, message, later)) {
      if (this.#markers.has(prefix + predicted)) continue
      const marker: Marker = {}
      this.#markers.set(prefix + predicted, marker)
      this.reader.read({
        id: prefix + predicted,
        resolve: (stored) => (marker.read = { stored, at: performance.now() }),
        // The message that needs the marker reads it again, and gets the error.
        reject: () => undefined,
      })
    }
  }

  clear(): void {
    this.#markers.clear()
  }
}

/** The `once` markers that came with a batch. */
export class MarkerHints {
  readonly #versions = new Map<string, number>()
  readonly #prefix: string
  readonly #freshUntil = performance.now() + maxAgeMillis

  constructor(group: string, { markers = [] }: Batch) {
    this.#prefix = markerId(group, '')
    for (const { key, version } of markers) this.#versions.set(key, version)
  }

  /** Each is returned only once, because the step that takes it probably sets it. */
  take(id: KeyId): StoredKey | undefined {
    if (!id.startsWith(this.#prefix) || performance.now() > this.#freshUntil) return undefined
    const key = id.slice(this.#prefix.length)
    const version = this.#versions.get(key)
    if (!this.#versions.delete(key)) return undefined
    return version ? new StoredKey(version, true) : StoredKey.absent
  }
}
