// Keeps a function from starting after `terminate` has returned, whatever the hint watch has seen.
//
// `terminate` returns one window after its commit, so a turn may start functions for one window after
// any moment at which the run was not terminated. The creation of its message is such a moment, since
// an earlier `terminate` would precede it in the partition. Only an older message costs a read.
import { keyId } from '../worker/effects.js'
import type { RunRecord } from './formats.js'
import { readKey } from './reads.js'
import type { Run } from './run.js'

export const startWindowMillis = 1000
/** Leaves the turn time to start its functions. */
const maxAgeMillis = 700
/** A broker that always responds more slowly must not stall the run. */
const maxReads = 3

/** The window's end, unless too little of it is left. All times are those of `performance.now()`. */
export const windowFrom = (time: number): number | undefined =>
  performance.now() - time < maxAgeMillis ? time + startWindowMillis : undefined

/** Another worker may then have ended the run, and deleted its hint. */
const mayHaveLostLease = ({ step }: Run, messageTime: number): boolean =>
  performance.now() + maxAgeMillis - messageTime > step.host.worker.settings.leaseSeconds * 1000

/** Resolves with the end of a new window, which has passed if the run is terminated. */
export async function renewWindow(run: Run, messageTime: number): Promise<number> {
  const read = (ns: string) => readKey(run.step.host.worker.reader, keyId(ns, run.id))
  for (let reads = 0; reads < maxReads; reads++) {
    const sentAt = performance.now()
    const [hint, stored] = await Promise.all([
      read(run.resources.hints),
      mayHaveLostLease(run, messageTime) ? read(run.resources.records) : undefined,
    ])
    if (hint.value === 'terminate' || isOver(run, stored?.value as RunRecord | undefined))
      return -Infinity
    const end = windowFrom(sentAt)
    if (end) return end
  }
  return Infinity
}

const isOver = ({ firstUid }: Run, stored: RunRecord | undefined): boolean =>
  stored?.status === 'cancelled' || stored?.uid?.startsWith(firstUid) === false
