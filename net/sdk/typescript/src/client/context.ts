import type { Transport } from '../http/transport.js'
import type { PendingTasks } from '../support/async.js'
import type { Buffers } from './buffer.js'
import type { Deliveries } from './deliveries.js'
import type { PushMerger } from './push-merger.js'
import type { QueueCreator } from './queue-creator.js'
import type { Activities } from './signals.js'

/** What the parts of one client share. */
export interface ClientContext {
  readonly transport: Transport
  readonly queues: QueueCreator
  readonly pushes: PushMerger
  /** The unbuffered pushes that `close()` waits for. */
  readonly pendingPushes: PendingTasks
  readonly buffers: Buffers
  readonly deliveries: Deliveries
  readonly activities: Activities
  /** Aborts when `close()` begins. */
  readonly closing: AbortSignal
}

/** Registers a running worker or consumer, which `close()` and signals stop and wait for. */
export async function tracked<T>(
  { activities }: ClientContext,
  task: Promise<T>,
  stop: AbortController,
): Promise<T> {
  const end = activities.begin({
    kind: 'consumer',
    finish: () => (stop.abort(), Promise.allSettled([task])),
  })
  try {
    return await task
  } finally {
    end()
  }
}
