// Which rows stand for a message, and what follows from those that exist. Pure functions, by
// docs/design/identity.md.
import type { FunctionInput } from '../handler-scope.js'
import { digest, type Lineage } from '../worker/identity.js'

/** The keys of one inbox transaction. */
export interface Claim {
  /** The message's id, or a business key. */
  message: string
  /** The emitting step and the content. */
  work?: string
  /** All that 0.10.0 recorded: the emitting step and the position, or a business key. */
  place?: string
  /** Says that the content or the tenant of `place` was recorded too. */
  placeMark?: string
  /** `message` is a business key with its tenant, and `place` is that key in any tenant. */
  hasTenant?: boolean
  /** Says that output of the emitting step was applied, for a message outside an output set. */
  stepMark?: string
  /** For each output set: output of its step was applied, and that output was of this set. */
  sets: [step: string, set: string][]
  isReplay: boolean
  /** The keys are the handler's, and the dead-letter hook reverses its SQL. */
  isUndo?: boolean
  /** The message may be a repeated timeout or a new round of a loop. */
  hasReturned?: boolean
  /** A workflow's function has no dead letter, so a conflict blocks a run that lacks consent. */
  onConflict?: () => never
  /** An operator has replayed the dead letter of a conflict in this group. */
  hasConsent?: boolean
  /** In a dead-letter hook: the row that an operator inserts to override a conflict. */
  consentKey?: string
  /** The message is older than `keep`, so the rows of an earlier attempt may have expired. */
  isOld?: boolean
  /** With `undoKey`: says that this message applied the work since its group last moved back. */
  epochKey?: string
  /** The row holds `json` while only this message has used the work. Absent without `onDeadLetter`. */
  owner?: { key: string; json: string }
  /** The row that records an undo for this message. A replay has its own. Absent without a hook. */
  undoKey?: string
  /** In an undo: the text of the dead letter's error. */
  failure?: string
  /** Fails the step even if its handler ignores the error. */
  failStep?: (error: Error) => void
  /** Makes a conflict the step's error, even if the handler throws another. */
  recordConflict?: (error: Error) => void
  /** With `undoKey`: rejects unless the step is still running under the message's lease. */
  confirmLease?: () => Promise<void>
  /** The handler has the name of a delayed job, which differs in each attempt. */
  hasJobName?: boolean
  /** The consumer and the transaction's name, which the marks store. Absent with a business key. */
  destination?: string
  /** Lists the work of a workflow's function for `inbox_lost`. */
  functionMark?: string
  /** For a workflow's function: the row `key` holds the input with which it was applied. */
  input?: FunctionInput & { key: string }
}

export type Verdict =
  | 'new'
  | 'redelivery'
  | 'repeat'
  | 'unverified'
  | 'conflict'
  | 'override'
  | 'undone'
  | 'unapplied'
  | 'shared'
  | 'rewound'

/** Whether the function has run earlier. */
export const isSkipped = (verdict: Verdict): boolean =>
  ['redelivery', 'repeat', 'unverified'].includes(verdict)

/** `toKey` adds the consumer group and the transaction's name. */
export function identityKeys(
  { origin, family, path, occurrence }: Lineage,
  content: string,
  toKey: (text: string) => string,
): Omit<Claim, 'message' | 'isReplay'> {
  const sets: Claim['sets'] = []
  for (let index = 1; index < path.length; index += 2) {
    const step = `${family}#${path[index - 1]}`
    sets.push([toKey(step), toKey(`${step}=${path[index]}`)])
  }
  const isMember = occurrence !== undefined && sets.length > 0
  const step = `${family}#${path.at(isMember ? -3 : -1)}`
  return {
    work: toKey(`${step}=${digest(content, occurrence ?? 0)}`),
    place: origin && toKey(origin),
    placeMark: origin && toKey(origin === family && sets.length > 0 ? `${origin}#0` : `${origin}#`),
    stepMark: isMember ? undefined : toKey(step),
    sets,
  }
}

/** Scopes a business key. Older SDKs still read and write the key without its tenant. */
export const withTenant = (claim: Claim, tenant: string): Claim => ({
  ...claim,
  message: `tenant#${tenant}#${claim.message}`,
  place: claim.message,
  placeMark: `tenant##${claim.message}`,
  hasTenant: true,
})

/** The JSON of the input row. */
export const encodeInput = ({ inputDigest, signalsDigest, history }: FunctionInput): string =>
  `"${inputDigest} ${signalsDigest} ${history}"`

/** Whether the function was applied with another input or signals. 0.10.0 recorded neither. */
export function hasOtherInput(
  { input, message, place }: Claim,
  stored: ReadonlyMap<string | undefined, unknown>,
): boolean {
  if (!input || !stored.has(input.key) || !(stored.has(message) || stored.has(place))) return false
  const [inputDigest, signalsDigest, history] = String(stored.get(input.key))
    .slice(1, -1)
    .split(' ')
  // A retry is the same work, even if concurrent branches now receive signals in another order.
  if (stored.has(message) && history === input.history) return false
  return input.hasDistinctNames
    ? inputDigest !== input.inputDigest
    : signalsDigest !== input.signalsDigest
}

/** A function can keep its `step.key` in a restore, so only the input row shows a mere retry. */
const mayFollowRestore = ({ input }: Claim, stored: ReadonlyMap<string | undefined, unknown>) =>
  input !== undefined &&
  (input.hasDistinctNames || !String(stored.get(input.key)).endsWith(` ${input.history}"`))

export function judge(claim: Claim, stored: ReadonlyMap<string | undefined, unknown>): Verdict {
  if (hasOtherInput(claim, stored)) return 'conflict'
  if (stored.has(claim.message))
    return mayFollowRestore(claim, stored) ? 'unverified' : 'redelivery'
  const conflict = claim.hasConsent ? 'override' : 'conflict'
  const mayBeNew = claim.hasReturned && !claim.isUndo
  if (stored.has(claim.work)) return mayBeNew ? conflict : 'repeat'
  const known = claim.sets.filter(([step]) => stored.has(step))
  if (stored.has(claim.stepMark) || known.some(([, set]) => !stored.has(set))) return conflict
  if (!stored.has(claim.place)) return 'new'
  if (!stored.has(claim.placeMark)) return mayBeNew ? conflict : 'unverified'
  // Within an unchanged set, another member may have had this position.
  return known.length > 0 || claim.hasTenant ? 'new' : conflict
}

/** What an undo row holds: the text of the dead letter's error, and the result of the undo. */
export interface Undo {
  failure: string
  json: string
  isEmpty?: boolean
}

/** The row of an undo that reversed nothing. */
export const emptyUndo = '[]'

/** The text is in Base64, because the database's encoding may lack some of its characters. */
export const encodeUndo = ({ failure, json }: Undo): string =>
  `["${Buffer.from(failure).toString('base64')}",${json}]`

/** Undefined if no undo is recorded. */
export function decodeUndo(row: string): Undo | undefined {
  if (row === 'null') return undefined
  if (row === emptyUndo) return { failure: '', json: 'null', isEmpty: true }
  const end = row.indexOf('",')
  const failure = Buffer.from(row.slice(2, end), 'base64').toString()
  return { failure, json: row.slice(end + 2, -1) }
}

/** The keys that an undo deletes, so that the work applies again. None if it is not applied. */
export function undoneKeys(
  claim: Claim,
  stored: ReadonlyMap<string | undefined, unknown>,
  hasOverridden: boolean,
): (string | undefined)[] {
  if (!isSkipped(judge(claim, stored))) return []
  // If the message has overridden a conflict, the other keys describe another message.
  if (hasOverridden) return [claim.message, claim.work]
  const keys = [claim.message, claim.work, claim.place]
  // In an output set, the place mark may also list another member for `inbox_lost`.
  return claim.stepMark || claim.hasTenant ? [...keys, claim.placeMark, claim.stepMark] : keys
}
