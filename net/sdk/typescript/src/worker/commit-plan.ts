// Turns finished steps into transactions within the broker's limits. Pure functions.
import type { WireExpiry } from '../client/kv-operations.js'
import type { Message } from '../client/message.js'
import type { Permit } from '../client/permit.js'
import { encodeTimer, type TimerOperation } from '../client/timer-operation.js'
import { describeError } from '../errors.js'
import { mapPacked } from '../support/arrays.js'
import { concat, encode, quote } from '../support/json.js'
import { encodeClaimCheck } from './claims.js'
import {
  absorbEffects,
  type Effects,
  isBounded,
  type KeyId,
  noEffects,
  splitKeyId,
  timerId,
  type Write,
} from './effects.js'

/** A negative ack. Without an error, the message is handed back unprocessed. */
export interface Failure {
  status: 'failed' | 'retry' | 'dlq'
  error?: Error
  delayMs?: number
  /** Without `delayMs`: the delay that the queue applies, before jitter. */
  queueDelayMs?: number
  /** The ack will dead-letter the message. */
  final?: boolean
}

export type Outcome = { status: 'completed' } | Failure

export interface FinishedStep {
  message: Message
  outcome: Outcome
  effects: Effects
  /** The effects are those of `onDeadLetter`. */
  compensates?: boolean
}

export const handBack = (message: Message, delayMs?: number): FinishedStep => ({
  message,
  outcome: { status: 'retry', delayMs },
  effects: noEffects(),
})

/** The version of a key that the partition has read, or undefined if it has not read it. */
export type VersionOf = (id: KeyId) => number | undefined

/** One partition's share of a transaction. */
export interface Part {
  steps: FinishedStep[]
  acks: string[]
  pushes: string[]
  /** `value` is the JSON text that a `put` writes. */
  kv: { id: KeyId; op: string; json: string; value?: string }[]
  guards: Permit[]
  /** Written keys that no other step may have claimed. */
  claimChecks: KeyId[]
  timers: TimerOperation[]
  /** Only an upper bound for a small part, because counting bytes would copy its text. */
  bytes: number
}

const limits = { kv: 64, timers: 256, bytes: 4 << 20 }
const smallPartBytes = 16 << 10

export function exceededBy(part: Part): string | undefined {
  const kv = kvCount(part)
  const timers = part.timers.length
  const { bytes } = part
  if (kv > limits.kv) return `${kv} KV operations exceed the limit of ${limits.kv}`
  if (timers > limits.timers) return `${timers} timers exceed the limit of ${limits.timers}`
  return bytes > limits.bytes ? `${bytes} bytes exceed the limit of ${limits.bytes}` : undefined
}

const kvCount = ({ kv, guards, claimChecks }: Part) =>
  kv.length + guards.length + claimChecks.length

/** Whether the part is a negative ack and nothing else, so that no simpler commit is left to try. */
export const isOnlyAck = ({ steps, kv }: Part): boolean =>
  steps.length === 1 &&
  steps[0]!.outcome.status !== 'completed' &&
  !steps[0]!.compensates &&
  kv.length === 0

/** `members` is JSON text, in which each member follows a comma. */
function kvOperation(id: KeyId, op: string, members: string, value?: string): Part['kv'][number] {
  const { ns, key } = splitKeyId(id)
  return {
    id,
    op,
    value,
    json: concat(`{"op":"${op}","ns":${quote(ns)},"key":${quote(key)}`, members, '}'),
  }
}

const membersOf = (fields: object): string => encode(fields).slice(1, -1)

function encodeExpiry(expiry: WireExpiry): string {
  if ('ttlSeconds' in expiry) return `"ttlSeconds":${expiry.ttlSeconds}`
  return expiry.forever === true ? '"forever":true' : membersOf(expiry)
}

function kvOperations(id: KeyId, write: Write | undefined, expect: number | undefined): Part['kv'] {
  const condition = expect === undefined ? '' : `,"expect":${expect}`
  const check = () => (expect === undefined ? [] : [kvOperation(id, 'check', condition)])
  switch (write?.op) {
    case undefined:
      return check()
    case 'put': {
      const expiry = encodeExpiry(write.expiry)
      if (write.ifAbsent && expect) return check()
      if (write.ifAbsent && expect === undefined)
        return [kvOperation(id, 'putIfAbsent', `,${expiry},"value":${write.json}`)]
      return [kvOperation(id, 'put', `,${expiry}${condition},"value":${write.json}`, write.json)]
    }
    case 'delete':
      // A conditional delete of an absent key would roll back.
      if (expect === 0) return check()
      return [kvOperation(id, 'delete', condition)]
    case 'incr': {
      const { delta, min, max, expiry } = write
      // Without bounds, it must still roll back if the value is not a number.
      const members = membersOf({ delta, min, max, ...expiry, required: true })
      return [...check(), kvOperation(id, 'incr', `,${members}`)]
    }
  }
}

function encodeAck({ message, outcome }: FinishedStep, through = false): string {
  const { transactionId, partitionId, leaseId, consumerGroup } = message
  const result =
    outcome.status === 'completed'
      ? `"status":"completed"${through ? ',"through":true' : ''}`
      : membersOf({
          status: outcome.status,
          error: outcome.error && describeError(outcome.error),
          delayMs: outcome.delayMs,
        })
  return concat(
    `{"type":"ack","transactionId":${quote(transactionId)},"partitionId":${quote(partitionId)},`,
    `"leaseId":${quote(leaseId!)},"consumerGroup":${quote(consumerGroup)},${result}}`,
  )
}

/**
 * Names only the last success and a failure. `through` passes no unfinished message, because a
 * partition's steps commit in order, and a rollback discards the later ones.
 */
function acksOf(steps: FinishedStep[]): string[] {
  const last = steps.at(-1)!
  if (last.outcome.status === 'completed') return [encodeAck(last, steps.length > 1)]
  if (steps.length === 1) return [encodeAck(last)]
  return [encodeAck(steps.at(-2)!, steps.length > 2), encodeAck(last)]
}

/** Merges steps. Returns undefined if their writes to one key cannot collapse. */
function merge(
  steps: FinishedStep[],
  versionOf: VersionOf,
  checksClaim: (id: KeyId) => boolean,
): Part | undefined {
  let merged = steps[0]!.effects
  if (steps.length > 1) {
    merged = noEffects()
    try {
      steps.forEach(({ effects }) => absorbEffects(merged, effects))
    } catch {
      return undefined
    }
  }
  const { keys, timers, pushes, guards } = merged
  const kv: Part['kv'] = []
  const claimChecks: KeyId[] = []
  keys.forEach((write, id) => {
    kv.push(...kvOperations(id, write, versionOf(id)))
    if (write && checksClaim(id)) claimChecks.push(id)
  })
  // A step that fits the limit without these checks must still commit.
  if (steps.length === 1) claimChecks.splice(Math.max(0, limits.kv - kv.length - guards.length))
  const acks = acksOf(steps)
  const part = {
    steps,
    acks,
    pushes,
    kv,
    guards,
    claimChecks,
    timers: [...timers.values()],
    bytes: 0,
  }
  part.bytes = sizeOf(part, (json) => 3 * json.length)
  if (part.bytes > smallPartBytes) part.bytes = sizeOf(part, (json) => Buffer.byteLength(json))
  return part
}

function sizeOf({ pushes, kv, timers }: Part, measure: (json: string) => number): number {
  let bytes = 0
  pushes.forEach((push) => (bytes += measure(push)))
  kv.forEach(({ json }) => (bytes += measure(json)))
  timers.forEach(({ json = '' }) => (bytes += measure(json)))
  return bytes
}

export const endsBatch = ({ outcome, effects }: FinishedStep): boolean =>
  outcome.status !== 'completed' || [...effects.keys.values()].some(isBounded)

/** The longest prefix of `steps` that fits in one transaction, or the first step if none does. */
export function planPart(
  steps: FinishedStep[],
  versionOf: VersionOf,
  checksClaim: (id: KeyId) => boolean = () => false,
): Part {
  const whole = merge(steps, versionOf, checksClaim)
  if (whole && (steps.length === 1 || !exceededBy(whole))) return whole
  let best = merge(steps.slice(0, 1), versionOf, checksClaim)!
  for (let tooMany = steps.length; tooMany - best.steps.length > 1;) {
    const count = (best.steps.length + tooMany) >> 1
    const part = merge(steps.slice(0, count), versionOf, checksClaim)
    if (part && !exceededBy(part)) best = part
    else tooMany = count
  }
  return best
}

/** Groups parts into transactions whose parts share no key, timer or lock. */
export function packParts<T extends { part: Part }>(entries: T[]): T[][] {
  const bins: { entries: T[]; used: Set<string>; kv: number; timers: number; bytes: number }[] = []
  for (const entry of entries) {
    const { kv, guards, timers, bytes } = entry.part
    const resources: string[] = []
    kv.forEach(({ id }) => resources.push(id))
    timers.forEach((timer) => resources.push(timerId(timer)))
    guards.forEach(({ name }) => resources.push(`#${name}`))
    const operations = kvCount(entry.part)
    let bin = bins.find(
      (bin) =>
        bin.kv + operations <= limits.kv &&
        bin.timers + timers.length <= limits.timers &&
        bin.bytes + bytes <= limits.bytes &&
        !resources.some((id) => bin.used.has(id)),
    )
    if (!bin) bins.push((bin = { entries: [], used: new Set(), kv: 0, timers: 0, bytes: 0 }))
    bin.entries.push(entry)
    resources.forEach((id) => bin.used.add(id))
    bin.kv += operations
    bin.timers += timers.length
    bin.bytes += bytes
  }
  return mapPacked(bins, (bin) => bin.entries)
}

/** Cuts `entries` into requests of at most `maxParts` parts that fit the size limit together. */
export function packRequests<T extends { part: Part }>(entries: T[], maxParts: number): T[][] {
  const requests: T[][] = []
  let bytes = Infinity
  for (const entry of entries) {
    bytes += entry.part.bytes
    if (bytes > limits.bytes || requests.at(-1)!.length === maxParts) {
      requests.push([])
      bytes = entry.part.bytes
    }
    requests.at(-1)!.push(entry)
  }
  return requests
}

/** A step's response only counts its dead letters, so a part that may cause one is a step of its own. */
export function packSteps<T extends { part: Part }>(entries: T[]): T[][] {
  const completes = ({ part }: T) => part.steps.at(-1)!.outcome.status === 'completed'
  if (entries.every(completes)) return packParts(entries)
  const failures = entries.filter((entry) => !completes(entry))
  return [...packParts(entries.filter(completes)), ...failures.map((entry) => [entry])]
}

/** Adds an item to a list in JSON text. `join` would copy the text at every level. */
const append = (list: string, item: string): string => (list ? `${list},${item}` : item)
const appendKv = (list: string, { json }: Part['kv'][number]) => append(list, json)
const appendClaimCheck = (list: string, id: KeyId) => append(list, encodeClaimCheck(id))
const appendTimer = (list: string, timer: TimerOperation) => append(list, encodeTimer(timer))

/**
 * The members of a transaction, without braces.
 * Results come in the order acks, pushes, KV operations, guards, claim checks, timers.
 */
export function encodeTransaction(parts: Part[], guards: object[]): string {
  let operations = parts.reduce((list, part) => part.acks.reduce(append, list), '')
  const pushes = parts.reduce((list, part) => part.pushes.reduce(append, list), '')
  if (pushes) operations = append(operations, `{"type":"push","items":[${pushes}]}`)
  let kv = parts.reduce((list, part) => part.kv.reduce(appendKv, list), '')
  kv = guards.reduce((list: string, guard) => append(list, encode(guard)), kv)
  kv = parts.reduce((list, part) => part.claimChecks.reduce(appendClaimCheck, list), kv)
  const timers = parts.reduce((list, part) => part.timers.reduce(appendTimer, list), '')
  return `"operations":[${operations}],"kv":[${kv}],"timers":[${timers}]`
}
