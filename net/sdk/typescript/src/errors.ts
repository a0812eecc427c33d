import type { StandardSchemaV1 } from '@standard-schema/spec'
import { inspect } from 'node:util'
import type { Schemas } from './generated/openapi.js'
import { brandErrors } from './support/copies.js'
import { type Duration, toMillis } from './support/duration.js'
import { propertyOf, textPropertyOf } from './support/property.js'
import { truncateBytes } from './support/text.js'

/** The base of the SDK's errors. Branch on `code`, never on the message. */
export class QueenError extends Error {
  constructor(
    message: string,
    readonly code: string,
    options?: ErrorOptions,
  ) {
    super(message, options)
    this.name = new.target.name
  }
}

/** No response arrived, so the outcome of a write is unknown. */
export class NetworkError extends QueenError {}

/** The broker responded with an error status. */
export class HttpError extends QueenError {
  /** The detailed code that transaction, KV, timer and lock routes add. */
  readonly reason: string | undefined

  constructor(
    readonly status: number,
    /** The response body. `queue` names the queue of a `queue_full`. */
    readonly result: {
      error?: string
      code?: string
      reason?: string
      detail?: string
      queue?: string
    },
    readonly retryAfterSeconds?: number,
  ) {
    super(
      `HTTP ${status}: ${result.detail ?? result.error ?? result.reason ?? 'no details'}`,
      result.code ?? (result.detail ? result.error : undefined) ?? `http_${status}`,
    )
    this.reason = result.reason
  }
}

/** A transaction rolled back and wrote nothing. */
export class TransactionError extends QueenError {
  readonly reason: string

  constructor(readonly result: Schemas['Verdict']) {
    super(result.error ?? `transaction rolled back: ${result.reason}`, result.reason ?? 'internal')
    this.reason = this.code
  }
}

/** A retry of its message would outlast the dedup window, and then store the duplicate. */
export const isDuplicateRollback = (error: unknown): boolean =>
  error instanceof QueenError && error.code === 'duplicate'

/** An ack would have passed an unfinished or failed message. The call's other acks have applied. */
export class AckError extends QueenError {
  constructor(
    message: string,
    code: string,
    readonly results: (Partial<Schemas['Acked']> & { success: boolean })[],
  ) {
    super(message, code)
  }
}

/** The broker rejected items of a push. The other items are stored. */
export class PushError extends QueenError {
  constructor(readonly results: Schemas['Pushed'][]) {
    super(`push rejected: ${results.find((r) => r.status === 'error')?.error}`, 'PUSH_REJECTED')
  }
}

/** Thrown by a handler to dead-letter its message without retries. */
export class NonRetryable extends QueenError {
  constructor(message: string, options?: ErrorOptions) {
    super(message, 'NON_RETRYABLE', options)
  }
}

/** A payload does not match its queue's schema. In a handler it dead-letters the message. */
export class SchemaError extends QueenError {
  constructor(
    queue: string,
    readonly issues: readonly StandardSchemaV1.Issue[],
  ) {
    const details = issues.map(({ path = [], message }) => {
      const keys = path.map((part) => String(typeof part === 'object' ? part.key : part))
      return `${['data', ...keys].join('.')}: ${message}`
    })
    super(`invalid payload for queue "${queue}": ${details.join('; ')}`, 'INVALID_PAYLOAD')
  }
}

/** The longest redelivery delay that the broker accepts. */
export const maxDelayMillis = 7 * 86_400_000

/** Thrown by a handler to receive its message again after a delay, without spending a retry. */
export class RetryAfter extends QueenError {
  readonly delayMillis: number

  constructor(delay: Duration)
  /** The reason and the chain of causes become the partition's `lastError`. */
  constructor(delay: Duration, reason?: string | ErrorOptions, options?: ErrorOptions)
  constructor(delay: Duration, reason?: string | ErrorOptions, options?: ErrorOptions) {
    super(
      `retry after ${delay.toString()}${typeof reason === 'string' ? `: ${reason}` : ''}`,
      'RETRY_AFTER',
      reason instanceof Error ? { cause: reason } : typeof reason === 'object' ? reason : options,
    )
    this.delayMillis = toMillis(delay, 'the delay of RetryAfter')
    if (this.delayMillis > maxDelayMillis)
      throw new RangeError("the delay of RetryAfter must be at most '7d'")
  }
}

brandErrors({
  QueenError,
  NetworkError,
  HttpError,
  TransactionError,
  AckError,
  PushError,
  NonRetryable,
  SchemaError,
  RetryAfter,
})

export function toError(thrown: unknown): Error {
  if (thrown instanceof Error || Error.isError(thrown)) return thrown
  return new Error(typeof thrown === 'string' ? thrown : inspect(thrown), { cause: thrown })
}

const maxCauses = 8
const maxErrorBytes = 16_384

/** Node reports a failed connection to a name with several addresses without a message. */
function textOf(error: Error): string {
  const first =
    error instanceof AggregateError ? propertyOf(propertyOf(error, 'errors'), '0') : undefined
  return (
    textPropertyOf(error, 'message') ||
    (first === undefined
      ? textPropertyOf(error, 'name')
      : textPropertyOf(toError(first), 'message'))
  )
}

/** Probable causes that the SDK adds to the text of an application's error, which it must not change. */
export const errorHints = new WeakMap<Error, string>()

/** An error's message and those of its causes, within the size that an ack can carry. */
export function describeError(thrown: unknown): string {
  const error = toError(thrown)
  const texts = [textOf(error)]
  const seen = new Set<unknown>([error])
  let cause = propertyOf(error, 'cause')
  while (cause !== undefined && cause !== null && !seen.has(cause) && seen.size <= maxCauses) {
    seen.add(cause)
    const text = textOf(toError(cause))
    if (!texts.at(-1)!.includes(text)) texts.push(text)
    cause = propertyOf(toError(cause), 'cause')
  }
  const hint = errorHints.has(error) ? ` (${errorHints.get(error)})` : ''
  return truncateBytes(texts.join(': caused by: ') + hint, maxErrorBytes)
}

export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof HttpError && (error.code === code || error.reason === code)

export const isOutcomeUnknown = (error: unknown): boolean =>
  error instanceof NetworkError && error.code === 'OUTCOME_UNKNOWN'

/** Whether a proxy or another server sent the response. The broker's errors have a code. */
export const isForeign = ({ result: { code } }: HttpError): boolean =>
  typeof code !== 'string' || !/^[a-z_]+$/.test(code)

/** Whether the same request may succeed later. A 413 is final, whoever sent it. */
export const isTransient = (error: unknown): boolean =>
  error instanceof NetworkError ||
  (error instanceof HttpError &&
    error.status !== 413 &&
    (error.status >= 500 || error.status === 429 || error.status === 408 || isForeign(error)))

/** Whether the cluster is below the SDK's format level, as the client or the broker has found. */
export const isBelowLevel = (error: unknown): error is QueenError =>
  error instanceof QueenError && error.code === 'cluster_version'

/** Whether workers, consumers and buffers wait for the error's cause to end, instead of failing. */
export const isWaitedOut = (error: unknown): boolean => isTransient(error) || isBelowLevel(error)

/** Whether the request was refused for good, with one of these statuses. */
export const isRejection = (error: unknown, ...statuses: number[]): error is HttpError =>
  error instanceof HttpError && statuses.includes(error.status) && !isTransient(error)
