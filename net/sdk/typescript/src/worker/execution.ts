import type { Message } from '../client/message.js'
import { QueenError } from '../errors.js'
import { handlerScope } from '../handler-scope.js'
import { type QueueDefinition, validate } from '../queue-definition.js'
import type { StepSpan } from '../tracing.js'
import { type Effects, noEffects } from './effects.js'
import type { CancelReason, Handler, StagedStep } from './step.js'

export interface ExecutionResult {
  effects: Effects
  failure?: { error: unknown }
  cancelled?: CancelReason
}

/** One call of the handler, with its timeout and cancellation. */
export class Execution {
  /** Resolves when the handler ends or is cancelled. */
  readonly result: Promise<ExecutionResult>
  /** Resolves when the handler ends, which may be long after its cancellation. */
  readonly returned: Promise<void>
  readonly #scope = { running: true }
  #settled = false
  #resolve!: (result: ExecutionResult) => void
  readonly #timer: NodeJS.Timeout

  constructor(
    queue: QueueDefinition,
    handler: Handler<unknown, unknown>,
    message: Message,
    private readonly step: StagedStep,
    span: StepSpan,
    private readonly timeoutMillis: number,
  ) {
    this.result = new Promise((resolve) => (this.#resolve = resolve))
    this.#timer = setTimeout(() => this.cancel('timeout'), timeoutMillis)
    this.returned = this.#run(async () => {
      // A rerun after a conflict must not see changes that the first run made to the payload.
      const data = await validate(queue, copy(message.data))
      await span.run(() => handler({ ...message, data }, step))
    })
  }

  /** Whether the handler has not returned yet. */
  get running(): boolean {
    return this.#scope.running
  }

  /** Does nothing once there is a result. */
  cancel(reason: CancelReason): void {
    if (this.#settled) return
    const error = new QueenError(
      `the handler timed out after ${this.timeoutMillis} ms`,
      'HANDLER_TIMEOUT',
    )
    this.#settle({
      effects: noEffects(),
      ...(reason === 'timeout' ? { failure: { error } } : { cancelled: reason }),
    })
    this.step.abort(reason)
  }

  async #run(call: () => Promise<void>): Promise<void> {
    const startedAt = performance.now()
    let failure: ExecutionResult['failure']
    try {
      await handlerScope.run(this.#scope, call)
    } catch (error) {
      failure = { error }
    }
    this.#scope.running = false
    // A handler that blocked the event loop returns before its timer can fire.
    if (performance.now() - startedAt > this.timeoutMillis) this.cancel('timeout')
    this.#settle(await this.step.finish(failure))
  }

  #settle(result: ExecutionResult): void {
    this.#settled = true
    clearTimeout(this.#timer)
    this.#resolve(result)
  }
}

const copy = (data: unknown): unknown =>
  typeof data === 'object' && data !== null ? structuredClone(data) : data
