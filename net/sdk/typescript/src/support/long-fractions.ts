// Fractions that a double cannot hold. One with up to 17 digits may be a printed double, so it is
// accepted, and keeps its digits when a step rewrites the value. A longer one is refused.
import { randomUUID } from 'node:crypto'
import { QueenError, SchemaError } from '../errors.js'
import { copyDecoded, decode, encode } from './json.js'

type Container = Record<string, unknown>
const isContainer = (value: unknown): value is Container =>
  typeof value === 'object' && value !== null

/**
 * V8 skips ahead for the repeated class, and not for a quantifier. The lookbehind rules out digits
 * in the middle of a string, as in a hexadecimal id.
 */
const longNumber = new RegExp(`${'[\\d.]'.repeat(16)}(?<![\\w"].{16})[\\d.eE+-]*`, 'g')
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
/** An exactly decoded value has each long fraction as a string with this prefix. */
const tag = randomUUID()
const tagged = new RegExp(`"${tag}([^"]+)"`, 'g')

/** False if the text has no integer or fraction with more digits than a double holds. */
export const mayHaveLongNumber = (text: string): boolean => text.search(longNumber) >= 0

const significantDigits = (literal: string): string | undefined =>
  /[1-9](?:\d*[1-9])?/.exec(literal.replace(/\.|e.*/gi, ''))?.[0]

function isLongFraction(literal: string): boolean {
  if (!/[.eE]/.test(literal) || !Number.isFinite(Number(literal))) return false
  const shortest = String(Number(literal))
  return shortest !== literal && significantDigits(shortest) !== significantDigits(literal)
}

/** Digits in a string may count too. */
function hasLongFraction(text: string, start: number): boolean {
  longNumber.lastIndex = start
  for (let match; (match = longNumber.exec(text));) if (isLongFraction(match[0])) return true
  return false
}

/** A double is printed with up to 17 significant digits, and not always in its shortest form. */
const excessDigits = new RegExp(`(?:^|[-:,[\\s])[0.]*[1-9]${'\\.?\\d'.repeat(16)}[0.]*[1-9]`)

/** The first fraction of a JSON text that `decode` would round. */
export const findRoundedFraction = (text: string): string | undefined =>
  mayHaveLongFraction(text) && excessDigits.test(text) && hasLongFraction(text, 0)
    ? text
        .match(tokens)!
        .find((token) => token[0] !== '"' && excessDigits.test(token) && isLongFraction(token))
    : undefined

const describeRounding = (literal: string): string =>
  `${literal.slice(0, 40)} has more digits than a number holds; send it as a string`

const roundingError = (literal: string): QueenError =>
  new QueenError(`the stored value ${describeRounding(literal)}`, 'ROUNDED_NUMBER')

/** `decode`, which throws instead of rounding. */
export function decodeExactly(text: string): unknown {
  const literal = findRoundedFraction(text)
  if (literal) throw roundingError(literal)
  return decode(text)
}

/** Receives a row of a response whose `member` has the rounded fraction `literal`. */
export type OnRounded = (row: Container, member: 'data' | 'value', literal: string) => void

const roundedRows = new WeakMap<object, string>()

/** For a reader that calls `assertExactPayload` and `decodeExactly` itself. */
export const markRounded: OnRounded = (row, _, literal) => void roundedRows.set(row, literal)

/** Makes reading the member throw, so that the response's other rows stay usable. */
export const hideRounded: OnRounded = (row, member, literal) => {
  markRounded(row, member, literal)
  Object.defineProperty(row, member, {
    get() {
      if (typeof row.queue === 'string') assertExactPayload(row as { queue: string })
      throw roundingError(literal)
    },
  })
}

export const hasRoundedPayload = (message: object): boolean => roundedRows.has(message)

export function assertExactPayload(message: { queue: string }): void {
  const literal = roundedRows.get(message)
  if (literal) throw new SchemaError(message.queue, [{ message: describeRounding(literal) }])
}

const tagFractions = (text: string): string =>
  text.replace(tokens, (token) => (isLongFraction(token) ? `"${tag}${token}"` : token))

/** Encodes a value of `exactValues`. */
export const encodeExactly = (value: unknown): string => encode(value).replace(tagged, '$1')

/** The exactly decoded `value` of each KV row in a response with long fractions. */
export const exactValues = new WeakMap<object, unknown>()

/** For a received payload, returns its exactly decoded form if its response has long fractions. */
const exactPayloads = new WeakMap<object, () => unknown>()

function payloadsOf(body: unknown): unknown[] {
  const payloads = []
  const pending = [body]
  for (const part of pending) {
    if (!isContainer(part) || 'value' in part) continue
    if ('data' in part) payloads.push(part.data)
    else for (const member of Object.values(part)) pending.push(member)
  }
  return payloads
}

/** Most numbers of this length are doubles, so they are examined only if a step forwards them. */
function recordPayloads(text: string, body: object): void {
  let exact: unknown[] | undefined
  const decodeAll = () =>
    (exact ??= hasLongFraction(text, 0) ? payloadsOf(decode(tagFractions(text))) : [])
  for (const [index, payload] of payloadsOf(body).entries())
    if (isContainer(payload)) exactPayloads.set(payload, () => decodeAll()[index])
}

/** A deep copy that `encodeForwarded` treats as the original. */
export function copyPayload(payload: unknown): unknown {
  const copy = copyDecoded(payload)
  const exact = isContainer(payload) && exactPayloads.get(payload)
  if (exact) exactPayloads.set(copy as object, exact)
  return copy
}

/** `encode`, but a received payload keeps the digits of the fractions that are unchanged. */
export function encodeForwarded(value: unknown): string {
  const json = encode(value)
  const exact = isContainer(value) && exactPayloads.get(value)?.()
  return exact ? restoreFractions(encodeExactly(exact), json) : json
}

function mayHaveLongFraction(text: string): boolean {
  longNumber.lastIndex = 0
  for (let match; (match = longNumber.exec(text));) if (/[.eE]/.test(match[0])) return true
  return false
}

/** The first fraction in an exactly decoded value that a double would round. */
function roundedFractionIn(exact: unknown): string | undefined {
  const parts = [exact]
  for (const part of parts) {
    if (isContainer(part)) for (const member of Object.values(part)) parts.push(member)
    else if (typeof part === 'string' && part.startsWith(tag)) {
      const literal = part.slice(tag.length)
      if (excessDigits.test(literal)) return literal
    }
  }
  return undefined
}

/** Records the exact forms of a decoded response's values and payloads, and reports the rounded ones. */
export function recordExactValues(text: string, body: object, onRounded: OnRounded): void {
  if (!mayHaveLongFraction(text)) return
  recordPayloads(text, body)
  const isRounded = findRoundedFraction(text) !== undefined
  const start = text.indexOf('"value":')
  if (!isRounded && (start < 0 || !hasLongFraction(text, start))) return
  const pairs: [unknown, unknown][] = [[body, decode(tagFractions(text))]]
  for (const [row, exact] of pairs) {
    if (!isContainer(row) || !isContainer(exact)) continue
    const member = (['value', 'data'] as const).find((name) => name in row)
    if (!member) {
      for (const key of Object.keys(row)) pairs.push([row[key], exact[key]])
      continue
    }
    if (member === 'value') exactValues.set(row, exact.value)
    const literal = isRounded && roundedFractionIn(exact[member])
    if (literal) onRounded(row, member, literal)
  }
}

/** Numbers by their paths. */
type Group = Map<string, { holder: Container; key: string; value: unknown; names: string }>

/** Groups the numbers that a handler cannot tell apart if it moves the elements of an array. */
function groupNumbers(root: Container): Map<string, Group> {
  const groups = new Map<string, Group>()
  const pending: [Container, string, string][] = [[root, '', '']]
  for (const [holder, holderPath, holderNames] of pending) {
    for (const [key, value] of Object.entries(holder)) {
      const segment = `[${JSON.stringify(key)}]`
      const path = holderPath + segment
      const names = Array.isArray(holder) ? holderNames : holderNames + segment
      const isTagged = typeof value === 'string' && value.startsWith(tag)
      if (isContainer(value)) pending.push([value, path, names])
      else if (isTagged || typeof value === 'number' || typeof value === 'bigint') {
        const id = names + String(isTagged ? Number(value.slice(tag.length)) : value)
        groups.getOrInsertComputed(id, () => new Map()).set(path, { holder, key, value, names })
      }
    }
  }
  return groups
}

/** Gives each number of `changed` that is still the same double its digits from `stored`. */
export function restoreFractions(stored: string, changed: string): string {
  if (!hasLongFraction(stored, 0)) return changed
  const root = decode(`[${changed}]`) as Container
  const current = groupNumbers(root)
  for (const [id, old] of groupNumbers(decode(`[${tagFractions(stored)}]`) as Container)) {
    const places = current.get(id)
    const distinct = [...new Set([...old.values()].map(({ value }) => value))]
    if (!places || !distinct.some((value) => typeof value === 'string')) continue
    if (distinct.length === 1 && places.size <= old.size) {
      for (const { holder, key } of places.values()) holder[key] = distinct[0]
      continue
    }
    for (const [path, { value, names }] of old) {
      const place = places.get(path)
      if (!place) {
        throw new RangeError(
          `the array at value${names} has moved, and has numbers that differ only in digits that a double drops; store them as strings`,
        )
      }
      place.holder[place.key] = value
    }
  }
  return encodeExactly(root[0])
}
