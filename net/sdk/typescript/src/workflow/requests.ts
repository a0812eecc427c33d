// A request is a signal with `replyTo`. Its reply is a key that commits with a turn.
import { isDeepStrictEqual } from 'node:util'
import type { Message } from '../client/message.js'
import type { KvRow } from '../client/kv.js'
import { isRejection, isTransient, QueenError } from '../errors.js'
import { backoffMillis } from '../http/retry.js'
import type { Transport } from '../http/transport.js'
import { sleep } from '../support/async.js'
import {
  RequestRejected,
  RequestUnanswered,
  ResultTimeout,
  RunEnded,
  RunFailed,
  toRunError,
} from './errors.js'
import {
  awaitsRetry,
  type Entry,
  hasEnded,
  isLarger,
  limits,
  type MessageOf,
  type Reply,
  type Resources,
  type RunRecord,
  toStored,
} from './formats.js'
import { kvRequest, readRow, type Send, valueReader } from './reads.js'
import { encodeRewrite, readForRewrite } from './record-rewrite.js'
import { phaseOf } from './turn-table.js'

/** How long a read may outlast the timeout. */
const graceMillis = 2000
/** The limit of the record's `receivedRequests`. */
const maxReceivedBytes = 1024

/** The length keeps ids and keys with slashes apart. */
export const replyKey = (id: string, replyTo: string): string =>
  `${Buffer.byteLength(id)}/${id}/${replyTo}`

/** Changes whenever a retry or a new start follows an end. Absent before the first such change. */
export function epochOf(record: RunRecord): string | undefined {
  const { generation = 0, reopened = 0 } = record
  const retries = reopened + Number(phaseOf(record) === 'retried')
  return generation + retries > 0 ? `${generation}.${retries}` : undefined
}

/**
 * Whether the request's caller may have got `RunEnded`. Unless it has seen the current epoch, only
 * a push after the retry or the start rules that out. A replayed dead letter lacks its original time.
 */
export function mayPredateEnd({ data, replayOf, createdAt }: Message, record: RunRecord): boolean {
  if (((data as MessageOf<'signal'>).epoch ?? undefined) === epochOf(record)) return false
  if (phaseOf(record) === 'queued') {
    // 0.10.0 sends no epoch, but starts a caller's key with the generation.
    if ((data as MessageOf<'signal'>).replyTo?.startsWith(`${String(record.generation)}~`))
      return false
    if (!record.again) return true
  }
  return Boolean(replayOf) || createdAt <= (record.retriedAt ?? '')
}

/** `position` is that of the request in the journal. */
export type Answer = [replyTo: string, reply: Reply, position: number]

/** Absent if an older worker has changed the run since. */
const repliedToOf = ({ uid, replied = 0, repliedTo }: RunRecord) =>
  repliedTo?.uid === uid && repliedTo.count === replied ? repliedTo : undefined

/** The requests of one replay. */
export class Requests {
  readonly replies: Answer[] = []
  /** With their positions in the journal. */
  #unanswered?: Map<Entry, number>
  /** While the record has this value, exactly the first `count` replies are stored. */
  #prefix: RunRecord['repliedTo']

  constructor(private readonly assertInCode: () => void) {}

  /** What `ctx.receive` resolves with. As JSON it has only the name and the value. */
  toSignal(entry: Entry, value: unknown, position: number): object {
    if (entry.replyTo) (this.#unanswered ??= new Map()).set(entry, position)
    const answer = (reply: Reply) => {
      this.assertInCode()
      this.#answer(entry, reply)
    }
    const reply = (result: unknown) =>
      answer({ value: toStored(result, 'the reply', limits.inlineBytes) })
    const reject = (message: string) =>
      answer({ rejected: toRunError('rejected', message).message })
    return Object.defineProperties(
      { name: entry.signal, value },
      { reply: { value: reply }, reject: { value: reject } },
    )
  }

  /** Whether the journal has a request with this key whose reply is not stored yet. */
  isInProgress(replyTo: string, record: RunRecord): boolean {
    return (
      [...(this.#unanswered?.keys() ?? [])].some((entry) => entry.replyTo === replyTo) ||
      this.findUnstored(record).some(([key]) => key === replyTo)
    )
  }

  /** An older worker only counts the stored replies, although changed code can give other ones. */
  findUnstored(record: RunRecord): Answer[] {
    const stored = repliedToOf(record)
    if (!stored || isDeepStrictEqual(stored, this.#prefix))
      return this.replies.slice(record.replied)
    const bits = Buffer.from(stored.bits, 'base64')
    return this.replies.filter(
      ([, , position]) => !((bits[position >> 3] ?? 0) & (1 << (position & 7))),
    )
  }

  /** Records that all replies are stored, except for `unstored`. */
  markStored(record: RunRecord, unstored: readonly Answer[]): void {
    const count = this.replies.length - unstored.length
    if (count === 0 && !record.replied) return
    const prefix = isDeepStrictEqual(repliedToOf(record), this.#prefix) ? this.#prefix : undefined
    const earlier = Buffer.from(prefix?.bits ?? '', 'base64')
    const added = this.replies.slice(prefix?.count)
    const last = added.reduce((max, [, , position]) => Math.max(max, position), 0)
    const bits = Buffer.concat([
      earlier,
      Buffer.alloc(Math.max(0, (last >> 3) + 1 - earlier.length)),
    ])
    for (const [, , position] of added) bits[position >> 3]! |= 1 << (position & 7)
    for (const [, , position] of unstored) bits[position >> 3]! &= ~(1 << (position & 7))
    record.replied = count
    record.repliedTo = { uid: record.uid!, count, bits: bits.toString('base64') }
    this.#prefix = unstored[0] === this.replies[count] ? record.repliedTo : undefined
  }

  /** The requests that the code has received and not answered. */
  held(unconsumed: Entry[]): Entry[] {
    const waiting = new Set(unconsumed.map(({ replyTo }) => replyTo))
    return [...(this.#unanswered?.keys() ?? [])].filter(({ replyTo }) => !waiting.has(replyTo))
  }

  /** The journal positions of the requests among the signals that the code has not received. */
  positionsOf(unconsumed: Entry[]): number[] {
    // A signal that left the backlog early is a copy, and a key can return after an hour.
    const isWaiting = (entry: Entry) =>
      unconsumed.some(({ replyTo, at }) => replyTo === entry.replyTo && at === entry.at)
    return [...(this.#unanswered ?? [])].flatMap(([entry, position]) =>
      isWaiting(entry) ? position : [],
    )
  }

  /** After a restart, the code can only answer the requests that are `carried` over. */
  abandonExcept(carried: Entry[]): void {
    for (const entry of this.held(carried)) this.#answer(entry, { ended: true, received: true })
  }

  /** A termination calls no code, so callers need this record. Blocked code may have missed entries. */
  recordReceived(record: RunRecord, unseen: Entry[], isBlocked: boolean): void {
    const earlier = (isBlocked && record.receivedRequests) || []
    if (earlier === true || !(this.#unanswered ?? record.receivedRequests)) return
    const held = this.held(unseen).map(({ replyTo }) => replyTo!)
    const keys = [
      ...new Set([...earlier, ...held, ...this.findUnstored(record).map(([key]) => key)]),
    ]
    if (keys.length === 0) record.receivedRequests &&= undefined
    else record.receivedRequests = isLarger(keys, maxReceivedBytes) || keys
  }

  #answer(entry: Entry, reply: Reply): void {
    const position = this.#unanswered?.get(entry)
    if (this.#unanswered?.delete(entry)) this.replies.push([entry.replyTo!, reply, position!])
  }
}

const identifyFailure = (record: RunRecord) =>
  [record.format, record.endedAt, epochOf(record)].join()

/**
 * After a retry, a worker of 0.10.0 would apply a request that is still in the queue.
 * Resolves with false if the record has changed.
 */
async function excludeOlderWorkers(
  send: Send,
  ns: string,
  key: string,
  record: RunRecord,
): Promise<boolean> {
  const row = await readForRewrite({ send }, ns, key)
  if (!row || identifyFailure(row.value) !== identifyFailure(record)) return false
  const lifetime = row.expiresAt
    ? { ttlSeconds: Math.ceil((Date.parse(row.expiresAt) - Date.parse(row.updatedAt!)) / 1000) }
    : { forever: true }
  const value = { ...row.value, format: 3, minFormat: 3 }
  const put = encodeRewrite(ns, key, value, { expect: row.version, ...lifetime })
  try {
    const request = kvRequest(`{"operations":[${put}]}`)
    const { results } = await send<{ results: [{ applied: boolean }] }>(request)
    return results[0].applied
  } catch (error) {
    throw isRejection(error, 403) ? new RunFailed(key, record.error!) : error
  }
}

/** A reply can outlast its run. The broker would drop the request as a repeat, and that reply would answer it. */
export async function assertKeyIsFree(
  transport: Transport,
  { replies }: Resources,
  id: string,
  replyTo: string,
  { value: record, updatedAt }: KvRow<RunRecord>,
): Promise<void> {
  const reply = await readRow<Reply>(transport, replies, replyKey(id, replyTo))
  // A refusal can precede the start of its own run.
  if (!reply || 'ended' in reply.value) return
  if (Date.parse(reply.updatedAt!) < (record.startedAt ?? Date.parse(updatedAt!)))
    throw new QueenError(
      `an earlier run with the id ${JSON.stringify(id)} has answered this key within the last hour; use a new key, or give the workflow a retention of at least an hour`,
      'KEY_REUSED',
    )
}

/** Polls, because a watch on an absent key would scan the changes of its namespace. */
export async function awaitReply(
  transport: Transport,
  { records, replies }: Resources,
  id: string,
  replyTo: string,
  timeoutMillis: number,
): Promise<unknown> {
  const deadline = performance.now() + timeoutMillis
  const signal = AbortSignal.timeout(timeoutMillis + graceMillis)
  const read = valueReader(transport, { signal })
  const send: Send = (request) => transport.send({ ...request, signal })
  const readReply = async (): Promise<Reply | undefined> => {
    // A run stores its replies before it ends, so the record must be read first.
    const record = (await read(records, id)) as RunRecord | undefined
    const reply = (await read(replies, replyKey(id, replyTo))) as Reply | undefined
    if (reply || !record || !hasEnded(record)) return reply
    const { receivedRequests: received = [] } = record
    if (!awaitsRetry(record))
      return received === true || received.includes(replyTo)
        ? { ended: true, received: true }
        : { ended: true }
    if (record.heldRequests?.includes(replyTo)) throw new RunFailed(id, record.error!)
    if (record.minFormat) return { ended: true }
    // An older worker has failed the run, and no newer one may exist.
    if (!record.heldRequests) throw new RunFailed(id, record.error!)
    return (await excludeOlderWorkers(send, records, id, record)) ? { ended: true } : undefined
  }
  for (let polls = 1; ; polls++) {
    const reply = await readReply().catch((error: unknown) => {
      if (!isTransient(error) && !signal.aborted) throw error
    })
    if (reply && 'ended' in reply)
      throw reply.received ? new RequestUnanswered(id) : new RunEnded(id)
    if (reply && 'rejected' in reply) throw new RequestRejected(reply.rejected)
    if (reply) return reply.value
    if (performance.now() >= deadline)
      throw new ResultTimeout(`run ${JSON.stringify(id)} has not replied after ${timeoutMillis} ms`)
    await sleep(backoffMillis(4, 250, polls, 0))
  }
}
