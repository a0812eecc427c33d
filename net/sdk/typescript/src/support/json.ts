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

const privateFieldAccess = /\bthis\.#[\w$]+(?![\w$(])/

/** Only the source of a class shows its private fields. */
function hasPrivateFields(value: object): boolean {
  let type: unknown = value.constructor
  for (; typeof type === 'function' && type !== Object; type = Object.getPrototypeOf(type))
    if (privateFieldAccess.test(Function.prototype.toString.call(type))) return true
  return false
}

const warnedPrototypes = new WeakSet<object>()

/**
 * Rejects an object that is known to hold data. Any other may be meant as `{}`, such as an empty
 * command with methods, or a `Response` that a workflow's function returns and nothing reads.
 */
function checkEmptyObject(value: object, key: string | number): void {
  const advice = 'use a plain object, or give it a toJSON() method'
  // Whether a built-in class has private fields depends on the version of Node.
  if (Symbol.toStringTag in value ? value instanceof Blob : hasPrivateFields(value))
    throw new TypeError(`${refusal('an object with only private fields', key)}; ${advice}`)
  const prototype = Reflect.getPrototypeOf(value)
  if (!prototype || warnedPrototypes.has(prototype) || !mayHideData(value)) return
  warnedPrototypes.add(prototype)
  process.emitWarning(
    `an instance of ${value.constructor?.name} has no enumerable properties, so it is stored as {}; ${advice}`,
    { code: 'QUEEN_EMPTY_OBJECT' },
  )
}

/** Cycles are only searched below this depth, which ordinary values never reach. */
const cycleDepth = 64

const isSimple = (value: unknown): boolean =>
  typeof value === 'string' ||
  typeof value === 'boolean' ||
  value === null ||
  (typeof value === 'number' && Math.abs(value) <= Number.MAX_SAFE_INTEGER)

let hasWarnedOfUnsafeNumber = false

/**
 * JSON has such a number as an integer. An exponent would keep it a `number`, but a consumer in
 * another language could no longer read it as an integer.
 */
function warnIfReadAsBigint(value: number, key: string | number): void {
  const size = Math.abs(value)
  if (size <= Number.MAX_SAFE_INTEGER || size >= 1e21 || hasWarnedOfUnsafeNumber) return
  hasWarnedOfUnsafeNumber = true
  process.emitWarning(
    `a number beyond Number.MAX_SAFE_INTEGER${location(key)} is stored as an integer, which workers read as a bigint; convert it with Number() where you read it, or store it as a string`,
    { code: 'QUEEN_UNSAFE_NUMBER' },
  )
}

/** Throws if JSON would lose a part of `value`. Returns whether it contains a `bigint`. */
function inspect(value: unknown, key: string | number, ancestors: object[]): boolean {
  const toJSON = typeof value === 'object' && (value as { toJSON?: unknown } | null)?.toJSON
  if (typeof toJSON === 'function') {
    if (types.isDate(value) && Number.isNaN(value.getTime()))
      throw new RangeError(refusal('an invalid Date', key))
    if (value instanceof Date || Buffer.isBuffer(value)) return false
    value = toJSON.call(value, String(key))
  }
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) throw new RangeError(refusal(String(value), key))
    warnIfReadAsBigint(value, key)
  }
  if (typeof value === 'function' || typeof value === 'symbol')
    throw new TypeError(refusal(`a ${typeof value}`, key))
  if (typeof value !== 'object' || value === null) return typeof value === 'bigint'
  if (ancestors.length > cycleDepth && ancestors.includes(value))
    throw new TypeError(refusal('a circular structure', key))
  let bigints = false
  ancestors.push(value)
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++)
      if (inspect(value[index], index, ancestors)) bigints = true
  } else if (Object.getPrototypeOf(value) !== Object.prototype && isOpaque(value)) {
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
    throw new TypeError(
      `${refusal(`a value of type ${type}`, key)}; use an array or a plain object`,
    )
  } else {
    const names = Object.keys(value)
    if (names.length === 0) checkEmptyObject(value, key)
    for (const name of names) {
      const member = (value as Record<string, unknown>)[name]
      if (!isSimple(member) && inspect(member, name, ancestors)) bigints = true
    }
  }
  ancestors.pop()
  return bigints
}

const location = (key: string | number): string => (key === '' ? '' : ` (at "${key}")`)

const refusal = (subject: string, key: string | number): string =>
  `${subject} cannot be sent as JSON${location(key)}`

/** TypeScript 6 does not declare it. */
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => object }

/** Reads each `bigint` from its holder, because applications define `BigInt.prototype.toJSON`. */
const encodeBigints = (value: unknown): string =>
  JSON.stringify(value, function (this: Record<string, unknown>, key, item: unknown) {
    const integer = typeof this[key] === 'bigint' ? this[key] : item
    return typeof integer === 'bigint' ? rawJSON(String(integer)) : item
  })

/**
 * Like `JSON.stringify`, but writes `bigint` as an integer, and rejects what would be lost: NaN,
 * infinities, functions, and containers such as `Set` and `Map`.
 */
export function encode(value: unknown): string {
  const text = inspect(value, '', []) ? encodeBigints(value) : JSON.stringify(value)
  if (text === undefined) throw new TypeError(refusal(`a value of type ${typeof value}`, ''))
  return text
}

/** `encode` for a value that consists of parts which it has accepted before. */
export function encodeAccepted(value: object): string {
  if ('toJSON' in BigInt.prototype) return encode(value)
  try {
    return JSON.stringify(value)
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

/** With `bigints`, integers outside the safe range are returned as `bigint`. */
export function decode(text: string, bigints: boolean): unknown {
  if (!bigints || !hasLongInteger(text)) return JSON.parse(text)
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
