import type { WireExpiry } from '../client/kv-operations.js'
import { backoffMillis } from '../http/retry.js'
import type { Step } from '../worker/step.js'
import type { Backoff } from './attempt.js'
import type { Workflow } from './definition.js'
import {
  byteSize,
  type Entry,
  hasEnded,
  hintExpiry,
  isOpen,
  limits,
  type Parent,
  resourcesOf,
  type RunError,
  type RunMessage,
  type RunRecord,
} from './formats.js'
import { Journal, pageKeys, paginate } from './journal.js'
import type { OperationRequest } from './operations.js'
import type { Ending } from './replay.js'

const horizonMillis = 90 * 86_400_000
const pagesPerPurge = 50
const maxKvOperations = 64
/** The record, its index rows and its hint. */
const ownKvOperations = 6
/** With the functions' share and the pages, the children's inputs must fit one transaction. */
const childBytesPerTurn = 1 << 20
const forever: WireExpiry = { forever: true }

type Indexed = Pick<RunRecord, 'status' | 'version' | 'error'>

/** The index keys of a record. A row is rewritten when its value here changes. */
function indexKeys(id: string, record: Indexed): Map<string, string> {
  const { status, version, error } = record
  const keys = new Map<string, string>()
  if (isOpen(record)) keys.set(`open/${version}/${id}`, '')
  if (status === 'blocked' || status === 'failed') keys.set(`${status}/${id}`, error!.message)
  return keys
}

/** The transitions of a run's record, each with the messages, timers and keys that it stages. No I/O. */
export class Run {
  /** Absent until the pages are loaded. */
  journal?: Journal
  readonly #indexed: Indexed
  readonly #cancelledChildren: { ns: string; id: string }[] = []

  /** Changes `record` in place. `at` is the time of the turn's message. */
  constructor(
    private readonly workflow: Workflow,
    readonly id: string,
    readonly record: RunRecord,
    readonly at: number,
    private readonly step: Pick<Step, 'push' | 'schedule' | 'cancel' | 'kv'>,
  ) {
    this.#indexed = { status: record.status, version: record.version, error: record.error }
  }

  get uid(): string {
    return this.record.uid!
  }

  get expiry(): WireExpiry {
    const expires = hasEnded(this.record) || this.record.status === 'unstarted'
    return expires ? { ttlSeconds: this.workflow.retentionSeconds } : forever
  }

  get hasReadyFunction(): boolean {
    const { pending } = this.record
    return Object.keys(pending).some((op) => op.startsWith('run:') && !this.hasTimer(op))
  }

  isPending(op: string): boolean {
    return Object.hasOwn(this.record.pending, op)
  }

  hasTimer(op: string): boolean {
    return this.record.pending[op]?.until !== undefined
  }

  /** Whether a pending child is missing from the `open` operations. */
  abandonsChild(open: ReadonlyMap<string, unknown>): boolean {
    return Object.entries(this.record.pending).some(([op, { child }]) => child && !open.has(op))
  }

  /** Begins a journal with the input, followed by the `carried` entries. */
  start(uid: string, input: unknown, parent: Parent | null, carried: Entry[]): void {
    const { record, at } = this
    const first: Entry = { at, start: true, value: input }
    if (isOpen(record) && carried.length > 0) first.carried = carried.length
    const cancelled = carried.some(({ cancel }) => cancel)
    Object.assign(record, {
      uid,
      parent,
      cancelled,
      status: 'running',
      version: this.workflow.version,
      pages: 0,
      tail: [],
    })
    record.startedAt ??= at
    this.journal = new Journal([], record.tail)
    this.journal.append(first)
    for (const entry of carried) this.journal.append({ ...entry, at, shouldRestart: undefined })
  }

  restart(input: unknown, carried: Entry[]): void {
    const { pages, parent } = this.record
    const [first, restarts = 0] = this.uid.split('.')
    this.waitFor(new Map())
    if (pages > 0) this.#send({ type: 'purge', uid: this.uid, pages })
    this.start(`${first}.${Number(restarts) + 1}`, input, parent, carried)
  }

  append(entry: Entry): void {
    this.journal!.append(entry)
    if (entry.op) delete this.record.pending[entry.op]
    if (entry.cancel) this.record.cancelled = true
  }

  /** Makes `open` the pending operations. Returns false if some children must start in the next turn. */
  waitFor(open: ReadonlyMap<string, { request: OperationRequest }>): boolean {
    this.#unblock()
    for (const op of Object.keys(this.record.pending)) if (!open.has(op)) this.#abandon(op)
    let childBytes = 0
    for (const [op, { request }] of open) {
      if (this.isPending(op)) continue
      if (request.kind === 'call' && (childBytes += byteSize(request.input)) > childBytesPerTurn)
        continue
      this.#begin(op, request)
    }
    return childBytes <= childBytesPerTurn
  }

  continue(): void {
    this.#send({ type: 'continue', uid: this.uid })
  }

  backOff(op: string, { failures, error, delayMillis }: Backoff): void {
    const { pending } = this.record
    pending[op] = {
      since: pending[op]?.since ?? this.at,
      until: this.at + delayMillis,
      failures,
      error,
    }
    this.schedule({ type: 'retry', uid: this.uid, op }, delayMillis)
  }

  /** Makes a function ready. */
  endBackoff(op: string): void {
    if (!op.startsWith('run:') || !this.hasTimer(op)) return
    delete this.record.pending[op]!.until
    this.#cancelTimer(op)
  }

  /** Other messages than a retry leave the next retry as it is, so that they cannot postpone it. */
  block(error: RunError, wasRetry: boolean): void {
    const { record } = this
    record.error = error
    if (record.status === 'blocked' && !wasRetry) return
    record.retries = record.status === 'blocked' ? (record.retries ?? 0) + 1 : 0
    record.status = 'blocked'
    this.schedule(
      { type: 'retry', uid: this.uid },
      backoffMillis(10_000, 3_600_000, record.retries + 1, 0),
    )
  }

  end({ status, value, error }: Ending): void {
    this.waitFor(new Map())
    Object.assign(this.record, { status, value, error: error ?? null, endedAt: this.at })
    if (!this.record.parent) return
    const { workflow, id, uid, op } = this.record.parent
    this.#send(
      {
        type: 'result',
        uid,
        op,
        value,
        error: error && { code: error.code, message: error.message },
      },
      workflow,
      id,
    )
  }

  /** Beyond the broker's horizon, the message carries the rest of the delay. */
  schedule(message: RunMessage & { uid: string; op?: string }, delayMillis: number): void {
    const remainingMs = delayMillis > horizonMillis ? delayMillis - horizonMillis : undefined
    this.step.schedule(
      this.workflow.resources.queue.name,
      `${message.uid}:${message.op ?? message.type}`,
      { ...message, remainingMs },
      { delay: `${Math.min(delayMillis, horizonMillis)}ms` },
    )
  }

  purge(uid: string, pages: number): void {
    for (const key of pageKeys(uid, pages).slice(-pagesPerPurge))
      this.step.kv.delete(this.workflow.resources.journal, key)
    if (pages > pagesPerPurge) this.#send({ type: 'purge', uid, pages: pages - pagesPerPurge })
  }

  /** Stages the keys that follow from the record. The turn's functions have used `kvOperations`. */
  finish(kvOperations: number): void {
    const { record } = this
    const sealed = this.#seal()
    if (hasEnded(record) && record.pages > 0)
      this.schedule(
        { type: 'purge', uid: this.uid, pages: record.pages },
        this.workflow.retentionSeconds * 1000,
      )
    this.#updateIndex()
    // A child without a hint is still cancelled, once its running functions have ended.
    const spare = Math.max(0, maxKvOperations - ownKvOperations - kvOperations - sealed)
    for (const { ns, id } of this.#cancelledChildren.slice(0, spare))
      this.step.kv.put(ns, id, 'cancel', hintExpiry)
    for (const operation of Object.values(record.pending)) {
      if (!operation.error) continue
      if (byteSize(record) <= limits.recordBytes) break
      delete operation.error
    }
  }

  /** Returns the number of new pages. */
  #seal(): number {
    if (!this.journal?.needsSealing) return 0
    const pages = paginate(this.record.tail)
    for (const page of pages)
      this.step.kv.put(
        this.workflow.resources.journal,
        `${this.uid}/${this.record.pages++}`,
        page,
        forever,
      )
    this.record.tail = []
    return pages.length
  }

  #updateIndex(): void {
    const { index } = this.workflow.resources
    const { status, version, startedAt, error } = this.record
    const before = this.#indexed
    if (status === before.status && version === before.version && error === before.error) return
    const stored = indexKeys(this.id, before)
    const keys = indexKeys(this.id, this.record)
    for (const key of stored.keys()) if (!keys.has(key)) this.step.kv.delete(index, key)
    for (const [key, summary] of keys)
      if (stored.get(key) !== summary)
        this.step.kv.put(
          index,
          key,
          key.startsWith('open/') ? { startedAt } : { at: this.at, error },
          this.expiry,
        )
  }

  #begin(op: string, request: OperationRequest): void {
    const { id, uid, at: since } = this
    const { pending } = this.record
    if (request.kind === 'call') {
      pending[op] = { since, child: request.workflow }
      const parent = { workflow: this.workflow.name, id, uid, op }
      this.#send({ type: 'start', input: request.input, parent }, request.workflow, `${uid}:${op}`)
    } else if (request.kind !== 'run' && request.delayMillis !== undefined) {
      pending[op] = { since, until: since + request.delayMillis }
      this.schedule({ type: 'timer', uid, op }, request.delayMillis)
    } else pending[op] = { since }
  }

  #abandon(op: string): void {
    const { child } = this.record.pending[op]!
    if (this.hasTimer(op)) this.#cancelTimer(op)
    delete this.record.pending[op]
    if (!child) return
    const id = `${this.uid}:${op}`
    this.#send({ type: 'cancel' }, child, id)
    this.#cancelledChildren.push({ ns: resourcesOf(child).hints, id })
  }

  #unblock(): void {
    if (this.record.status !== 'blocked') return
    Object.assign(this.record, { status: 'running', error: null, retries: undefined })
    this.#cancelTimer('retry')
  }

  #cancelTimer(suffix: string): void {
    this.step.cancel(this.workflow.resources.queue.name, `${this.uid}:${suffix}`)
  }

  #send(message: RunMessage, workflow?: string, partition = this.id): void {
    this.step.push(
      workflow ? resourcesOf(workflow).queue : this.workflow.resources.queue.name,
      message,
      { partition },
    )
  }
}
