import type { KeyId } from './effects.js'
import type { RunContext } from './partition-run.js'
import type { KeySource } from './step.js'
import type { StoredKey } from './stored-key.js'
import type { TimeoutStarter } from './timeout-starter.js'

/** What a partition's run offers to a handler of the SDK that nests steps in its own. */
export interface StepHost {
  /** The key of the partition's state, if the worker has one. */
  readonly stateId: KeyId | undefined
  /** Reads a key without making the commit depend on it. */
  readonly read: KeySource
  /** Takes over a key that was read elsewhere. False if the partition knows another version. */
  readonly adopt: (id: KeyId, stored: StoredKey) => boolean
  /** Aborted once the partition's run starts no further handler. */
  readonly cancelled: { readonly aborted: boolean }
  /** For work that outlives its step. */
  readonly worker: RunContext
  readonly hadOutageSince: (time: number) => boolean
  readonly timeouts: TimeoutStarter
  readonly owners: readonly object[]
  /** Restarts the running handler's timeout, and adds `millis` to it. */
  readonly extendTimeout: (millis: number) => void
}
