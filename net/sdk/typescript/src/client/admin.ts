import type { Operations } from '../generated/openapi.js'
import { type Query, route } from '../http/path.js'
import type { Transport } from '../http/transport.js'
import { encode } from '../support/json.js'
import { forwardAbort } from '../support/async.js'
import { rejectEmptyFilters, rejectUnknown } from '../support/options.js'
import type { Where } from './pop.js'
import { type FlowSettings, toFlowBody } from './flow-settings.js'
import type { QueueCreator } from './queue-creator.js'

type QueryOf<K extends keyof Operations> = Operations[K]['query']
type BodyOf<K extends keyof Operations> = Operations[K]['body']
type ResponseOf<K extends keyof Operations> = Promise<Operations[K]['response']>

/** Who receives a replayed dead letter: by default its own group, and in another queue all. */
export interface ReplayTarget {
  deliverTo?: 'group' | 'all'
}

/** Rate and concurrency limits of a group and its keys, and the keys' weights and priorities. */
export type FlowPolicy = BodyOf<'setFlow'>

const flowPath = (group: string, queue: string) =>
  route`/consumer-groups/${group}/queues/${queue}/flow`

/** Inspection and administration. Results are the broker's JSON, and HTTP errors throw. */
export class Admin {
  /** @internal */
  constructor(
    private readonly transport: Transport,
    private readonly closing: AbortSignal,
    private readonly queues: QueueCreator,
  ) {}

  /** Totals over all queues. */
  getOverview(): ResponseOf<'getOverview'> {
    return this.#get(route`/resources/overview`)
  }

  /** Totals by namespace label. */
  getNamespaces(): ResponseOf<'listNamespaces'> {
    return this.#get(route`/resources/namespaces`)
  }

  /** Totals by task label. */
  getTasks(): ResponseOf<'listTasks'> {
    return this.#get(route`/resources/tasks`)
  }

  /** Lists queues. */
  listQueues(query: QueryOf<'listQueues'> = {}): ResponseOf<'listQueues'> {
    return this.#get(route`/resources/queues`, query)
  }

  /** A queue with its options and partitions. */
  getQueue(queue: string): ResponseOf<'getQueue'> {
    return this.#get(route`/resources/queues/${queue}`)
  }

  /** The partitions with the most pending messages. */
  getPartitions(query: QueryOf<'listPartitions'> = {}): ResponseOf<'listPartitions'> {
    return this.#get(route`/resources/partitions`, query)
  }

  /** Lists messages, newest first. */
  listMessages(query: QueryOf<'listMessages'> = {}): ResponseOf<'listMessages'> {
    return this.#get(route`/messages`, query)
  }

  /** One message with its status. */
  getMessage(partitionId: string, transactionId: string): ResponseOf<'getMessage'> {
    return this.#get(route`/messages/${partitionId}/${transactionId}`)
  }

  /** The trace events with a name. */
  getTracesByName(
    name: string,
    query: QueryOf<'listTracesByName'> = {},
  ): ResponseOf<'listTracesByName'> {
    return this.#get(route`/traces/by-name/${name}`, query)
  }

  /** Lists trace names. */
  getTraceNames(query: QueryOf<'listTraceNames'> = {}): ResponseOf<'listTraceNames'> {
    return this.#get(route`/traces/names`, query)
  }

  /** The trace events of a message. */
  getTracesForMessage(
    partitionId: string,
    transactionId: string,
    query: QueryOf<'listTraces'> = {},
  ): ResponseOf<'listTraces'> {
    return this.#get(route`/traces/${partitionId}/${transactionId}`, query)
  }

  /** Message, lease and throughput totals. */
  getStatus(query: QueryOf<'getStatus'> = {}): ResponseOf<'getStatus'> {
    return this.#get(route`/status`, query)
  }

  /** The status of each queue. */
  getQueueStats(query: QueryOf<'listQueueStatus'> = {}): ResponseOf<'listQueueStatus'> {
    return this.#get(route`/status/queues`, query)
  }

  /** The status of one queue. */
  getQueueDetail(
    queue: string,
    query: QueryOf<'getQueueStatus'> = {},
  ): ResponseOf<'getQueueStatus'> {
    return this.#get(route`/status/queues/${queue}`, query)
  }

  /** Pushed messages over time. */
  getAnalytics(query: QueryOf<'getMessageCounts'> = {}): ResponseOf<'getMessageCounts'> {
    return this.#get(route`/status/analytics`, query)
  }

  /** Lists consumer groups with their lag. */
  listConsumerGroups(query: QueryOf<'listGroups'> = {}): ResponseOf<'listGroups'> {
    return this.#get(route`/consumer-groups`, query)
  }

  /** A group's position in each queue. */
  getConsumerGroup(group: string, query: QueryOf<'getGroup'> = {}): ResponseOf<'getGroup'> {
    return this.#get(route`/consumer-groups/${group}`, query)
  }

  /** The node's health. An unhealthy node throws with status 503. */
  health(): ResponseOf<'health'> {
    return this.#get('/health')
  }

  /** The node's process metrics. */
  metrics(): ResponseOf<'metrics'> {
    return this.#get('/metrics')
  }

  /** CPU, memory and disk over time. */
  getSystemMetrics(query: QueryOf<'getSystemMetrics'> = {}): ResponseOf<'getSystemMetrics'> {
    return this.#get(route`/analytics/system-metrics`, query)
  }

  /** The nodes' activity over time. */
  getWorkerMetrics(query: QueryOf<'getWorkerMetrics'> = {}): ResponseOf<'getWorkerMetrics'> {
    return this.#get(route`/analytics/worker-metrics`, query)
  }

  /** The backlog of a group, or by default of the slowest one. */
  getQueueDepth(queue: string, group?: string): ResponseOf<'getDepth'> {
    return this.#get(route`/resources/queues/${queue}/depth`, { group })
  }

  /** The partitions whose oldest pending message is at least this old. */
  getLaggingConsumers(minLagSeconds = 60): ResponseOf<'listLagging'> {
    return this.#get(route`/consumer-groups/lagging`, { minLagSeconds })
  }

  /** Removes the dead letters of a message. */
  deleteMessage(partitionId: string, transactionId: string): ResponseOf<'removeDeadLetters'> {
    return this.transport.write({
      method: 'DELETE',
      path: route`/messages/${partitionId}/${transactionId}`,
    })
  }

  /** Replays the newest dead letter of a message to the group that gave it up. */
  retryMessage(partitionId: string, transactionId: string): ResponseOf<'retryMessage'> {
    return this.#post(route`/messages/${partitionId}/${transactionId}/retry`)
  }

  /** Replays one dead letter. */
  replayDeadLetter(
    id: string,
    options: BodyOf<'replayDeadLetter'> & ReplayTarget = {},
  ): ResponseOf<'replayDeadLetter'> {
    return this.transport.write({ method: 'POST', path: route`/dlq/${id}/replay`, body: options })
  }

  /** Replays the matching dead letters of a queue. */
  async replayDeadLetters(
    options: BodyOf<'replayDeadLetters'> & ReplayTarget,
  ): ResponseOf<'replayDeadLetters'> {
    const call = 'replayDeadLetters()'
    const filters = ['consumerGroup', 'partition', 'signature', 'where', 'from', 'to']
    rejectUnknown(options, ['queue', ...filters, 'limit', 'dryRun', 'deliverTo', 'strict'], call)
    rejectEmptyFilters(options, filters, call)
    return this.transport.replay({ method: 'POST', path: route`/dlq/replay`, body: options })
  }

  /** Moves a group's cursors in a queue. */
  seekConsumerGroup(group: string, queue: string, position: BodyOf<'seek'>): ResponseOf<'seek'> {
    return this.#post(route`/consumer-groups/${group}/queues/${queue}/seek`, position)
  }

  /** Stops deliveries from a queue to a group. */
  pauseConsumerGroup(group: string, queue: string): ResponseOf<'pauseGroup'> {
    return this.#post(route`/consumer-groups/${group}/queues/${queue}/pause`, { paused: true })
  }

  /** Resumes deliveries. */
  resumeConsumerGroup(group: string, queue: string): ResponseOf<'pauseGroup'> {
    return this.#post(route`/consumer-groups/${group}/queues/${queue}/pause`, { paused: false })
  }

  /** Replaces a group's flow policy on a queue, which must exist, including limits that an operator has added. Live leases continue. */
  setFlowPolicy(group: string, queue: string, policy: FlowPolicy): ResponseOf<'setFlow'>
  /** The same, with rates such as `{ messages: 100, per: '1m' }`. */
  setFlowPolicy(group: string, queue: string, policy: FlowSettings): ResponseOf<'setFlow'>
  async setFlowPolicy(group: string, queue: string, policy: FlowSettings): ResponseOf<'setFlow'> {
    this.queues.declareFlow(queue, flowPath(group, queue))
    return this.transport.write({
      method: 'PUT',
      path: flowPath(group, queue),
      body: toFlowBody(policy),
    })
  }

  /** Like `setFlowPolicy`, but stored `keys` that the policy does not name stay. Use this one at startup. */
  async ensureFlowPolicy(
    group: string,
    queue: string,
    policy: FlowPolicy | FlowSettings,
  ): ResponseOf<'setFlow'> {
    const [path, body] = [flowPath(group, queue), encode(toFlowBody(policy))]
    const response = await this.transport.write<Awaited<ResponseOf<'setFlow'>>>({
      method: 'PUT',
      path,
      query: { keepKeys: true },
      body,
    })
    this.queues.declareFlow(queue, path, body)
    return response
  }

  /** A group's flow policy, or `flow: null`, with its leases and the keys that have most partitions waiting. */
  getFlowPolicy(group: string, queue: string): ResponseOf<'getFlow'> {
    return this.#get(flowPath(group, queue))
  }

  /** Removes a group's flow policy, if it has one. */
  clearFlowPolicy(group: string, queue: string): ResponseOf<'deleteFlow'> {
    this.queues.declareFlow(queue, flowPath(group, queue))
    return this.transport.write({ method: 'DELETE', path: flowPath(group, queue) })
  }

  /** Deletes a group in one queue. */
  deleteConsumerGroupForQueue(
    group: string,
    queue: string,
    deleteMetadata = true,
  ): ResponseOf<'deleteGroupInQueue'> {
    return this.transport.write({
      method: 'DELETE',
      path: route`/consumer-groups/${group}/queues/${queue}`,
      query: { deleteMetadata },
    })
  }

  /** Changes a group's filter for messages that are pushed from now on. */
  updateConsumerGroupWhere(
    group: string,
    queue: string,
    where: Where,
  ): ResponseOf<'subscribeGroup'> {
    return this.#post(route`/consumer-groups/${group}/subscription`, { queue, where })
  }

  /** Waits for changes to a key or prefix. Pass the result's `next` as `after` to continue. */
  async watchKeys(
    watch: BodyOf<'watchKeys'>,
    options: { signal?: AbortSignal } = {},
  ): ResponseOf<'watchKeys'> {
    const stop = new AbortController()
    const links = [options.signal, this.closing].map((signal) => forwardAbort(signal, stop))
    try {
      return await this.transport.send({
        method: 'POST',
        path: route`/kv/watch`,
        body: watch,
        waitMillis: watch.timeoutMs ?? 30_000,
        signal: stop.signal,
      })
    } finally {
      for (const unlink of links) unlink()
    }
  }

  #get<T>(path: string, query?: Query): Promise<T> {
    return this.transport.send({ method: 'GET', path, query })
  }

  #post<T>(path: string, body?: object): Promise<T> {
    return this.transport.write({ method: 'POST', path, body })
  }
}
