import type { StandardSchemaV1 } from '@standard-schema/spec'
import { SchemaError } from './errors.js'
import { queueOptionNames } from './generated/openapi.js'
import { type QueueOptions, type QueueSettings, toQueueOptions } from './queue-options.js'
import { isPromise } from './support/async.js'
import { GeneratedValues } from './support/generated-values.js'
import { decode } from './support/json.js'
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
  return { name, options: toQueueOptions(options), schema }
}

export function toDefinition<O, I>(queue: QueueRef<O, I>): QueueDefinition<O, I> {
  if (typeof queue === 'string') return { name: queue, options: {} }
  if (typeof queue?.name === 'string') return queue
  throw new TypeError('a queue must be a name or the result of defineQueue()')
}

const generatedValues = new WeakMap<StandardSchemaV1, GeneratedValues>()
/** An application may create a schema for each payload, or a queue for each customer. */
const generatedWarnings = new Set<string>()
const maxGeneratedWarnings = 1000

function warnOfGenerated({ name, schema }: QueueDefinition, input: unknown, output: unknown): void {
  // A workflow stores the defaults that its schemas generate.
  if (!schema || schema['~standard'].vendor === 'queen') return
  const generated = generatedValues.getOrInsertComputed(schema, () => new GeneratedValues())
  for (const path of generated.find(input, output)) {
    const text = `a payload for queue ${JSON.stringify(name)} omits ${JSON.stringify(path)}; if the schema generates that value, each delivery gets another, so set the field in the sender`
    if (generatedWarnings.has(text) || generatedWarnings.size >= maxGeneratedWarnings) continue
    generatedWarnings.add(text)
    process.emitWarning(text, { code: 'QUEEN_GENERATED_DEFAULT' })
  }
}

function validateWith<O>(
  run: typeof runSchema,
  queue: QueueDefinition<O, unknown>,
  data: unknown,
  inspect?: typeof warnOfGenerated,
): O | Promise<O> {
  if (!queue.schema) return data as O
  const unwrap = (result: StandardSchemaV1.Result<O>): O => {
    if (result.issues) throw new SchemaError(queue.name, result.issues)
    inspect?.(queue, data, result.value)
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
): O | Promise<O> => validateWith(runSchemaOnce, queue, data, warnOfGenerated)

/** Validates an outgoing payload as its consumers will decode it. */
export const validateEncoded = (queue: QueueDefinition, json: string): unknown =>
  queue.schema && validateWith(runSchema, queue, decode(json, true), warnOfGenerated)

/** Validates the payloads of synchronous calls, and collects the results of asynchronous schemas. */
export class PendingChecks {
  readonly #pending: Promise<unknown>[] = []

  validate(queue: QueueDefinition, json: string): void {
    const result = validateEncoded(queue, json)
    if (!isPromise(result)) return
    result.catch(() => undefined) // Reported by finish().
    this.#pending.push(result)
  }

  get isEmpty(): boolean {
    return this.#pending.length === 0
  }

  /** Rejects with the first failure. */
  async finish(): Promise<void> {
    for (const check of this.#pending) await check
  }
}
