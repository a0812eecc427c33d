import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type Duration, isTemporalDuration, toMillis, toTimerMillis } from '../support/duration.js'
import { integerAtLeast, rejectUnknown, toList } from '../support/options.js'
import { truncateBytes } from '../support/text.js'
import { toBackoff } from '../worker/options.js'
import { type SignalSchemas, Workflow } from './definition.js'
import type { StepFailed } from './errors.js'
import { isOperationName, limits, toStored, toTime } from './formats.js'
import type { AttemptPolicy, OperationRequest, WorkflowStep } from './operation.js'
import type { MapRequest, OperationTable } from './operations.js'

/** Options of `ctx.sleep`, `sleepUntil`, `receive`, `call` and `race`. */
export interface OperationOptions {
  /** False for a compensation: it goes on after a cancellation, instead of throwing `Cancelled`. */
  cancellable?: boolean
}

/** Options of `ctx.run`. */
export interface RunOptions {
  /** Default 20. `Infinity` retries without end. */
  attempts?: number
  /** The delay after a failure, which doubles up to `max`. Default `'1s'` to `'5m'`. */
  backoff?: Duration | { initial?: Duration; max?: Duration }
  /** Per attempt. Default `'5m'`. */
  timeout?: Duration
  /** False for a compensation: after a cancellation it executes, instead of throwing `Cancelled`. */
  cancellable?: boolean
}

/** Options of `ctx.map`. */
export interface MapOptions extends RunOptions {
  /** How many items are in progress at once, including those in a backoff. Default 16, at most 128. */
  concurrency?: number
}

/** Answers the caller of `request()`. Only the first call counts, and none does for a plain signal. */
export interface Responder {
  /** The value has at most 32 KiB. */
  reply(value?: unknown): void
  /** The caller gets `RequestRejected`. */
  reject(message: string): void
}

/** A received signal. */
export type Signal<Signals extends SignalSchemas, N extends keyof Signals> = {
  [K in N]: { name: K; value: StandardSchemaV1.InferOutput<Signals[K]> }
}[N]

/** The replay behind a context. */
export interface ContextHost {
  readonly workflow: Workflow
  readonly operations: OperationTable
  readonly now: number
  readonly shouldRestart: boolean
  readCancelled(): boolean
  request<T>(name: string, request: OperationRequest | MapRequest): Promise<T>
  setProgress(progress: unknown): void
  noteRestart(): void
  patched(name: string): boolean
  warn(text: string): void
}

function toPolicy(options: RunOptions): AttemptPolicy {
  rejectUnknown(options, ['attempts', 'backoff', 'timeout', 'cancellable'], 'ctx.run()')
  const { initialMillis, maxMillis } = toBackoff(options.backoff)
  return {
    attempts:
      options.attempts === Infinity
        ? Infinity
        : integerAtLeast(1, options.attempts ?? 20, 'attempts'),
    initialMillis,
    maxMillis,
    timeoutMillis: integerAtLeast(
      1,
      toTimerMillis(options.timeout ?? '5m', 'timeout'),
      'timeout in milliseconds',
    ),
  }
}

export const defaultPolicy = toPolicy({})

/** What `ctx.restart` returns. */
export class Restart {
  constructor(
    readonly input: unknown,
    /** What the code has passed, of which `input` is a copy. */
    readonly source?: unknown,
  ) {}
}

/** A duration that was computed from a date is negative once that date has passed. */
function toDelay(duration: Duration, option: string): number {
  if (isTemporalDuration(duration) && duration.sign < 0) return 0
  const isPast = typeof duration === 'string' && duration.startsWith('-')
  const millis = toMillis(isPast ? duration.slice(1) : duration, option)
  return isPast ? 0 : integerAtLeast(0, millis, `${option} in milliseconds`)
}

/** The durable operations of a run. Each is identified by its kind, name and occurrence. */
export class WorkflowContext<Signals extends SignalSchemas = SignalSchemas> {
  /** The id that the run was started with. */
  readonly id: string
  /** The version of the worker that started the run, or that executed its latest restart. */
  readonly version: number
  readonly #replay: ContextHost

  /** @internal */
  constructor(replay: ContextHost, id: string, version: number) {
    this.#replay = replay
    this.id = id
    this.version = version
  }

  /** Whether the journal has reached 200 entries or 256 KiB, so that a loop should `restart`. */
  get shouldRestart(): boolean {
    return this.#replay.shouldRestart
  }

  /** Whether the run has been cancelled, for code that may have caught the `Cancelled`. */
  get cancelled(): boolean {
    return this.#replay.readCancelled()
  }

  /** The broker's time of the latest event, the same on every replay. A scheduled run begins at its due time. */
  now(): Date {
    return new Date(this.#replay.now)
  }

  /**
   * Executes `fn` and records its result as JSON. It may execute more than once; its result and what
   * it stages commit once. Throws `StepFailed` after `NonRetryable` or the last attempt.
   */
  run<T>(name: string, fn: (step: WorkflowStep) => T, options?: RunOptions): Promise<Awaited<T>> {
    if (typeof fn !== 'function') throw new TypeError('ctx.run() needs a name and a function')
    return this.#replay.request(name, {
      kind: 'run',
      fn,
      policy: options ? toPolicy(options) : defaultPolicy,
      cancellable: options?.cancellable ?? true,
    })
  }

  /** Executes `fn` for each item, and resolves with each one's value or `StepFailed`, in order. */
  map<I, T>(
    name: string,
    items: Iterable<I>,
    fn: (item: I, step: WorkflowStep) => T,
    { concurrency = 16, ...options }: MapOptions = {},
  ): Promise<(Awaited<T> | StepFailed)[]> {
    if (typeof fn !== 'function')
      throw new TypeError('ctx.map() needs a name, items and a function')
    if (integerAtLeast(1, concurrency, 'concurrency') > limits.pending)
      throw new RangeError(`concurrency must be at most ${limits.pending}`)
    const list = [...items]
    return this.#replay.request(name, {
      kind: 'map',
      fn: (index, step) => fn(list[index]!, step),
      policy: toPolicy(options),
      cancellable: options.cancellable ?? true,
      count: list.length,
      concurrency,
    })
  }

  /** Waits until `duration` after `ctx.now()`, without occupying a worker. */
  sleep(name: string, duration: Duration): Promise<void>
  sleep(name: string, duration: Duration, options: OperationOptions): Promise<void>
  sleep(name: string, duration: Duration, options?: OperationOptions): Promise<void> {
    const length = toDelay(duration, 'the length of a sleep')
    return this.#replay.request(name, {
      kind: 'sleep',
      until: this.#replay.now + length,
      length,
      cancellable: this.#isCancellable(options, 'sleep'),
    })
  }

  /** Waits until a date. One that has passed ends the sleep at once. */
  sleepUntil(name: string, date: Date): Promise<void>
  sleepUntil(name: string, date: Date, options: OperationOptions): Promise<void>
  sleepUntil(name: string, date: Date, options?: OperationOptions): Promise<void> {
    return this.#replay.request(name, {
      kind: 'sleep',
      until: toTime(date, 'the end of a sleep'),
      cancellable: this.#isCancellable(options, 'sleepUntil'),
    })
  }

  /** Publishes up to 4 KiB for `status()`. It adds nothing to the journal. */
  setProgress(progress: unknown): void {
    this.#replay.setProgress(toStored(progress, 'the progress', limits.progressBytes))
  }

  /**
   * False if the run has passed the first place that asks for this name, until it comes to that place
   * again. From then on it is true. Raise `version` too.
   */
  patched(name: string): boolean {
    if (!isOperationName(name))
      throw new TypeError(`the name of a patch must be text of 1 to ${limits.nameBytes} bytes`)
    return this.#replay.patched(name)
  }

  /** Consumes the oldest signal with one of these names. Resolves with undefined at the timeout. */
  receive<N extends keyof Signals & string>(
    names: N | readonly N[],
  ): Promise<Signal<Signals, N> & Responder>
  receive<N extends keyof Signals & string>(
    names: N | readonly N[],
    options: { timeout?: Duration },
  ): Promise<(Signal<Signals, N> & Responder) | undefined>
  receive<N extends keyof Signals & string>(
    names: N | readonly N[],
    options: OperationOptions & { timeout?: never },
  ): Promise<Signal<Signals, N> & Responder>
  receive<N extends keyof Signals & string>(
    names: N | readonly N[],
    options: OperationOptions & { timeout?: Duration },
  ): Promise<(Signal<Signals, N> & Responder) | undefined>
  receive<N extends keyof Signals & string>(names: N | readonly N[]): Promise<Signal<Signals, N>>
  receive<N extends keyof Signals & string>(
    names: N | readonly N[],
    options: { timeout?: Duration },
  ): Promise<Signal<Signals, N> | undefined>
  receive(
    names: string | readonly string[],
    options: OperationOptions & { timeout?: Duration } = {},
  ): Promise<unknown> {
    rejectUnknown(options, ['timeout', 'cancellable'], 'ctx.receive()')
    const signals = [...toList(names)]
    for (const name of signals) this.#replay.workflow.assertSignal(name)
    const { timeout, cancellable } = options
    const until = timeout === undefined ? undefined : this.#replay.now + toDelay(timeout, 'timeout')
    const name = truncateBytes(signals.join('|'), limits.nameBytes)
    return this.#replay.request(name, {
      kind: 'receive',
      signals,
      until,
      cancellable: cancellable ?? true,
    })
  }

  /** Starts a child run and resolves with its result. Throws `StepFailed` if it fails or is cancelled. */
  call<Input, Output, S extends SignalSchemas>(
    name: string,
    workflow: Workflow<Input, Output, S>,
    input: NoInfer<Input>,
  ): Promise<Output>
  call<Input, Output, S extends SignalSchemas>(
    name: string,
    workflow: Workflow<Input, Output, S>,
    input: NoInfer<Input>,
    options: OperationOptions,
  ): Promise<Output>
  call<Input, Output, S extends SignalSchemas>(
    name: string,
    workflow: Workflow<Input, Output, S>,
    input: NoInfer<Input>,
    options?: OperationOptions,
  ): Promise<Output> {
    if (!(workflow instanceof Workflow))
      throw new TypeError('ctx.call() needs a name and the result of defineWorkflow()')
    return this.#replay.request(name, {
      kind: 'call',
      workflow: workflow.name,
      input: toStored(input, "the child's input"),
      cancellable: this.#isCancellable(options, 'call'),
    })
  }

  /** Ends like the first of these operations to end, and cancels the others. A losing `receive` consumes nothing. */
  race<const T extends readonly Promise<unknown>[]>(
    operations: T,
  ): Promise<{ index: number; value: Awaited<T[number]> }>
  race<const T extends readonly Promise<unknown>[]>(
    operations: T,
    options: OperationOptions,
  ): Promise<{ index: number; value: Awaited<T[number]> }>
  race<const T extends readonly Promise<unknown>[]>(
    operations: T,
    options?: OperationOptions,
  ): Promise<{ index: number; value: Awaited<T[number]> }> {
    return this.#replay.operations.race(operations, this.#isCancellable(options, 'race'))
  }

  /** `return ctx.restart(input)` continues with an empty journal. Unconsumed signals carry over. */
  restart(input?: unknown): Promise<never> {
    const restart = new Restart(toStored(input, 'the input'), input)
    this.#replay.noteRestart()
    return Promise.resolve(restart as never)
  }

  /** These calls once ignored their options, so an unknown one must not block the open runs. */
  #isCancellable(options: OperationOptions | undefined, call: string): boolean {
    for (const name of Object.keys(options ?? {}))
      if (name !== 'cancellable')
        this.#replay.warn(
          `unknown option "${name}" in ctx.${call}(); its only option is cancellable`,
        )
    return options?.cancellable ?? true
  }
}
