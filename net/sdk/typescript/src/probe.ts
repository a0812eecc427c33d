// The connection between `queen-sdk/testing` and the clients of a test broker in this process.
import type { Message } from './client/message.js'
import { sharedByCopies } from './support/copies.js'

export interface ObservedWorker {
  readonly queue: string
  readonly group: string
  /** Pop parameters that select the worker's messages. */
  readonly subscription: Record<string, string | undefined>
  /** Increases with every batch that the worker receives. */
  batches(): number
  /** Describes the work in progress; empty when the worker is idle. */
  busyWith(): string[]
  stop(): Promise<void>
}

export interface Probe {
  readonly workers: Set<ObservedWorker>
  /** Called with the first message of each partition in a commit, before it is sent. */
  beforeCommit(messages: Message<unknown>[]): Promise<void>
  willDropResponse(): boolean
  dropsResponse(path: string): boolean
}

/** By the origin of the broker's URL. */
export const probes = sharedByCopies('probes', new Map<string, Probe>())

/** Finds the probe of a test broker, which listens on 127.0.0.1, also under the name `localhost`. */
export function findProbe(origin: string): Probe | undefined {
  if (probes.size === 0) return undefined
  return probes.get(origin) ?? probes.get(origin.replace('//localhost:', '//127.0.0.1:'))
}
