// Finds the defaults that a queue's schema generates, by parsing a payload more than once. No I/O.
import { isDeepStrictEqual } from 'node:util'
import { SchemaError } from './errors.js'
import { type QueueDefinition, validate, validateEncoded } from './queue-definition.js'
import { isPromise } from './support/async.js'
import { copyDecoded, decode, encode } from './support/json.js'

type Members = Record<string, unknown>

const hasMembers = (value: unknown): value is Members => typeof value === 'object' && value !== null
const memberOf = (value: unknown, name: string) =>
  hasMembers(value) && Object.hasOwn(value, name) ? value[name] : undefined

/** The paths of the members that only the output has. */
function addedPaths(value: unknown, output: unknown): string[][] {
  if (!hasMembers(value) || !hasMembers(output) || Array.isArray(value) !== Array.isArray(output))
    return []
  const paths: string[][] = []
  for (const name of Object.keys(output)) {
    if (Object.hasOwn(value, name))
      for (const path of addedPaths(value[name], output[name])) paths.push([name, ...path])
    else if (!Array.isArray(value)) paths.push([name])
  }
  return paths
}

const at = (value: unknown, path: string[]) => path.reduce(memberOf, value)

const differing = (paths: string[][], first: unknown, second: unknown) =>
  paths.filter((path) => !isDeepStrictEqual(at(first, path), at(second, path)))

/** Whether `changed` differs in a part on which an earlier and a later output agree. */
export function altersStablePart(earlier: unknown, changed: unknown, later: unknown): boolean {
  if (isDeepStrictEqual(earlier, later)) return !isDeepStrictEqual(earlier, changed)
  if (!hasMembers(earlier)) return false
  return Object.keys({ ...earlier, ...(hasMembers(changed) && changed) }).some((name) =>
    altersStablePart(memberOf(earlier, name), memberOf(changed, name), memberOf(later, name)),
  )
}

/** Stays synchronous for a synchronous schema. */
const andThen = <T>(value: unknown, next: (value: unknown) => T | Promise<T>): T | Promise<T> =>
  isPromise(value) ? value.then(next) : next(value)

/** Returns `undefined` if the schema rejects the payload. */
function tryValidate(queue: QueueDefinition, json: string): unknown {
  const ignoreRejection = (error: unknown) => {
    if (!(error instanceof SchemaError)) throw error
  }
  try {
    const output = validateEncoded(queue, json)
    return isPromise(output) ? output.catch(ignoreRejection) : output
  } catch (error) {
    return ignoreRejection(error)
  }
}

/** Returns `undefined` if one of the members is not JSON. */
function withMembers(json: string, paths: string[][], output: unknown): string | undefined {
  const value = decode(json, true)
  try {
    for (const path of paths)
      (at(value, path.slice(0, -1)) as Members)[path.at(-1)!] = at(output, path)
    return encode(value)
  } catch {
    return undefined
  }
}

/**
 * Validates a payload, and adds the generated defaults that the schema accepts as input, so that every
 * delivery has the same ones. Not for a step or a timer, whose payload is compared with an earlier one.
 */
export function withGeneratedDefaults(
  queue: QueueDefinition,
  json: string,
): string | Promise<string> {
  if (!queue.schema) return json
  const value = decode(json, true)
  return andThen(validate(queue, copyDecoded(value)), (first) => {
    // A workflow's queue has a schema of the SDK, and its worker stores the defaults.
    const added = queue.schema?.['~standard'].vendor === 'queen' ? [] : addedPaths(value, first)
    if (added.length === 0) return json
    return andThen(validate(queue, value), (second) => {
      const generated = differing(added, first, second)
      const pinned = generated.length > 0 && withMembers(json, generated, first)
      if (!pinned) return json
      return andThen(tryValidate(queue, pinned), (result) =>
        andThen(validateEncoded(queue, json), (later) =>
          differing(generated, first, result).length > 0 || altersStablePart(first, result, later)
            ? json
            : pinned,
        ),
      )
    })
  })
}

const warnedQueues = new Set<string>()

/** Returns the schema's output for a delivered payload. It warns if a redelivery gets other defaults. */
export function validateDelivered<O>(
  queue: QueueDefinition<O, unknown>,
  data: unknown,
  deliveryAttempt: number,
): O | Promise<O> {
  if (!queue.schema || !(deliveryAttempt > 1) || warnedQueues.has(queue.name))
    return validate(queue, data)
  const value = copyDecoded(data)
  return andThen(validate(queue, data), (first) => {
    const added = queue.schema?.['~standard'].vendor === 'queen' ? [] : addedPaths(value, first)
    if (added.length === 0) return first as O
    return andThen(validate(queue, value), (second) => {
      if (differing(added, first, second).length > 0 && !warnedQueues.has(queue.name)) {
        warnedQueues.add(queue.name)
        process.emitWarning(
          `the schema of queue "${queue.name}" generates another default on each delivery of a message; let the sender set that field`,
          { code: 'QUEEN_GENERATED_DEFAULT' },
        )
      }
      return first as O
    })
  })
}
