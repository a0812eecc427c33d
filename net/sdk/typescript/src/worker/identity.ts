// Identities that a repeat of a step reproduces. All SDKs follow docs/api/identity.md.
import { createHash, hash, randomInt } from 'node:crypto'
import type { Message } from '../client/message.js'

const identityPatterns = [
  /^[0-9a-f]{8}-[0-9a-f]([0-9a-f]{3}-8[0-9a-f]{3}-b5e[0-9a-f]-[0-9a-f]{12})$/, // a step's output
  /^([0-9a-f-]{28}6f626f78)$/, // an outbox row
  /^([0-9a-f-]{36}@[0-9T:-]{19}\.[0-9]{6}Z)$/, // a run of a recurring timer
]

/** `toString(16)` would call into the runtime. */
const hex = (value: number, digits: number): string =>
  digits === 0 ? '' : hex(value >> 4, digits - 1) + '0123456789abcdef'.charAt(value & 15)
let counter = randomInt(0x10000)

/** `hash` is faster, and needs Node 20.12. */
const sha256 = (text: string, encoding: 'hex' | 'base64url'): string =>
  hash?.('sha256', text, encoding) ?? createHash('sha256').update(text).digest(encoding)

export const digest = (...parts: (string | number)[]): string =>
  sha256(parts.join('\0'), 'base64url').slice(0, 19)

/** What a message shares with its repeats, if its `transactionId` carries an identity. */
export function originOf(message: Message): string | undefined {
  const { transactionId } = message.replayOf ?? message
  // The default id of a push matches no pattern.
  if (
    transactionId.length === 36 &&
    transactionId[14] === '7' &&
    !transactionId.endsWith('6f626f78')
  )
    return undefined
  for (const pattern of identityPatterns) {
    const identity = pattern.exec(transactionId)?.[1]
    if (!identity) continue
    // An application may forward one transactionId to several places.
    const { queue, partition } = message
    const isJob = partition.endsWith(`/${transactionId}`)
    return digest(
      queue,
      partition.slice(0, isJob ? -transactionId.length - 1 : undefined),
      identity,
    )
  }
  return undefined
}

/** Generates the `transactionId` of each message that one step emits. */
export class OutputIds {
  readonly #counts = new Map<string, number>()

  constructor(private readonly stableKey: string) {}

  /** The prefix is new each time, because a duplicate would roll back a step after a seek. */
  next(queue: string, partition: string): string {
    const destination = `${queue}\0${partition}`
    const position = this.#counts.get(destination) ?? 0
    this.#counts.set(destination, position + 1)
    counter = (counter + 1) % 0x10000
    const nonce = hex(Math.floor(Date.now() / 1000) % 0x100000, 5) + hex(counter >> 4, 3)
    const digits = sha256(`${this.stableKey}\0${destination}\0${position}`, 'hex')
    const identity = `${digits.slice(0, 3)}-8${digits.slice(3, 6)}-b5e${digits.charAt(6)}-${digits.slice(7, 19)}`
    return `${nonce}-${hex(counter & 15, 1)}${identity}`
  }
}
