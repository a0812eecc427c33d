import { NonRetryable, QueenError, RetryAfter, SchemaError, toError } from '../errors.js'
import { backoffMillis } from '../http/retry.js'
import type { StepSpan } from '../tracing.js'
import {
  type Effects,
  isBounded,
  isEmpty,
  type KeyId,
  noEffects,
  readsOnly,
} from '../worker/effects.js'
import { Execution, type ExecutionResult } from '../worker/execution.js'
import { OutageWatch } from '../worker/outage-watch.js'
import type { AbortReason } from '../worker/handler.js'
import type { StagedStep } from '../worker/step.js'
import type { KeySource } from '../worker/step-host.js'
import type { StoredKey } from '../worker/stored-key.js'
import { findRejection } from './dry-run.js'
import { toDetailedError, toResultError, toRunError } from './errors.js'
import { type RunError, toStored, type Verdict } from './formats.js'
import { type AttemptPolicy, type FunctionRequest, keepsLateSuccess } from './operation.js'
import { readKey, type Send } from './reads.js'
import type { Reporter } from './reporter.js'
import type { Run } from './run.js'
import { operationTrail, runTrail } from './run-trail.js'
import { exceededBudget } from './shared-effects.js'
import { type Cancellation, stopOf } from './stop.js'
import { warnOfEmptyResult } from './warnings.js'

/** How an attempt ended, and what commits with that. */
export interface AttemptResult {
  verdict: Verdict
  effects: Effects
}

export const discarded = (reason: Verdict['discarded']): AttemptResult => ({
  verdict: { discarded: reason },
  effects: noEffects(),
})

/** `failures` counts the earlier attempts. */
function verdictOfError(thrown: unknown, failures: number, policy: AttemptPolicy): Verdict {
  if (thrown instanceof RetryAfter)
    return { error: toRunError('retry_after', thrown), failures, delayMs: thrown.delayMillis }
  if (thrown instanceof NonRetryable || thrown instanceof SchemaError)
    return { error: toDetailedError('non_retryable', thrown) }
  const error =
    thrown instanceof QueenError && thrown.code === 'HANDLER_TIMEOUT'
      ? toRunError('timeout', `the function timed out after ${policy.timeoutMillis} ms`)
      : toDetailedError('error', thrown)
  if (++failures >= policy.attempts) return { error }
  return {
    error,
    failures,
    delayMs: backoffMillis(policy.initialMillis, policy.maxMillis, failures, 0),
  }
}

/** One execution of a function. It starts at once, and can outlive its turn. */
export class Attempt {
  result?: AttemptResult
  /** Called once `result` is set, and never before the constructor has returned. */
  onEnd?: (attempt: Attempt) => void
  readonly #parent: StagedStep
  readonly #execution: Execution
  readonly #span?: StepSpan
  readonly #failures: number
  readonly #cancellation: Cancellation
  #needsConsent = false
  #reads?: Map<KeyId, StoredKey>
  #outages?: OutageWatch
  #returned: Verdict = {}
  #hasReadSignal = false
  /** Set once the run has been cancelled. */
  #grace?: NodeJS.Timeout

  constructor(
    readonly op: string,
    private readonly request: FunctionRequest,
    run: Run,
    private readonly reporter: Reporter,
  ) {
    request.hasExecuted = true
    this.#parent = run.step
    this.#failures = run.record.pending[op]?.failures ?? 0
    this.#cancellation = run.cancellation
    const { host } = run.step
    const trail = operationTrail(runTrail(run.record), run.uid, op)
    const childId = run.record.parent ? run.id : undefined
    const step = run.step.nest(`${run.uid}:${op}`, (id) => this.#watchedRead(id), trail, childId)
    step.describeInput = run.describeInput(request.signalCount)
    if (!run.hasConsent) step.requireConsent = this.#withholdKey.bind(this)
    if (run.needsConsent(op)) step.onKeyRead = this.#withholdKey.bind(this)
    step.onSignalRead = this.#noteSignalRead.bind(this)
    const span = (this.#span = reporter.startAttempt(op, this.#failures + 1))
    const code = () => request.fn(step)
    this.#execution = new Execution(
      span ? () => span.run(code) : code,
      step,
      request.policy.timeoutMillis,
      host.worker.owners,
      () => this.#outages?.metOutage() ?? false,
      (result) => this.#onSettled(result),
      (result) => this.#keep(result),
    )
  }

  /** What the function has read, for the commit's version checks. */
  get reads(): Map<KeyId, StoredKey> {
    return (this.#reads ??= new Map<KeyId, StoredKey>())
  }

  isStoppedBy(hint: unknown): boolean {
    return stopOf(hint, this.#cancellation) !== undefined
  }

  onHint(hint: unknown): void {
    if (hint === 'terminate') this.abort('cancelled')
    else if (this.isStoppedBy(hint) && !this.result) this.#beginGrace()
  }

  /** Ends the attempt without waiting for its code. Does nothing after the end. */
  abort(reason: AbortReason): void {
    this.#execution.cancel(reason)
    this.#end(discarded('aborted'))
  }

  /** Turns the result into a failure if the broker would never accept its effects. */
  async enforceLimits(send: Send): Promise<void> {
    const { verdict, effects } = this.result!
    const error = await findRejection(send, effects)
    if (!error) return
    this.reporter.warn(`${this.op} failed`, error)
    this.result = { verdict: { error, ms: verdict.ms }, effects: readsOnly(effects) }
  }

  /** The attempt is discarded, also if the function catches the error. */
  #withholdKey(): never {
    this.#needsConsent = true
    throw new QueenError("step.key needs the operator's consent after a restore", 'AMBIGUOUS_KEY')
  }

  #watchedRead(id: KeyId): ReturnType<KeySource> {
    const { hadOutageSince } = this.#parent.host.worker
    this.#outages ??= new OutageWatch((key) => this.#read(key), hadOutageSince)
    return this.#outages.read(id)
  }

  async #read(id: KeyId): Promise<string | undefined> {
    const stored = this.reads.get(id) ?? (await readKey(this.#parent.host.worker.reader, id))
    // The first of two concurrent reads wins, so that the function sees one value.
    if (!this.reads.has(id) && !this.result) this.reads.set(id, stored)
    return (this.reads.get(id) ?? stored).json
  }

  #keep(result: unknown): void {
    try {
      this.#returned = {
        value: toStored(result, "the function's result", undefined, warnOfEmptyResult),
      }
    } catch (error) {
      this.#returned = { error: toResultError(error) }
    }
  }

  #onSettled({ effects, failure, cancelled }: ExecutionResult): void {
    if (this.result) return
    if (this.#grace && (cancelled ?? failure))
      return void this.#execution.returned.then(() => this.abort('cancelled'))
    if (cancelled) return this.#end(discarded('aborted'))
    if (this.#needsConsent) return this.#end(discarded('ambiguous_key'))
    const error = !isEmpty(effects) && this.#violation(effects)
    if (error) return this.#end({ verdict: { error }, effects: noEffects() })
    const verdict = failure
      ? verdictOfError(failure.error, this.#failures, this.request.policy)
      : this.#returned
    const { startedAt, elapsedMillis = performance.now() - startedAt } = this.#execution
    verdict.ms = Math.floor(elapsedMillis) || undefined
    this.#end({ verdict, effects: verdict.error ? readsOnly(effects) : effects }, failure?.error)
  }

  /**
   * Waits for the function, which a compensation must not overtake. Its success does not count
   * if the signal may have made it return early.
   */
  #beginGrace(): void {
    const { graceMillis } = this.#parent.host.worker.settings
    this.#grace ??= setTimeout(() => this.abort('cancelled'), graceMillis)
    if (this.#hasReadSignal || !keepsLateSuccess(this.request)) this.#execution.cancel('cancelled')
  }

  #noteSignalRead(): void {
    this.#hasReadSignal = true
    if (this.#grace) this.#execution.cancel('cancelled')
  }

  #end(result: AttemptResult, exception?: unknown): void {
    if (this.result) return
    this.result = result
    clearTimeout(this.#grace)
    const { error, discarded } = result.verdict
    if (error) this.reporter.warn(`${this.op} failed`, error, exception)
    this.#span?.end(
      discarded ?? (error ? 'failed' : 'completed'),
      error && toError(exception ?? error.message),
    )
    this.onEnd?.(this)
  }

  #violation(effects: Effects): RunError | undefined {
    for (const [id, write] of effects.keys) {
      if (isBounded(write))
        return toRunError(
          'non_retryable',
          'a workflow function cannot use kv.incr() with bounds; read the key and test it',
        )
      if (write && id === this.#parent.stateId)
        return toRunError('non_retryable', "a workflow function cannot write its run's record")
    }
    const exceeded = exceededBudget(effects, this.reads)
    return exceeded ? toRunError('too_large', exceeded) : undefined
  }
}
