// Reads what a message shares with its repeats. All SDKs follow docs/design/identity.md.
import { hash } from 'node:crypto'
import type { Headers, Message } from '../client/message.js'
import { canonicalJson } from '../support/canonical-json.js'
import { traceHeaderNames } from '../tracing.js'

export const lineageHeader = 'x-queen-identity'
/** In a trail: the chain has come back to a queue, or no record rules that out. */
export const returnMark = '+'

const stepOutput = /^[0-9a-f]{8}-[0-9a-f]([0-9a-f]{3}-8[0-9a-f]{3}-b5e[0-9a-f]-[0-9a-f]{12})$/
const outboxRowOrTimerRun = /^(?:[0-9a-f-]{28}6f626f78|[0-9a-f-]{36}@[0-9T:-]{19}\.[0-9]{6}Z)$/
const namedTimerRun = /@[0-9T:-]{19}\.[0-9]{6}Z$/
const headerFields =
  /^([\w-]{8}):([\w-]{0,26}):([\w-]{0,19}(?:(?:\.[\w-]{19}){2}){0,4}):(\d{0,9}):([\w.+-]{0,223})$/

export const sha256 = (text: string, encoding: 'hex' | 'base64url'): string =>
  hash('sha256', text, encoding)

export const digest = (...parts: (string | number)[]): string =>
  sha256(parts.join('\0'), 'base64url').slice(0, 19)

export const shortDigest = (text: string): string => sha256(text, 'base64url').slice(0, 8)

/** Where a message comes from. */
export interface Lineage {
  /** Is shared with the message that a repeat emits at the same position. */
  readonly origin?: string
  /** Like `origin`, but independent of positions. */
  readonly family?: string
  /** The output sets that led to the message: scopes, with a set's digest between each two. */
  readonly path: readonly string[]
  /** For a member of an output set, how many earlier members have the same content. */
  readonly occurrence?: string
  /** The queues and delays that its ancestors have passed. */
  readonly trail: readonly string[]
  /** The partition, if it is a child run's id, which a repeat does not share. */
  readonly childId?: string
}

/** Starts the family field of a message whose partition is a child run's id. */
export const childMark = (partition: string): string => `_${shortDigest(partition)}`

export const noLineage: Lineage = { path: [''], trail: [] }

export function lineageOf(message: Message): Lineage {
  // The relay marks a delayed row that reuses an identity as its name.
  if ((message.replayOf?.messageId ?? message.id).endsWith('6e616d65')) return noLineage
  const { transactionId: id } = message.replayOf ?? message
  const header = message.headers?.[lineageHeader]
  // The default id of a push matches no pattern.
  if (!header && id.length === 36 && id[14] === '7' && id[35] !== 'Z' && !id.endsWith('6f626f78'))
    return noLineage
  // An application may forward one transactionId to several places.
  const { queue, partition } = message
  const base = partition.endsWith(`/${id}`) ? partition.slice(0, -id.length - 1) : partition
  const ofStep = stepOutput.exec(id)?.[1]
  const identity = ofStep ?? (outboxRowOrTimerRun.test(id) ? id : undefined)
  const origin = identity && digest(queue, base, identity)
  const [, check, family, path = '', occurrence, trail] = headerFields.exec(header ?? '') ?? []
  // The check fails for a header that an application has copied from another message.
  if (!check || check !== shortDigest(id)) {
    const family =
      origin ??
      (namedTimerRun.test(id) ? digest(queue, base, `${message.tenant ?? ''}${id}`) : undefined)
    return { origin, family, path: noLineage.path, trail: ofStep ? [returnMark] : [] }
  }
  const hasChildId = family?.[0] === '_' && family.startsWith(childMark(base))
  const located = hasChildId
    ? digest(queue, '', family.slice(childMark(base).length))
    : family && digest(queue, base, family)
  return {
    origin,
    family: family ? located : origin,
    childId: hasChildId ? base : undefined,
    path: path.split('.'),
    occurrence: occurrence || undefined,
    trail: trail ? trail.split('.') : [],
  }
}

/** What the start of a workflow's run shares with its repeats, and with no other message. */
export function originOf(message: Message): string | undefined {
  const { origin, family, path } = lineageOf(message)
  return path.length === 1 ? family : origin
}

/** `name` is a `transactionId` that the application chose. */
export function contentDigest(data: unknown, headers?: Headers | null, name = ''): string {
  const own = Object.entries(headers ?? {}).filter(
    ([header, value]) =>
      value !== undefined && header !== lineageHeader && !traceHeaderNames.includes(header),
  )
  return digest(canonicalJson([data, Object.fromEntries(own), name]))
}

/** Each failure of a replayed message is a new event for the dead-letter hook. */
export const hookSuffix = ({ replayOf, transactionId }: Message): string =>
  replayOf ? `:dead-letter:${transactionId}` : ':dead-letter'
