// Keeps the digits of stored fractions that a double cannot hold, when a step rewrites a value,
// and warns that other copies lose them.
import { randomUUID } from 'node:crypto'
import { copyDecoded, decode, encode, hasLongInteger } from './json.js'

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

const isRoundedInteger = (literal: string): boolean =>
  /^-?\d+$/.test(literal) &&
  significantDigits(String(Number(literal))) !== significantDigits(literal)

/** A double is printed with up to 17 significant digits, and not always in its shortest form. */
const excessDigits = new RegExp(`(?:^|[-:,[\\s])[0.]*[1-9]${'\\.?\\d'.repeat(16)}[0.]*[1-9]`)

const hasRoundedFraction = (text: string): boolean =>
  mayHaveLongFraction(text) &&
  excessDigits.test(text) &&
  hasLongFraction(text, 0) &&
  text.match(tokens)!.some((token) => excessDigits.test(token) && isLongFraction(token))

const hasWarned = { fraction: false, integer: false }

function warn(kind: keyof typeof hasWarned, advice: string): void {
  hasWarned[kind] = true
  process.emitWarning(
    `a received ${kind} has more digits than a number holds, so the program sees and copies a rounded value; ${advice}`,
    { code: 'QUEEN_ROUNDED_NUMBER' },
  )
}

/** Warns once if `decode` rounds a number. A later copy cannot be told from a computed value. */
export function warnOfRounding(text: string, bigints: boolean): void {
  if (!hasWarned.fraction && hasRoundedFraction(text))
    warn('fraction', 'send such values as strings')
  if (bigints || hasWarned.integer) return
  if (hasLongInteger(text) && text.match(tokens)?.some(isRoundedInteger))
    warn('integer', 'set the client option bigints')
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
    (exact ??= hasLongFraction(text, 0) ? payloadsOf(decode(tagFractions(text), true)) : [])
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

/** Records the exact forms of a decoded response's rows and payloads, and warns if they differ. */
export function recordExactValues(text: string, body: object): void {
  if (!mayHaveLongFraction(text)) return
  warnOfRounding(text, true)
  recordPayloads(text, body)
  const start = text.indexOf('"value":')
  if (start < 0 || !hasLongFraction(text, start)) return
  const pairs: [unknown, unknown][] = [[body, decode(tagFractions(text), true)]]
  for (const [rounded, exact] of pairs) {
    if (!isContainer(rounded) || !isContainer(exact)) continue
    if ('value' in rounded) exactValues.set(rounded, exact.value)
    else for (const key of Object.keys(rounded)) pairs.push([rounded[key], exact[key]])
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
  const root = decode(`[${changed}]`, true) as Container
  const current = groupNumbers(root)
  for (const [id, old] of groupNumbers(decode(`[${tagFractions(stored)}]`, true) as Container)) {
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
