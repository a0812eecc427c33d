// What a handler's error or a rolled-back commit means for the message.
import type { Message } from '../client/message.js'
import {
  isDuplicateRollback,
  NonRetryable,
  QueenError,
  RetryAfter,
  SchemaError,
} from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { propertyOf } from '../support/property.js'
import type { Failure, Part } from './commit-plan.js'
import type { KeyId } from './effects.js'
import type { Backoff, WorkerSettings } from './options.js'

/** `failures` includes this one. `random` is in [0, 1), and 0 gives the delay without jitter. */
function delayAfter(failures: number, backoff: Backoff, random: number): number {
  const {
    initialMillis,
    maxMillis,
    factor = 2,
    jitter = backoff.of === 'worker' ? 0.2 : 0,
  } = backoff
  if (initialMillis === 0) return 0
  const millis = Math.min(maxMillis, initialMillis * factor ** (failures - 1))
  return Math.round(millis * (1 - jitter * random))
}

const maxCauses = 16

/** The work of such a message may have succeeded, so `onDeadLetter` must not compensate for it. */
export function isInboxConflict(error: unknown): boolean {
  for (let depth = 0; error instanceof Error && depth < maxCauses; depth++) {
    if (propertyOf(error, 'code') === 'INBOX_CONFLICT') return true
    error = propertyOf(error, 'cause')
  }
  return false
}

/** Decides the ack of a message that failed. */
export class FailurePolicy {
  readonly #waits = new FailureCounts()

  constructor(private readonly random: () => number = () => Math.random()) {}

  /** `thrown` is true for a `NonRetryable` of the application, as opposed to one of the SDK. */
  outcomeOf(message: Message, error: Error, thrown: boolean, settings: WorkerSettings): Failure {
    const failures = message.retryCount + 1
    if (error instanceof RetryAfter) return { status: 'retry', error, delayMs: error.delayMillis }
    if (isDuplicateRollback(error)) return { status: 'dlq', error, final: true }
    if (settings.retriesForever && !thrown) return this.wait(message, error, settings)
    if (error instanceof NonRetryable || error instanceof SchemaError)
      return { status: 'dlq', error, final: true }
    const { backoff, retryLimit } = settings
    const delay =
      backoff.of === 'worker'
        ? { delayMs: delayAfter(failures, backoff, this.random()) }
        : { queueDelayMs: delayAfter(failures, backoff, 0) }
    return { status: 'failed', error, final: failures > retryLimit, ...delay }
  }

  /** Backs off without spending a retry, so the broker does not count these failures. */
  wait(message: Message, error: Error, { backoff }: WorkerSettings): Failure {
    const delayMs = delayAfter(this.#waits.record(message), backoff, this.random())
    return { status: 'retry', error, delayMs }
  }
}

export type Rollback =
  | { kind: 'lost'; reason: string }
  /** The key changed after it was read, or another step has `claimed` it. */
  | { kind: 'conflict'; id: KeyId | undefined; claimed: boolean }
  /** A queue that a step pushes to is at its size limit. The same commit can succeed later. */
  | { kind: 'full'; queue: string }
  /** One of the steps cannot commit. */
  | { kind: 'rejected'; error: Error }

export type Verdict = Pick<
  Schemas['Verdict'],
  'reason' | 'error' | 'kvReason' | 'failedIndex' | 'queue'
>

/** The position of the operation that lost among the guards of a part that was sent alone. */
export const guardIndex = (verdict: Verdict, part: Part): number =>
  (verdict.failedIndex ?? -1) - part.acks.length - part.pushes.length - part.kv.length

type Reaction = 'drop_lease' | 'wait_for_space' | 'rerun' | 'fail' | 'unprocessable'

/** `conflict` says that another step has changed or claimed a key of this one. */
export function reactionTo(reason: string, conflict: boolean): Reaction {
  switch (reason) {
    case 'rejected_ack':
      return 'drop_lease'
    case 'queue_full':
    case 'storage_full':
      return 'wait_for_space'
    case 'kv_precondition':
      return conflict ? 'rerun' : 'fail'
    case 'internal':
    case 'duplicate':
      return 'fail'
    default:
      return 'unprocessable'
  }
}

export function classifyRollback(verdict: Verdict, part: Part): Rollback {
  const { reason = 'internal', kvReason, error = reason } = verdict
  const index = guardIndex(verdict, part)
  const lock = reason === 'kv_precondition' ? part.guards[index] : undefined
  const incrFailed = kvReason === 'limit' || kvReason === 'type'
  switch (reactionTo(reason, !lock && !incrFailed)) {
    case 'drop_lease':
      return { kind: 'lost', reason: error }
    case 'wait_for_space':
      return { kind: 'full', queue: verdict.queue! }
    case 'rerun': {
      const claimed = part.claimChecks[index - part.guards.length]
      const id = claimed ?? part.kv[part.kv.length + index]?.id
      return { kind: 'conflict', id, claimed: claimed !== undefined }
    }
    case 'fail': {
      const cause = lock
        ? new QueenError(`lock "${lock.name}" is not held`, 'LOCK_NOT_HELD')
        : new QueenError(incrFailed ? `kv.incr() was rejected: ${kvReason}` : error, reason)
      return { kind: 'rejected', error: cause }
    }
    case 'unprocessable':
      return { kind: 'rejected', error: new NonRetryable(`${reason}: ${error}`) }
  }
}

const maxRemembered = 10_000

/**
 * Estimates how often a message has failed without spending a retry, which `retryCount` omits.
 * `deliveryAttempt` also counts the failures of earlier messages in its batch, so the count starts
 * at the first failure that this worker sees.
 */
class FailureCounts {
  readonly #latest = new Map<string, { id: string; attempt: number; failures: number }>()

  record(message: Message): number {
    const { partitionId, id, deliveryAttempt } = message
    const known = this.#latest.get(partitionId)
    // Deliveries in between went to other workers, and are taken as failures.
    const earlier =
      known?.id === id ? known.failures + Math.max(0, deliveryAttempt - known.attempt - 1) : 0
    const failures = earlier + 1
    this.#latest.delete(partitionId)
    this.#latest.set(partitionId, { id, attempt: deliveryAttempt, failures })
    if (this.#latest.size > maxRemembered) this.#latest.delete(this.#latest.keys().next().value!)
    return failures
  }
}
