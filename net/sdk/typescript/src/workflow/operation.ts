import { noteOperation } from './branches.js'
import type { AttemptPolicy, WorkflowStep } from './context.js'

export interface FunctionRequest {
  kind: 'run'
  fn: (step: WorkflowStep) => unknown
  policy: AttemptPolicy
  /** The first sleep to end among those that it races. */
  deadline?: SleepRequest
}

interface SleepRequest {
  kind: 'sleep'
  until: number
  /** Absent if it waits for a date. */
  length?: number
}

export interface ReceiveRequest {
  kind: 'receive'
  signals: string[]
  until?: number
}

export type OperationRequest =
  | FunctionRequest
  | SleepRequest
  | ReceiveRequest
  | { kind: 'call'; workflow: string; input: unknown }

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
  /** Another branch could have taken its number, had that branch's operation ended first. */
  isOrderDependent = false
  /** Decides the races that it is part of, and advances its `ctx.map`. */
  onEnd?: ((value: unknown, error?: Error) => void)[]
  /** Called in place of a failure that a retry has dropped. */
  onRetry?: () => void

  constructor(
    readonly id: string,
    readonly request: Request,
  ) {
    noteOperation(this.promise)
  }

  get hasEnded(): boolean {
    return this.endOrder < Infinity
  }
}
