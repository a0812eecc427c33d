// A queue stores a schema's input, and each delivery parses it again. A default that the schema
// generates must therefore be stored. Standard Schema hides defaults, so they are found by parsing.
import { isDeepStrictEqual, types } from 'node:util'
import { decode, encode } from './json.js'

type Members = Record<string, unknown>

export const hasMembers = (value: unknown): value is Members =>
  typeof value === 'object' && value !== null
export const memberOf = (value: unknown, name: string): unknown =>
  hasMembers(value) && Object.hasOwn(value, name) ? value[name] : undefined

/** A copy in which `choose` supplies each member that only the output has. */
export function fill(
  value: unknown,
  output: unknown,
  choose: (name: string, added: unknown) => unknown,
  name = '',
): unknown {
  if (value === undefined) return output === undefined ? value : choose(name, output)
  if (!hasMembers(value) || !hasMembers(output)) return value
  if (Array.isArray(value)) return value.map((item, index) => fill(item, output[index], choose))
  return Object.fromEntries(
    Object.keys({ ...value, ...output })
      .map((key) => [key, fill(memberOf(value, key), memberOf(output, key), choose, key)] as const)
      .filter(([, member]) => member !== undefined),
  )
}

/** Whether `changed` differs in a part on which an earlier and a later output agree. */
export function altersStablePart(earlier: unknown, changed: unknown, later: unknown): boolean {
  if (isDeepStrictEqual(earlier, later)) return !isDeepStrictEqual(earlier, changed)
  if (!hasMembers(earlier)) return false
  return Object.keys({ ...earlier, ...(hasMembers(changed) && changed) }).some((name) =>
    altersStablePart(memberOf(earlier, name), memberOf(changed, name), memberOf(later, name)),
  )
}

/** The output of a parse that failed. */
export const rejected = Symbol('rejected')

/** Yields values to parse and receives their outputs, so that it suits any kind of schema. */
type Parses<R> = Generator<unknown, R, unknown>

/** How many members are examined one by one. Each costs up to four parses. */
const maxNames = 50

/** Parses a copy, as a consumer would receive it. */
function* parseStored(value: unknown): Parses<unknown> {
  let stored
  try {
    stored = decode(encode(value))
  } catch {
    return rejected
  }
  return yield stored
}

/**
 * The value to store, the name of a generated member that cannot be stored, or the number of
 * members if there are too many to examine.
 */
export type WithDefaults = { value: unknown } | { unstorable: string } | { tooMany: number }

/**
 * Adds the defaults that the schema has put into `output`, or returns the same value if there are
 * none. Two parses cannot tell a constant from the current time, so it adds constants too.
 */
export function* withDefaults(value: unknown, output: unknown): Parses<WithDefaults> {
  const added = new Map<string, unknown>()
  fill(value, output, (name, member) => void added.set(name, member))
  if (added.size === 0) return { value }
  // A member that a transform computes does not depend on what the input has in its place.
  if (isDeepStrictEqual(yield* parseStored(fill(value, output, () => [[]])), output))
    return { value }
  const complete = fill(value, output, (_, member) => member)
  if (isDeepStrictEqual(yield* parseStored(complete), output)) return { value: complete }
  if (added.size > maxNames) return { tooMany: added.size }
  for (const [name, example] of added) {
    const probe = yield* parseStored(
      fill(value, output, (key) => (key === name ? [[]] : undefined)),
    )
    if (isDeepStrictEqual(probe, output)) continue
    const choose = (key: string, member: unknown) => (key === name ? member : undefined)
    const filled = fill(value, output, choose)
    const changed = yield* parseStored(filled)
    const later = yield* parseStored(value)
    // A schema may treat a value differently once it has the member, as a migration does.
    if (
      isDeepStrictEqual(fill(value, changed, choose), filled) &&
      !altersStablePart(output, changed, later)
    ) {
      value = decode(encode(filled))
      continue
    }
    const varies = types.isDate(example) || !isDeepStrictEqual(fill(value, later, choose), filled)
    // A schema that rejects the probe and accepts the member itself reads it from the input.
    if (varies && probe === rejected && (yield filled) !== rejected) return { unstorable: name }
  }
  return { value }
}
