import type { Message } from '../client/message.js'
import type { QueueCreator } from '../client/queue-creator.js'
import {
  describeError,
  errorHints,
  isTransient,
  NonRetryable,
  QueenError,
  toError,
} from '../errors.js'
import { deadLetterSteps } from '../handler-scope.js'
import { type QueueDefinition, validate } from '../queue-definition.js'
import { abortable, type LazyAbort, sleep } from '../support/async.js'
import { copyDecoded } from '../support/json.js'
import { startStepSpan, type StepSpan } from '../tracing.js'
import { type FinishedStep, handBack } from './commit-plan.js'
import { type Effects, type KeyId, keyId, noEffects, readsOnly } from './effects.js'
import { Execution, type ExecutionResult } from './execution.js'
import type { FailurePolicy } from './failures.js'
import type { WorkerSettings } from './options.js'
import { OutageWatch } from './outage-watch.js'
import { describeMissingMembers } from './state-migration.js'
import type { RunContext } from './partition-run.js'
import type { StepHost } from './step-host.js'
import { type CancelReason, type Handler, StagedStep } from './step.js'
import type { StoredKey } from './stored-key.js'
import type { TimeoutStarter } from './timeout-starter.js'

export interface RunnerContext {
  queue: QueueDefinition
  settings: WorkerSettings
  handler: Handler<unknown, unknown>
  failures: FailurePolicy
  queues: QueueCreator
  timeouts: TimeoutStarter
  /** What waits for a handler when it stops. */
  owners: readonly object[]
  hadOutageSince: (time: number) => boolean
  /** Rereads the queue's options. Never rejects. */
  refreshOptions(): Promise<void>
}

const outageMillis = 1000

/** Turns one partition's messages into finished steps by calling the handler and `onDeadLetter`. */
export class StepRunner {
  readonly #host: StepHost
  /** The spans of steps that have not committed yet. */
  #spans?: Map<Message, StepSpan>
  /** The current call, after any earlier ones that outlive their cancellation. */
  #executions: Execution[] = []

  constructor(
    private readonly context: RunContext,
    partition: string,
    private readonly keys: (id: KeyId) => StoredKey | Promise<StoredKey>,
    adopt: StepHost['adopt'],
    /** Aborts when the run is cancelled. */
    private readonly cancelled: LazyAbort,
    /** Tells the lease keeper whether a handler is running. */
    private readonly markRunning: (running: boolean, extraMillis?: number) => void,
  ) {
    const { state } = context.settings
    this.#host = {
      stateId: state && keyId(state.ns, partition),
      read: (id) => {
        const stored = keys(id)
        return stored instanceof Promise ? stored.then(({ json }) => json) : stored.json
      },
      adopt,
      cancelled,
      worker: context,
      timeouts: context.timeouts,
      owners: context.owners,
      hadOutageSince: context.hadOutageSince,
      extendTimeout: (millis) => {
        this.#executions.at(-1)?.extend(millis)
        markRunning(true, millis)
      },
    }
  }

  get stateId(): KeyId | undefined {
    return this.#host.stateId
  }

  /** The calls that have not returned. */
  get running(): Execution[] {
    return this.#executions.filter(({ running }) => running)
  }

  handle(message: Message): Promise<FinishedStep> {
    const { queue, handler } = this.context
    this.endSpan(message, 'conflict')
    const span = startStepSpan(message)
    if (span) (this.#spans ??= new Map()).set(message, span)
    let staged: StagedStep | undefined
    const executed = this.#execute(message, (step) => {
      staged = step
      const call = (data: unknown) => {
        const run = () => handler({ ...message, data }, step)
        return span ? span.run(run) : run()
      }
      // A rerun after a conflict must not see changes that the first run made to the payload.
      const data = validate(queue, copyDecoded(message.data))
      return data instanceof Promise ? data.then(call) : call(data)
    })
    return executed.then(({ effects, failure, cancelled }) => {
      if (cancelled) return handBack(message)
      if (!failure && staged?.redeliver) return { ...handBack(message), effects }
      if (!failure) return { message, effects, outcome: { status: 'completed' } }
      const error = toError(failure.error)
      this.#hintAtOldState(error, staged?.storedState)
      return this.fail(message, error, error instanceof NonRetryable, effects)
    })
  }

  #hintAtOldState(error: Error, stored: StoredKey | undefined): void {
    const { state } = this.context.settings
    if (!state || state.migrate || error instanceof QueenError) return
    const hint = describeMissingMembers(state.initialJson, stored?.value)
    if (hint) errorHints.set(error, hint)
    else errorHints.delete(error)
  }

  /** `thrown` is true for a `NonRetryable` of the application. `reads` are what the failure depends on. */
  async fail(
    message: Message,
    error: Error,
    thrown: boolean,
    reads = noEffects(),
  ): Promise<FinishedStep> {
    const { onDeadLetter } = this.context.settings
    // The hook must run before the broker's limit is reached, and an operator may have changed it.
    if (onDeadLetter) await this.context.refreshOptions()
    const { failures, settings } = this.context
    const outcome = failures.outcomeOf(message, error, thrown, settings)
    if (!onDeadLetter || !outcome.final) return { message, outcome, effects: reads }
    const { effects, failure, cancelled } = await this.#execute(message, (step) => {
      deadLetterSteps.add(step)
      const call = () => onDeadLetter({ ...message, data: copyDecoded(message.data) }, error, step)
      const span = this.#spans?.get(message)
      return span ? span.run(call) : call()
    })
    if (cancelled) return handBack(message)
    if (failure && !(failure.error instanceof NonRetryable))
      return this.failCompensation(message, toError(failure.error))
    for (const id of reads.keys.keys()) if (!effects.keys.has(id)) effects.keys.set(id, undefined)
    return { message, effects, outcome: { status: 'dlq', error }, compensates: !failure }
  }

  /** A message is not dead-lettered without the effects of `onDeadLetter`. */
  failCompensation(message: Message, cause: Error): FinishedStep {
    const { failures, settings } = this.context
    const error = new QueenError(`onDeadLetter failed: ${describeError(cause)}`, 'ON_DEAD_LETTER', {
      cause,
    })
    return { message, outcome: failures.wait(message, error, settings), effects: noEffects() }
  }

  cancel(reason: CancelReason): void {
    this.#executions.at(-1)?.cancel(reason)
  }

  endSpan(message: Message, outcome: string, error?: Error): void {
    this.#spans?.get(message)?.end(outcome, error)
    this.#spans?.delete(message)
  }

  endSpans(outcome: string, except?: Message): void {
    for (const message of this.#spans?.keys() ?? [])
      if (message !== except) this.endSpan(message, outcome)
  }

  async #execute(message: Message, code: (step: StagedStep) => unknown): Promise<ExecutionResult> {
    const { settings, owners } = this.context
    let effects: Effects | undefined
    try {
      const state = this.stateId ? this.keys(this.stateId) : undefined
      const stored = state instanceof Promise ? await state : state
      if (this.cancelled.aborted) return { effects: noEffects(), cancelled: 'shutdown' }
      const { read, metOutage } = new OutageWatch(this.#host.read, this.context.hadOutageSince)
      const step = new StagedStep(message, settings, stored, read, this.#host)
      this.markRunning(true)
      const execution = new Execution(
        () => code(step),
        step,
        settings.timeoutMillis,
        owners,
        metOutage,
      )
      this.#executions.push(execution)
      const result = await execution.result
      this.markRunning(false)
      this.#executions = this.running
      ;({ effects } = result)
      const creation = this.#createQueues(effects)
      if (creation) await creation
      return result
    } catch (error) {
      effects = readsOnly(effects ?? noEffects())
      return this.cancelled.aborted
        ? { effects, cancelled: 'shutdown' }
        : { effects, failure: { error } }
    }
  }

  /** Creates the queues that a step writes to as they are defined, and waits out an outage. */
  #createQueues(effects: Effects): Promise<unknown> | undefined {
    if (effects.targets.length === 0) return undefined
    const creations = effects.targets.flatMap((queue) => this.context.queues.ensure(queue) ?? [])
    if (creations.length === 0) return undefined
    const { signal } = this.cancelled
    return abortable(Promise.all(creations), signal).catch(async (error: unknown) => {
      if (!isTransient(error)) throw error
      await sleep(outageMillis, signal)
      return this.#createQueues(effects)
    })
  }
}
