// Carries a chain's trail through a run. Pure functions, by docs/design/identity.md.
import { returnMark } from '../worker/identity.js'
import { extendTrail, type Trail } from '../worker/trail.js'
import type { RunRecord } from './formats.js'

const parse = (text: string | undefined): Trail => (text ? text.split('.') : [])

/** A run that restarts, or uses a name again, has returned like a chain to its queue. */
export const operationTrail = (trail: Trail, uid: string, op: string): Trail =>
  op.endsWith('#1') && !uid.includes('.') ? trail : [returnMark, ...trail]

/** What the chain had passed when it started the run. */
export function runTrail({ parent, trail }: RunRecord): Trail {
  if (!parent) return parse(trail)
  const ofCall = operationTrail(parse(parent.trail), parent.uid, parent.op)
  return extendTrail(ofCall, `wf.${parent.workflow}`)
}
