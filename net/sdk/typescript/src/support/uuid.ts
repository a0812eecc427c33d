import { randomUUID } from 'node:crypto'

/** A time-ordered UUID (RFC 9562) with the random bits and variant of a version 4 UUID. */
export function uuidV7(): string {
  const time = Date.now().toString(16).padStart(12, '0')
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`
}
