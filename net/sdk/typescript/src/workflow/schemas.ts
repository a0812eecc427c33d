// The journal stores a schema's input, and every replay parses it again. These functions choose the
// value to store so that the code gets the same output each time. No I/O.
import { isDeepStrictEqual, types } from 'node:util'
import { altersStablePart, fill, hasMembers, memberOf } from '../support/defaults.js'
import { toStored } from './formats.js'

/** Returns the schema's output or a promise of it, and does not change the value. */
export type Parse = (value: unknown) => unknown
type Members = Record<string, unknown>

/** Each costs three parses. */
const maxDefaultNames = 50
/** Each costs one parse. Any further field that the output lacks is reported. */
const maxReadFields = 50
const rejected = Symbol('rejected')

const unstableSchema =
  'a schema gives another output each time, which cannot be stored, so a replay will see other values; let the sender or ctx.run generate them'

const uninspected =
  'a schema has failed, so any defaults that it generates for this value are not stored'

const reportedClasses = new WeakSet<object>()

/** Of other built-in classes, such as Headers, `isDeepStrictEqual` finds any two instances equal. */
const comparableTag =
  /^\[object (Array|ArrayBuffer|BigInt|Boolean|Date|Error|Map|Number|RegExp|Set|String|URL)\]$/

/** A class in an output whose private state no comparison can see. */
function findOpaqueClass(output: unknown): { name: string } | undefined {
  const parts = new Set([output])
  for (const part of parts) {
    if (!hasMembers(part) || ArrayBuffer.isView(part)) continue
    const kind = (Object.getPrototypeOf(part) as object | null)?.constructor
    const mayBeOpaque = !comparableTag.test(Object.prototype.toString.call(part))
    if (mayBeOpaque && typeof kind === 'function' && kind.name !== 'Object')
      if (Object.keys(part).length === 0 || String(kind).includes('this.#')) return kind
    for (const member of Object.values(part)) parts.add(member)
  }
  return undefined
}

/** The replay reports an invalid value. */
async function tryParse(parse: Parse, value: unknown): Promise<unknown> {
  try {
    return await parse(toStored(value, 'the value'))
  } catch {
    return rejected
  }
}

/**
 * Adds the schema's defaults, or returns the same value if it has none. Two parses cannot tell a
 * constant from the current time, so it adds constants too.
 */
export async function pinDefaults(
  parse: Parse,
  value: unknown,
  warn: (text: string) => void,
): Promise<unknown> {
  const output = await tryParse(parse, value)
  if (output === rejected) {
    warn(uninspected)
    return value
  }
  const opaqueClass = findOpaqueClass(output)
  if (opaqueClass && !reportedClasses.has(opaqueClass)) {
    reportedClasses.add(opaqueClass)
    warn(
      `a schema returns an instance of ${opaqueClass.name}, whose private fields cannot be inspected; if they hold a generated default, a replay will see another output, so let the sender or ctx.run generate it`,
    )
  }
  const defaults = new Map<string, unknown>()
  fill(value, output, (name, added) => void defaults.set(name, added))
  let hasLooseDate = false
  for (const [name, example] of [...defaults].slice(0, maxDefaultNames)) {
    // A member that a transform computes does not depend on what the input has in its place.
    const probe = fill(value, output, (key) => (key === name ? [[]] : undefined))
    if (isDeepStrictEqual(await tryParse(parse, probe), output)) continue
    const choose = (key: string, added: unknown) => (key === name ? added : undefined)
    const pinned = fill(value, output, choose)
    const changed = await tryParse(parse, pinned)
    // A schema may treat a value differently once it has the member, as a migration does.
    if (
      isDeepStrictEqual(fill(value, changed, choose), pinned) &&
      !altersStablePart(output, changed, await tryParse(parse, value))
    )
      value = toStored(pinned, 'the value')
    else hasLooseDate ||= types.isDate(example)
  }
  if (hasLooseDate || !isDeepStrictEqual(await tryParse(parse, value), output)) warn(unstableSchema)
  return value
}

export const isRejected = async (parse: Parse, value: unknown): Promise<boolean> =>
  (await tryParse(parse, value)) === rejected

/** The leaves of `wanted` that the output lacks or changes, and the arrays that it extends. */
function* differences(wanted: unknown, output: unknown, path: string[] = []): Generator<string[]> {
  if (Array.isArray(wanted) && Array.isArray(output) && output.length > wanted.length) yield path
  else if (hasMembers(wanted))
    for (const [name, member] of Object.entries(wanted))
      yield* differences(member, memberOf(output, name), [...path, name])
  else if (wanted !== output) yield path
}

const leafAt = (value: unknown, path: string[]) => path.reduce(memberOf, value)

/** The output as JSON, so that it can be compared with a stored value. */
async function storedOutput(parse: Parse, value: unknown): Promise<unknown> {
  const output = await tryParse(parse, value)
  try {
    return output === rejected ? output : toStored(output, 'the output', Infinity)
  } catch {
    return output
  }
}

/** Where the output for `value` differs from `wanted`. Undefined if the schema rejects it. */
async function changedPaths(parse: Parse, value: unknown, wanted: unknown) {
  const output = await storedOutput(parse, value)
  if (output === rejected) return undefined
  return new Set([...differences(wanted, output)].map((path) => JSON.stringify(path)))
}

/** `passed`, with the stored form of every part that the code has left as it received it. */
function merge(passed: unknown, received: unknown, stored: unknown): unknown {
  if (stored === undefined) return passed
  if (isDeepStrictEqual(passed, received)) return stored
  if (!hasMembers(passed)) return passed
  const members = Object.entries(passed).map(
    ([name, each]) =>
      [name, merge(each, memberOf(received, name), memberOf(stored, name))] as const,
  )
  return Array.isArray(passed) ? members.map(([, each]) => each) : Object.fromEntries(members)
}

/**
 * What to store for a restart with the very object that the code got for the input `stored`. Its
 * unchanged parts take their stored form if the schema then gives back more of the value.
 */
export async function restoreInputForm(
  parse: Parse,
  value: unknown,
  stored: unknown,
): Promise<unknown> {
  if (!hasMembers(value)) return value
  const changed = await changedPaths(parse, value, value)
  if (changed?.size === 0) return value
  const merged = merge(value, await storedOutput(parse, stored), stored)
  const left = await changedPaths(parse, merged, value)
  if (!left) return value
  const isCloser =
    !changed || (left.size < changed.size && [...left].every((at) => changed.has(at)))
  return isCloser ? merged : value
}

/** Whether the output depends on a member, as it does if the schema renames that. */
async function isRead(parse: Parse, value: unknown, output: unknown, path: string[]) {
  const rest = toStored(value, 'the input', Infinity)
  const [holder, name] = [leafAt(rest, path.slice(0, -1)), path.at(-1)]
  if (name === undefined || memberOf(holder, name) === undefined) return false
  if (Array.isArray(holder)) holder.splice(Number(name), 1)
  else Reflect.deleteProperty(holder as Members, name)
  return !isDeepStrictEqual(await storedOutput(parse, rest), output)
}

/**
 * Names the first member of `passed` that the schema drops from `value`, and the first that it
 * changes. One that equals that of the previous input, `stored`, is in the form that `start` takes.
 */
export async function reportChanges(
  parse: Parse,
  value: unknown,
  passed: unknown,
  stored: unknown,
  warn: (text: string) => void,
): Promise<void> {
  const output = await storedOutput(parse, value)
  if (output === rejected) return
  let dropped: string | undefined
  let changed: string | undefined
  // One item of an array stands for the others.
  const read = new Set<string>()
  for (const path of differences(passed, output)) {
    const name = ['input', ...path].join('.')
    const field = name.replace(/\.\d+(?=\.|$)/g, '')
    if (leafAt(output, path) !== undefined) {
      if (!isDeepStrictEqual(leafAt(passed, path), leafAt(stored, path))) changed ??= name
    } else if (!dropped && !read.has(field)) {
      if (read.size < maxReadFields && (await isRead(parse, value, output, path))) read.add(field)
      else dropped = name
    }
  }
  if (dropped)
    warn(`the input schema drops ${dropped} from the value of ctx.restart(); add it to the schema`)
  if (changed)
    warn(
      `the input schema changes ${changed} in the value of ctx.restart(); pass that value in the form that start() takes`,
    )
}
