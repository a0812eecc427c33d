import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isPromise } from './async.js'

type Result<O> = StandardSchemaV1.Result<O>

interface ZodSchema<O> extends StandardSchemaV1<unknown, O> {
  _zod?: { version?: { major: number; minor: number; patch: number } }
  safeParseAsync?(value: unknown): Promise<{ data: O; error?: StandardSchemaV1.FailureResult }>
}

let hasWarned = false

/** Zod 4 before 4.7.2 can abandon the promise of a check, whose rejection then ends the process. */
function warnIfUnsafe(schema: ZodSchema<unknown>, result: Promise<unknown>): void {
  const { major = 0, minor = 0, patch = 0 } = schema._zod?.version ?? {}
  if (hasWarned || major !== 4 || minor > 7 || (minor === 7 && patch >= 2)) return
  // A schema that waits for nothing has settled by then.
  const immediate = setImmediate(() => {
    if (hasWarned) return
    hasWarned = true
    process.emitWarning(
      `in Zod ${major}.${minor}.${patch}, an asynchronous check that throws can end the process with an unhandled rejection; upgrade to Zod 4.7.2 or later`,
      { code: 'QUEEN_ZOD_VERSION' },
    )
  })
  const cancel = () => clearImmediate(immediate)
  result.then(cancel, cancel)
}

/** Runs a Standard Schema. The result is a promise only if the schema is asynchronous. */
export function runSchema<O>(
  schema: StandardSchemaV1<unknown, O>,
  value: unknown,
): Result<O> | Promise<Result<O>> {
  const result = schema['~standard'].validate(value)
  if (isPromise(result)) warnIfUnsafe(schema, result)
  return result
}

/**
 * For callers that can wait. Zod's Standard Schema interface first tries a synchronous parse, so an
 * asynchronous schema would run twice, the second time on a value that it may have changed.
 *
 * Zod 3 and Zod Mini keep that interface. Their asynchronous parse also runs the options of a union
 * that follow the matching one, so a transform that throws there would reject a valid payload.
 */
export function runSchemaOnce<O>(
  schema: StandardSchemaV1<unknown, O>,
  value: unknown,
): Result<O> | Promise<Result<O>> {
  const zod: ZodSchema<O> = schema
  const isRegularZod4 = zod['~standard'].vendor === 'zod' && '_zod' in zod && 'refine' in zod
  if (!isRegularZod4 || !zod.safeParseAsync) return runSchema(schema, value)
  const result = zod.safeParseAsync(value)
  warnIfUnsafe(zod, result)
  return result.then(({ data, error }) => (error ? { issues: error.issues } : { value: data }))
}
