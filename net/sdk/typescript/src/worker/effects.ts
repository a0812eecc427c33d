// What a step stages, and how staged writes to one key or timer collapse. Pure functions.
import type { WireExpiry } from '../client/kv-operations.js'
import type { Name } from '../client/message.js'
import { toName } from '../support/options.js'
import type { Permit } from '../client/permit.js'
import { sameRule, type TimerOperation } from '../client/timer-operation.js'
import type { QueueDefinition } from '../queue-definition.js'
import { decode, encode } from '../support/json.js'
import { memoize } from '../support/memoize.js'

type Numeric = number | bigint

export type Write =
  | { op: 'put'; json: string; expiry: WireExpiry; ifAbsent?: boolean }
  | { op: 'delete' }
  | { op: 'incr'; delta: Numeric; expiry: WireExpiry; min?: Numeric; max?: Numeric }

/** `<ns>/<key>`. A namespace contains no slash. */
export type KeyId = string

export function keyId(ns: string, key: Name): KeyId {
  if (typeof ns !== 'string' || ns.includes('/'))
    throw new TypeError('a namespace must be a string without "/"')
  return `${ns}/${toName(key, 'key')}`
}

export const splitKeyId = (id: KeyId) => ({
  ns: id.slice(0, id.indexOf('/')),
  key: id.slice(id.indexOf('/') + 1),
})

const markerPrefix = 'queen-once/'

const markerPrefixOf = memoize((group) => `${markerPrefix}${encodeURIComponent(group)}/`)

/** The key that `step.once` writes. */
export const markerId = (group: string, key: string): KeyId => markerPrefixOf(group) + key

export function splitMarkerId(id: KeyId): { prefix: string; key: string } {
  const end = id.indexOf('/', markerPrefix.length) + 1
  return { prefix: id.slice(0, end), key: id.slice(end) }
}

export const isMarker = (id: KeyId): boolean => id.startsWith(markerPrefix)

export interface Effects {
  /** Encoded items. */
  pushes: string[]
  /** The keys that the step read or wrote. A key that it only read maps to undefined. */
  keys: Map<KeyId, Write | undefined>
  timers: Map<string, TimerOperation>
  guards: Permit[]
  /** The queues of its pushes and timers. */
  targets: QueueDefinition[]
}

export const noEffects = (): Effects => ({
  pushes: [],
  keys: new Map(),
  timers: new Map(),
  guards: [],
  targets: [],
})

export const isEmpty = ({ pushes, keys, timers, guards }: Effects): boolean =>
  pushes.length + keys.size + timers.size + guards.length === 0

/** Keeps the reads, because the decision to fail or skip a message depends on them too. */
export const readsOnly = ({ keys }: Effects): Effects => ({
  ...noEffects(),
  keys: new Map([...keys.keys()].map((id) => [id, undefined])),
})

export const isBounded = (write: Write | undefined): boolean =>
  write?.op === 'incr' && (write.min !== undefined || write.max !== undefined)

/** The number that `value` prints as, in units of a power of ten. */
function toDecimal(value: Numeric): { units: bigint; exponent: number } {
  const [mantissa = '', exponent = 0] = String(value).split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  return { units: BigInt(whole + fraction), exponent: Number(exponent) - fraction.length }
}

/** Adds as the broker does, so that 0.1 and 0.2 make 0.3. */
function addDecimals(a: Numeric, b: Numeric): number {
  const terms = [toDecimal(a), toDecimal(b)]
  const lowest = Math.min(...terms.map((term) => term.exponent))
  let sum = 0n
  for (const { units, exponent } of terms) sum += units * 10n ** BigInt(exponent - lowest)
  return Number(`${sum}e${lowest}`)
}

function add(a: Numeric, b: Numeric): Numeric {
  const whole = (value: Numeric) => typeof value === 'bigint' || Number.isSafeInteger(value)
  if (!whole(a) || !whole(b)) return addDecimals(a, b)
  const sum = BigInt(a) + BigInt(b)
  return Number.isSafeInteger(Number(sum)) ? Number(sum) : sum
}

/** The JSON text of a key after `write`. Undefined means absent. Throws where the broker would reject an `incr`. */
export function applyWrite(json: string | undefined, write: Write): string | undefined {
  if (write.op === 'put' && write.ifAbsent) return json ?? write.json
  if (write.op !== 'incr') return write.op === 'put' ? write.json : undefined
  const current = json === undefined ? 0 : decode(json)
  if (typeof current !== 'number' && typeof current !== 'bigint')
    throw new TypeError('kv.incr() of a value that is not a number')
  const sum = add(current, write.delta)
  if (sum < (write.min ?? -Infinity) || sum > (write.max ?? Infinity))
    throw new RangeError('kv.incr() would exceed its bounds')
  return encode(sum)
}

/** One write with the effect of both. Throws if there is none. */
export function collapseWrites(first: Write | undefined, second: Write): Write {
  if (!first) return second
  if (isBounded(first))
    throw new TypeError('a kv.incr() with bounds must be the last write to its key in a step')
  if (second.op === 'put' && second.ifAbsent)
    return first.op === 'delete' ? { ...second, ifAbsent: false } : first
  if (second.op !== 'incr') return second
  if (first.op === 'incr')
    return { ...second, delta: add(first.delta, second.delta), expiry: first.expiry }
  // An increment keeps the lifetime of an existing key.
  const expiry = first.op === 'put' ? first.expiry : second.expiry
  return { op: 'put', json: applyWrite(applyWrite(undefined, first), second)!, expiry }
}

export const timerId = ({ queue, timerKey }: TimerOperation): string =>
  `${queue.length}:${queue}${timerKey}`

/** The later operation wins, but an `ensure` must not keep a run that the earlier one replaced. */
export function collapseTimers(
  first: TimerOperation | undefined,
  second: TimerOperation,
): TimerOperation {
  const restarts =
    first && second.op === 'ensure' && !(first.op === 'ensure' && sameRule(first, second))
  return restarts ? { ...second, op: 'schedule' } : second
}

/** Adds `later` to `effects`, as if one step had staged both. */
export function absorbEffects(effects: Effects, later: Effects): void {
  const { keys, timers } = effects
  later.keys.forEach((write, id) =>
    keys.set(id, write ? collapseWrites(keys.get(id), write) : keys.get(id)),
  )
  later.timers.forEach((timer, id) => timers.set(id, collapseTimers(timers.get(id), timer)))
  later.pushes.forEach((push) => effects.pushes.push(push))
  for (const guard of later.guards) if (!effects.guards.includes(guard)) effects.guards.push(guard)
  later.targets.forEach((target) => effects.targets.push(target))
}
