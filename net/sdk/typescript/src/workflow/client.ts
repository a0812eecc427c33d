import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { ClientContext } from '../client/context.js'
import type { Name } from '../client/message.js'
import { QueueBuilder } from '../client/queue-builder.js'
import { Transaction } from '../client/transaction.js'
import { assertOutsideHandler } from '../handler-scope.js'
import { route } from '../http/path.js'
import { type QueueDefinition, validate } from '../queue-definition.js'
import { type Duration, toTimerMillis } from '../support/duration.js'
import { copyDecoded } from '../support/json.js'
import { rejectUnknown, toName } from '../support/options.js'
import type { WorkerOptions } from '../worker/options.js'
import type { Handler, StagedStep } from '../worker/step.js'
import type { Worker, WorkerExtension } from '../worker/worker.js'
import { type CheckReport, checkRuns } from './check.js'
import { ClaimWatcher } from './claim-watcher.js'
import { type SignalSchemas, toRunId, Workflow } from './definition.js'
import {
  type Hint,
  hintExpiry,
  isOpen,
  type RunMessage,
  type RunRecord,
  type RunStatus,
  toStored,
  workflowGroup,
} from './formats.js'
import { HintWatcher } from './hints.js'
import { PageCache } from './page-cache.js'
import { readRow } from './reads.js'
import { ResultWaiter } from './result.js'
import { Starter } from './starter.js'
import { Turn } from './turn.js'

const workerOptionNames = ['concurrency', 'batch', 'lease', 'grace', 'onEvent'] as const

/** Options of a workflow's worker. `concurrency` counts the runs whose turn is in progress. */
export type WorkflowWorkerOptions = Pick<WorkerOptions, (typeof workerOptionNames)[number]>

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
/** A commit creates its runs' next messages, so small batches would otherwise stay small. */
const gatherMillis = 20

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

  /** @internal */
  constructor(
    private readonly context: ClientContext,
    private readonly workflow: Workflow,
    private readonly createWorker: CreateWorker,
  ) {
    if (!(workflow instanceof Workflow))
      throw new TypeError('workflow() needs the result of defineWorkflow()')
    this.#starter = new Starter(context, workflow.resources)
    this.#results = new ResultWaiter(context.transport, workflow.resources.records)
  }

  /** Creates a worker that executes the runs. Start it with `run()`. */
  worker(options: WorkflowWorkerOptions = {}): Worker {
    rejectUnknown(options, workerOptionNames, "a workflow's worker()")
    const { workflow } = this
    const { queue, records, hints } = workflow.resources
    const shared = {
      workflow,
      hints: new HintWatcher(hints),
      pages: new PageCache(),
      transport: this.context.transport,
    }
    const claims = new ClaimWatcher(records)
    const state = { ns: records, initial: undefined, forever: true }
    return this.createWorker(
      queue,
      {
        ...options,
        concurrency: options.concurrency ?? 32,
        group: workflowGroup,
        state,
        timeout: turnTimeout,
      },
      (message, step) => new Turn(shared, message, step as StagedStep).take(),
      {
        companions: [shared.hints, claims],
        isUnclaimed: claims.isUnclaimed,
        chainsSteps: true,
        gatherMillis,
      },
    )
  }

  /** `started` is false, and nothing changes, while a run with this id is open or retained. */
  async start(id: Name, input: Input): Promise<{ started: boolean }> {
    const key = toRunId(id)
    const message: RunMessage = { type: 'start', input: toStored(input, 'the input') }
    assertOutsideHandler()
    await validate(this.workflow.mailbox, copyDecoded(message))
    return { started: await this.#starter.start(key, message) }
  }

  /** Resolves with undefined if the run does not exist. */
  async status(id: Name): Promise<RunStatus<Output> | undefined> {
    const row = await this.#read(toRunId(id))
    if (!row) return undefined
    const { status, version, pending, value, error } = row.value
    return { status, version, pending, value: value as Output, error }
  }

  /** Waits for the run's value. Throws `RunFailed`, `Cancelled` or `ResultTimeout`. */
  async result(id: Name, options: ResultOptions = {}): Promise<Output> {
    return (await this.#results.result(toRunId(id), toTimeout(options, 'result()'))) as Output
  }

  /** `start`, then `result`. If the run exists, this is the result of that run. */
  async execute(id: Name, input: Input, options: ResultOptions = {}): Promise<Output> {
    toTimeout(options, 'execute()')
    await this.start(id, input)
    return this.result(id, options)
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
    const calls = this.workflow.within({
      push: (queue, data, { partition }) =>
        new QueueBuilder(this.context, queue).push({ data, partition, transactionId }),
    })
    await calls.signal(id, name, value)
  }

  /** Makes the run's open operations throw `Cancelled`, once. Its code can then compensate. */
  cancel(id: Name): Promise<void> {
    return this.#stop(id, 'cancel')
  }

  /** Ends the run without calling its code, and cancels its children. */
  terminate(id: Name): Promise<void> {
    return this.#stop(id, 'terminate')
  }

  /** Replays the run's dead letters, and retries a blocked run or failed functions now. */
  async resume(id: Name): Promise<void> {
    const partition = toRunId(id)
    const { queue } = this.workflow.resources
    await this.context.transport.write({
      method: 'POST',
      path: route`/dlq/replay`,
      body: { queue: queue.name, partition, consumerGroup: workflowGroup, limit: 10_000 },
    })
    const record = (await this.#read(partition))?.value
    if (record && isOpen(record))
      await this.#push(partition, { type: 'retry', uid: record.uid! }).commit()
  }

  /** Replays every open run against this code. It executes no function and writes nothing. */
  check(): Promise<CheckReport> {
    return checkRuns(this.context.transport, this.workflow)
  }

  async #stop(id: Name, type: Hint): Promise<void> {
    const key = toRunId(id)
    await this.#push(key, { type })
      .kv.put(this.workflow.resources.hints, key, type, hintExpiry)
      .commit()
  }

  #push(partition: string, data: RunMessage): Transaction {
    return new Transaction(this.context).queue(this.workflow.mailbox).push({ data, partition })
  }

  #read(key: string) {
    return readRow<RunRecord>(this.context.transport, this.workflow.resources.records, key)
  }
}
