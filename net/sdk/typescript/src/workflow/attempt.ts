import { NonRetryable, QueenError, RetryAfter, SchemaError } from '../errors.js'
import { backoffMillis } from '../http/retry.js'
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
import type { StagedStep } from '../worker/step.js'
import type { AttemptPolicy } from './context.js'
import { toResultError, toRunError } from './errors.js'
import { type RunError, toStored } from './formats.js'
import type { FunctionRequest } from './operations.js'
import { exceededBudget } from './shared-effects.js'

export interface Backoff {
  kind: 'retry'
  error: RunError
  failures: number
  delayMillis: number
}

export type Verdict = Backoff | { kind: 'ended'; value?: unknown; error?: RunError }

export interface Judgement {
  verdict: Verdict
  effects: Effects
}

/** `failures` counts the earlier attempts. */
export function judgeError(thrown: unknown, failures: number, policy: AttemptPolicy): Verdict {
  if (thrown instanceof RetryAfter)
    return {
      kind: 'retry',
      error: toRunError('retry_after', thrown),
      failures,
      delayMillis: thrown.delayMillis,
    }
  if (thrown instanceof NonRetryable || thrown instanceof SchemaError)
    return { kind: 'ended', error: toRunError('non_retryable', thrown) }
  const error =
    thrown instanceof QueenError && thrown.code === 'HANDLER_TIMEOUT'
      ? toRunError('timeout', `the function timed out after ${policy.timeoutMillis} ms`)
      : toRunError('error', thrown)
  if (++failures >= policy.attempts) return { kind: 'ended', error }
  return {
    kind: 'retry',
    error,
    failures,
    delayMillis: backoffMillis(policy.initialMillis, policy.maxMillis, failures, 0),
  }
}

/** One execution of a function, in a step that is nested in the turn's. It starts at once. */
export class Attempt {
  readonly reads = new Set<KeyId>()
  readonly execution: Execution
  #returned: Verdict = { kind: 'ended' }

  constructor(
    readonly op: string,
    private readonly request: FunctionRequest,
    uid: string,
    private readonly parent: StagedStep,
  ) {
    const { host } = parent
    const { read, metOutage } = new OutageWatch(host.read, host.hadOutageSince)
    const step = parent.nest(`${uid}:${op}`, (id) => {
      this.reads.add(id)
      return read(id)
    })
    const code = () => request.fn(step)
    this.execution = new Execution(
      code,
      step,
      request.policy.timeoutMillis,
      host.owners,
      metOutage,
      (result) => this.#keep(result),
    )
  }

  /** What an execution that was not cancelled means for the run, and what commits with that. */
  judge({ effects, failure }: ExecutionResult, failures: number): Judgement {
    const error = !isEmpty(effects) && this.#violation(effects)
    if (error) return { verdict: { kind: 'ended', error }, effects: noEffects() }
    const verdict = failure
      ? judgeError(failure.error, failures, this.request.policy)
      : this.#returned
    return { verdict, effects: verdict.error ? readsOnly(effects) : effects }
  }

  #keep(result: unknown): void {
    try {
      this.#returned = { kind: 'ended', value: toStored(result, "the function's result") }
    } catch (error) {
      this.#returned = { kind: 'ended', error: toResultError(error) }
    }
  }

  #violation(effects: Effects): RunError | undefined {
    for (const [id, write] of effects.keys) {
      if (isBounded(write))
        return toRunError(
          'non_retryable',
          'a workflow function cannot use kv.incr() with bounds; read the key and test it',
        )
      if (write && id === this.parent.stateId)
        return toRunError('non_retryable', "a workflow function cannot write its run's record")
    }
    const exceeded = exceededBudget(effects, this.reads)
    return exceeded ? toRunError('too_large', exceeded) : undefined
  }
}
