import type { Message } from '../client/message.js'
import { describeError, isBelowLevel } from '../errors.js'

/** What a worker reports to `onEvent`. */
export type WorkerEvent =
  /** The steps of these messages committed in one transaction. */
  | { type: 'committed'; messages: Message[] }
  /** Under the queue's backoff, `delayMillis` is the delay before jitter shortens it. */
  | { type: 'retried'; message: Message; error: Error; delayMillis: number }
  | { type: 'deadLettered'; message: Message; error: Error }
  /** These messages will be delivered again. */
  | { type: 'leaseLost'; messages: Message[]; reason: string }
  /** The step of `message` pushes to a full `queue`. It keeps its lease and commits when there is room. */
  | { type: 'queueFull'; message: Message; queue: string }
  /** The event loop did not run for this long. */
  | { type: 'blocked'; millis: number }
  | { type: 'connection'; state: 'lost' | 'restored'; error?: Error }

const name = (message: Message) =>
  `message ${message.id} of partition ${JSON.stringify(message.partition)}`

/** The default log line. Commits have none. */
export function describeEvent(event: WorkerEvent): string | undefined {
  switch (event.type) {
    case 'committed':
      return undefined
    case 'retried':
      return `${name(event.message)} will be retried in ${event.delayMillis} ms: ${describeError(event.error)}`
    case 'deadLettered':
      return `${name(event.message)} was dead-lettered: ${describeError(event.error)}`
    case 'leaseLost':
      return `lost the lease on ${name(event.messages[0]!)}: ${event.reason}`
    case 'queueFull':
      return `${name(event.message)} waits for room in queue "${event.queue}"`
    case 'blocked':
      return `the event loop was blocked for ${event.millis} ms`
    case 'connection':
      // The session logs it, even during an outage that began with another error.
      if (isBelowLevel(event.error)) return undefined
      return `connection ${event.state}${event.error ? `: ${describeError(event.error)}` : ''}`
  }
}
