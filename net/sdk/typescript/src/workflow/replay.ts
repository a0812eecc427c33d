import { AsyncResource } from 'node:async_hooks'
import { NonRetryable, SchemaError, toError } from '../errors.js'
import { copyDecoded } from '../support/json.js'
import { Restart, WorkflowContext } from './context.js'
import type { Workflow } from './definition.js'
import { Cancelled, LostRace, StepFailed, toResultError, toRunError } from './errors.js'
import { type Entry, limits, type RunError, type RunRecord, toStored } from './formats.js'
import { whenIdle } from './idle.js'
import { type OperationRequest, OperationTable } from './operations.js'
import { guardRejections } from './rejection-guard.js'

export type Ending =
  | { status: 'completed'; value: unknown; error?: undefined }
  | { status: 'failed' | 'cancelled'; error: RunError; value?: undefined }

export type Outcome =
  | Ending
  | { status: 'running' }
  | { status: 'blocked'; error: RunError }
  | { status: 'restarting'; input: unknown }

const blocked = (code: string, reason: unknown): Outcome => ({
  status: 'blocked',
  error: toRunError(code, reason),
})

const strayAwait =
  'the code awaits something other than a ctx operation; move I/O and timers into ctx.run'

function outcomeOfValue(value: unknown): Outcome {
  if (value instanceof Restart) return { status: 'restarting', input: value.input }
  try {
    return { status: 'completed', value: toStored(value, "the run's result") }
  } catch (error) {
    return { status: 'failed', error: toResultError(error) }
  }
}

/** Among the errors of `Promise.any`, a bug takes precedence, and then a cancellation. */
function outcomeOfError(error: unknown): Outcome {
  if (error instanceof AggregateError && error.errors.length > 0) {
    const outcomes = error.errors.map(outcomeOfError)
    const first = (wanted: string) => outcomes.find(({ status }) => status === wanted)
    return first('blocked') ?? first('cancelled') ?? outcomes[0]!
  }
  if (error instanceof Cancelled && !(error instanceof LostRace))
    return { status: 'cancelled', error: toRunError('cancelled', error) }
  if (error instanceof NonRetryable)
    return { status: 'failed', error: toRunError('non_retryable', error) }
  if (error instanceof StepFailed)
    return { status: 'failed', error: { ...toRunError('step_failed', error), op: error.op } }
  return blocked('error', error)
}

/** One call of a workflow's code, driven by journal entries. It does no I/O and executes no function. */
export class Replay {
  readonly operations = new OperationTable()
  now = 0
  shouldRestart = false
  /** An unexpected error of a concurrent branch, which the code may never await. */
  branchError?: RunError
  /** A cancellation that arrived after the code had ended. */
  #missedCancel?: Entry
  #outcome?: Outcome
  #scope?: AsyncResource
  #phase: 'delivering' | 'paused' | 'closed' = 'paused'

  constructor(
    readonly workflow: Workflow,
    private readonly id: string,
    private readonly version: number,
  ) {}

  get outcome(): Outcome {
    if (this.#outcome) return this.#outcome
    const { size } = this.operations.open
    if (size === 0) return blocked('idle', strayAwait)
    if (size <= limits.pending) return { status: 'running' }
    return blocked(
      'error',
      `${size} operations are pending, but the limit is ${limits.pending}; start them in batches`,
    )
  }

  /** What a restart must keep. */
  get carriedEntries(): Entry[] {
    return [
      ...this.operations.unconsumedSignals,
      ...(this.#missedCancel ? [this.#missedCancel] : []),
    ]
  }

  /** Brings the code to the state of a stored run. */
  restore(entries: readonly Entry[], pending: RunRecord['pending']): Promise<void> {
    const { oldestVersion } = this.workflow
    if (this.version < oldestVersion)
      this.#block(
        'version_too_old',
        `the run has version ${this.version}, but oldestVersion is ${oldestVersion}`,
      )
    return this.deliver(entries, Object.keys(pending))
  }

  /** Lets the code run until it is idle after each entry. By then it must have requested `expected`. */
  deliver(entries: readonly Entry[], expected: string[] = []): Promise<void> {
    return this.#outcome?.status === 'blocked'
      ? Promise.resolve()
      : this.#parse(entries, [], expected)
  }

  request<T>(name: string, request: OperationRequest): Promise<T> {
    if (this.#phase === 'closed') return new Promise(() => undefined)
    if (this.#phase === 'paused')
      throw new TypeError(
        `ctx.${request.kind}() cannot be called inside a function of ctx.run, or after other I/O`,
      )
    return this.operations.add(name, request) as Promise<T>
  }

  /** Abandons the suspended code. */
  close(): void {
    this.#phase = 'closed'
  }

  /** Completes `values`, and then drives the code. It waits only for asynchronous schemas. */
  #parse(entries: readonly Entry[], values: unknown[], expected: string[]): Promise<void> {
    const reject = (error: unknown) => {
      const isNew = expected.length === 0 && entries.every(({ op }) => !op)
      // A schema that has become stricter must not fail the runs that are under way.
      if (entries[values.length]!.start && isNew && error instanceof SchemaError)
        this.#outcome = { status: 'failed', error: toRunError('invalid_input', error) }
      else this.#block('error', error)
    }
    try {
      while (values.length < entries.length) {
        const { start, signal, value } = entries[values.length]!
        const parsed = start || signal ? this.workflow.parse(value, signal) : copyDecoded(value)
        if (parsed instanceof Promise)
          return parsed.then((output) => {
            values.push(output)
            return this.#parse(entries, values, expected)
          }, reject)
        values.push(parsed)
      }
    } catch (error) {
      return Promise.resolve(reject(error))
    }
    return this.#drive(entries, values, expected)
  }

  /** Uses callbacks, because a promise for each entry would double the cost of a replay. */
  #drive(entries: readonly Entry[], values: unknown[], expected: string[]): Promise<void> {
    return new Promise((done, fail) => {
      let next = 0
      let releaseGuard: (() => void) | undefined
      const scope = (this.#scope ??= new AsyncResource('QueenReplay'))
      const advance = () => {
        // Sequential code has no branch that could fail unobserved, and is spared the cost.
        if (this.operations.open.size > 1)
          releaseGuard ??= guardRejections((error) => this.#noteRejection(error))
        if (this.#outcome || !this.operations.matchSignal()) {
          if (next === entries.length) {
            this.#phase = 'paused'
            releaseGuard?.()
            for (const id of expected) this.#expectRequested(id)
            return done()
          }
          this.#apply(entries[next]!, values[next++])
        }
        whenIdle(resume)
      }
      const resume = () => {
        try {
          scope.runInAsyncScope(advance)
        } catch (error) {
          releaseGuard?.()
          fail(toError(error))
        }
      }
      this.#phase = 'delivering'
      resume()
    })
  }

  #noteRejection(error: unknown): void {
    if (error instanceof Cancelled) return
    const outcome = outcomeOfError(error)
    if (outcome.status === 'blocked') this.branchError = outcome.error
  }

  #apply(entry: Entry, value: unknown): void {
    const { op, error } = entry
    this.shouldRestart ||= entry.shouldRestart ?? false
    if (op) this.#expectRequested(op)
    if (entry.signal) this.operations.addSignal(entry, value)
    if (entry.cancel && this.#outcome) this.#missedCancel = entry
    if (this.#outcome || (op && !this.operations.open.has(op))) return
    this.now = entry.at
    if (op) this.operations.end(op, value, error ? new StepFailed(op, error) : undefined)
    else if (entry.cancel) this.operations.cancelAll()
    else if (entry.start) this.#call(value)
  }

  #call(input: unknown): void {
    const end = (outcome: Outcome) => {
      this.#outcome ??= this.#phase === 'delivering' ? outcome : blocked('idle', strayAwait)
    }
    const fail = (error: unknown) => end(outcomeOfError(error))
    try {
      const returned = this.workflow.code(new WorkflowContext(this, this.id, this.version), input)
      Promise.resolve(returned).then((value) => end(outcomeOfValue(value)), fail)
    } catch (error) {
      fail(error)
    }
  }

  #expectRequested(id: string): void {
    if (!this.operations.wasRequested(id))
      this.#block('mismatch', `the code did not request "${id}"`)
  }

  /** The first reason stays, because later ones follow from it. */
  #block(code: string, reason: unknown): void {
    if (this.#outcome?.status !== 'blocked') this.#outcome = blocked(code, reason)
  }
}
