// What an inbox takes from a handler's step, and what it forbids there.
import type { Message, Name } from '../client/message.js'
import { describeError, QueenError, RetryAfter } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { assertMayStage, deadLetterSteps, inboxScope, stagedInInbox } from '../handler-scope.js'
import { abortable } from '../support/async.js'
import { encode } from '../support/json.js'
import { toName } from '../support/options.js'
import { contentDigest, digest } from '../worker/identity.js'
import type { StagedStep } from '../worker/step.js'
import { hasReturned } from '../worker/trail.js'
import { type Claim, identityKeys, withTenant } from './inbox-claim.js'

/** The step of a worker's handler, or of a workflow's `ctx.run`. */
export interface InboxStep {
  readonly key: string
  readonly signal: AbortSignal
  readonly state?: unknown
}

/** A function's result, as decoded from JSON. */
export type InboxResult<R> = R extends void ? null : R extends Date ? string : R

/** Selects the key under which SQL applies once. */
export interface InboxKeyOptions {
  /** Tells apart the transactions of one handler. Empty by default. */
  name?: string
  /** A business key, such as a payment's id. The SQL then applies once per key and consumer group. */
  key?: Name
  /** In `onDeadLetter`: the SQL reverses the handler's transaction with this name and key, if that is applied. */
  undo?: boolean
}

const maxNameBytes = 200
const maxKeyBytes = 255

function messageClaim(step: InboxStep, suffix: string): Claim {
  const { key } = step
  const {
    stableKey = key,
    consumer,
    delivered,
    lineage,
    requireConsent,
    describeInput,
  } = step as Partial<StagedStep>
  const destination = consumer === undefined ? undefined : consumer + suffix
  const claim = { message: key + suffix, isReplay: false, destination }
  if (!delivered || !lineage?.family) {
    const place = stableKey === key ? undefined : stableKey + suffix
    const isRound = requireConsent && hasReturned(lineage!.trail, consumer!)
    const functionMark = destination && !delivered ? `function#${stableKey}${suffix}` : undefined
    const input = describeInput && {
      key: `input#${digest(stableKey + suffix)}`,
      ...describeInput(),
    }
    return {
      ...claim,
      place,
      input,
      functionMark,
      sets: [],
      hasReturned: isRound,
      onConflict: requireConsent,
    }
  }
  const { transactionId } = delivered.replayOf ?? delivered
  const content = contentDigest(
    delivered.data,
    delivered.headers,
    lineage.origin ? '' : transactionId,
  )
  const keys = identityKeys(lineage, content, (text) => `${consumer}:${text}${suffix}`)
  return { ...claim, ...keys, hasReturned: hasReturned(lineage.trail, delivered.queue) }
}

/** With a business key this does not read `step.key`, which can hold up a run after a restore. */
function keysOf(step: InboxStep, { name = '', key, undo }: InboxKeyOptions): Claim {
  assertMayStage()
  if (!(key === undefined ? typeof step?.key === 'string' : 'key' in Object(step)))
    throw new TypeError("the inbox's first argument must be the handler's step")
  if (typeof name !== 'string' || Buffer.byteLength(name) > maxNameBytes)
    throw new RangeError(`name must be a string of at most ${maxNameBytes} bytes`)
  const isHook = deadLetterSteps.has(step)
  if (undo && !isHook) throw new TypeError('undo needs the step of onDeadLetter')
  // A replay skips the handler's SQL, so a hook that compensates must not apply again either.
  const suffix = `${isHook && !undo ? ':dead-letter' : ''}/${name}`
  if (key === undefined) return { ...messageClaim(step, suffix), isUndo: undo }
  const text = toName(key, 'key')
  if (!text || Buffer.byteLength(text) > maxKeyBytes)
    throw new RangeError(`key must have 1 to ${maxKeyBytes} bytes`)
  const { consumer = '', tenant } = step as Partial<StagedStep>
  const message = `${encodeURIComponent(consumer)}=${encodeURIComponent(text)}${suffix}`
  const claim = { message, sets: [], isReplay: false, isUndo: undo }
  return tenant ? withTenant(claim, tenant) : claim
}

function firstPushMillis(message: Message): number {
  const original: Schemas['ReplayOf'] | null | undefined = message.replayOf
  if (original?.createdAt) return Date.parse(original.createdAt)
  // A copy that was stored before 0.11.0 has only the original's id. That starts with the time of
  // the push, but a delayed message entered its queue later.
  return original?.messageId
    ? parseInt(original.messageId.replace('-', '').slice(0, 12), 16)
    : Date.parse(message.createdAt)
}

async function confirmLease(step: StagedStep): Promise<void> {
  try {
    step.signal.throwIfAborted()
    if (!(await abortable(step.holdsLease!(), step.signal))) throw new Error('the lease has ended')
    // A handler can fail while its inbox call is pending, as with `Promise.all`.
    if (step.hasEnded) throw new Error('the step has ended')
  } catch (cause) {
    const reason = `the inbox could not confirm its lease: ${describeError(cause)}`
    throw new RetryAfter('1s', reason, { cause })
  }
}

/** The keys of a transaction, with what the delivery says about earlier attempts. */
export function claimOf(step: InboxStep, options: InboxKeyOptions, keepMillis: number): Claim {
  const claim = keysOf(step, options)
  const { delivered, consumer, hasHook, hasJobName, deadLetterError } = step as Partial<StagedStep>
  if (!delivered) return { ...claim, hasJobName }
  claim.recordConflict = (error) => void ((step as StagedStep).inboxConflict ??= error)
  const work = options.key === undefined ? claim.work : claim.message
  if (deadLetterSteps.has(step) && !options.undo) {
    claim.consentKey = `consent#${digest(claim.message)}`
  } else if (hasHook) {
    if (work) claim.owner = { key: `owner#${digest(work)}`, json: `"${digest(step.key)}"` }
    claim.undoKey = `undo#${digest(delivered.id, claim.message)}`
    // Without an epoch, only the lease shows that the message has not completed since.
    const { id, offset, timeline = '', cursorEpoch = delivered.leaseId! } = delivered
    // An outbox row that is published again has the same id at another offset.
    claim.epochKey = `epoch#${digest(id, claim.message, timeline, cursorEpoch, offset)}`
    claim.failure = deadLetterError && describeError(deadLetterError)
    claim.confirmLease = () => confirmLease(step as StagedStep)
  }
  const replayOf: Schemas['ReplayOf'] | null | undefined = delivered.replayOf
  return {
    ...claim,
    hasJobName,
    isReplay: Boolean(replayOf),
    hasConsent: replayOf?.inboxConflict && replayOf.consumerGroup === consumer && !claim.consentKey,
    isOld: Date.now() - firstPushMillis(delivered) > keepMillis,
  }
}

/** Shared by all inboxes, because two of them may use one table. */
const uses = new WeakMap<InboxStep, Map<string, string>>()

/**
 * Records that a step uses a key, with the id of the application's transaction if there is one.
 * Returns that of the previous use, or undefined for the first.
 */
export function recordUse(step: InboxStep, key: string, xid = ''): string | undefined {
  const keys = uses.getOrInsertComputed(step, () => new Map())
  const previous = keys.get(key)
  keys.set(key, xid)
  return previous
}

/** A second transaction with the same key would be skipped silently. */
export const nameReused = (name = ''): QueenError =>
  new QueenError(
    `this handler already has an inbox transaction named "${name}"; give each its own name, and to retry one, let the handler fail`,
    'INBOX_NAME_REUSED',
  )

function encodeResult(result: unknown): string {
  try {
    return encode(result ?? null)
  } catch (cause) {
    throw new TypeError(
      "the function of inbox.transaction() must return JSON or nothing, and not a query's result object",
      { cause },
    )
  }
}

/** Calls application code that must leave the step as it is, and encodes its result. */
export async function callWithoutStaging(step: InboxStep, code: () => unknown): Promise<string> {
  const scope = { running: true }
  const state = encode(step.state ?? null)
  try {
    const result = await inboxScope.run(scope, code)
    if (encode(step.state ?? null) !== state) throw stagedInInbox()
    return encodeResult(result)
  } finally {
    scope.running = false
  }
}
