// What it means that a run is stopped. Only this file interprets the record's fields for that. No I/O.
import { firstUidOf, isOpen, type Parent, type RunRecord } from './formats.js'

/** What a client or an ancestor has asked of a run. It is stored as the run's hint. */
export type Stop = 'cancel' | 'terminate'

/**
 * How far a cancellation has come. While it is `draining`, tasks and children come to their end. It
 * is then in the journal, and `pending` until the code has `received` it.
 */
export type Cancellation = 'none' | 'draining' | 'pending' | 'received'

export function cancellationOf(record: Partial<RunRecord>): Cancellation {
  if (record.cancelling) return 'draining'
  if (record.cancelPending) return 'pending'
  return record.cancelled ? 'received' : 'none'
}

export function setCancellation(record: RunRecord, state: Cancellation): void {
  if (state === cancellationOf(record)) return
  record.cancelling = state === 'draining' || undefined
  record.cancelPending = state === 'pending' || undefined
  record.cancelled = state === 'pending' || state === 'received'
}

/** The stop that a hint asks for. A repeated `cancel` must not interrupt a compensation. */
export function stopOf(hint: unknown, cancellation: Cancellation): Stop | undefined {
  if (hint === 'terminate') return hint
  return hint === 'cancel' && cancellation === 'none' ? hint : undefined
}

/** A stop after the end prevents a retry, and a termination also stops the descendants. */
export function recordLateStop(record: RunRecord, stop: Stop): void {
  if (stop === 'terminate') record.terminated = true
  if (record.status === 'failed')
    record.noRetry ??= `it was ${stop === 'cancel' ? 'cancelled' : 'terminated'} after it failed`
}

/** False if the parent's record has expired, or another run has taken its id. */
export const isRecordOf = (parent: Parent, record?: RunRecord): record is RunRecord =>
  typeof record?.uid === 'string' && firstUidOf(record.uid) === firstUidOf(parent.uid)

/** The key in `seen` that keeps a termination for the descendants, once the record is gone. */
export const terminationKey = (uid: string): string => `terminated/${firstUidOf(uid)}`

/** The key in `seen` that stands for `hadStaleHint` while an id has no run. */
export const staleHintKey = (id: string): string => `stopped/${id}`

/** A worker only estimates the broker's time, and the child's result must not precede the deadline. */
const deadlineMarginMillis = 1000

/**
 * The stop that a run passes to the child of `call`. `hints` are its own and the one it inherits.
 * With `now`, that includes the cancellation of a child that has lost a race to its deadline.
 */
export function stopForChild(
  record: RunRecord,
  call: Parent,
  hints: unknown[],
  now = 0,
): Stop | undefined {
  if (hints.includes('terminate') || record.terminated || record.error?.code === 'terminated')
    return 'terminate'
  const operation = pendingCall(record, call)
  if (operation && now > (operation.deadline ?? now) + deadlineMarginMillis) return 'cancel'
  if (!operation || operation.cancellable === false) return undefined
  const cancellation = cancellationOf(record)
  const cancels = cancellation === 'draining' || hints.some((hint) => stopOf(hint, cancellation))
  return cancels ? 'cancel' : undefined
}

/** Undefined if the run no longer waits for that child. */
export const pendingCall = (record: RunRecord, call: Parent) =>
  isOpen(record) && record.uid === call.uid ? record.pending[call.op] : undefined
