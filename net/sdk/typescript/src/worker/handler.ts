// The types that a handler sees. `StagedStep` implements its step.
import type { Expiry, IncrOptions } from '../client/kv-operations.js'
import type { Lock } from '../client/lock.js'
import type { Headers, Message, Name } from '../client/message.js'
import type { TimerOperation } from '../client/timer-operation.js'
import type { QueueRef } from '../queue-definition.js'
import type { Duration, TemporalTime } from '../support/duration.js'

/** Handles one message. It may run more than once; what it stages commits once. */
export type Handler<T, S> = (message: Message<T>, step: Step<S>) => unknown

/**
 * Runs before a message is dead-lettered. What it stages commits with that ack. The payload has not
 * passed the queue's schema, because that may be what failed.
 */
export type DeadLetterHandler<S> = (message: Message, error: Error, step: Step<S>) => unknown

/** The reason of an aborted `step.signal`. */
export type CancelReason = 'lease_lost' | 'timeout' | 'shutdown'

/** A workflow's function is also aborted when its run is cancelled. */
export type AbortReason = CancelReason | 'cancelled'

/** Options of a staged message. `partition` defaults to the one that the input's producer named. */
export interface StepPushOptions {
  partition?: Name
  headers?: Headers
  /** The time from the commit until delivery. */
  delay?: Duration
}

/** Options of a staged timer. It needs `delay`, `every` or `cron`. */
export interface StepScheduleOptions
  extends StepPushOptions, Pick<TimerOperation, 'cron' | 'timeZone' | 'count' | 'catchUp'> {
  delay?: Duration
  every?: Duration
  until?: Date | TemporalTime | string | number
}

/** Keys other than the state. Reads see staged writes and are checked by version at commit. */
export interface StepKv {
  /** Resolves with the value, or undefined if the key is absent. */
  get<T = unknown>(ns: string, key: Name): Promise<T | undefined>
  put(ns: string, key: Name, value: unknown, expiry: Expiry): void
  delete(ns: string, key: Name): void
  /** The message fails if the result is outside `min` and `max`. */
  incr(ns: string, key: Name, delta: number | bigint, options: Omit<IncrOptions, 'required'>): void
}

/** Stages the effects that commit with the message's ack. */
export interface Step<S = undefined> {
  /** The partition's state. Change it in place or assign to it; `undefined` deletes it. */
  get state(): S
  set state(value: S | undefined)
  readonly kv: StepKv
  /** An idempotency key for other systems: the same on every redelivery and replay. */
  readonly key: string
  /** Aborts with a `CancelReason`, or in a workflow also with `'cancelled'`. */
  readonly signal: AbortSignal
  /** Stages a delayed message as a timer, and returns its job's name. */
  push<I>(
    queue: QueueRef<unknown, I>,
    data: NoInfer<I>,
    options: StepPushOptions & { delay: Duration },
  ): string
  /** Stages a message, which inherits the input's `traceId`. */
  push<I>(queue: QueueRef<unknown, I>, data: NoInfer<I>, options?: StepPushOptions): void
  /** Stages a timer. A recurring one keeps its next run if its rule is unchanged. */
  schedule<I>(
    queue: QueueRef<unknown, I>,
    key: Name,
    data: NoInfer<I>,
    options: StepScheduleOptions,
  ): void
  /** Stages the removal of a timer. */
  cancel(queue: QueueRef, key: Name): void
  /** Marks a fact for this group. If it is marked already, resolves false and the step stages nothing. */
  once(key: Name, expiry: Expiry): Promise<boolean>
  /** Commits only while the lock's current permit is held. */
  guard(lock: Lock): void
  /** Allows `task` to write through the client. Such writes repeat when the handler runs again. */
  outside<R>(task: () => R): R
}
