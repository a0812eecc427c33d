import { AsyncResource } from 'node:async_hooks'
import { isDeepStrictEqual } from 'node:util'
import { NonRetryable, type QueenError, SchemaError, toError } from '../errors.js'
import { handlerScope } from '../handler-scope.js'
import { isPromise } from '../support/async.js'
import { copyDecoded } from '../support/json.js'
import {
  CancelReactions,
  isBranch,
  isUnawaited,
  noteCode,
  traceBranches,
  untraced,
} from './branches.js'
import { traceCallers } from './callers.js'
import { type ContextHost, Restart, WorkflowContext } from './context.js'
import type { Workflow } from './definition.js'
import { isGroup, presentAs } from './error-groups.js'
import {
  Cancelled,
  LostRace,
  StepFailed,
  toDetailedError,
  toResultError,
  toRunError,
} from './errors.js'
import { Failures, type ReplayEntry, withoutRetried } from './failures.js'
import {
  type Entry,
  errorGroupPatch,
  inOrderSignal,
  limits,
  type RunError,
  type RunRecord,
  toStored,
} from './formats.js'
import { whenIdle } from './idle.js'
import { countObservers } from './observers.js'
import type { OperationRequest } from './operation.js'
import { type MapRequest, OperationTable } from './operations.js'
import { describeAmbiguity, Patches } from './patches.js'
import { guardRejections } from './rejection-guard.js'
import { Requests } from './requests.js'
import { RunInputs } from './run-inputs.js'
import { pinDefaults, reportChanges, restoreInputForm } from './schemas.js'
import { cancellationOf } from './stop.js'

export type Ending =
  | { status: 'completed'; value: unknown; error?: undefined }
  | { status: 'failed' | 'cancelled'; error: RunError; value?: undefined }

export type Outcome =
  | Ending
  | { status: 'running' }
  | { status: 'blocked'; error: RunError }
  | { status: 'restarting'; input: unknown; source: unknown }

const blocked = (code: string, reason: unknown): Outcome => ({
  status: 'blocked',
  error: toDetailedError(code, reason),
})

const strayAwait =
  'the code awaits something other than a ctx operation; move I/O and timers into ctx.run'

const waitsAfterCancel =
  'the run was cancelled, but the code still waits for a promise that is no ctx operation, such as one that a signal handler resolves; await that handler too, so that its Cancelled reaches the code, or terminate the run'

const unreturnedRestart =
  'the code calls ctx.restart() without returning its result, which would complete the run; write return ctx.restart()'

const outdatedRestart =
  'the value of ctx.restart() has changed since that call, and a restart loses the change; call ctx.restart() after the last await, outside the try block'

const rejectedAgain =
  'a schema rejects a value that the run has accepted; remove the checks that are new or depend on the time'

/** For an error of the schema, when it parses a value that the run has stored. */
export const toRejection = (error: unknown): RunError =>
  toDetailedError(
    'error',
    error instanceof SchemaError ? `${rejectedAgain}: ${error.message}` : error,
  )

/** Whether the code has changed the object that it has passed to `ctx.restart`. */
function hasChanged({ input, source }: Restart): boolean {
  try {
    return !isDeepStrictEqual(toStored(source, 'the input'), input)
  } catch {
    return true
  }
}

function outcomeOfValue(value: unknown): Outcome {
  if (value instanceof Restart)
    return { status: 'restarting', input: value.input, source: value.source }
  try {
    return { status: 'completed', value: toStored(value, "the run's result") }
  } catch (error) {
    return { status: 'failed', error: toResultError(error) }
  }
}

/** Among the errors of `Promise.any`, a bug takes precedence, and then a cancellation. */
function decisiveError({ errors }: AggregateError): unknown {
  const statuses = errors.map((error) => outcomeOfError(error).status)
  return errors[
    Math.max(0, statuses.indexOf(statuses.includes('blocked') ? 'blocked' : 'cancelled'))
  ]
}

function outcomeOfError(error: unknown): Outcome {
  if (isGroup(error)) return outcomeOfError(decisiveError(error))
  if (error instanceof Cancelled && !(error instanceof LostRace))
    return { status: 'cancelled', error: toRunError('cancelled', error) }
  if (error instanceof NonRetryable)
    return { status: 'failed', error: toDetailedError('non_retryable', error) }
  if (error instanceof StepFailed)
    return {
      status: 'failed',
      error: { ...error.failure, ...toRunError('step_failed', error), op: error.op },
    }
  return blocked('error', error)
}

type StoredRun = Pick<RunRecord, 'pending'> & Partial<RunRecord>

/** One call of a workflow's code, driven by journal entries. It does no I/O and executes no function. */
export class Replay implements ContextHost {
  readonly operations: OperationTable = new OperationTable((patch) => this.#applies(patch))
  readonly requests = new Requests(() => this.#assertInCode('reply() or reject()'))
  readonly patches = new Patches()
  progress: unknown
  /** For the log. The turn takes them. */
  warnings?: Set<string>
  /** A `cancel` entry that the code is not known to have received. */
  unreceivedCancel?: Entry
  /** The position of the latest `cancel` entry that was applied. */
  #cancelPosition?: number
  /** Absent without a cancellation, and after that of an older SDK. */
  #cancelReactions?: CancelReactions
  /** The errors of the promises that nothing awaited when they were rejected. */
  #unawaited?: Map<object, unknown>
  /** Called when the code continues after other I/O, which may be long after its turn. */
  onStray?: () => void
  /** What the code threw. */
  exception: unknown
  readonly failures = new Failures()
  #repliesBeforeFailures = 0
  #failedBesideChild = false
  /** The first entry that no turn has acted on. From there on, the code may take a new path. */
  firstNew = 0
  /** The stored run has failed, so its code must come to the same end. */
  #hasFailed = false
  /** The code's latest call of `ctx.restart`. An error since then may have discarded its result. */
  #restartCall?: {
    signalCount: number
    position: number
    open: Set<string>
    precedesError?: true
    /** Why the restart's value may be outdated. */
    warning?: string
  }
  /** The journal follows a restart, so the run has accepted its input. */
  #hasRestarted = false
  /** A signal that the code has received after that call, so that the restart's value lacks it. */
  signalAfterRestart?: string
  /** The positions of the first and the last entry that arrived while the run was blocked. */
  #whileBlocked = { first: 0, last: -1 }
  /** A timer that was still open when the code got a later event. The turn logs it. */
  overtaken?: string
  /** The code's own scope outlasts a turn. As in a handler, it cannot write through a client. */
  readonly #handler = {
    call: { running: true, owners: [] },
    allowsWrites: false,
    onErrorGroup: (error: unknown) => this.#classifyGroup(error),
  }
  #now = 0
  /** How often the code has asked for the time or a patch. */
  #queries = 0
  shouldRestart = false
  /** An unexpected error of a concurrent branch, which the code may never await. */
  branchError?: unknown
  inputs?: RunInputs
  #outcome?: Outcome
  #input?: { stored: unknown; parsed: unknown }
  readonly #scope = handlerScope.run(this.#handler, () => new AsyncResource('QueenReplay'))
  #phase: 'delivering' | 'paused' | 'closed' = 'paused'

  constructor(
    readonly workflow: Workflow,
    private readonly id: string,
    private readonly version: number,
    /** Signals and cancellations need a trace of the code's promises, which other runs need not pay for. */
    readonly takesSignals = true,
    /** Likewise, only a run that has passed a patch needs to know which place asks for it. */
    readonly tracesCallers = true,
  ) {}

  /** A run does not complete with unread signals after a bug that may have ended their handler. */
  get outcome(): Outcome {
    if (this.#outcome?.status === 'completed' && this.#unawaited) {
      const bug = this.unawaitedErrors.map(outcomeOfError).find((each) => each.status === 'blocked')
      if (bug && this.operations.signals.unconsumed.length > 0) return bug
    }
    if (this.#outcome) return this.#outcome
    if (this.operations.open.size > 0) return { status: 'running' }
    const followsCancel = this.operations.position === this.#cancelPosition
    return blocked('idle', followsCancel ? waitsAfterCancel : strayAwait)
  }

  /** The errors that have ended branches which nothing has awaited so far. */
  get unawaitedErrors(): unknown[] {
    return [...(this.#unawaited ?? [])]
      .filter(([each]) => isUnawaited(each))
      .map(([, error]) => error)
  }

  get now(): number {
    this.#queries++
    return this.#now
  }

  get #isNew(): boolean {
    return this.operations.position >= this.firstNew
  }

  /** Why the run could not continue if the failure of `op` were dropped. */
  retryObstacle(op: string): string | undefined {
    if (!op.startsWith('run:')) return 'the operation that failed is a child'
    if (!this.failures.latest.some((each) => each.op === op))
      return 'its code went on after the failure, and may have compensated'
    if (this.failures.planRetry(op).keptFailures.length > limits.pending)
      return `more than ${limits.pending} earlier functions failed while it may have compensated`
    if (this.requests.replies.length > this.#repliesBeforeFailures)
      return 'its code answered a request after the failure'
    return this.#failedBesideChild ? 'it had an open child when it failed' : undefined
  }

  /** What a restart must keep. A cancellation comes first, so that no signal overtakes it. */
  get carriedEntries(): Entry[] {
    const { unseen } = this.operations.signals
    return this.unreceivedCancel ? [this.unreceivedCancel, ...unseen] : unseen
  }

  /** Brings the code to the state of a stored run. `entries` are those that it has not seen yet. */
  restore(entries: readonly Entry[], stored: StoredRun): Promise<void> {
    return this.deliver(withoutRetried(entries), this.#adopt(entries, stored))
  }

  /** `restore` for code that has seen every entry. */
  resume(stored: StoredRun): void {
    for (const id of this.#adopt([], stored)) this.#expectRequested(id)
  }

  /** Returns the operations that the code must have requested after `entries`. */
  #adopt(entries: readonly Entry[], stored: StoredRun): string[] {
    const { pending, patches, status, blockedAt } = stored
    const expected = Object.keys(pending)
    // A cancellation can precede the first turn after a restart.
    const isFresh = entries[0]?.start && entries.length === 1 + (entries[0].carried ?? 0)
    const isStopping =
      (cancellationOf(stored) !== 'none' && !isFresh) || stored.terminationLease !== undefined
    const hasActed = expected.length > 0 || isStopping || entries.at(-1)?.retry
    this.firstNew =
      this.operations.position +
      1 +
      (hasActed ? entries.length : entries.findLastIndex(({ op }) => op))
    if (status === 'blocked' && blockedAt !== undefined) {
      this.#whileBlocked = { first: blockedAt, last: this.operations.position + entries.length }
      const lastResult = entries.findLastIndex(({ op }) => op?.startsWith('run:'))
      this.firstNew = Math.max(blockedAt, this.operations.position + 1 + lastResult)
    }
    this.#hasFailed = status === 'failed'
    this.#hasRestarted = stored.uid?.includes('.') ?? false
    this.patches.adopted = patches ?? []
    const { oldestVersion } = this.workflow
    if (this.version < oldestVersion)
      this.#block(
        'version_too_old',
        `the run has version ${this.version}, but oldestVersion is ${oldestVersion}`,
      )
    return expected
  }

  /** Lets the code run until it is idle after each entry. By then it must have requested `expected`. */
  deliver(entries: readonly Entry[], expected: string[] = []): Promise<void> {
    if (this.#outcome?.status === 'blocked') return Promise.resolve()
    if (entries.length > 0) return this.#parse(entries, [], expected)
    for (const id of expected) this.#expectRequested(id)
    return Promise.resolve()
  }

  /** Delivers the entry. False means that the code requests nothing for it, whenever it arrives. */
  async mayActOn(entry: Entry): Promise<boolean> {
    const [latest, queries] = [this.operations.latest, this.#queries]
    await this.deliver([entry])
    const { status } = this.outcome
    if (status === 'blocked' || status === 'restarting') return true
    return this.operations.latest !== latest || this.#queries !== queries
  }

  request<T>(name: string, request: OperationRequest | MapRequest): Promise<T> {
    this.#assertInCode(`ctx.${request.kind}()`)
    if (this.#phase !== 'delivering') {
      this.blockAsStray()
      return new Promise(() => undefined)
    }
    if (!this.#outcome) {
      this.failures.noteRequest(this.operations.position)
      this.#failedBesideChild = false
    }
    // The code reacts to the `cancel` entry, so it has caught `Cancelled`.
    if (this.operations.position === this.#cancelPosition) this.unreceivedCancel = undefined
    if (this.unreceivedCancel && this.#cancelReactions?.hasReacted())
      this.unreceivedCancel = undefined
    return this.operations.add(name, request) as Promise<T>
  }

  blockAsStray(): void {
    if (this.#outcome?.status !== 'blocked') this.onStray?.()
    this.onStray = undefined
    this.#block('idle', strayAwait)
  }

  /** Code that sees true has received the cancellation. A function is not replayed, so it does not count. */
  readCancelled(): boolean {
    if (this.#cancelPosition === undefined) return false
    if (handlerScope.getStore() === this.#handler) this.unreceivedCancel = undefined
    return true
  }

  warn(text: string): void {
    if (this.#isNew) (this.warnings ??= new Set()).add(text)
  }

  noteRestart(): void {
    const { signals, position, open } = this.operations
    this.#restartCall = {
      signalCount: signals.received.length,
      position,
      open: new Set(open.keys()),
    }
  }

  setProgress(progress: unknown): void {
    this.#assertInCode('ctx.setProgress()')
    this.progress = progress
  }

  patched(name: string): boolean {
    this.#assertInCode('ctx.patched()')
    this.#queries++
    if (!this.patches.find(name) && this.patches.adopted.length >= limits.patches)
      throw new RangeError(`a run has at most ${limits.patches} patches between restarts`)
    const applies = this.patches.appliesHere(name, this.operations.position, this.#isNew)
    if (applies === undefined) this.#block('mismatch', describeAmbiguity(name))
    return applies ?? false
  }

  /** Adapts the value of a restart to the input schema, or blocks the run. Returns whether it added defaults. */
  async prepareRestart(): Promise<boolean> {
    const outcome = this.#outcome
    if (outcome?.status !== 'restarting') return false
    const { workflow, version } = this
    const warn = (text: string) => void (this.warnings ??= new Set()).add(text)
    if (version !== workflow.version)
      warn(
        `the restart changes ctx.version from ${version} to ${workflow.version}; if a change moves work between rounds, that work may be repeated or skipped, so keep the choice in the value of ctx.restart()`,
      )
    if (this.#restartCall?.warning) warn(this.#restartCall.warning)
    if (!workflow.hasSchema()) return false
    const parse = (value: unknown) => workflow.parse(value)
    const { stored, parsed } = this.#input!
    const passed = outcome.input
    const value = outcome.source === parsed ? await restoreInputForm(parse, passed, stored) : passed
    try {
      await parse(value)
    } catch (error) {
      // The next journal could not continue, and this one would be gone.
      this.#block('error', `the input of ctx.restart() is refused: ${toError(error).message}`)
      return false
    }
    outcome.input = await pinDefaults(parse, value, warn)
    await reportChanges(parse, outcome.input, passed, stored, warn)
    return outcome.input !== value
  }

  /** Abandons the suspended code. */
  close(): void {
    this.#phase = 'closed'
    this.#handler.call.running = false
  }

  /** For the SDK's own patches. */
  #applies(patch: string): boolean {
    const isNew = this.#isNew && !(patch === errorGroupPatch && this.#hasFailed)
    return this.patches.applies(patch, this.operations.position, isNew)
  }

  /** A group ends the run like its decisive error, so a `catch` block must recognize it as that. */
  #classifyGroup(group: unknown): void {
    if (!isGroup(group) || outcomeOfError(group).status === 'blocked') return
    if (this.#applies(errorGroupPatch)) presentAs(group, decisiveError(group) as QueenError)
  }

  #assertInCode(subject: string): void {
    if (handlerScope.getStore() !== this.#handler)
      throw new TypeError(
        `${subject} cannot be called inside a function of ctx.run, or after other I/O`,
      )
  }

  /** Completes `values`, and then drives the code. It waits only for asynchronous schemas. */
  #parse(entries: readonly Entry[], values: unknown[], expected: string[]): Promise<void> {
    const reject = (error: unknown) => {
      const isNew = !this.#hasRestarted && expected.length === 0 && entries.every(({ op }) => !op)
      // A schema that has become stricter must not fail the runs that are under way.
      const { start, accepted } = entries[values.length]!
      if (start && isNew && !accepted && error instanceof SchemaError)
        this.#outcome = { status: 'failed', error: toRunError('invalid_input', error) }
      else this.#outcome = { status: 'blocked', error: toRejection(error) }
    }
    try {
      while (values.length < entries.length) {
        const { start, signal, value } = entries[values.length]!
        const hasSchema = start || (signal && signal !== inOrderSignal)
        const parsed = hasSchema ? this.workflow.parse(value, signal) : copyDecoded(value)
        if (isPromise(parsed))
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
      const advance = () => {
        if (
          this.#outcome ||
          !this.operations.signals.match(this.unreceivedCancel?.spares === true)
        ) {
          if (next === entries.length) {
            this.#phase = 'paused'
            releaseGuard?.()
            for (const id of expected) this.#expectRequested(id)
            return done()
          }
          // Only the start runs code at once. An operation's own promise needs no guard.
          if (entries[next]!.start) releaseGuard ??= this.#guard()
          this.#apply(entries[next]!, values[next++])
          releaseGuard ??= this.#guard()
        }
        whenIdle(resume)
      }
      const resume = () => {
        try {
          this.#scope.runInAsyncScope(advance)
        } catch (error) {
          releaseGuard?.()
          fail(toError(error))
        }
      }
      this.#phase = 'delivering'
      resume()
    })
  }

  #guard(): () => void {
    if (this.operations.signals.hasReceivers) countObservers()
    const release = guardRejections((error, promise) => this.#noteRejection(error, promise))
    const stopBranches = this.takesSignals ? traceBranches() : undefined
    const stopCallers = this.tracesCallers ? traceCallers() : undefined
    return () => {
      stopBranches?.()
      stopCallers?.()
      release()
    }
  }

  #noteRejection(error: unknown, promise: object): void {
    if (error instanceof Cancelled) return
    const { status } = outcomeOfError(error)
    if (status === 'blocked') this.branchError = error
    if (status !== 'cancelled' && isBranch(promise) && isUnawaited(promise))
      (this.#unawaited ??= new Map()).set(promise, error)
  }

  #apply(entry: ReplayEntry, value: unknown): void {
    const { op, error } = entry
    this.shouldRestart ||= entry.shouldRestart ?? false
    if (this.operations.position === this.#cancelPosition) this.#cancelReactions?.endDelivery()
    this.operations.position++
    if (op) this.#expectRequested(op)
    if (error ?? entry.cancel) {
      this.failures.hasSetback = true
      if (this.#restartCall) this.#restartCall.precedesError = true
    }
    if (error && op?.startsWith('run:')) this.#noteFailure(op)
    if (entry.signal === inOrderSignal) this.operations.signals.putInOrder(value)
    else if (entry.signal)
      this.operations.signals.addSignal(
        entry,
        this.requests.toSignal(entry, value, this.operations.position),
        this.#now,
      )
    for (const [replyTo, position] of entry.refused ?? [])
      this.requests.replies.push([replyTo, { ended: true }, position])
    if (entry.cancel) this.unreceivedCancel = entry
    if (this.#outcome || (op && !this.operations.open.has(op))) return
    const { position } = this.operations
    if (position >= this.#whileBlocked.first && position <= this.#whileBlocked.last)
      this.overtaken ??= this.operations.findOvertaken(entry)
    this.#now = entry.at
    if (op && this.#restartCall?.open.has(op))
      this.#restartCall.warning = `${op} has ended after the call of ctx.restart(), so the restart's value cannot account for it; call ctx.restart() after the last await`
    if (entry.start) {
      this.#input = { stored: entry.value, parsed: value }
      this.inputs = new RunInputs(entry.value, this.operations.signals.received)
    }
    if (op && this.#isNew && this.operations.lacksTimeout(op))
      return this.#block(
        'mismatch',
        `${op} has timed out, but the code requests it without a timeout; keep the timeout for this run's ctx.version`,
      )
    if (op && entry.late) this.operations.open.get(op)!.late = { value }
    else if (op) this.operations.end(op, value, error ? new StepFailed(op, error) : undefined)
    else if (entry.cancel) this.#cancel(entry)
    else if (entry.start) this.#call(value)
    else if (entry.retried) this.operations.open.get(entry.retried)?.onRetry?.()
    else if (entry.retry) this.operations.renewDeadlines(entry.retry, entry.at)
  }

  #cancel({ spares }: Entry): void {
    if (spares) this.#cancelReactions ??= new CancelReactions()
    this.#cancelReactions?.beginDelivery()
    this.#cancelPosition = this.operations.position
    this.operations.cancelAll(spares === true)
    // Whatever the code was waiting for has thrown.
    if (this.operations.open.size === 0) this.unreceivedCancel = undefined
  }

  #noteFailure(op: string): void {
    const { position, open } = this.operations
    if (this.failures.latest.push({ op, position, operation: open.get(op) }) === 1)
      this.#repliesBeforeFailures = this.requests.replies.length
    for (const { request } of this.operations.active())
      this.#failedBesideChild ||= request.kind === 'call'
  }

  #call(input: unknown): void {
    const end = (outcome: Outcome) => {
      if (this.#phase === 'delivering') this.#outcome ??= this.#checkRestart(outcome)
      else this.blockAsStray()
    }
    const fail = (error: unknown) => end(outcomeOfError((this.exception = error)))
    try {
      const returned = this.workflow.code(new WorkflowContext(this, this.id, this.version), input)
      noteCode(returned)
      untraced(() => Promise.resolve(returned).then((value) => end(outcomeOfValue(value)), fail))
    } catch (error) {
      fail(error)
    }
  }

  /** The code can go on between calling `ctx.restart` and returning, as in a `finally` block. */
  #checkRestart(outcome: Outcome): Outcome {
    const call = this.#restartCall
    if (call && outcome.status === 'completed') {
      if (outcome.value === undefined && !call.precedesError)
        return blocked('error', unreturnedRestart)
      this.warn('it completes, because its code has not returned the result of ctx.restart()')
    }
    if (!call || outcome.status !== 'restarting') return outcome
    const { received, unseen } = this.operations.signals
    const late = received.slice(call.signalCount).find((entry) => !unseen.includes(entry))
    this.signalAfterRestart = late?.signal
    if (!hasChanged(outcome)) return outcome
    if (late || this.operations.position > call.position) return blocked('error', outdatedRestart)
    // Without an event in between, the code may only have cleaned up.
    call.warning = outdatedRestart
    return outcome
  }

  #expectRequested(id: string): void {
    if (!this.operations.wasRequested(id))
      this.#block('mismatch', `the code did not request ${JSON.stringify(id)}`)
  }

  /** The first reason stays, because later ones follow from it. */
  #block(code: string, reason: unknown): void {
    if (this.#outcome?.status !== 'blocked') this.#outcome = blocked(code, reason)
  }
}
