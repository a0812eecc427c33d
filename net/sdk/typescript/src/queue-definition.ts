import type { StandardSchemaV1 } from '@standard-schema/spec'
import { SchemaError } from './errors.js'
import { queueOptionNames } from './generated/openapi.js'
import { type QueueOptions, type QueueSettings, toQueueOptions } from './queue-options.js'
import { isPromise } from './support/async.js'
import { rejected, type WithDefaults, withDefaults } from './support/defaults.js'
import { decode, encode } from './support/json.js'
import { restoreFractions } from './support/long-fractions.js'
import { rejectUnknown } from './support/options.js'
import { runSchema, runSchemaOnce } from './support/standard-schema.js'

export type { QueueOptions }

/** A queue with its payload type: handlers receive `Output`, and producers send `Input`. */
export interface QueueDefinition<Output = unknown, Input = Output> {
  readonly name: string
  readonly options: QueueOptions
  readonly schema?: StandardSchemaV1<Input, Output>
}

/** A queue's name or definition. */
export type QueueRef<Output = unknown, Input = Output> = string | QueueDefinition<Output, Input>

type Primitive = string | number | bigint | boolean | null | undefined
type Plain = Primitive | readonly Plain[] | { readonly [name: string]: Plain }

/** A value as it arrives after being sent as JSON. For example, a `Date` has become a string. */
export type Decoded<T> = unknown extends T
  ? T
  : T extends Plain
    ? T
    : T extends { toJSON(): infer Json }
      ? Json
      : { [Name in keyof T]: Decoded<T[Name]> }

/** Describes a queue without a schema, whose handlers receive the payload as it is decoded. */
export function defineQueue<Payload = unknown>(
  name: string,
  settings?: QueueSettings & { schema?: undefined },
): QueueDefinition<Decoded<Payload>, Payload>
/** Describes a queue. The optional `schema` (any Standard Schema) runs on push and on delivery. */
export function defineQueue<Output = unknown, Input = Output>(
  name: string,
  settings?: QueueOptions & { schema?: StandardSchemaV1<Input, Output> },
): QueueDefinition<Output, Input>
/** The same, with durations such as `retryDelay: '5s'`. */
export function defineQueue<Output = unknown, Input = Output>(
  name: string,
  settings?: QueueSettings & { schema?: StandardSchemaV1<Input, Output> },
): QueueDefinition<Output, Input>
export function defineQueue<Output, Input>(
  name: string,
  settings: QueueSettings & { schema?: StandardSchemaV1<Input, Output> } = {},
): QueueDefinition<Output, Input> {
  rejectUnknown(settings, ['schema', ...queueOptionNames], 'defineQueue()')
  const { schema, ...options } = settings
  if (schema !== undefined && typeof schema?.['~standard']?.validate !== 'function')
    throw new TypeError(`the schema of queue "${name}" must be a Standard Schema, such as Zod's`)
  return { name, options: toQueueOptions(options), schema }
}

export function toDefinition<O, I>(queue: QueueRef<O, I>): QueueDefinition<O, I> {
  if (typeof queue === 'string') return { name: queue, options: {} }
  if (typeof queue?.name === 'string') return queue
  throw new TypeError('a queue must be a name or the result of defineQueue()')
}

function validateWith<O>(
  run: typeof runSchema,
  queue: QueueDefinition<O, unknown>,
  data: unknown,
): O | Promise<O> {
  if (!queue.schema) return data as O
  const unwrap = (result: StandardSchemaV1.Result<O>): O => {
    if (result.issues) throw new SchemaError(queue.name, result.issues)
    return result.value
  }
  const result = run(queue.schema, data)
  return isPromise(result) ? result.then(unwrap) : unwrap(result)
}

/** Returns the schema's output. It is a promise only if the schema is asynchronous. */
export const validate = <O>(queue: QueueDefinition<O, unknown>, data: unknown): O | Promise<O> =>
  validateWith(runSchema, queue, data)

/** Returns the output of a single run of the schema, or a promise of it. */
export const validateDelivered = <O>(
  queue: QueueDefinition<O, unknown>,
  data: unknown,
): O | Promise<O> => validateWith(runSchemaOnce, queue, data)

/** Runs the parses that `withDefaults` asks for. It waits only if the schema does. */
function runParses(
  queue: QueueDefinition,
  parses: ReturnType<typeof withDefaults>,
  output?: unknown,
): WithDefaults | Promise<WithDefaults> {
  for (;;) {
    const next = parses.next(output)
    if (next.done) return next.value
    try {
      output = validate(queue, next.value)
    } catch {
      output = rejected
    }
    if (isPromise(output))
      return output.catch(() => rejected).then((late) => runParses(queue, parses, late))
  }
}

const andThen = <T, R>(value: T | Promise<T>, next: (value: T) => R | Promise<R>) =>
  isPromise(value) ? value.then(next) : next(value)

/**
 * Validates an outgoing payload as its consumers will decode it, and returns the JSON to store,
 * which includes the schema's defaults. It is a promise only if the schema is asynchronous.
 */
export function preparePayload(queue: QueueDefinition, json: string): string | Promise<string> {
  if (!queue.schema) return json
  return andThen(validate(queue, decode(json)), (output) => {
    // A workflow stores the defaults of its schemas in its journal.
    if (queue.schema!['~standard'].vendor === 'queen') return json
    const given = decode(json)
    return andThen(runParses(queue, withDefaults(given, output)), (result) => {
      if ('value' in result)
        return result.value === given ? json : restoreFractions(json, encode(result.value))
      const message =
        'tooMany' in result
          ? `the schema adds ${result.tooMany} members and does not read them all back from JSON, so its defaults cannot be stored; send those members, or make it accept its own output`
          : `the schema generates "${result.unstorable}" in a form that it does not read back from JSON, so each delivery would get another value; make it accept that JSON, as z.coerce.date() does`
      throw new SchemaError(queue.name, [{ message }])
    })
  })
}

/** Prepares the payloads of synchronous calls, and collects the results of asynchronous schemas. */
export class PendingChecks {
  readonly #pending: Promise<unknown>[] = []

  /** Returns the JSON to store. An asynchronous schema calls `replace` with it before `finish` ends. */
  prepare(queue: QueueDefinition, json: string, replace: (json: string) => void): string {
    const prepared = preparePayload(queue, json)
    if (typeof prepared === 'string') return prepared
    const replaced = prepared.then((late) => late === json || replace(late))
    replaced.catch(() => undefined) // Reported by finish().
    this.#pending.push(replaced)
    return json
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0
  }

  /** Rejects with the first failure. */
  async finish(): Promise<void> {
    for (const check of this.#pending) await check
  }
}
