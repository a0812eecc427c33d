// Decides which failures of functions a retry of the run drops.
import type { Entry } from './formats.js'
import type { Operation } from './operation.js'

interface Failure {
  op: string
  position: number
  /** Absent if the code no longer waited for it. */
  operation?: Operation
}

/** The failures of one replay. */
export class Failures {
  /** Those since the code last requested an operation. */
  latest: Failure[] = []
  /** A function or child has failed, or the run was cancelled, since that request. */
  hasSetback = false
  /** The positions of the requests that followed a setback. Each may have begun a compensation. */
  readonly #reactions: number[] = []

  noteRequest(position: number): void {
    if (!this.hasSetback) return
    this.#reactions.push(position)
    this.latest = []
    this.hasSetback = false
  }

  /** If `op` may be a compensation, the work that preceded it stays failed. */
  planRetry(op: string): { retry: string[]; retryFrom: number; keptFailures: number[] } {
    const failed = this.latest.find((each) => each.op === op)?.operation
    const requestedAt = failed?.position ?? 0
    const reactedAt = this.#reactions.findLast((position) => position <= requestedAt) ?? 0
    const isProtected = failed?.request.cancellable === false
    const isKept = ({ operation }: Failure) =>
      operation !== undefined &&
      operation.position < (isProtected && operation.request.cancellable ? requestedAt : reactedAt)
    return {
      retry: this.latest.filter((each) => !isKept(each)).map((each) => each.op),
      retryFrom: this.latest[0]?.position ?? 0,
      keptFailures: this.latest.filter(isKept).map(({ position }) => position),
    }
  }
}

export interface ReplayEntry extends Entry {
  /** Stands for a failure of this function which no longer counts. */
  retried?: string
  /** With `retry`: the `replyTo` and the position of each of its `endedRequests`. */
  refused?: [replyTo: string, position: number][]
}

/** Replaces the failures and requests that a later `retry` entry has dropped. */
export function withoutRetried(entries: readonly Entry[]): readonly ReplayEntry[] {
  if (!entries.some(({ retry }) => retry)) return entries
  const kept: ReplayEntry[] = [...entries]
  for (const [end, { retryFrom = end, keptFailures, endedRequests }] of entries.entries()) {
    for (let position = retryFrom; position < end; position++) {
      const { at, op, error, shouldRestart } = entries[position]!
      if (error && op?.startsWith('run:') && !keptFailures?.includes(position))
        kept[position] = { at, shouldRestart, retried: op }
    }
    if (!endedRequests) continue
    const refused = endedRequests.map((ended): [string, number] => [
      entries[ended]!.replyTo!,
      ended,
    ])
    kept[end] = { ...entries[end]!, refused }
    for (const ended of endedRequests) kept[ended] = { ...entries[ended]!, signal: undefined }
  }
  return kept
}
