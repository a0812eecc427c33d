import type { KeyId } from './effects.js'
import type { RunContext } from './run-context.js'
import type { StoredKey } from './stored-key.js'

/** Reads a key as JSON text, as the partition's earlier steps left it. */
export type KeySource = (id: KeyId) => string | undefined | Promise<string | undefined>

/** What a partition's run offers to a handler of the SDK that nests steps in its own. */
export interface StepHost {
  /** The key of the partition's state, if the worker has one. */
  readonly stateId: KeyId | undefined
  /** Reads a key without making the commit depend on it. */
  readonly read: KeySource
  /** Takes over a key that was read elsewhere. False if the partition knows another version. */
  adopt(id: KeyId, stored: StoredKey): boolean
  /** Aborted once the partition's run starts no further handler. */
  readonly cancelled: { readonly aborted: boolean }
  /** What all runs of the worker share. Work that outlives its step can use it. */
  readonly worker: RunContext
  /** Restarts the running handler's timeout, and adds `millis` to it. */
  extendTimeout(millis: number): void
}
