import { randomUUIDv7 } from 'node:crypto'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { ClientContext } from '../client/context.js'
import { Kv } from '../client/kv.js'
import type { Name } from '../client/message.js'
import { QueueBuilder } from '../client/queue-builder.js'
import { TimerBuilder } from '../client/timer.js'
import { Transaction } from '../client/transaction.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { type QueueDefinition, validate } from '../queue-definition.js'
import {
  type Duration,
  fromTemporal,
  type TemporalTime,
  toTimerMillis,
} from '../support/duration.js'
import { copyDecoded } from '../support/json.js'
import { integerAtLeast, rejectUnknown, toName } from '../support/options.js'
import type { WorkerOptions } from '../worker/options.js'
import { chainedRefill } from '../worker/refill-policy.js'
import type { Handler } from '../worker/handler.js'
import type { StagedStep } from '../worker/step.js'
import type { Worker, WorkerExtension } from '../worker/worker.js'
import { BrokerClock } from './broker-clock.js'
import { type CheckReport, checkRuns } from './check.js'
import { type SignalSchemas, toRunId, Workflow } from './definition.js'
import {
  forever,
  isId,
  limits,
  type MessageOf,
  type RunMessage,
  type RunRecord,
  type RunStatus,
  toStored,
  toTime,
  workflowGroup,
} from './formats.js'
import { FunctionPool } from './function-pool.js'
import { HintWatcher } from './hints.js'
import { readRow } from './reads.js'
import { Repairer, type RepairOptions, type RepairReport } from './repair.js'
import { ReplayCache } from './replay-cache.js'
import { assertKeyIsFree, awaitReply, epochOf } from './requests.js'
import { RestoreWatch } from './restore-watch.js'
import { ResultWaiter } from './result.js'
import { scheduleKey, type ScheduleOptions } from './schedule.js'
import { awaitTermination, StartWindow } from './start-window.js'
import { despiteOutage, Starter } from './starter.js'
import { Turn } from './turn.js'
import { warnOfRounding } from './warnings.js'

const workerOptionNames = ['concurrency', 'batch', 'lease', 'grace', 'onEvent'] as const

/** Options of a workflow's worker. `concurrency` counts the runs whose turn is in progress. */
export type WorkflowWorkerOptions = Pick<WorkerOptions, (typeof workerOptionNames)[number]> & {
  /**
   * How many functions may execute at once. By default that is 16 × `concurrency`, in at most
   * `concurrency` runs. With 0, every function holds its run's lease until it ends.
   */
  functions?: number
}

/** Options of `start`. */
export interface StartOptions {
  /** The run stays `queued` until then. */
  at?: Date | TemporalTime
  /** Replaces a run with this id that has ended. */
  again?: boolean
}

/** Options of `request`. */
export interface RequestOptions extends ResultOptions {
  /** A repeat with the same key within an hour sends nothing, and gets the same reply. */
  key?: Name
}

/** Options of `result` and `execute`. */
export interface ResultOptions {
  /** Default `'30s'`. */
  timeout?: Duration
}

type CreateWorker = (
  queue: QueueDefinition,
  options: WorkerOptions<unknown>,
  handler: Handler<unknown, unknown>,
  extension: WorkerExtension,
) => Worker

/** A minute more than a function's default timeout. A turn extends it for longer ones. */
const turnTimeout = '6m'
const defaultConcurrency = 32

function toTimeout(options: ResultOptions, call: string): number {
  rejectUnknown(options, ['timeout'], call)
  return toTimerMillis(options.timeout ?? '30s', 'timeout')
}

/** Starts, steers and executes the runs of one workflow. Create one with `queen.workflow()`. */
export class WorkflowClient<
  Input = unknown,
  Output = unknown,
  Signals extends SignalSchemas = SignalSchemas,
> {
  readonly #starter: Starter
  readonly #results: ResultWaiter
  readonly #repairer: Repairer

  /** @internal */
  constructor(
    private readonly context: ClientContext,
    private readonly workflow: Workflow,
    private readonly createWorker: CreateWorker,
  ) {
    if (!(workflow instanceof Workflow))
      throw new TypeError('workflow() needs the result of defineWorkflow()')
    this.#starter = new Starter(context, workflow.resources)
    this.#results = new ResultWaiter(context.transport, workflow.resources)
    this.#repairer = new Repairer(context, workflow.resources)
  }

  /** Creates a worker that executes the runs. Start it with `run()`. */
  worker(options: WorkflowWorkerOptions = {}): Worker {
    rejectUnknown(options, [...workerOptionNames, 'functions'], "a workflow's worker()")
    const { workflow } = this
    workflow.assertHasCode()
    const { functions, concurrency = defaultConcurrency, ...others } = options
    if (functions !== undefined) integerAtLeast(0, functions, 'functions')
    const { transport } = this.context
    const { queue, records, hints } = workflow.resources
    const pool = new FunctionPool(concurrency, functions, transport)
    const clock = new BrokerClock(transport)
    const watcher = new HintWatcher(hints, (id, hint) => pool.onHint(id, hint))
    const shared = {
      workflow,
      transport,
      pool,
      results: this.#results,
      hints: watcher,
      restores: new RestoreWatch(transport, workflow.resources, watcher),
      // Under the test broker every turn replays, which exposes code that is not deterministic.
      replays: new ReplayCache(transport.probe ? 0 : undefined),
      clock,
      window: new StartWindow(clock),
    }
    const state = { ns: records, initial: undefined, forever: true }
    return this.createWorker(
      queue,
      { ...others, concurrency, group: workflowGroup, state, timeout: turnTimeout },
      (message, step) => new Turn(shared, message, step as StagedStep).take(),
      {
        companions: [shared.hints],
        background: pool,
        abandonsWait: (id) => shared.hints.get(id) === 'terminate',
        refill: chainedRefill,
        onRounded: warnOfRounding,
      },
    )
  }

  /** `started` is false, and nothing changes, while a run with this id is open or retained. */
  start(id: Name, input: Input): Promise<{ started: boolean }>
  start(id: Name, input: Input, options: StartOptions): Promise<{ started: boolean }>
  async start(id: Name, input: Input, options: StartOptions = {}): Promise<{ started: boolean }> {
    rejectUnknown(options, ['at', 'again'], 'start()')
    const key = toRunId(id)
    const at = options.at === undefined ? undefined : toTime(fromTemporal(options.at), 'at')
    const maxBytes = at === undefined ? limits.valueBytes : limits.timedInputBytes
    const message: MessageOf<'start'> = {
      type: 'start',
      input: toStored(input, 'the input', maxBytes),
      at,
    }
    assertOutsideHandler()
    await validate(this.workflow.mailbox, copyDecoded(message))
    return { started: await this.#starter.start(key, message, options.again === true) }
  }

  /** Starts the run `<name>@<due time>` on a schedule. Repeating the call keeps the next due time. */
  async schedule(name: string, input: Input, options: ScheduleOptions): Promise<void> {
    rejectUnknown(options ?? {}, ['cron', 'timeZone', 'every', 'overlap'], 'schedule()')
    const { cron, timeZone, every, overlap } = options ?? {}
    if (cron === undefined ? every === undefined || timeZone !== undefined : every !== undefined)
      throw new TypeError('schedule() needs either every, or cron with an optional timeZone')
    const key = scheduleKey(name)
    const stored = toStored(input, 'the input', limits.timedInputBytes)
    const timer = new TimerBuilder(
      this.context.transport,
      this.context.queues,
      this.workflow.mailbox,
    )
      .key(key)
      .partition(key)
      .payload({ type: 'schedule', name, input: stored, overlap })
    const recurring = cron === undefined ? timer.every(every!) : timer.cron(cron, timeZone)
    await new Kv(this.context.transport).putIfAbsent(
      this.workflow.resources.schedules,
      name,
      '',
      forever,
    )
    await recurring.ensure()
  }

  /** Removes a schedule. The runs that it has started continue. */
  async unschedule(name: string): Promise<void> {
    const { queue, schedules, index } = this.workflow.resources
    await new Transaction(this.context)
      .timer(queue)
      .key(scheduleKey(name))
      .cancel()
      .kv.delete(schedules, name)
      .kv.delete(index, `skipped/${name}`)
      .commit()
  }

  /** Resolves with undefined if the run does not exist. */
  async status(id: Name): Promise<RunStatus<Output> | undefined> {
    const row = await this.#read(toRunId(id))
    if (!row) return undefined
    const { status, version, pending, error, progress } = row.value
    const value = (await this.#results.resultIn(row.value)) as Output
    return { status, version, pending, value, error, ...(progress !== undefined && { progress }) }
  }

  /** Waits for the run's value. Throws `RunFailed`, `Cancelled` or `ResultTimeout`. */
  async result(id: Name, options: ResultOptions = {}): Promise<Output> {
    return (await this.#results.result(toRunId(id), toTimeout(options, 'result()'))) as Output
  }

  /** `start`, then `result`. If the run exists, this is the result of that run. */
  async execute(id: Name, input: Input, options: ResultOptions = {}): Promise<Output> {
    const timeoutMillis = toTimeout(options, 'execute()')
    const { started } = await despiteOutage(() => this.start(id, input), timeoutMillis)
    return (await this.#results.result(toRunId(id), timeoutMillis, started)) as Output
  }

  /** Sends a signal, also before the start. A `key` that was used in the last hour makes it a duplicate. */
  async signal<N extends keyof Signals & string>(
    id: Name,
    name: N,
    value?: StandardSchemaV1.InferInput<Signals[N]>,
    options: { key?: Name } = {},
  ): Promise<void> {
    rejectUnknown(options, ['key'], 'signal()')
    const transactionId = options.key === undefined ? undefined : toName(options.key, 'key')
    await this.#signal(id, name, value, transactionId)
  }

  /** Sends a signal and waits for the code's reply. Throws `RequestRejected`, `RunEnded`, `RunFailed` or `ResultTimeout`. */
  async request<N extends keyof Signals & string>(
    id: Name,
    name: N,
    value?: StandardSchemaV1.InferInput<Signals[N]>,
    { key, ...options }: RequestOptions = {},
  ): Promise<unknown> {
    const timeoutMillis = toTimeout(options, 'request()')
    let replyTo = toName(key ?? randomUUIDv7(), 'key')
    if (!isId(replyTo)) throw new RangeError(`key must be text of 1 to ${limits.idBytes} bytes`)
    const row = await this.#read(toRunId(id))
    const record = row?.value
    // A run that has replaced another must not answer with that one's replies.
    if (key !== undefined && record?.generation) replyTo = `${record.generation}~${replyTo}`
    if (key !== undefined && row)
      await assertKeyIsFree(
        this.context.transport,
        this.workflow.resources,
        toRunId(id),
        replyTo,
        row,
      )
    await this.#signal(id, name, value, replyTo, { replyTo, epoch: record && epochOf(record) })
    return awaitReply(
      this.context.transport,
      this.workflow.resources,
      toRunId(id),
      replyTo,
      timeoutMillis,
    )
  }

  /** Aborts the run's functions, and then makes its cancellable operations throw `Cancelled`. */
  async cancel(id: Name): Promise<void> {
    const key = toRunId(id)
    await this.#push(key, { type: 'cancel' })
      .kv.putIfAbsent(this.workflow.resources.hints, key, 'cancel', forever)
      .commit()
  }

  /**
   * Ends the run and its descendants without calling their code. Once it has returned, none of
   * their functions starts, and none of the run's own commits.
   */
  async terminate(id: Name): Promise<void> {
    const key = toRunId(id)
    await this.#push(key, { type: 'terminate' })
      .kv.put(this.workflow.resources.hints, key, 'terminate', forever)
      .commit()
    await awaitTermination(this.context.transport, this.workflow.resources.records, key)
  }

  /** Replays the run's dead letters, restores its timers, and retries blocked code or failing functions now. */
  async resume(id: Name): Promise<void> {
    await this.#repairer.resume(toRunId(id))
  }

  /** Reopens a failed run at the function that failed, with new attempts. Throws `RetryRefused`. */
  async retry(id: Name): Promise<void> {
    await this.#repairer.retry(toRunId(id))
  }

  /** `resume` for one page of the blocked runs. */
  resumeAll(options: RepairOptions = {}): Promise<RepairReport> {
    return this.#repairer.repairAll('blocked', options)
  }

  /** `retry` for one page of the failed runs. */
  retryAll(options: RepairOptions = {}): Promise<RepairReport> {
    return this.#repairer.repairAll('failed', options)
  }

  /** Replays every open or retryable run against this code. It executes no function and writes nothing. */
  check(): Promise<CheckReport> {
    return checkRuns(this.context.transport, this.workflow)
  }

  async #signal(
    id: Name,
    name: string,
    value: unknown,
    transactionId?: string,
    request?: Pick<MessageOf<'signal'>, 'replyTo' | 'epoch'>,
  ): Promise<void> {
    const calls = this.workflow.within({
      push: (queue, data, { partition }) =>
        new QueueBuilder(this.context, queue).push(
          { ...(data as object), ...request },
          { partition, transactionId },
        ),
    })
    await calls.signal(id, name, value)
  }

  #push(partition: string, data: RunMessage): Transaction {
    return new Transaction(this.context).queue(this.workflow.mailbox).push(data, { partition })
  }

  #read(key: string) {
    return readRow<RunRecord>(this.context.transport, this.workflow.resources.records, key)
  }
}
