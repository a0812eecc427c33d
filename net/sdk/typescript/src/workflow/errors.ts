import { describeError, QueenError } from '../errors.js'
import { brandErrors } from '../support/copies.js'
import { propertyOf, textPropertyOf } from '../support/property.js'
import { stackFrames } from '../support/stack.js'
import { truncateBytes } from '../support/text.js'
import { limits, type RunError, TooLarge } from './formats.js'

/** Thrown into workflow code when a function or a child has failed for good. Uncaught, it fails the run. */
export class StepFailed extends QueenError {
  /** The code of the recorded error, such as `timeout` or `non_retryable`. */
  readonly reason: string
  /** The recorded error, with the `name`, `errorCode` and `stack` of a function's exception. */
  readonly failure: RunError

  constructor(
    /** The id of the operation. */
    readonly op: string,
    error: RunError,
  ) {
    super(`${op} failed: ${error.message}`, 'STEP_FAILED')
    this.reason = error.code
    this.failure = { ...error }
  }
}

/** Thrown by the open operations of a cancelled run, and by `result()` if the run ended that way. */
export class Cancelled extends QueenError {
  /** From `ctx.map`: the values of the items that had succeeded, by index. */
  readonly completed = new Map<number, unknown>()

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

/** Thrown by `result()` for a run that has failed, and by `request()` if a retry can still complete the request. */
export class RunFailed extends QueenError {
  /** The code of the run's error, such as `step_failed` or `invalid_input`. */
  readonly reason: string

  constructor(id: string, error: RunError) {
    super(`run ${JSON.stringify(id)} failed: ${error.message}`, 'RUN_FAILED')
    this.reason = error.code
  }
}

/** Thrown by `result()` if the run has not ended in time. The run continues. */
export class ResultTimeout extends QueenError {
  constructor(message: string) {
    super(message, 'RESULT_TIMEOUT')
  }
}

/** Thrown by `request()` if no reply will come. Unless it is a `RequestUnanswered`, the request never applies. */
export class RunEnded extends QueenError {
  constructor(id: string) {
    super(`run ${JSON.stringify(id)} ended without a reply`, 'RUN_ENDED')
  }
}

/** The run has ended or restarted after its code received the request, which may have had its effect. */
export class RequestUnanswered extends RunEnded {
  constructor(id: string) {
    super(id)
    this.message += ', but its code may have acted on the request'
  }
}

/** Thrown by `request()` with the message that the code passed to `reject`. */
export class RequestRejected extends QueenError {
  constructor(message: string) {
    super(message, 'REQUEST_REJECTED')
  }
}

/** Thrown by `retry()` for a run that cannot continue from its failed function. */
export class RetryRefused extends QueenError {
  constructor(
    id: string,
    readonly reason: string,
  ) {
    super(`run ${JSON.stringify(id)} cannot be retried: ${reason}`, 'RETRY_REFUSED')
  }
}

brandErrors({
  StepFailed,
  Cancelled,
  RunFailed,
  ResultTimeout,
  RunEnded,
  RequestUnanswered,
  RequestRejected,
  RetryRefused,
})

const maxFrames = 6
/** The SDK's frames below a function or the code, up to the next cause. */
const callerFrames = /^.*workflow[\\/](attempt|replay)\.js:.*\n?( +at .*\n?)*/gm

/** The broker rejects unpaired surrogates. */
const toStoredText = (text: string, maxBytes: number): string =>
  truncateBytes(text, maxBytes).replace(/\p{Cs}/gu, '\ufffd')

export const toRunError = (code: string, thrown: unknown): RunError => ({
  code,
  message: toStoredText(describeError(thrown), limits.errorBytes),
})

const missingDateMethod =
  /\.(get(UTC)?(Time|FullYear|Month|Date|Day|Hours|Minutes|Seconds)|to(ISO|UTC|Date|LocaleDate|LocaleTime)String) is not a function$/
const dateHint =
  '; inputs, signals and results pass through JSON, so convert a date with new Date(value)'

/** Like `toRunError`, with the class, code and location of an application's exception. */
export function toDetailedError(code: string, thrown: unknown): RunError {
  const error = toRunError(code, thrown)
  if (!(thrown instanceof Error || Error.isError(thrown))) return error
  const ownName = textPropertyOf(thrown, 'name')
  if (ownName === 'TypeError' && missingDateMethod.test(error.message))
    error.message = toStoredText(error.message + dateHint, limits.errorBytes)
  const name = ownName === 'Error' ? textPropertyOf(thrown.constructor, 'name') : ownName
  error.name = toStoredText(name, limits.nameBytes)
  const own = propertyOf(thrown, 'code')
  if (typeof own === 'string' || typeof own === 'number')
    error.errorCode = toStoredText(String(own), limits.nameBytes)
  const frames = (stackFrames(thrown).replace(callerFrames, '') || stackFrames(thrown)).match(
    /\S.*/g,
  )
  if (frames) error.stack = toStoredText(frames.slice(0, maxFrames).join('\n'), limits.errorBytes)
  return error
}

/** For a result that `toStored` rejected. */
export const toResultError = (thrown: unknown): RunError =>
  toRunError(thrown instanceof TooLarge ? 'too_large' : 'invalid_result', thrown)
