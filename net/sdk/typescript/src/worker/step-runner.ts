import type { Message } from '../client/message.js'
import {
  describeError,
  errorHints,
  isWaitedOut,
  NonRetryable,
  QueenError,
  toError,
} from '../errors.js'
import { deadLetterSteps } from '../handler-scope.js'
import { validateDelivered } from '../queue-definition.js'
import { abortable, isPromise, type LazyAbort, sleep } from '../support/async.js'
import { assertExactPayload, copyPayload } from '../support/long-fractions.js'
import { startStepSpan, type StepSpan } from '../tracing.js'
import { type FinishedStep, handBack } from './commit-plan.js'
import { type Effects, type KeyId, noEffects, readsOnly } from './effects.js'
import { Execution, type ExecutionResult } from './execution.js'
import { isInboxConflict } from './failures.js'
import { OutageWatch } from './outage-watch.js'
import type { RunnerContext } from './run-context.js'
import { describeMissingMembers } from './state-migration.js'
import type { StepHost } from './step-host.js'
import { StagedStep } from './step.js'
import type { StoredKey } from './stored-key.js'

/** What the runner needs of a partition's run. */
interface RunnerHost extends StepHost {
  readonly index: number
  readonly batch: { setDeadline(index: number, millis: number): void }
  readonly cancelled: LazyAbort
  readStored(id: KeyId): StoredKey | Promise<StoredKey>
  track(execution: Execution): void
  untrack(): void
}

const outageMillis = 1000

/** The inbox and a rerun need the message as it was delivered, whatever a handler changes. */
const copyWith = (message: Message, data: unknown): Message => ({
  ...message,
  data,
  headers: message.headers && { ...message.headers },
})

/** No retry ends a conflict of the hook, so the dead letter must say what is missing. */
const withHookConflict = (cause: Error, conflict: unknown) =>
  new QueenError(
    `${describeError(conflict)}; the handler failed with: ${describeError(cause)}`,
    'ON_DEAD_LETTER',
    { cause },
  )

/** Turns the messages of one batch into finished steps by calling the handler and `onDeadLetter`. */
export class StepRunner {
  /** The spans of steps that have not committed yet. */
  #spans?: Map<Message, StepSpan>

  constructor(private readonly worker: RunnerContext) {}

  handle(run: RunnerHost, message: Message): Promise<FinishedStep> {
    const { queue, handler } = this.worker
    this.endSpan(message, 'conflict')
    const span = startStepSpan(message)
    if (span) (this.#spans ??= new Map()).set(message, span)
    let staged: StagedStep | undefined
    const code = (step: StagedStep) => {
      staged = step
      assertExactPayload(message)
      const call = (data: unknown) =>
        span
          ? span.run(() => handler(copyWith(message, data), step))
          : handler(copyWith(message, data), step)
      // A rerun after a conflict must not see changes that the first run made to the payload.
      const data = validateDelivered(queue, copyPayload(message.data))
      return isPromise(data) ? data.then(call) : call(data)
    }
    return this.#execute(run, message, code, ({ effects, failure, cancelled }) => {
      if (cancelled) return handBack(message)
      if (!failure && staged?.redeliver) return { ...handBack(message), effects }
      if (!failure) return { message, effects, outcome: { status: 'completed' } }
      const error = toError(failure.error)
      this.#hintAtOldState(error, staged?.storedState)
      return this.fail(run, message, error, error instanceof NonRetryable, effects)
    })
  }

  #hintAtOldState(error: Error, stored: StoredKey | undefined): void {
    const { state } = this.worker.settings
    if (!state || state.migrate || error instanceof QueenError) return
    const hint = describeMissingMembers(state.initialJson, stored?.value)
    if (hint) errorHints.set(error, hint)
    else errorHints.delete(error)
  }

  /** `thrown` is true for a `NonRetryable` of the application. `reads` are what the failure depends on. */
  async fail(
    run: RunnerHost,
    message: Message,
    error: Error,
    thrown: boolean,
    reads = noEffects(),
  ): Promise<FinishedStep> {
    const onDeadLetter = isInboxConflict(error) ? undefined : this.worker.settings.onDeadLetter
    // The hook must run before the broker's limit is reached, and an operator may have changed it.
    if (onDeadLetter) await this.worker.refreshOptions()
    const { failures, settings } = this.worker
    const outcome = failures.outcomeOf(message, error, thrown, settings)
    if (!onDeadLetter || !outcome.final) return { message, outcome, effects: reads }
    const code = (step: StagedStep) => {
      deadLetterSteps.add(step)
      step.deadLetterError = error
      const call = () => onDeadLetter(copyWith(message, copyPayload(message.data)), error, step)
      const span = this.#spans?.get(message)
      return span ? span.run(call) : call()
    }
    return this.#execute(run, message, code, ({ effects, failure, cancelled }) => {
      if (cancelled) return handBack(message)
      const hasConflict = isInboxConflict(failure?.error)
      if (failure && !hasConflict && !(failure.error instanceof NonRetryable))
        return this.failCompensation(message, toError(failure.error))
      for (const id of reads.keys.keys()) if (!effects.keys.has(id)) effects.keys.set(id, undefined)
      const reason = hasConflict ? withHookConflict(error, failure!.error) : error
      return { message, effects, outcome: { status: 'dlq', error: reason }, compensates: !failure }
    })
  }

  /** A message is not dead-lettered without the effects of `onDeadLetter`. */
  failCompensation(message: Message, cause: Error): FinishedStep {
    const { failures, settings } = this.worker
    const error = new QueenError(`onDeadLetter failed: ${describeError(cause)}`, 'ON_DEAD_LETTER', {
      cause,
    })
    return { message, outcome: failures.wait(message, error, settings), effects: noEffects() }
  }

  endSpan(message: Message, outcome: string, error?: Error): void {
    this.#spans?.get(message)?.end(outcome, error)
    this.#spans?.delete(message)
  }

  /** Takes a continuation instead of awaiting, because each promise costs every message time. */
  #execute(
    run: RunnerHost,
    message: Message,
    code: (step: StagedStep) => unknown,
    conclude: (result: ExecutionResult) => FinishedStep | Promise<FinishedStep>,
  ): Promise<FinishedStep> {
    const fail = (error: unknown, effects = noEffects()) =>
      conclude(
        run.cancelled.aborted
          ? { effects, cancelled: 'shutdown' }
          : { effects, failure: { error } },
      )
    return this.#start(run, message, code).then((result) => {
      run.untrack()
      if (result.effects.targets.length === 0) return conclude(result)
      return this.#createQueues(run, result.effects).then(
        () => conclude(result),
        (error: unknown) => fail(error, readsOnly(result.effects)),
      )
    }, fail)
  }

  #start(
    run: RunnerHost,
    message: Message,
    code: (step: StagedStep) => unknown,
  ): Promise<ExecutionResult> {
    const { settings, owners, hadOutageSince } = this.worker
    let state
    try {
      state = run.stateId ? run.readStored(run.stateId) : undefined
    } catch (error) {
      return Promise.reject(toError(error))
    }
    if (isPromise(state)) return state.then(() => this.#start(run, message, code))
    if (run.cancelled.aborted)
      return Promise.resolve({ effects: noEffects(), cancelled: 'shutdown' })
    const { read, metOutage } = new OutageWatch(run.read, hadOutageSince)
    const step = new StagedStep(message, settings, state, read, run)
    if (step.hasHook) {
      const holdsLease = () => this.worker.holdsLease(message, step.signal)
      step.holdsLease = holdsLease
    }
    const { timeoutMillis } = settings
    run.batch.setDeadline(run.index, timeoutMillis)
    return new Promise((resolve) =>
      run.track(new Execution(() => code(step), step, timeoutMillis, owners, metOutage, resolve)),
    )
  }

  /** Creates the queues that a step writes to as they are defined, and waits out an outage. */
  async #createQueues(run: RunnerHost, effects: Effects): Promise<unknown> {
    const creations = effects.targets.flatMap((queue) => this.worker.queues.ensure(queue) ?? [])
    if (creations.length === 0) return undefined
    const { signal } = run.cancelled
    return abortable(Promise.all(creations), signal).catch(async (error: unknown) => {
      if (!isWaitedOut(error)) throw error
      await sleep(outageMillis, signal)
      return this.#createQueues(run, effects)
    })
  }
}
