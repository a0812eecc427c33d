import { randomUUID } from 'node:crypto'

let prefix = ''
let prefixMillis = -1

/** A time-ordered UUID (RFC 9562) with the random bits and variant of a version 4 UUID. */
export function uuidV7(): string {
  const now = Date.now()
  if (now !== prefixMillis) {
    const time = now.toString(16).padStart(12, '0')
    prefix = `${time.slice(0, 8)}-${time.slice(8)}-7`
    prefixMillis = now
  }
  return prefix + randomUUID().slice(15)
}
