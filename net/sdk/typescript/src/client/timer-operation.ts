import { isDeepStrictEqual } from 'node:util'
import { hasCode } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Request, Transport } from '../http/transport.js'
import { decode, encodeWith, quote } from '../support/json.js'
import { warnOfRounding } from '../support/long-fractions.js'
import { traceHeaderNames } from '../tracing.js'
import { type Headers, headersMember } from './message.js'

export interface TimerOperation {
  op: 'schedule' | 'ensure' | 'cancel'
  queue: string
  timerKey: string
  partition?: string
  delayMs?: number
  txn?: string
  headers?: Headers
  every?: number
  cron?: string
  timeZone?: string
  until?: Date | string | number
  count?: number
  catchUp?: 'one' | 'all' | 'none'
  /** The payload as JSON text. */
  json?: string
}

/** A pending timer with its decoded payload in `data`. */
export type PeekedTimer<T = unknown> =
  (Schemas['Timer'] & { found: true; data: T }) | { found: false }

export function encodeTimer(timer: TimerOperation): string {
  const { op, queue, timerKey, partition, txn, delayMs, json } = timer
  if (json === undefined) return JSON.stringify(timer)
  // The broker reads a string in `payload` as base64. Unlike `data`, this works on every version.
  const payload = json.startsWith('"') ? `"${Buffer.from(json).toString('base64')}"` : json
  const extra =
    timer.every ?? timer.cron ?? timer.timeZone ?? timer.until ?? timer.count ?? timer.catchUp
  if (
    extra !== undefined ||
    !partition ||
    typeof txn !== 'string' ||
    !timerKey ||
    !Number.isFinite(delayMs)
  )
    return encodeWith({ ...timer, json: undefined }, 'payload', payload)
  return `{"op":"${op}","queue":${quote(queue)},"timerKey":${quote(timerKey)},"partition":${quote(partition)},"txn":${quote(txn)},"delayMs":${delayMs}${headersMember(timer.headers)},"payload":${payload}}`
}

export async function peekTimer<T>(
  transport: Transport,
  queue: string,
  key: string,
  request: Partial<Request> = {},
): Promise<PeekedTimer<T>> {
  const timer = await transport.send<PeekedTimer<T>>({
    ...request,
    method: 'GET',
    path: route`/timers/${queue}/${key}`,
  })
  if (!timer.found) return timer
  const text = Buffer.from(timer.payload, 'base64').toString()
  const bigints = request.bigints ?? transport.settings.bigints
  warnOfRounding(text, bigints)
  return { ...timer, data: decode(text, bigints) as T }
}

type Rule = { every?: number | null; cron?: string | null; timeZone?: string | null }

export const sameRule = (a: Rule, b: Rule): boolean =>
  (a.every ?? 0) === (b.every ?? 0) &&
  (a.cron ?? '') === (b.cron ?? '') &&
  (a.timeZone ?? 'UTC') === (b.timeZone ?? 'UTC')

/** Whether `error` is how a broker or format level without `ensure` rejects it. */
export const lacksEnsure = (error: unknown): boolean =>
  hasCode(error, 'timers_bad_op') || hasCode(error, 'cluster_version')

const ownHeaders = (headers: Headers | null | undefined) =>
  Object.fromEntries(
    Object.entries(headers ?? {}).filter(([name]) => !traceHeaderNames.includes(name)),
  )

/** The `schedule` that has the effect of an `ensure`, or undefined if the timer is already right. */
export function ensureAsSchedule(
  operation: TimerOperation,
  stored: PeekedTimer,
  now: number,
): TimerOperation | undefined {
  const schedule = { ...operation, op: 'schedule' as const }
  if (!stored.found || !sameRule(operation, stored)) return schedule
  const wanted = [decode(operation.json!, true), ownHeaders(operation.headers)]
  if (isDeepStrictEqual(wanted, [stored.data, ownHeaders(stored.headers)])) return undefined
  if (operation.every === undefined) return { ...schedule, delayMs: undefined }
  return {
    ...schedule,
    delayMs: Math.min(operation.every, Math.max(0, Date.parse(stored.deliverAt) - now)),
  }
}

/** Replaces each `ensure` for a broker without it. Unlike `ensure`, the read and the write are not atomic. */
export async function emulateEnsure(
  transport: Transport,
  operations: TimerOperation[],
  request: Partial<Request>,
): Promise<TimerOperation[]> {
  const replaced = operations.map(async (operation) => {
    if (operation.op !== 'ensure') return operation
    const stored = await peekTimer(transport, operation.queue, operation.timerKey, {
      ...request,
      bigints: true,
    })
    return ensureAsSchedule(operation, stored, Date.now()) ?? []
  })
  return (await Promise.all(replaced)).flat()
}
