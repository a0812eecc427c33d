import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Name } from '../client/message.js'
import { type QueueDefinition, validate } from '../queue-definition.js'
import { type Duration, toSeconds } from '../support/duration.js'
import { copyDecoded } from '../support/json.js'
import { integerAtLeast, rejectUnknown, toName } from '../support/options.js'
import { runSchema } from '../support/standard-schema.js'
import type { StepKv } from '../worker/handler.js'
import { StagedStep } from '../worker/step.js'
import {
  acceptKeysSignal,
  forever,
  inOrderSignal,
  isId,
  isSignalName,
  isWorkflowName,
  limits,
  type Resources,
  resourcesOf,
  type RunMessage,
  toStored,
} from './formats.js'

/** The schema of each signal's value, by the signal's name. */
export type SignalSchemas = Record<string, StandardSchemaV1>

/** Options of `defineWorkflow`. Senders pass `Input`, and the code receives `Parsed`. */
export interface WorkflowOptions<Parsed, Input, Signals> {
  /** The version of new runs. Default 1. */
  version?: number
  /** Runs of a lower version are blocked. Default 1. */
  oldestVersion?: number
  /**
   * How long an ended run is kept and its id stays taken, and how long a signal waits for its run
   * to start. Default `'7d'`.
   */
  retention?: Duration
  /** Declares that the name of a function determines its call, so `step.key` needs no consent after a restore. */
  distinctNames?: boolean
  input?: StandardSchemaV1<Input, Parsed>
  /** If present, other signals are rejected. */
  signals?: Signals
}

/** A step, an outbox, or anything else that stages messages. */
export interface PushTarget<R> {
  push(queue: QueueDefinition, data: unknown, options: { partition: string }): R
  kv?: Pick<StepKv, 'put'>
}

/** Calls that commit with their target. Each returns what the target's `push` returns. */
export interface StagedCalls<Input, Signals extends SignalSchemas, R> {
  /** Has no effect while a run with this id is open or retained. */
  start(id: Name, input: Input): R
  signal<N extends keyof Signals & string>(
    id: Name,
    name: N,
    value?: StandardSchemaV1.InferInput<Signals[N]>,
  ): R
  /** Aborts running functions only if the target has `kv`. */
  cancel(id: Name): R
}

export function toRunId(id: Name): string {
  const text = toName(id, 'a run id')
  if (!isId(text))
    throw new RangeError(`a run id must be text of 1 to ${limits.idBytes} bytes without NUL`)
  return text
}

function missingCode(): never {
  throw new TypeError('this workflow is only declared; worker() and check() need defineWorkflow()')
}

/** A workflow's code and settings. Create one with `defineWorkflow`. */
export class Workflow<
  Input = unknown,
  Output = unknown,
  Signals extends SignalSchemas = SignalSchemas,
> {
  readonly version: number
  readonly oldestVersion: number
  /** Carries the type parameters. It has no value at run time. */
  declare readonly '~types'?: { input: Input; output: Output }
  /** @internal */
  readonly retentionSeconds: number
  /** @internal */
  readonly distinctNames: boolean
  /** @internal */
  readonly resources: Resources
  /** @internal The queue, with a schema that checks the input or value in an outgoing message. */
  readonly mailbox: QueueDefinition
  /** @internal `ctx` is a `WorkflowContext`, which itself depends on this class. */
  readonly code: (ctx: unknown, input: unknown) => unknown
  readonly name: string
  readonly #input?: StandardSchemaV1
  readonly #signals?: Map<string, StandardSchemaV1>

  /** @internal */
  constructor(
    name: string,
    options: WorkflowOptions<unknown, unknown, Signals>,
    code: Workflow['code'],
  ) {
    if (!isWorkflowName(name))
      throw new TypeError(
        'a workflow name must be 1 to 48 of a-z, 0-9, "_" and "-", starting with a letter or digit',
      )
    if (typeof code !== 'function')
      throw new TypeError('defineWorkflow() needs a name, options and a function')
    rejectUnknown(
      options,
      ['version', 'oldestVersion', 'retention', 'distinctNames', 'input', 'signals'],
      'defineWorkflow()',
    )
    this.name = name
    this.code = code
    this.oldestVersion = integerAtLeast(1, options.oldestVersion ?? 1, 'oldestVersion')
    this.version = integerAtLeast(this.oldestVersion, options.version ?? 1, 'version')
    this.retentionSeconds = integerAtLeast(
      1,
      toSeconds(options.retention ?? '7d', 'retention'),
      'retention in seconds',
    )
    this.distinctNames = options.distinctNames === true
    this.#input = options.input
    this.#signals = options.signals && new Map(Object.entries(options.signals))
    for (const signal of this.#signals?.keys() ?? []) this.assertSignal(signal)
    this.resources = resourcesOf(name)
    const validate = (message: unknown) => this.#validateMessage(message as RunMessage)
    this.mailbox = {
      ...this.resources.queue,
      schema: { '~standard': { version: 1, vendor: 'queen', validate } },
    }
  }

  /** Stages calls in a step or an outbox, so that they commit with it. */
  within<R>(target: PushTarget<R>): StagedCalls<Input, Signals, R> {
    const push = (id: Name, message: RunMessage) =>
      target.push(this.mailbox, message, { partition: toRunId(id) })
    return {
      start: (id, input) => push(id, { type: 'start', input: toStored(input, 'the input') }),
      signal: (id, name, value) => {
        this.assertSignal(name)
        return push(id, { type: 'signal', name, value: toStored(value, `signal "${name}"`) })
      },
      cancel: (id) => {
        const { hints } = this.resources
        // A cancellation must not replace a termination.
        if (target instanceof StagedStep) target.putIfAbsent(hints, toRunId(id), 'cancel')
        else target.kv?.put(hints, toRunId(id), 'cancel', forever)
        return push(id, { type: 'cancel' })
      },
    }
  }

  /** @internal */
  assertHasCode(): void {
    if (this.code === missingCode) missingCode()
  }

  /** @internal */
  assertSignal(name: string): void {
    if (!isSignalName(name))
      throw new TypeError(
        `a signal name must be text of 1 to ${limits.nameBytes} bytes without "|"`,
      )
    if (name === inOrderSignal) throw new TypeError(`the signal name "${name}" is reserved`)
    if (this.#signals && !this.#signals.has(name) && name !== acceptKeysSignal)
      throw new TypeError(
        `unknown signal ${JSON.stringify(name)}; workflow "${this.name}" declares ${[...this.#signals.keys()].join(', ') || 'none'}`,
      )
  }

  /** @internal A copy of the input or of a signal's value as the code receives it, or a promise of it. */
  parse(value: unknown, signal?: string): unknown {
    const schema = signal === undefined ? this.#input : this.#signals?.get(signal)
    const copy = copyDecoded(value)
    return schema ? validate({ ...this.resources.queue, schema }, copy) : copy
  }

  /** @internal Whether the input, or the signal's value, has a schema. */
  hasSchema(signal?: string): boolean {
    return Boolean(signal === undefined ? this.#input : this.#signals?.get(signal))
  }

  #validateMessage(message: RunMessage) {
    const valid = { value: message }
    if (message.type === 'start' || message.type === 'schedule')
      return this.#input ? runSchema(this.#input, message.input) : valid
    if (message.type !== 'signal') return valid
    const schema = this.#signals?.get(message.name)
    return schema ? runSchema(schema, message.value) : valid
  }
}

/** Describes a workflow whose code is in another program, for clients and parents. */
export function declareWorkflow<
  Input = unknown,
  Output = unknown,
  Signals extends SignalSchemas = SignalSchemas,
>(
  name: string,
  options: Pick<WorkflowOptions<unknown, Input, Signals>, 'input' | 'signals'> = {},
): Workflow<Input, Output, Signals> {
  rejectUnknown(options, ['input', 'signals'], 'declareWorkflow()')
  return new Workflow(name, options, missingCode)
}
