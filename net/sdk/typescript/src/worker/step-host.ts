import type { KeyId } from './effects.js'
import type { KeySource } from './step.js'
import type { TimeoutStarter } from './timeout-starter.js'

/** What a partition's run offers to a handler of the SDK that nests steps in its own. */
export interface StepHost {
  /** The key of the partition's state, if the worker has one. */
  readonly stateId: KeyId | undefined
  /** Reads a key without making the commit depend on it. */
  readonly read: KeySource
  /** The committed value of a key that has been read, without the writes of earlier steps. */
  readonly committed: (id: KeyId) => string | undefined
  readonly hadOutageSince: (time: number) => boolean
  readonly timeouts: TimeoutStarter
  readonly owners: readonly object[]
  /** Restarts the running handler's timeout, and adds `millis` to it. */
  readonly extendTimeout: (millis: number) => void
}
