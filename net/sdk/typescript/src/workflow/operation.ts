import type { Step } from '../worker/handler.js'
import { noteOperation } from './branches.js'

/** Stages the effects that commit with a function's result. `key` is `<uid>:<operation id>`. */
export type WorkflowStep = Omit<Step, 'state' | 'once'>

export interface AttemptPolicy {
  attempts: number
  initialMillis: number
  maxMillis: number
  timeoutMillis: number
}

interface BaseRequest {
  cancellable: boolean
}

export interface FunctionRequest extends BaseRequest {
  kind: 'run'
  fn: (step: WorkflowStep) => unknown
  policy: AttemptPolicy
  /** The first sleep to end among those that it races. */
  deadline?: SleepRequest
  /** It is a member of a `ctx.race`. */
  isRacing?: boolean
  isMapItem?: boolean
  /** How many signals the code had received when it made the request. */
  signalCount?: number
  /** An attempt may have consumed the variables of `fn`, so the next needs another replay. */
  hasExecuted?: boolean
}

/**
 * Whether a success after a cancellation may commit. It must not take the place of `Cancelled`, or
 * the code would skip its compensation, nor win a race whose rivals are held back.
 */
export const keepsLateSuccess = (request: FunctionRequest): boolean =>
  !request.isRacing && (!request.cancellable || request.isMapItem === true)

interface SleepRequest extends BaseRequest {
  kind: 'sleep'
  until: number
  /** Absent if it waits for a date. */
  length?: number
}

export interface ReceiveRequest extends BaseRequest {
  kind: 'receive'
  signals: string[]
  until?: number
}

interface CallRequest extends BaseRequest {
  kind: 'call'
  workflow: string
  input: unknown
}

export type OperationRequest = FunctionRequest | SleepRequest | ReceiveRequest | CallRequest

/** Infinity for an operation without a timer. */
export const dueTimeOf = (request: OperationRequest): number =>
  ('until' in request ? request.until : undefined) ?? Infinity

/** One request of the code, and the promise that the code got for it. */
export class Operation<Request extends OperationRequest = OperationRequest> {
  resolve!: (value: unknown) => void
  reject!: (error: Error) => void
  readonly promise = new Promise((resolve, reject) => {
    this.resolve = resolve
    this.reject = reject
  })
  /** Its position among the operations that have ended. */
  endOrder = Infinity
  /** The position of the journal entry that led to the request. */
  position = 0
  /** The code had received a signal by then. */
  followsSignal = false
  /** Decides the races that it is part of, and advances its `ctx.map`. */
  onEnd?: ((value: unknown, error?: Error) => void)[]
  /** Called in place of a failure that a retry has dropped. */
  onRetry?: () => void
  /** The result of a map's item that stays open for the `cancel` entry. */
  late?: { value: unknown }
  /** For a sleep: the functions that a retry has reopened beside it, and their new deadline. */
  extension?: { functions: Operation[]; until: number }

  constructor(
    readonly id: string,
    readonly request: Request,
  ) {
    noteOperation(this.promise)
  }

  get hasEnded(): boolean {
    return this.endOrder < Infinity
  }

  /** A sleep does not end before this time, because it may race a retried function. */
  get extendedUntil(): number {
    return this.extension?.functions.some(({ hasEnded }) => !hasEnded) ? this.extension.until : 0
  }

  /** Whether a `ctx.race` has made the timer its deadline. */
  races(timer: Operation): boolean {
    const request: OperationRequest = this.request
    if (request.kind === 'run' && request.deadline === timer.request) return true
    return this.onEnd?.some((decide) => timer.onEnd?.includes(decide)) ?? false
  }

  /** Whether the timer can be its deadline. A native race leaves no trace, so any earlier one can. */
  mayRace(timer: Operation): boolean {
    const request: OperationRequest = this.request
    return (
      timer.position <= this.position ||
      (request.kind === 'run' && request.deadline === timer.request)
    )
  }
}

/** What maps and the signal router need of the table that owns them. */
export interface OperationHost {
  readonly open: Map<string, Operation>
  readonly position: number
  readonly latest?: Operation
  tick(): number
  begin(operation: Operation): void
  finish(operation: Operation, value: unknown, error?: Error): void
}
