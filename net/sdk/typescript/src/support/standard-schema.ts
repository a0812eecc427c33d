import type { StandardSchemaV1 } from '@standard-schema/spec'

type Result<O> = StandardSchemaV1.Result<O>

interface ZodSchema<O> extends StandardSchemaV1<unknown, O> {
  safeParseAsync?(value: unknown): Promise<{ data: O; error?: StandardSchemaV1.FailureResult }>
}

/** Runs a Standard Schema. The result is a promise only if the schema is asynchronous. */
export function runSchema<O>(
  schema: StandardSchemaV1<unknown, O>,
  value: unknown,
): Result<O> | Promise<Result<O>> {
  return schema['~standard'].validate(value)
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
  return zod
    .safeParseAsync(value)
    .then(({ data, error }) => (error ? { issues: error.issues } : { value: data }))
}
