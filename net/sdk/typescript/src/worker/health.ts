import type { WorkerEvent } from './events.js'

/** A snapshot of a worker, for a liveness probe or metrics. */
export interface WorkerHealth {
  /** Whether the worker runs, reaches the broker, and has a slot without a stuck handler. */
  healthy: boolean
  state: 'starting' | 'running' | 'stopping' | 'stopped'
  /** False during an outage. */
  connected: boolean
  /** The worker's `concurrency`. */
  slots: number
  /** Slots that a partition occupies. */
  busy: number
  /** Handlers in progress. */
  running: number
  /** Handlers that are still running after their `timeout`. */
  stuck: number
  /** How long the oldest handler has been running, or null without one. */
  oldestHandlerMillis: number | null
  /** Messages that were completed since the start. */
  committed: number
  /** Messages that failed and will be delivered again. */
  retried: number
  deadLettered: number
  /** Messages whose lease was lost. */
  leasesLost: number
}

/** Counts a worker's events. */
export class Totals {
  committed = 0
  retried = 0
  deadLettered = 0
  leasesLost = 0
  connected = true

  record(event: WorkerEvent): void {
    if (event.type === 'committed') this.committed += event.messages.length
    else if (event.type === 'leaseLost') this.leasesLost += event.messages.length
    else if (event.type === 'retried' || event.type === 'deadLettered') this[event.type]++
    else if (event.type === 'connection') this.connected = event.state === 'restored'
  }
}

export function assessHealth(
  worker: Pick<WorkerHealth, 'state' | 'slots' | 'busy'>,
  totals: Totals,
  handlerAgesMillis: number[],
  timeoutMillis: number,
): WorkerHealth {
  const stuck = handlerAgesMillis.filter((age) => age >= timeoutMillis).length
  const oldest = handlerAgesMillis.reduce((a, b) => Math.max(a, b), 0)
  return {
    healthy: worker.state === 'running' && totals.connected && stuck < worker.slots,
    ...worker,
    running: handlerAgesMillis.length,
    stuck,
    oldestHandlerMillis: handlerAgesMillis.length > 0 ? Math.round(oldest) : null,
    ...totals,
  }
}
