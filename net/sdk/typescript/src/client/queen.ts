import type { Operations } from '../generated/openapi.js'
import { handlerScope, isCalledBy } from '../handler-scope.js'
import { route } from '../http/path.js'
import { Transport } from '../http/transport.js'
import { type QueueRef, toDefinition } from '../queue-definition.js'
import { PendingTasks, sharedController } from '../support/async.js'
import { Log } from '../support/log.js'
import { integerAtLeast, rejectSurplus, toList } from '../support/options.js'
import { LeaseKeeper } from '../worker/keeper.js'
import type { WorkerOptions } from '../worker/options.js'
import type { Handler } from '../worker/handler.js'
import { Turns } from '../worker/turns.js'
import { Worker } from '../worker/worker.js'
import { WorkflowClient } from '../workflow/client.js'
import type { SignalSchemas, Workflow } from '../workflow/definition.js'
import {
  type Ackable,
  type AckOptions,
  type AckResult,
  type AckStatus,
  type BatchAckResult,
  renewLease,
  type RenewResult,
  sendAcks,
  throwIfOutOfOrder,
  toAck,
} from './ack.js'
import { Admin } from './admin.js'
import { Buffers, type BufferStats } from './buffer.js'
import type { ClientContext } from './context.js'
import { Kv } from './kv.js'
import { Lock, type LockOptions } from './lock.js'
import { Locks } from './locks.js'
import { type QueenOptions, toBearerToken, toTransportSettings } from './options.js'
import { PushMerger } from './push-merger.js'
import { QueueBuilder } from './queue-builder.js'
import { QueueCreator } from './queue-creator.js'
import { Activities } from './signals.js'
import { TimerBuilder } from './timer.js'
import { Transaction } from './transaction.js'

type Renewable = string | { leaseId?: string | null }

/** A client of one broker or cluster. Create one per process and share it. */
export class Queen {
  /** Keys and values. */
  readonly kv: Kv
  /** Stateless lock operations. */
  readonly locks: Locks
  /** Inspection and administration. */
  readonly admin: Admin
  readonly #context: ClientContext
  readonly #keeper: LeaseKeeper
  readonly #turns = new Turns()
  readonly #closing = sharedController()
  #closed?: Promise<void>

  constructor(target: string | readonly string[] | QueenOptions) {
    const options = (
      typeof target === 'string'
        ? { url: target }
        : Array.isArray(target)
          ? { urls: target }
          : (target ?? {})
    ) as QueenOptions
    const log = new Log(options.logger, options.structuredLogs ?? false)
    if (arguments.length > 1)
      throw new TypeError('new Queen() takes one argument; pass { url, ...options }')
    const transport = new Transport(toTransportSettings(options), toBearerToken(options), log)
    const closing = this.#closing.signal
    const queues = new QueueCreator(transport)
    transport.queueGuard = queues
    const activities = new Activities(options.handleSignals ?? true)
    this.#context = {
      transport,
      closing,
      queues,
      activities,
      pushes: new PushMerger(transport),
      pendingPushes: new PendingTasks(),
      buffers: new Buffers(transport, queues, activities, closing),
      deliveries: new Map(),
    }
    this.#keeper = new LeaseKeeper(transport)
    this.kv = new Kv(transport)
    this.locks = new Locks(transport)
    this.admin = new Admin(transport, closing, queues)
  }

  /** Creates a worker whose handler's effects commit exactly once with the ack. Start it with `run()`. */
  worker<T, S = undefined>(
    queue: QueueRef<T, unknown>,
    options: WorkerOptions<S>,
    handler: Handler<T, S>,
  ): Worker {
    return new Worker(
      this.#context,
      this.#keeper,
      this.#turns,
      toDefinition(queue),
      options as WorkerOptions<unknown>,
      handler as Handler<unknown, unknown>,
    )
  }

  /** The runs of a workflow, and their worker. */
  workflow<Input, Output, Signals extends SignalSchemas>(
    workflow: Workflow<Input, Output, Signals>,
  ): WorkflowClient<Input, Output, Signals> {
    return new WorkflowClient(
      this.#context,
      workflow,
      (...rest) => new Worker(this.#context, this.#keeper, this.#turns, ...rest),
    )
  }

  /** Starts a call on a queue. Without a queue, pops select by `namespace` and `task`. */
  queue<Output = unknown, Input = Output>(
    queue?: QueueRef<Output, Input>,
  ): QueueBuilder<Output, Input> {
    if (arguments.length > 1)
      throw new TypeError('queue() takes no options; pass it defineQueue(name, options)')
    return new QueueBuilder(this.#context, queue === undefined ? undefined : toDefinition(queue))
  }

  /** Starts a transaction. */
  transaction(): Transaction {
    return new Transaction(this.#context)
  }

  /** Starts a timer operation. */
  timer<Input>(queue: QueueRef<unknown, Input>): TimerBuilder<Input> {
    return new TimerBuilder(this.#context.transport, this.#context.queues, toDefinition(queue))
  }

  /** Creates a handle for a lock. It holds nothing until `acquire` or `run`. */
  lock(name: string, options: LockOptions): Lock {
    return this.semaphore(name, 1, options)
  }

  /** Creates a handle for one of `limit` permits. */
  semaphore(name: string, limit: number, options: LockOptions): Lock {
    return new Lock(this.#context, name, integerAtLeast(1, limit, 'limit'), options ?? {})
  }

  /**
   * Acks messages. Throws `AckError` if one would pass an unfinished message, and throws if the
   * request fails. Any other rejection, such as of an expired lease, resolves with `success: false`.
   */
  ack(message: Ackable, status?: AckStatus, options?: AckOptions): Promise<AckResult>
  ack(
    messages: readonly Ackable[],
    status?: AckStatus,
    options?: AckOptions,
  ): Promise<BatchAckResult>
  async ack(
    messages: Ackable | readonly Ackable[],
    status: AckStatus = true,
    options: AckOptions = {},
  ): Promise<AckResult | BatchAckResult> {
    rejectSurplus(arguments.length, 3, 'ack()')
    const result = await sendAcks(
      this.#context,
      toList(messages).map((message) => toAck(message, status, options)),
    )
    throwIfOutOfOrder(result.results)
    return Array.isArray(messages) ? result : result.results[0]!
  }

  /** Extends leases by their queue's `leaseTime`. A list gives one result per distinct lease. */
  renew(lease: Renewable): Promise<RenewResult>
  renew(leases: readonly Renewable[]): Promise<RenewResult[]>
  async renew(leases: Renewable | readonly Renewable[]): Promise<RenewResult | RenewResult[]> {
    const ids = toList(leases).map((lease) => {
      const id = typeof lease === 'string' ? lease : lease.leaseId
      if (!id) throw new TypeError('renew() needs a lease id or a message that has one')
      return id
    })
    const results = await Promise.all([...new Set(ids)].map((id) => renewLease(this.#context, id)))
    return Array.isArray(leases) ? results : results[0]!
  }

  /** Sends all buffered messages. */
  flushAllBuffers(): Promise<void> {
    return this.#context.buffers.flush()
  }

  /** Describes the push buffers. */
  getBufferStats(): BufferStats {
    return this.#context.buffers.stats()
  }

  /** Deletes a group in all queues. */
  deleteConsumerGroup(
    group: string,
    deleteMetadata = true,
  ): Promise<Operations['deleteGroup']['response']> {
    return this.#context.transport.write({
      method: 'DELETE',
      path: route`/consumer-groups/${group}`,
      query: { deleteMetadata },
    })
  }

  /** Sets the time from which a group reads the partitions that it has not read yet. */
  updateConsumerGroupTimestamp(
    group: string,
    subscriptionTimestamp: string | Date,
  ): Promise<Operations['subscribeGroup']['response']> {
    return this.#context.transport.write({
      method: 'POST',
      path: route`/consumer-groups/${group}/subscription`,
      body: { subscriptionTimestamp },
    })
  }

  /** Makes SIGTERM and SIGINT stop workers and consumers and flush buffers. This is the default. */
  enableGracefulShutdown(): this {
    this.#context.activities.handleSignals(true)
    return this
  }

  /** Leaves signals to the application. */
  disableGracefulShutdown(): this {
    this.#context.activities.handleSignals(false)
    return this
  }

  /**
   * Stops workers and consumers, finishes pushes, releases locks and closes sockets. Inside one of
   * the client's handlers it only begins to, because closing waits for that handler.
   */
  close(): Promise<void> {
    const closed = (this.#closed ??= handlerScope.run(undefined, () => this.#close()))
    if (!isCalledBy(this.#context)) return closed
    this.#context.transport.log.notify('close()', () => closed)
    return Promise.resolve()
  }

  async #close(): Promise<void> {
    const { activities, buffers, pendingPushes, transport } = this.#context
    this.#closing.abort()
    await activities.finish('consumer')
    try {
      await buffers.flush()
    } finally {
      await pendingPushes.settled()
      await activities.finish('lock')
      await this.#keeper.close()
      transport.close()
      activities.handleSignals(false)
    }
  }
}
