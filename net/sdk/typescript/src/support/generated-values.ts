// A queue stores a schema's input, so a value that the schema generates differs on each delivery.
// Standard Schema does not expose defaults, and a second parse would repeat a schema's side effects.
// This file therefore judges the values that a schema adds, and only ever warns.
import { types } from 'node:util'

type Members = Record<string, unknown>

/** The versions that are random or depend on the time. */
const generatedUuid = /[\da-f]{8}-[\da-f]{4}-[1467][\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}/i
const isoTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d/
const token = /^[\w-]{8,}$/
const recentMillis = 2000
/** Bounds the memory for a schema whose member names vary. */
const maxPaths = 100
/** The objects that schemas have added. One that comes again is shared, such as a large table. */
const visited = new WeakSet<object>()

const hasMembers = (value: unknown): value is Members =>
  typeof value === 'object' && value !== null && !types.isDate(value) && !ArrayBuffer.isView(value)

/** Gives each form of a time the same value. */
function normalize(value: unknown): unknown {
  if (types.isDate(value)) return value.getTime()
  return typeof value === 'string' && isoTime.test(value) ? Date.parse(value) : value
}

function isFresh(value: unknown): boolean {
  if (typeof value === 'string') return generatedUuid.test(value)
  const isNow = (millis: number) => Math.abs(millis - Date.now()) < recentMillis
  return typeof value === 'number' && (isNow(value) || isNow(value * 1000))
}

/** Whether it has the form of an id, a time or `Math.random()`, unlike a sum or a label. */
function isOpaque(value: unknown): boolean {
  if (typeof value === 'string') return token.test(value) && /\d|.[A-Z]/.test(value)
  return typeof value === 'number' && (value > 1e9 || /^0\.\d{12}/.test(String(value)))
}

/** Calls `visit` for each leaf that only the output has. Array indexes are left out of its path. */
function visitAdded(
  input: unknown,
  output: unknown,
  visit: (path: string, value: unknown) => void,
): void {
  const pending = hasMembers(input) ? [{ path: '', sent: input as unknown, parsed: output }] : []
  for (const { path, sent, parsed } of pending) {
    if (sent === parsed || !hasMembers(parsed) || visited.has(parsed)) continue
    if (sent === undefined) {
      // An instance that the schema adds, such as a database entity, can lead anywhere.
      if (!Array.isArray(parsed) && Object.getPrototypeOf(parsed) !== Object.prototype) continue
      visited.add(parsed)
    }
    for (const name of Object.keys(parsed)) {
      const before = (sent as Members | undefined)?.[name]
      if (before !== undefined && !hasMembers(before)) continue
      // A getter is the application's code.
      const after: unknown = Object.getOwnPropertyDescriptor(parsed, name)?.value
      const at = Array.isArray(parsed) ? path : `${path}.${name}`
      if (hasMembers(after)) pending.push({ path: at, sent: before, parsed: after })
      else if (before === undefined) visit(at.slice(1), after)
    }
  }
}

/** Finds the members that one queue's schema seems to generate. */
export class GeneratedValues {
  readonly #latest = new Map<string, unknown>()
  readonly #reported = new Set<string>()

  /** Returns the paths that it has not returned before. */
  find(input: unknown, output: unknown): string[] {
    const found: string[] = []
    let sent: Set<unknown> | undefined
    const judge = (path: string, added: unknown) => {
      if (this.#reported.has(path) || this.#reported.size >= maxPaths) return
      const value = normalize(added)
      const latest = this.#latest.get(path) ?? value
      if (value === this.#latest.get(path)) return
      if (this.#latest.size < maxPaths && isOpaque(value)) this.#latest.set(path, value)
      if (!isFresh(value) && !(isOpaque(value) && value !== latest)) return
      // The schema may have renamed or moved a member.
      if ((sent ??= leavesOf(input)).has(value)) return
      this.#reported.add(path)
      found.push(path)
    }
    try {
      visitAdded(input, output, judge)
    } catch {
      // A proxy in the output may throw when it is read, which must not fail a push or a delivery.
    }
    return found
  }
}

function leavesOf(input: unknown): Set<unknown> {
  const parts = new Set([input])
  for (const part of parts)
    if (hasMembers(part)) for (const member of Object.values(part)) parts.add(normalize(member))
  return parts
}
