import { maxPartitionsPerPop } from './options.js'

/** How a worker's commits and long polls share the refilling of its slots. */
export interface RefillPolicy {
  /** Whether a long poll lets a commit that is due reserve its slots first. */
  readonly commitsPopFirst: boolean
  /** How many slots the pop of a commit fills. */
  slotsForCommit(freed: number, idle: number): number
  /** How long `ready` parts wait for the requests in flight, to commit with their batches. */
  gatherMillis(ready: number, inFlight: number): number
  /** How long they still wait after the response to such a request. */
  gatherAfterResponseMillis(roundTripMillis: number): number
}

/** For messages from other producers: a commit leaves at once, and refills only its own slots. */
export const eagerRefill: RefillPolicy = {
  commitsPopFirst: false,
  slotsForCommit: (freed) => freed,
  gatherMillis: () => 0,
  gatherAfterResponseMillis: () => 0,
}

const maxGatherMillis = 20

/**
 * For steps that push their partition's next message. A long poll would compete with the commit's
 * own pop for it, and without gathering, small batches would stay small.
 */
export const chainedRefill: RefillPolicy = {
  commitsPopFirst: true,
  slotsForCommit: (freed, idle) => freed + idle,
  gatherMillis: (ready, inFlight) =>
    inFlight > 0 && ready < maxPartitionsPerPop ? maxGatherMillis : 0,
  // The messages that a commit has pushed arrive about one round trip after its response.
  gatherAfterResponseMillis: (roundTripMillis) => Math.min(maxGatherMillis, 2 * roundTripMillis),
}
