import type { Message } from '../client/message.js'
import { type KeyId, splitMarkerId } from './effects.js'
import type { Reader, StoredKey } from './reader.js'

/** An older marker is read again, so that a handler rarely runs for a fact that was marked since. */
const maxAgeMillis = 250
const maxMessages = 64
/** From the message, so `data.payment.id` is the deepest field. */
const maxDepth = 3

const isName = (value: unknown): value is string | number | bigint =>
  ['string', 'number', 'bigint'].includes(typeof value)

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function pathTo(key: string, value: unknown, depth: number): string[] | undefined {
  if (isName(value)) return String(value) === key ? [] : undefined
  if (depth === 0 || !isRecord(value)) return undefined
  for (const name of Object.keys(value)) {
    const path = pathTo(key, value[name], depth - 1)
    if (path) return [name, ...path]
  }
  return undefined
}

/** If `key` is a field of `message`, the values that the `later` messages have in that field. */
export function predictKeys(key: string, message: Message, later: Message[]): string[] {
  const { data, transactionId, headers } = message
  const path = pathTo(key, { data, transactionId, headers }, maxDepth)
  if (!path) return []
  const follow = (value: unknown, name: string) => (isRecord(value) ? value[name] : undefined)
  return later
    .map((other) => path.reduce(follow, other))
    .filter(isName)
    .map(String)
}

/**
 * Reads the `once` markers that a partition's later messages will probably ask for, so that each
 * does not cost a round trip. The commit checks their versions like those of any other read.
 */
export class ReadAhead {
  readonly #markers = new Map<KeyId, { requestedAt: number; stored?: StoredKey }>()

  constructor(
    private readonly reader: Reader,
    private readonly messages: Message[],
  ) {}

  /** The marker, if it was read recently. */
  take(id: KeyId): StoredKey | undefined {
    const marker = this.#markers.get(id)
    if (!marker?.stored) return undefined
    if (performance.now() - marker.requestedAt <= maxAgeMillis) return marker.stored
    this.clear()
    return undefined
  }

  /** `id` is the marker that the message at `index` asks for. */
  request(id: KeyId, index: number): void {
    const message = this.messages[index]
    if (!message) return
    const later = this.messages.slice(index + 1, index + 1 + maxMessages)
    const { prefix, key } = splitMarkerId(id)
    for (const predicted of predictKeys(key, message, later)) {
      if (this.#markers.has(prefix + predicted)) continue
      const marker = { requestedAt: performance.now(), stored: undefined as StoredKey | undefined }
      this.#markers.set(prefix + predicted, marker)
      this.reader.read({
        id: prefix + predicted,
        resolve: (stored) => (marker.stored = stored),
        // The message that needs the marker reads it again, and gets the error.
        reject: () => undefined,
      })
    }
  }

  clear(): void {
    this.#markers.clear()
  }
}
