import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isPromise } from './async.js'

type Result<O> = StandardSchemaV1.Result<O>

interface ZodPayload<O> {
  value: O
  issues: unknown[]
}

interface Zod4Schema<O> {
  _zod: {
    version: { major: number; minor: number; patch: number }
    run(payload: ZodPayload<unknown>, context: object): ZodPayload<O> | Promise<ZodPayload<O>>
  }
  safeParseAsync(value: unknown): Promise<{ data: O; error?: StandardSchemaV1.FailureResult }>
}

/**
 * These versions first parse synchronously, and abandon the promise of an asynchronous check. If
 * that check throws, the rejection is unhandled and ends the process.
 */
function abandonsPromises<O>(schema: object): schema is Zod4Schema<O> {
  const { _zod, safeParseAsync } = schema as Partial<Zod4Schema<O>>
  if (!safeParseAsync || _zod?.version?.major !== 4) return false
  return _zod.version.minor < 7 || (_zod.version.minor === 7 && _zod.version.patch < 2)
}

/** Runs a Standard Schema. The result is a promise only if the schema is asynchronous. */
export function runSchema<O>(
  schema: StandardSchemaV1<unknown, O>,
  value: unknown,
): Result<O> | Promise<Result<O>> {
  if (!abandonsPromises<O>(schema)) return schema['~standard'].validate(value)
  // `run` is what `safeParseAsync` calls. Its issues have no messages yet, so a rejection parses again.
  const parseAsync = async (): Promise<Result<O>> => {
    const { data, error } = await schema.safeParseAsync(value)
    return error ? { issues: error.issues } : { value: data }
  }
  let output
  try {
    output = schema._zod.run({ value, issues: [] }, { async: true })
  } catch {
    return parseAsync()
  }
  if (isPromise(output))
    return output.then((done) => (done.issues.length > 0 ? parseAsync() : { value: done.value }))
  return output.issues.length > 0 ? schema['~standard'].validate(value) : { value: output.value }
}
