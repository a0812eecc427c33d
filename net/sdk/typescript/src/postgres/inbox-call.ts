// Which errors of an inbox call fail the step even if its handler catches them.
import { QueenError } from '../errors.js'
import type { StagedStep } from '../worker/step.js'
import { hasSqlState } from './failures.js'
import type { Claim } from './inbox-claim.js'
import { callWithoutStaging, type InboxStep } from './inbox-step.js'
import type { InboxUpkeep } from './inbox-upkeep.js'

/** The inbox's verdicts on the function, after which nothing has committed. */
const functionErrorCodes: unknown[] = ['INBOX_ROLLED_BACK', 'INBOX_RESULT_TOO_LARGE']

/** For each key that a step has used: the error with which it fails the step, if any. */
const stepFailures = new WeakMap<InboxStep, Map<string, unknown>>()

/** For each key that a step has used: the last error that its function did not cause. */
const inboxErrors = new WeakMap<InboxStep, Map<string, unknown>>()

/** One call of the inbox. A handler may recover only from an error after which nothing has committed. */
export class InboxCall {
  /** Set while the inbox commits, which can reject the function's SQL, as by a deferred constraint. */
  isCommitting = false
  #functionFailure?: { error: unknown }
  /** Kept separately, because a lost connection can replace the error that the handler gets. */
  #refusal?: Error
  readonly #key: string
  readonly #failures: Map<string, unknown>
  readonly #isRerun: boolean

  /**
   * Throws if the step is bound to fail and the key is new, because a fallback's SQL would apply in
   * addition to that of the redelivery. A rerun of the application's transaction may repeat its keys.
   */
  constructor(
    private readonly step: InboxStep,
    claim: Claim,
    private readonly upkeep: InboxUpkeep,
  ) {
    this.#key = claim.message
    this.#failures = stepFailures.get(step) ?? new Map<string, unknown>()
    if ('checkAtEnd' in step) stepFailures.set(step, this.#failures)
    this.#isRerun = this.#failures.has(this.#key)
    if (!this.#isRerun) {
      for (const failure of this.#failures.values()) if (failure) throw failure as Error
      this.#failures.set(this.#key, undefined)
    }
    claim.failStep = (error) => void (this.#refusal = error)
  }

  /** If the step now fails, it does so with the inbox's own error in the earlier call. */
  recordRepeat(): void {
    const step = this.step as Partial<StagedStep>
    if (step.checkAtEnd) step.inboxRetriedError ??= inboxErrors.get(this.step)?.get(this.#key)
  }

  /** Calls the application's function, and encodes its result. */
  async apply(code: () => unknown): Promise<string> {
    try {
      return await callWithoutStaging(this.step, code)
    } catch (error) {
      this.#functionFailure = { error }
      throw error
    }
  }

  /** Makes the step wait for `outcome`, which may replace this check with another. */
  waitAtEnd(outcome: Promise<unknown>): void {
    this.#setCheck(() => outcome.catch(() => {}))
  }

  /** Replaces the result of an earlier run with `check`. */
  recordSuccess(check: () => Promise<void>): void {
    this.#setCheck(check)
  }

  /** Makes the step fail unless the handler may recover from the error. */
  recordError(error: unknown): void {
    const code = error instanceof QueenError ? error.code : undefined
    const isOwn =
      (this.#functionFailure && this.#functionFailure.error === error) ||
      functionErrorCodes.includes(code) ||
      (this.isCommitting && !code && hasSqlState(error, 'any'))
    if (!isOwn) {
      inboxErrors.getOrInsertComputed(this.step, () => new Map()).set(this.#key, error)
    }
    const mayHaveCommitted = !isOwn && (this.isCommitting || code === 'INBOX_ENDED_EARLY')
    const failure = this.#refusal ?? (mayHaveCommitted ? (error as Error) : undefined)
    if (failure) this.#setCheck(() => Promise.reject(failure), failure)
    else if (isOwn) this.#setCheck(() => {})
    // The check of an earlier run must stay, because that run may have committed.
    else if (!this.#isRerun) this.#setCheck(() => this.upkeep.reportIgnored(this.#key, error))
  }

  #setCheck(check: () => unknown, failure?: Error): void {
    this.#failures.set(this.#key, failure)
    const step = this.step as Partial<StagedStep>
    step.checkAtEnd?.(this.#key, async () => void (await check()))
  }
}
