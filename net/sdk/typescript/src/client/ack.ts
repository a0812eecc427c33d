import { AckError, describeError, toError } from '../errors.js'
import type { Schemas } from '../generated/openapi.js'
import { assertOutsideHandler } from '../handler-scope.js'
import type { Attempts } from '../http/attempts.js'
import { route } from '../http/path.js'
import { rejectUnknown } from '../support/options.js'
import type { ClientContext } from './context.js'
import { recordAcks } from './deliveries.js'

/** `true` is `completed`, and `false` is `failed`. */
export type AckStatus = boolean | 'completed' | 'failed' | 'retry' | 'dlq'

/** The fields of a message that an ack needs. `_status` and `_error` override the call's. */
export interface Ackable {
  transactionId: string
  partitionId: string
  leaseId?: string | null
  consumerGroup?: string
  _status?: AckStatus
  _error?: string | Error
}

/** Options of an ack. The group defaults to the message's. */
export interface AckOptions {
  group?: string
  consumerGroup?: string
  error?: string | Error
  /** With `failed` and `retry`: how long the partition waits. */
  delayMs?: number
  /** Also completes the unfinished earlier messages of the partition. Default false. */
  through?: boolean
}

/** The outcome of one ack. */
export interface AckResult extends Partial<Schemas['Acked']> {
  success: boolean
}

/** The outcome of a list of acks. `processed` counts those that succeeded. */
export interface BatchAckResult {
  success: boolean
  error?: string | null
  processed: number
  results: AckResult[]
}

/** The outcome of a lease renewal. */
export interface RenewResult {
  leaseId: string
  success: boolean
  newExpiresAt: string | null
  error?: string
}

export interface AckOperation extends Pick<
  Ackable,
  'transactionId' | 'partitionId' | 'leaseId' | 'consumerGroup'
> {
  status: Exclude<AckStatus, boolean>
  error?: string
  delayMs?: number
  through?: boolean
}

export function toAck(message: Ackable, status: AckStatus, options: AckOptions): AckOperation {
  rejectUnknown(options, ['group', 'consumerGroup', 'error', 'delayMs', 'through'], 'ack()')
  if (typeof message?.transactionId !== 'string' || typeof message.partitionId !== 'string') {
    throw new TypeError('ack() needs a message with transactionId and partitionId')
  }
  const chosen = message._status ?? status
  const word = chosen === true ? 'completed' : chosen === false ? 'failed' : chosen
  if (!['completed', 'failed', 'retry', 'dlq'].includes(word)) {
    throw new TypeError(`unknown ack status "${word}"; use completed, failed, retry or dlq`)
  }
  if (options.through !== undefined && typeof options.through !== 'boolean')
    throw new TypeError('through must be true or false')
  const error = message._error ?? options.error
  return {
    transactionId: message.transactionId,
    partitionId: message.partitionId,
    leaseId: message.leaseId ?? undefined,
    consumerGroup: options.consumerGroup ?? options.group ?? message.consumerGroup,
    status: word,
    error: error instanceof Error ? describeError(error) : error,
    delayMs: options.delayMs,
    through: options.through || undefined,
  }
}

/** The rejections that are mistakes of the program, unlike an expired lease. */
const orderMistakes: Partial<Record<string, string>> = {
  earlier_unfinished:
    'is unfinished; ack the earlier messages first, or pass through: true to complete them too',
  behind_failure:
    'failed in the same call; leave it out, since it is delivered again, or ack the failed message as dlq',
}

export function throwIfOutOfOrder(results: AckResult[]): void {
  for (const { code = '', transactionId } of results) {
    const explanation = orderMistakes[code]
    if (!explanation) continue
    const message = `the ack of "${transactionId}" was rejected, because an earlier message of its partition ${explanation}`
    throw new AckError(message, code, results)
  }
}

/** Throws if the request fails. Rejected acks are results. */
export async function sendAcks(
  context: ClientContext,
  acks: AckOperation[],
  resend?: (error: Error) => Promise<boolean>,
): Promise<BatchAckResult> {
  assertOutsideHandler()
  if (new Set(acks.map((ack) => ack.consumerGroup)).size > 1) {
    throw new TypeError('the messages of one ack() must belong to one consumer group')
  }
  if (acks.length === 0) return { success: true, processed: 0, results: [] }
  const results = await context.transport.sendOnce<AckResult[]>(
    { method: 'POST', path: route`/ack/batch`, expects: 'array', body: { acknowledgments: acks } },
    resend,
  )
  const accepted = acks.filter((_, index) => results[index]?.success)
  recordAcks(context.deliveries, accepted)
  const error = results.find((result) => !result.success)?.error
  return { success: accepted.length === acks.length, error, processed: accepted.length, results }
}

/**
 * `onKept` receives the partitions that are still leased.
 * `attempts` continues the call of an earlier renewal.
 */
export async function renewLease(
  context: ClientContext,
  leaseId: string,
  onKept?: (partitionIds: string[]) => void,
  attempts?: Attempts,
): Promise<RenewResult> {
  try {
    const response = await context.transport.send<Schemas['Extended']>({
      method: 'POST',
      path: route`/lease/${leaseId}/extend`,
      body: {},
      attempts,
    })
    const { success, newExpiresAt, error, partitionIds } = response
    onKept?.(partitionIds ?? [])
    return { leaseId, success, newExpiresAt, error }
  } catch (error) {
    return { leaseId, success: false, newExpiresAt: null, error: toError(error).message }
  }
}
