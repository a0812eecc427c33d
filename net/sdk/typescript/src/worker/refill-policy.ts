/** How a worker's commits and long polls share the refilling of its slots. */
export interface RefillPolicy {
  /** Whether the pop of a commit also fills the idle slots, before a long poll can take them. */
  lendsIdleSlots: boolean
  /** How long a commit may wait for the one in flight, to share a request with that one's batch. */
  gatherMillis: number
}

/** For messages from other producers: a commit leaves at once, and refills only its own slots. */
export const eagerRefill: RefillPolicy = { lendsIdleSlots: false, gatherMillis: 0 }

/**
 * For steps that push their partition's next message. A long poll would compete with the commit's
 * own pop for it, and without gathering, small batches would stay small.
 */
export const chainedRefill: RefillPolicy = { lendsIdleSlots: true, gatherMillis: 20 }
