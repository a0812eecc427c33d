import { toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Request, Transport } from '../http/transport.js'
import type { Message } from './message.js'
import { newPopName, type PopName } from './pop-name.js'
import { recoveryOf } from './pop-recovery.js'

/** A filter: the broker's expression language, or a list of conditions. */
export type Where = string | readonly { field: string; op: string; value?: unknown }[]

/** An event to record about a message. */
export interface TraceEvent {
  data: unknown
  eventType?: string
  traceName?: string | string[]
  traceNames?: string | string[]
}

/** A message from `pop` or `consume`. `trace` reports a failure in its result and never throws. */
export type TracedMessage<T = unknown> = Message<T> & {
  trace(event: TraceEvent): Promise<{ success: boolean; error?: string }>
}

/** The messages of a pop, and the sizes that the broker chose. */
export interface PopResult<T = unknown> {
  messages: TracedMessage<T>[]
  autopilot: Schemas['Popped']['autopilot'] | null
}

export interface PopSettings {
  queue?: string
  partition?: string
  namespace?: string
  task?: string
  consumerGroup?: string
  batch?: number
  partitions?: number
  autopilot: boolean
  wait: boolean
  timeout: number
  subscriptionMode?: string
  subscriptionFrom?: string | Date
  where?: string
  conflation?: boolean
  autoAck?: boolean
}

/** A partition with messages for a group. `state` says what delays it, and `until` when that ends. */
export type HeldPartition = Schemas['HeldBack']

function popPath(queue: string | undefined, partition = 'Default'): string {
  if (queue === undefined) return route`/pop`
  return partition === 'Default'
    ? route`/pop/queue/${queue}`
    : route`/pop/queue/${queue}/partition/${partition}`
}

export async function explain(
  transport: Transport,
  settings: PopSettings,
): Promise<HeldPartition[]> {
  const { queue, partition, consumerGroup, subscriptionMode, subscriptionFrom, where, conflation } =
    settings
  const { partitions } = await transport.send<Schemas['Popped']>({
    method: 'GET',
    path: popPath(queue, partition),
    query: { consumerGroup, subscriptionMode, subscriptionFrom, where, conflation, explain: true },
    affinity: queue,
  })
  return partitions ?? []
}

export async function pop<T>(
  transport: Transport,
  settings: PopSettings,
  signal: AbortSignal,
  name = newPopName(),
): Promise<PopResult<T>> {
  return toResult(transport, await transport.write(popRequest(settings, signal, name)))
}

/** The batch that an interrupted pop has leased, if a node returns it in time. */
export async function recoverBatch(
  transport: Transport,
  settings: PopSettings,
  name: PopName,
): Promise<TracedMessage[]> {
  try {
    const repeat = recoveryOf(popRequest(settings, undefined, name), transport)
    return toResult(transport, await transport.send(repeat)).messages
  } catch (error) {
    transport.log.write(
      'warn',
      `an interrupted pop may hold a lease until it expires: ${toError(error).message}`,
    )
    return []
  }
}

function popRequest(
  settings: PopSettings,
  signal: AbortSignal | undefined,
  name: PopName,
): Request {
  const { queue, partition, namespace, task, ...query } = settings
  if (queue === undefined && namespace === undefined && task === undefined) {
    throw new TypeError('a pop needs a queue, a namespace or a task')
  }
  if (!query.autopilot) {
    query.batch ??= 1
    query.partitions ??= 1
  }
  return {
    method: 'GET',
    path: popPath(queue, partition),
    query: queue === undefined ? { ...query, namespace, task } : query,
    affinity: queue,
    waitMillis: query.wait ? query.timeout : 0,
    expects: 'messages',
    signal,
    drainOnAbort: true,
    // Without a lease there is no batch to return again.
    ...(query.autoAck ? undefined : name),
    unrepeatable: query.autoAck ?? false,
  }
}

function toResult<T>(transport: Transport, response: Schemas['Popped'] | undefined): PopResult<T> {
  const messages = (response?.messages ?? []).map((message) =>
    withTrace(transport, message as Message<T>),
  )
  return { messages, autopilot: response?.autopilot ?? null }
}

function withTrace<T>(transport: Transport, message: Message<T>): TracedMessage<T> {
  const trace = async (event: TraceEvent) => {
    const { transactionId, partitionId, consumerGroup } = message
    try {
      const { traceName, ...fields } = event
      const body = { transactionId, partitionId, consumerGroup, traceNames: traceName, ...fields }
      return await transport.send<{ success: boolean }>({
        method: 'POST',
        path: route`/traces`,
        body,
      })
    } catch (error) {
      return { success: false, error: toError(error).message }
    }
  }
  // Not enumerable, so that messages can be cloned and compared.
  return Object.defineProperty(message, 'trace', { value: trace }) as TracedMessage<T>
}
