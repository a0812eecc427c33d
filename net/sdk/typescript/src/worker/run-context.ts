// What all partitions of one worker share.
import type { Message } from '../client/message.js'
import type { OverdueHandlers } from '../client/overdue-handlers.js'
import type { QueueCreator } from '../client/queue-creator.js'
import type { QueueDefinition } from '../queue-definition.js'
import type { Claims } from './claims.js'
import type { Committer } from './committer.js'
import type { WorkerEvent } from './events.js'
import type { ExpiryHistory } from './expiry-history.js'
import type { FailurePolicy } from './failures.js'
import type { Handler } from './handler.js'
import type { WorkerSettings } from './options.js'
import type { Reader } from './reader.js'
import type { Slots } from './slots.js'
import type { TimeoutStarter } from './timeout-starter.js'
import type { Turns } from './turns.js'

export interface RunnerContext {
  queue: QueueDefinition
  settings: WorkerSettings
  handler: Handler<unknown, unknown>
  failures: FailurePolicy
  queues: QueueCreator
  timeouts: TimeoutStarter
  /** What waits for a handler when it stops. */
  owners: readonly object[]
  hadOutageSince: (time: number) => boolean
  /** Rereads the queue's options. Never rejects. */
  refreshOptions(): Promise<void>
  /** Renews the message's lease, and resolves with whether that still covers its partition. */
  holdsLease(message: Message, signal: AbortSignal): Promise<boolean>
}

export interface RunContext extends RunnerContext {
  reader: Reader
  committer: Committer
  turns: Turns
  slots: Slots
  expiries: ExpiryHistory
  claims: Claims
  /** A workflow's worker has none, because a turn that hangs has no effects of its own. */
  overdue?: OverdueHandlers
  stopping: AbortSignal
  emit(event: WorkerEvent): void
  /** The run keeps its slot for an unknown time, so no leased partition should wait for it. */
  onStalled(): void
  /** Whether the partition's step must stop waiting for a full queue. */
  abandonsWait?: (partition: string) => boolean
}
