// A leased batch, and the request that leases the next one together with a commit.
import type { Message } from '../client/message.js'
import type { PopName } from '../client/pop-name.js'
import { mapPacked } from '../support/arrays.js'
import { StoredKey } from './stored-key.js'

/** The parts of a pop's response that a worker uses. */
export interface Batch {
  messages: Message[]
  state?: { partitionId: string; found: boolean; value: unknown; version: number }[]
  markers?: { key: string; version: number }[]
}

/** A pop that travels with a commit. */
export interface NextPop {
  parameters: object
  name: PopName
  /** Must be called exactly once, without a batch if nothing was leased. */
  deliver(batch: Batch | undefined): void
}

/** The state that came with a batch, for each of its partitions. Empty for a worker without state. */
export function statesOf(batch: Batch, partitions: Message[][]): StoredKey[] {
  if (!batch.state) return []
  const rows = batch.state
  return mapPacked(partitions, (messages, index) => {
    const id = messages[0]!.partitionId
    const state =
      rows[index]?.partitionId === id ? rows[index] : rows.find((row) => row.partitionId === id)!
    return state.found ? StoredKey.fromRow(state) : StoredKey.absent
  })
}
