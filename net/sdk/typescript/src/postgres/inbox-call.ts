// Which errors of an inbox call fail the step even if its handler catches them.
import { QueenError } from '../errors.js'
import type { StagedStep } from '../worker/step.js'
import { hasSqlState } from './failures.js'
import { callWithoutStaging, type InboxStep } from './inbox-step.js'

/** The inbox's verdicts on the function, after which nothing has committed. */
const functionErrorCodes = ['INBOX_ROLLED_BACK', 'INBOX_RESULT_TOO_LARGE']

/** One call of the inbox. A handler may recover only from an error of its own function or SQL. */
export class InboxCall {
  /** Set while the inbox commits, which can reject the function's SQL, as by a deferred constraint. */
  isCommitting = false
  #functionFailure?: { error: unknown }

  constructor(
    private readonly step: InboxStep,
    private readonly key: string,
  ) {}

  /** Calls the application's function, and encodes its result. */
  async apply(code: () => unknown): Promise<string> {
    try {
      return await callWithoutStaging(this.step, code)
    } catch (error) {
      this.#functionFailure = { error }
      throw error
    }
  }

  /** Makes the step wait for `outcome`, and fail unless the handler may recover from its error. */
  requireAtEnd(outcome: () => Promise<unknown>): void {
    const step = this.step as Partial<StagedStep>
    step.checkAtEnd?.(this.key, async () => {
      try {
        await outcome()
      } catch (error) {
        if (!this.#isRecoverable(error)) throw error
      }
    })
  }

  #isRecoverable(error: unknown): boolean {
    if (this.#functionFailure && this.#functionFailure.error === error) return true
    if (error instanceof QueenError) return functionErrorCodes.includes(error.code)
    return this.isCommitting && hasSqlState(error, 'any')
  }
}
