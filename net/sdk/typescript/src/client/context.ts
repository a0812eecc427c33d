import type { Transport } from '../http/transport.js'
import type { Buffers } from './buffer.js'
import type { Deliveries } from './deliveries.js'
import type { Lock } from './lock.js'

/** What the parts of one client share. */
export interface ClientContext {
  readonly transport: Transport
  readonly buffers: Buffers
  readonly deliveries: Deliveries
  readonly heldLocks: Set<Lock>
  /** Aborts when `close()` begins. */
  readonly closing: AbortSignal
  /** Running consumers and workers, which `close()` waits for. */
  readonly tasks: Set<Promise<unknown>>
}

export async function tracked<T>(context: ClientContext, task: Promise<T>): Promise<T> {
  context.tasks.add(task)
  try {
    return await task
  } finally {
    context.tasks.delete(task)
  }
}
