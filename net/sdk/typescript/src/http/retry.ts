import type { Reaction } from './failover.js'

/** Retries of 429 responses, which have their own budget. */
export interface Retry429 {
  maxAttempts: number
  baseMs: number
  capMs: number
}

export interface RetryPolicy {
  attempts: number
  baseMillis: number
  capMillis: number
  retry429: Retry429
  /** Treats `cluster_version` like an outage, instead of reporting it. */
  waitsForLevel?: boolean
}

/** For the worker, whose requests end by success, rejection or abort. */
export const persistent: RetryPolicy = {
  attempts: Infinity,
  baseMillis: 100,
  capMillis: 2000,
  retry429: { maxAttempts: Infinity, baseMs: 100, capMs: 2000 },
  waitsForLevel: true,
}

/** Tries each node once. */
export const singleRound: RetryPolicy = {
  ...persistent,
  attempts: 1,
  retry429: { ...persistent.retry429, maxAttempts: 1 },
}

export interface FailedAttempt {
  budget: Reaction['budget']
  /** Failures of this kind so far, including this one. */
  count: number
  /** What is left of the `Retry-After` of the node that gets the next attempt. */
  retryAfterSeconds?: number
}

/** Doubles `base` per failure up to `cap`, less up to a fifth of jitter. `random` is in [0, 1). */
export const backoffMillis = (
  base: number,
  cap: number,
  failures: number,
  random: number,
): number => Math.round(Math.min(cap, base * 2 ** Math.min(failures - 1, 40)) * (1 - random / 5))

/** How long a buffer or a worker waits for a full queue: the broker's `Retry-After`, plus jitter. */
export const fullQueueMillis = (random: number): number => 1000 * (1 + random / 5)

/** The delay before the next attempt, or undefined to give up. Each of `nodes` is tried at least once. */
export function retryDelay(
  policy: RetryPolicy,
  failure: FailedAttempt,
  nodes: number,
  random: number,
): number | undefined {
  const requested = (failure.retryAfterSeconds ?? 0) * 1000 * (1 + random / 5)
  const { budget, count } = failure
  const { maxAttempts, baseMs, capMs } =
    budget === 'capacity'
      ? policy.retry429
      : { maxAttempts: policy.attempts, baseMs: policy.baseMillis, capMs: policy.capMillis }
  const rounds = budget === 'election' && maxAttempts > 1 ? 2 : 1
  if (count >= Math.max(maxAttempts, rounds * nodes)) return undefined
  if (count < rounds * nodes && count !== nodes) return requested
  return Math.max(requested, backoffMillis(baseMs, capMs, count - nodes + 1, random))
}
