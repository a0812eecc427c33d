import { randomUUID } from 'node:crypto'
import { types } from 'node:util'

/** Objects whose contents JSON would drop or turn into something else. */
const isOpaque = (value: object): boolean =>
  (Symbol.iterator in value && !types.isStringObject(value)) ||
  Error.isError(value) ||
  types.isRegExp(value) ||
  types.isPromise(value) ||
  types.isAnyArrayBuffer(value) ||
  types.isDataView(value) ||
  types.isWeakMap(value) ||
  types.isWeakSet(value)

/**
 * Whether an object without enumerable properties may have data all the same. Private fields, the
 * `WeakMap`s that compilers make of them, and native state show only through methods and getters.
 */
function mayHideData(value: object): boolean {
  if (types.isBoxedPrimitive(value)) return false
  let prototype = Reflect.getPrototypeOf(value)
  // The last prototype is `Object.prototype`, possibly of another realm.
  for (
    ;
    prototype && Reflect.getPrototypeOf(prototype);
    prototype = Reflect.getPrototypeOf(prototype)
  )
    if (Reflect.ownKeys(prototype).some((name) => name !== 'constructor')) return true
  return false
}

/** Receives an instance of a built-in class that would be stored as `{}`, instead of a refusal. */
export type OnBuiltIn = (className: string) => void

function checkEmptyObject(value: object, key: string | number, onBuiltIn?: OnBuiltIn): void {
  if (!mayHideData(value)) return
  const name = value.constructor?.name
  if (onBuiltIn && Symbol.toStringTag in value && !(value instanceof Blob)) return onBuiltIn(name)
  throw new TypeError(
    `${refusal(`an instance of ${name} without enumerable properties`, key)}; use a plain object, or give it a toJSON() method`,
  )
}

/** Cycles are only searched below this depth, which ordinary values never reach. */
const cycleDepth = 64

const isSimple = (value: unknown): boolean =>
  typeof value === 'string' ||
  typeof value === 'boolean' ||
  value === null ||
  (typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER)

/** `JSON.stringify` writes such a number as an integer, which a receiver reads as a `bigint`. */
const looksLikeBigint = (value: unknown): value is number =>
  typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < 1e21

/** Throws if JSON would lose a part of `value`. Returns whether it needs `encodeLargeNumbers`. */
function inspect(
  value: unknown,
  key: string | number,
  ancestors: object[],
  onBuiltIn?: OnBuiltIn,
): boolean {
  const toJSON = typeof value === 'object' && (value as { toJSON?: unknown } | null)?.toJSON
  if (typeof toJSON === 'function') {
    if (types.isDate(value) && Number.isNaN(value.getTime()))
      throw new RangeError(refusal('an invalid Date', key))
    if (value instanceof Date || Buffer.isBuffer(value)) return false
    value = toJSON.call(value, String(key))
  }
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) throw new RangeError(refusal(String(value), key))
    return looksLikeBigint(value)
  }
  if (typeof value === 'function' || typeof value === 'symbol')
    throw new TypeError(refusal(`a ${typeof value}`, key))
  if (typeof value !== 'object' || value === null) return typeof value === 'bigint'
  if (ancestors.length > cycleDepth && ancestors.includes(value))
    throw new TypeError(refusal('a circular structure', key))
  let hasLargeNumber = false
  ancestors.push(value)
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++)
      if (inspect(value[index], index, ancestors, onBuiltIn)) hasLargeNumber = true
  } else if (Object.getPrototypeOf(value) !== Object.prototype && isOpaque(value)) {
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
    throw new TypeError(
      `${refusal(`a value of type ${type}`, key)}; use an array or a plain object`,
    )
  } else {
    const names = Object.keys(value)
    if (names.length === 0) checkEmptyObject(value, key, onBuiltIn)
    for (const name of names) {
      const member = (value as Record<string, unknown>)[name]
      if (!isSimple(member) && inspect(member, name, ancestors, onBuiltIn)) hasLargeNumber = true
    }
  }
  ancestors.pop()
  return hasLargeNumber
}

const location = (key: string | number): string => (key === '' ? '' : ` (at "${key}")`)

const refusal = (subject: string, key: string | number): string =>
  `${subject} cannot be sent as JSON${location(key)}`

/** TypeScript 6 does not declare it. */
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => object }

/** Reads each `bigint` from its holder, because applications define `BigInt.prototype.toJSON`. */
const encodeLargeNumbers = (value: unknown): string =>
  JSON.stringify(value, function (this: Record<string, unknown>, key, item: unknown) {
    const number = typeof this[key] === 'bigint' ? this[key] : item
    if (typeof number === 'bigint') return rawJSON(String(number))
    return looksLikeBigint(number) ? rawJSON(number.toExponential()) : item
  })

/**
 * Like `JSON.stringify`, but a `bigint` and a large `number` keep their types, and it rejects what
 * would be lost: NaN, infinities, functions, private state, and containers such as `Set` and `Map`.
 */
export const encode = (value: unknown): string => encodeAllowing(value)

/** `encode`, which lets `onBuiltIn` accept an object such as a `Response`. */
export function encodeAllowing(value: unknown, onBuiltIn?: OnBuiltIn): string {
  const text = inspect(value, '', [], onBuiltIn) ? encodeLargeNumbers(value) : JSON.stringify(value)
  if (text === undefined) throw new TypeError(refusal(`a value of type ${typeof value}`, ''))
  return text
}

/** `encode` for a value that consists of parts which it has accepted before. */
export function encodeAccepted(value: object): string {
  if ('toJSON' in BigInt.prototype) return encode(value)
  try {
    const text = JSON.stringify(value)
    return hasLongInteger(text) ? encode(value) : text
  } catch {
    return encode(value) // It has a bigint.
  }
}

const needsNoEscape = /^[ !#-[\]-~]*$/

/** A string as JSON. Most names need no call of `JSON.stringify`. */
export const quote = (text: string): string =>
  needsNoEscape.test(text) ? `"${text}"` : JSON.stringify(text)

/**
 * For text that outlives its tick. A template literal would be a tree of its pieces, each of which
 * the garbage collector copies.
 */
export const concat = (...pieces: string[]): string => pieces.join('')

/** Joins with commas, for text that becomes part of a larger one. `join` would copy it at every level. */
export function joinLazily(items: readonly string[]): string {
  let text = items[0] ?? ''
  for (let index = 1; index < items.length; index++) text += `,${items[index]!}`
  return text
}

/** A cheap upper bound of the bytes that a decoded value has as JSON. Infinite if `encode` would throw. */
export function maxEncodedBytes(value: unknown): number {
  if (typeof value === 'string') return 6 * value.length + 2
  if (typeof value === 'number' && !Number.isFinite(value)) return Infinity
  if (typeof value === 'bigint') return String(value).length
  if (typeof value !== 'object' || value === null) return 25
  let bytes = 2
  if (Array.isArray(value)) for (const item of value) bytes += maxEncodedBytes(item) + 1
  else
    for (const name in value)
      if (Object.prototype.hasOwnProperty.call(value, name))
        bytes += 6 * name.length + 4 + maxEncodedBytes((value as Record<string, unknown>)[name])
  return bytes
}

/** A deep copy of a decoded value. */
export function copyDecoded(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(copyDecoded)
  const copy: Record<string, unknown> = { ...value }
  for (const key of Object.keys(copy))
    if (typeof copy[key] === 'object') copy[key] = copyDecoded(copy[key])
  return copy
}

/** Encodes `fields`, which must not be empty, plus one member that is already JSON text. */
export const encodeWith = (fields: object, name: string, json: string): string =>
  `${JSON.stringify(fields).slice(0, -1)},"${name}":${json}}`

/** V8 skips ahead for this form, and not for a quantifier, so it rules out most texts cheaply. */
const manyDigits = new RegExp('\\d'.repeat(16), 'g')

/** Whether an unsafe integer may appear where a number can start. Most runs of digits are inside strings. */
export function hasLongInteger(text: string): boolean {
  for (manyDigits.lastIndex = 0; manyDigits.test(text);) {
    const end = manyDigits.lastIndex
    // Times in microseconds have 16 digits, as do key versions after a restore, and are safe.
    if (text[end - 16] !== '9' && !(text.charAt(end) >= '0' && text.charAt(end) <= '9')) continue
    let before = end - 17
    if (text[before] === '-') before--
    while (before >= 0 && text[before]! <= ' ') before--
    if (before < 0 || ':,['.includes(text[before]!)) return true
  }
  return false
}

/** The position after the string whose content begins at `start`. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start); end >= 0; end = text.indexOf('"', end + 1)) {
    let backslashes = 0
    while (text[end - backslashes - 1] === '\\') backslashes++
    if (backslashes % 2 === 0) return end + 1
  }
  return text.length
}

/** Turns each unsafe integer into a string that begins with `tag`. */
function quoteUnsafeIntegers(text: string, tag: string): string {
  const tokens = /"|-?\d[\d.eE+-]*/g
  const pieces: string[] = []
  let copied = 0
  for (let match; (match = tokens.exec(text));) {
    const [token] = match
    if (token === '"') tokens.lastIndex = endOfString(text, tokens.lastIndex)
    else if (/^-?[1-9]\d{15,}$/.test(token) && !Number.isSafeInteger(Number(token))) {
      pieces.push(text.slice(copied, match.index), `"${tag}${token}"`)
      copied = tokens.lastIndex
    }
  }
  pieces.push(text.slice(copied))
  return pieces.join('')
}

/** Like `JSON.parse`, but an integer outside the safe range becomes a `bigint`. */
export function decode(text: string): unknown {
  if (!hasLongInteger(text)) return JSON.parse(text)
  const tag = randomUUID()
  const root: Record<string, unknown> = { value: JSON.parse(quoteUnsafeIntegers(text, tag)) }
  // A reviver is recursive, and one deeply nested payload must not fail a whole pop.
  const containers = [root]
  for (const container of containers) {
    for (const key of Object.keys(container)) {
      const value = container[key]
      if (typeof value === 'object' && value !== null) containers.push(value as typeof root)
      else if (typeof value === 'string' && value.startsWith(tag))
        container[key] = BigInt(value.slice(tag.length))
    }
  }
  return root.value
}
