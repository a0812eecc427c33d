// The SDK needs one format level. Brokers before 0.12.0 ignore the header that states it, so a
// client reads the level from `/health` before its first request.
import { QueenError } from '../errors.js'
import { abortable } from '../support/async.js'

/** The value of the header `Queen-Level`. */
export const requiredLevel = 11

export const healthPath = '/health'

/** The format level in the body of a response from `/health`, or undefined if it has none. */
export function levelIn(text: string): number | undefined {
  try {
    const { raft } = JSON.parse(text) as { raft: { clusterVersion: unknown } }
    return typeof raft.clusterVersion === 'number' ? raft.clusterVersion : undefined
  } catch {
    return undefined
  }
}

export const belowLevel = (level: number): QueenError =>
  new QueenError(
    `the cluster is at format level ${level}, but this SDK needs level ${requiredLevel}: upgrade every node to 0.12.0, then run \`queenctl cluster format ${requiredLevel}\``,
    'cluster_version',
  )

/** Why a read of the level has not confirmed it. */
export interface LevelFailure {
  node: number
  error: unknown
  /** The cause is the reader's own signal or token, so it says nothing to other calls. */
  isPrivate: boolean
}

/** Remembers a sufficient level, and lets concurrent calls share one read until then. */
export class LevelCheck {
  isConfirmed = false
  #reading?: Promise<LevelFailure | undefined>

  /** Resolves with undefined once the level is confirmed. `read` never rejects. */
  async confirm(
    read: () => Promise<LevelFailure | undefined>,
    signal: AbortSignal | undefined,
  ): Promise<LevelFailure | undefined> {
    while (this.#reading) {
      const failure = await abortable(this.#reading, signal)
      if (!failure?.isPrivate) return failure
    }
    if (this.isConfirmed) return undefined
    return (this.#reading = read().then((failure) => {
      this.#reading = undefined
      this.isConfirmed = !failure
      return failure
    }))
  }
}
