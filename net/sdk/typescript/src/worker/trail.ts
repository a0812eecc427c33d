// The queues and delays that a chain has passed. Pure functions, by docs/design/identity.md.
import { shortDigest } from './identity.js'

type Trail = readonly string[]

const returnMark = '+'
const maxDelayMarks = 16
const maxVisitMarks = 8

/** Stands for a delayed message from a step on the queue `source` to the queue `target`. */
export const delayMark = (source: string, target: string): string =>
  shortDigest(`${source}\0${target}`)

/** What remains of a trail when a round of a loop starts. */
export const delayMarks = (trail: Trail): Trail => trail.filter((mark) => !mark.startsWith('+'))

/** Whether the chain has come back to one of its queues after a delay, here or earlier. */
export function hasReturned(trail: Trail, queue: string): boolean {
  const visit = trail.length > 0 ? trail.indexOf(`+${shortDigest(queue)}`) : -1
  return visit < 0 ? trail.includes(returnMark) : delayMarks(trail.slice(visit)).length > 0
}

/** The trail of an output of a step on `queue`. `delay` is its delay mark, if it has one. */
export function extendTrail(trail: Trail, queue: string, delay?: string): Trail {
  const delays = delayMarks(trail)
  const added = delay ? [delay] : []
  const isFull = trail.length - delays.length >= maxVisitMarks
  // A full trail could miss a return, so it assumes one.
  if (hasReturned(trail, queue) || (delay && (isFull || delays.length >= maxDelayMarks)))
    return [returnMark, ...[...delays, ...added].slice(-maxDelayMarks)]
  const visit = `+${shortDigest(queue)}`
  return isFull || trail.includes(visit) ? [...trail, ...added] : [...trail, visit, ...added]
}
