import type { Schemas } from '../generated/openapi.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import { preparePayload, type QueueDefinition } from '../queue-definition.js'
import { type Duration, toMillis } from '../support/duration.js'
import { encode } from '../support/json.js'
import { rejectUnknown, toName } from '../support/options.js'
import { withTraceHeaders } from '../tracing.js'
import type { Headers, Name } from './message.js'
import type { QueueCreator } from './queue-creator.js'
import { encodeTimer, type PeekedTimer, peekTimer, type TimerOperation } from './timer-operation.js'

/** The outcome of a timer operation. */
export type TimerResult = Schemas['TimerResult']

/** Describes a timer. `R` is a result on the client, and the transaction in a transaction. */
export abstract class TimerFields<Input, R> {
  #fields: Partial<TimerOperation> = {}
  #payload: unknown

  /** @internal */
  constructor(protected readonly queue: QueueDefinition<unknown, Input>) {}

  protected abstract submit(operation: TimerOperation): R

  /** Names the timer. Scheduling an existing key replaces it. */
  key(key: Name): this {
    return this.#set({ timerKey: toName(key, 'key') })
  }
  /** The partition of the future message. Default `Default`. */
  partition(name: Name): this {
    return this.#set({ partition: toName(name, 'partition') })
  }
  /** The time until the timer fires. */
  delay(delay: Duration): this {
    return this.#set({ delayMs: toMillis(delay, 'delay') })
  }
  /** Like `delay`, in milliseconds. */
  delayMs(delayMs: number): this {
    return this.#set({ delayMs })
  }
  /** Repeats the timer at a fixed interval. */
  every(period: Duration): this {
    return this.#set({ every: toMillis(period, 'every') })
  }
  /** Repeats the timer on a calendar, by default in UTC. */
  cron(cron: string, timeZone?: string): this {
    return this.#set({ cron, timeZone })
  }
  /** The headers of the future message. */
  headers(headers: Headers): this {
    return this.#set({ headers })
  }
  /** The `transactionId` of the future message. */
  txn(txn: string): this {
    return this.#set({ txn })
  }
  /** The payload of the future message. */
  payload(payload: Input): this {
    this.#payload = payload
    return this
  }

  /** Schedules the timer, or replaces it. */
  schedule(): R {
    return this.submit(this.toSchedule('schedule'))
  }

  /** Removes the timer. A missing one has the status `absent`. */
  cancel(): R {
    return this.submit({
      op: 'cancel',
      queue: this.queue.name,
      timerKey: this.timerKey(),
      txn: this.#fields.txn,
    })
  }

  protected submitEnsure(): R {
    return this.submit(this.toSchedule('ensure'))
  }

  protected timerKey(): string {
    if (this.#fields.timerKey === undefined) throw new TypeError('a timer needs key()')
    return this.#fields.timerKey
  }

  private toSchedule(op: 'schedule' | 'ensure'): TimerOperation {
    const timerKey = this.timerKey()
    if (this.#payload === undefined) throw new TypeError('a timer needs payload()')
    return {
      ...this.#fields,
      op,
      queue: this.queue.name,
      timerKey,
      headers: withTraceHeaders(this.#fields.headers),
      json: encode(this.#payload),
    }
  }

  #set(fields: Partial<TimerOperation>): this {
    Object.assign(this.#fields, fields)
    return this
  }
}

/** A builder for the timers of one queue. */
export class TimerBuilder<Input = unknown> extends TimerFields<Input, Promise<TimerResult>> {
  /** @internal */
  constructor(
    private readonly transport: Transport,
    private readonly queues: QueueCreator,
    queue: QueueDefinition<unknown, Input>,
  ) {
    super(queue)
  }

  /** Like `schedule`, but a recurring timer with the same rule keeps its next run. */
  ensure(): Promise<TimerResult> {
    return this.submitEnsure()
  }

  /** Reads the timer. */
  peek(): Promise<PeekedTimer<Input>> {
    return peekTimer(this.transport, this.queue.name, this.timerKey())
  }

  /** Lists the queue's timers by key. */
  list(options: { limit?: number; after?: string } = {}): Promise<Schemas['TimerList']> {
    rejectUnknown(options, ['limit', 'after'], 'list()')
    return this.transport.send({
      method: 'GET',
      path: route`/timers/${this.queue.name}`,
      query: options,
    })
  }

  protected async submit(operation: TimerOperation): Promise<TimerResult> {
    assertOutsideHandler()
    if (operation.json !== undefined) {
      operation = { ...operation, json: await preparePayload(this.queue, operation.json) }
      await this.queues.ensure(this.queue)
    }
    const body = `{"operations":[${encodeTimer(operation)}]}`
    return (
      await this.transport.writeOnce<{ results: [TimerResult] }>({
        method: 'POST',
        path: route`/timers`,
        expects: 'results',
        queues: [this.queue],
        body,
      })
    ).results[0]
  }
}
