// The queues and delays that a chain has passed. Pure functions, by docs/design/identity.md.
import { memoize } from '../support/memoize.js'
import { returnMark, shortDigest } from './identity.js'

export type Trail = readonly string[]

const maxDelayMarks = 16
const maxVisitMarks = 8

const delayMarksFrom = memoize((source) => memoize((target) => shortDigest(`${source}\0${target}`)))

/** Stands for a delayed message from a step on the queue `source` to the queue `target`. */
export const delayMark = (source: string, target: string): string => delayMarksFrom(source)(target)

/** What remains of a trail when a round of a loop starts. */
export const delayMarks = (trail: Trail): Trail => trail.filter((mark) => !mark.startsWith('+'))

const visitMark = memoize((queue) => `+${shortDigest(queue)}`)

/** Whether the chain may have come back to one of its queues, here or earlier. */
export const hasReturned = (trail: Trail, queue: string): boolean =>
  trail.length > 0 && (trail.includes(returnMark) || trail.includes(visitMark(queue)))

/** The trail of an output of a step on `queue`. `delay` is its delay mark, if it has one. */
export function extendTrail(trail: Trail, queue: string, delay?: string): Trail {
  if (trail.length === 0) return delay ? [visitMark(queue), delay] : [visitMark(queue)]
  const delays = delayMarks(trail)
  const added = delay ? [delay] : []
  const isFull = trail.length - delays.length >= maxVisitMarks
  // A full trail could miss a return, so it assumes one.
  if (isFull || hasReturned(trail, queue) || delays.length + added.length > maxDelayMarks)
    return [returnMark, ...[...delays, ...added].slice(-maxDelayMarks)]
  return [...trail, visitMark(queue), ...added]
}
