import { randomUUID } from 'node:crypto'
import * as lossless from 'lossless-json'

function rejectNonFinite(key: string, value: unknown): unknown {
  if (typeof value === 'number' && !Number.isFinite(value)) {
    throw new RangeError(`${value} cannot be sent as JSON${key ? ` (at "${key}")` : ''}`)
  }
  return value
}

/** Like `JSON.stringify`, but writes `bigint` as an integer and rejects NaN and infinities. */
export function encode(value: unknown): string {
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (error) {
    if (!(error instanceof TypeError) || !error.message.includes('BigInt')) throw error
    text = lossless.stringify(value)
  }
  if (text === undefined)
    throw new TypeError(`a value of type ${typeof value} cannot be sent as JSON`)
  // Non-finite numbers were written as null, so only such texts need the slow pass.
  if (text.includes('null')) {
    JSON.stringify(value, (key, item) =>
      typeof item === 'bigint' ? 0 : rejectNonFinite(key, item),
    )
  }
  return text
}

/** Encodes `fields`, which must not be empty, plus one member that is already JSON text. */
export const encodeWith = (fields: object, name: string, json: string): string =>
  `${JSON.stringify(fields).slice(0, -1)},"${name}":${json}}`

const longInteger = /(?:^|[:,[])\s*-?\d{16}/

function parseNumber(text: string): number | bigint {
  const value = Number(text)
  return Number.isSafeInteger(value) || !/^-?\d+$/.test(text) ? value : BigInt(text)
}

/** With `bigints`, integers outside the safe range are returned as `bigint`. */
export function decode(text: string, bigints: boolean): unknown {
  if (!bigints || !longInteger.test(text)) return JSON.parse(text)
  try {
    return lossless.parse(text, null, { parseNumber, onDuplicateKey: ({ newValue }) => newValue })
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    return decodeDeep(text)
  }
}

/** For nesting that overflows the stack of a recursive parser. One such payload must not fail a whole pop. */
function decodeDeep(text: string): unknown {
  const tag = randomUUID()
  const tagged = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, (token) =>
    typeof parseNumber(token) === 'bigint' ? `"${tag}${token}"` : token,
  )
  const root = JSON.parse(tagged) as Record<string, unknown>
  const containers = [root]
  for (const container of containers) {
    for (const [key, value] of Object.entries(container)) {
      if (typeof value === 'object' && value !== null) containers.push(value as typeof root)
      else if (typeof value === 'string' && value.startsWith(tag))
        container[key] = BigInt(value.slice(tag.length))
    }
  }
  return root
}
