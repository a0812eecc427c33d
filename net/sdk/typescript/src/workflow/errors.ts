import { describeError, QueenError } from '../errors.js'
import { truncateBytes } from '../support/text.js'
import { limits, type RunError, TooLarge } from './formats.js'

/** Thrown into workflow code when a function or a child has failed for good. Uncaught, it fails the run. */
export class StepFailed extends QueenError {
  /** The code of the recorded error, such as `timeout` or `non_retryable`. */
  readonly reason: string

  constructor(
    /** The id of the operation. */
    readonly op: string,
    error: RunError,
  ) {
    super(`${op} failed: ${error.message}`, 'STEP_FAILED')
    this.reason = error.code
  }
}

/** Thrown by the open operations of a cancelled run, and by `result()` if the run ended that way. */
export class Cancelled extends QueenError {
  constructor(message = 'the run was cancelled') {
    super(message, 'CANCELLED')
  }
}

/** Uncaught, it blocks the run: nobody has cancelled it, so this is a bug in the code. */
export class LostRace extends Cancelled {
  override name = 'Cancelled'

  constructor(op: string) {
    super(`${op} lost its race and was cancelled; use Promise.race to keep it open`)
  }
}

/** Thrown by `result()` for a run that has failed. */
export class RunFailed extends QueenError {
  /** The code of the run's error, such as `step_failed` or `invalid_input`. */
  readonly reason: string

  constructor(id: string, error: RunError) {
    super(`run "${id}" failed: ${error.message}`, 'RUN_FAILED')
    this.reason = error.code
  }
}

/** Thrown by `result()` if the run has not ended in time. The run continues. */
export class ResultTimeout extends QueenError {
  constructor(message: string) {
    super(message, 'RESULT_TIMEOUT')
  }
}

export const toRunError = (code: string, thrown: unknown): RunError => ({
  code,
  // The broker rejects unpaired surrogates.
  message: truncateBytes(describeError(thrown), limits.errorBytes).replace(/\p{Cs}/gu, '\ufffd'),
})

/** For a result that `toStored` rejected. */
export const toResultError = (thrown: unknown): RunError =>
  toRunError(thrown instanceof TooLarge ? 'too_large' : 'invalid_result', thrown)
