import type { Schemas } from '../generated/openapi.js'
import { route } from '../http/path.js'
import type { Request, Transport } from '../http/transport.js'
import { decode, encodeWith, quote } from '../support/json.js'
import { findRoundedFraction, hideRounded } from '../support/long-fractions.js'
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
  // The broker reads a string in `payload` as base64.
  const member = json.startsWith('"') ? 'data' : 'payload'
  const extra =
    timer.every ?? timer.cron ?? timer.timeZone ?? timer.until ?? timer.count ?? timer.catchUp
  if (
    extra !== undefined ||
    !partition ||
    typeof txn !== 'string' ||
    !timerKey ||
    !Number.isFinite(delayMs)
  )
    return encodeWith({ ...timer, json: undefined }, member, json)
  return `{"op":"${op}","queue":${quote(queue)},"timerKey":${quote(timerKey)},"partition":${quote(partition)},"txn":${quote(txn)},"delayMs":${delayMs}${headersMember(timer.headers)},"${member}":${json}}`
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
  const peeked = { ...timer, data: decode(text) as T }
  const literal = findRoundedFraction(text)
  if (literal) (request.onRounded ?? hideRounded)(peeked, 'data', literal)
  return peeked
}

type Rule = { every?: number | null; cron?: string | null; timeZone?: string | null }

export const sameRule = (a: Rule, b: Rule): boolean =>
  (a.every ?? 0) === (b.every ?? 0) &&
  (a.cron ?? '') === (b.cron ?? '') &&
  (a.timeZone ?? 'UTC') === (b.timeZone ?? 'UTC')
