import { randomBytes } from 'node:crypto'
import type { Headers } from '../client/message.js'
import { backoffMillis } from '../http/retry.js'
import { encodeAccepted } from '../support/json.js'
import type { StagedStep } from '../worker/step.js'
import type { Now } from './broker-clock.js'
import { Budget } from './budget.js'
import type { Workflow } from './definition.js'
import {
  byteSize,
  type Entry,
  forever,
  hasEnded,
  isLarger,
  isOpen,
  limits,
  type MessageOf,
  type PendingOperation,
  recordFormat,
  type Reply,
  type Resources,
  resourcesOf,
  type RunError,
  type RunMessage,
  type RunRecord,
  type ValueHolder,
  type Verdict,
} from './formats.js'
import { Journal, paginate } from './journal.js'
import type { OperationRequest } from './operation.js'
import type { OperationTable } from './operations.js'
import type { Ending } from './replay.js'
import { replyKey } from './requests.js'
import { type Indexed, updateIndex } from './run-index.js'
import { ValueWriter } from './values.js'

const queuedFields = ['startAt', 'input', 'again', 'queuedVersion', 'hadStaleHint'] as const
const horizonMillis = 90 * 86_400_000
const replyExpiry = { ttlSeconds: 3600 }
const keptAttempts = { count: 10, bytes: 12 << 10 }
/** Then the function stays in its turn, where the worker isolates and dead-letters what crashes it. */
const maxTaskCrashes = 3
/** What an SDK of any version carries over a restart fits this many pages. */
const maxCarriedPages = 36
/** For so many restarts, the latest entries before them stay readable. */
const keptRestarts = 10
/** When another worker may take a parked run. The delay grows with the wait. */
const parkMillis = { min: 1000, max: 30_000 }

const markPrefix = randomBytes(6).toString('base64url')
let marks = 0

/** The transitions of a run's record, each with the messages, timers and keys that it stages. No I/O. */
export class Run {
  readonly resources: Resources
  readonly budget = new Budget()
  readonly values: ValueWriter
  /** Absent until it is loaded. */
  journal?: Journal
  clock?: Now
  /** The `performance.now()` before this turn extended its lease, if it has. */
  extendedAt = -Infinity
  /** The trace context of the turn's message. Passing it on makes the turns' spans siblings. */
  headers?: Headers
  readonly #indexed: Indexed
  readonly #cancelledChildren: { ns: string; id: string }[] = []
  #appended = false

  /** Changes `record` in place. `at` is the time of the turn's message. */
  constructor(
    private readonly workflow: Workflow,
    readonly id: string,
    readonly record: RunRecord,
    readonly at: number,
    readonly step: StagedStep,
  ) {
    this.resources = workflow.resources
    this.values = new ValueWriter(workflow.resources.values)
    this.#indexed = { status: record.status, version: record.version, error: record.error }
  }

  get uid(): string {
    return this.record.uid!
  }

  /** The uid before any restart. */
  get firstUid(): string {
    return this.uid.split('.')[0]!
  }

  get hasReadyFunction(): boolean {
    return Object.keys(this.record.pending).some((op) => this.isReady(op))
  }

  get hasTask(): boolean {
    const { pending } = this.record
    return Object.keys(pending).some((op) => pending[op]!.task)
  }

  /** The broker's time. */
  now(): number {
    return Math.max(this.at, this.clock?.() ?? 0)
  }

  pending(op: string): PendingOperation | undefined {
    return Object.hasOwn(this.record.pending, op) ? this.record.pending[op] : undefined
  }

  /** Whether the operation is a function that is neither in a backoff nor executing. */
  isReady(op: string): boolean {
    const operation = this.record.pending[op]
    return op.startsWith('run:') && operation?.until === undefined && !operation?.task
  }

  /** Whether a task or a child is at work, apart from the `open` operations. */
  hasOutsideWork(open?: ReadonlyMap<string, unknown>): boolean {
    return Object.keys(this.record.pending).some((op) => {
      const { child, task, reported } = this.record.pending[op]!
      return (child ?? task) && !reported && !open?.has(op)
    })
  }

  /** Begins a journal with the input, followed by the `carried` entries. */
  start(uid: string, input: ValueHolder, carried: Entry[]): void {
    const { record } = this
    const at = Math.max(this.at, this.journal?.last?.at ?? 0)
    const first: Entry = { at, start: true, ...input }
    if (isOpen(record) && carried.length > 0) first.carried = carried.length
    const { version } = this.workflow
    Object.assign(record, { uid, cancelled: false, status: 'running', version, pages: 0, tail: [] })
    if (record.extended) record.patches = record.patchVersion = record.replied = undefined
    this.#leaveQueue()
    record.startedAt ??= at
    this.journal = new Journal()
    this.append(first)
    for (const entry of carried)
      this.append({ ...entry, at, shouldRestart: undefined, mark: undefined })
  }

  /** Stores the input outside the timer, so that `resume` can replace a timer that is lost. */
  postponeStart(uid: string, value: unknown, startAt: number): void {
    this.#leaveQueue()
    const input = this.values.store(uid, { value }, 0)
    Object.assign(this.record, { uid, startAt, input, extended: true, checkedAt: this.at })
    this.setStartTimer()
  }

  /** It fires at the start's time, or at the broker's horizon. */
  setStartTimer(): void {
    const message = { type: 'retry', uid: this.uid }
    this.#setTimer(`start:${this.id}`, message, this.record.startAt! - this.now())
  }

  /** Does nothing more than fits the turn. The next turn's replay then asks for it again. */
  restart(input: unknown, carried: Entry[], latest: Entry[]): void {
    if (
      !this.#abandonExcept() ||
      !this.budget.trySpend(1 + Math.min(1 + carried.length, maxCarriedPages))
    )
      return
    const { uid } = this
    const { pages, extended } = this.record
    if (pages > 0 || extended)
      this.send({ type: 'purge', uid, pages, values: extended && `${uid}/` })
    const number = Number(uid.split('.')[1] ?? 0) + 1
    this.step.kv.put(
      this.resources.restarts,
      `${this.firstUid}/${number % keptRestarts}`,
      { number, uid, omitted: this.journal!.length - latest.length, entries: latest },
      { ttlSeconds: this.workflow.retentionSeconds },
    )
    this.start(`${this.firstUid}.${number}`, { value: input }, carried)
  }

  /** Takes up a failed run that a client has queued again. */
  reopen(): void {
    this.record.status = 'running'
    this.#cancelTimer('purge')
  }

  store<T extends ValueHolder>(holder: T, owner = this.uid): T {
    const stored = this.values.store(owner, holder)
    if (stored.stored) this.record.extended = true
    return stored
  }

  /** Returns the entry as the code must receive it. */
  append(entry: Entry): Entry {
    const { record } = this
    const journal = this.journal!
    // A message can be older than the result before it, and `ctx.now()` must not go back.
    entry.at = Math.max(entry.at, journal.last?.at ?? 0)
    const stored = this.store(entry)
    journal.append(stored)
    record.tail.push(stored)
    this.#appended = true
    if (entry.op) delete record.pending[entry.op]
    if (entry.cancel) record.cancelled = true
    if (entry.retry || entry.replyTo || journal.exceedsFormatOne) record.extended = true
    return stored === entry ? entry : { ...entry, shouldRestart: stored.shouldRestart }
  }

  /** Returns whether the last entry has a mark. Only an entry of this turn can still get one. */
  markJournal(): boolean {
    if (this.#appended) this.journal!.last!.mark = markPrefix + (marks++).toString(36)
    return this.journal!.last!.mark !== undefined
  }

  /** Makes the active operations the pending ones. Returns false if that needs another turn. */
  waitFor(operations: OperationTable): boolean {
    if (!this.#abandonExcept(operations.open)) return false
    for (const { id, request } of operations.active)
      if (!this.pending(id) && !this.#begin(id, request)) return false
    return true
  }

  continue(): void {
    this.send({ type: 'continue', uid: this.uid })
  }

  /** Replaces `continue` while the worker has no capacity for the ready functions. */
  park(): void {
    const waitedMillis = this.now() - this.journal!.last!.at
    const delayMillis = Math.min(parkMillis.max, Math.max(parkMillis.min, waitedMillis))
    this.record.parked = true
    this.schedule({ type: 'continue', uid: this.uid }, delayMillis)
  }

  /** Applies the end of an attempt. Returns the entry to append, unless the function executes again. */
  settle(
    op: string,
    { value, error, failures, delayMs, ms }: Verdict,
    at: number,
  ): Entry | undefined {
    const earlier = this.record.pending[op]
    if (!error || typeof delayMs !== 'number')
      return { at, op, value, error, ms, attempts: earlier?.attempts }
    const attempts = [...(earlier?.attempts ?? []), { at, ms, error }].slice(-keptAttempts.count)
    while (isLarger(attempts, keptAttempts.bytes)) attempts.shift()
    const until = at + delayMs
    this.record.pending[op] = { since: this.at, ...earlier, until, failures, error, attempts }
    this.#sendAt({ type: 'retry', uid: this.uid, op }, until)
    return undefined
  }

  /** Makes a function ready. */
  endBackoff(op: string): void {
    if (!op.startsWith('run:') || this.pending(op)?.until === undefined) return
    delete this.record.pending[op]!.until
    this.#cancelTimer(op)
  }

  beginTask(op: string, token: string): void {
    this.record.pending[op] = { since: this.at, ...this.record.pending[op], task: token }
    this.step.kv.put(this.resources.tasks, `${this.uid}:${op}`, token, forever)
    this.budget.spend(1)
    this.restoreTimer(op)
  }

  /** Makes a function ready whose worker has disappeared. */
  recoverTask(op: string): void {
    const operation = this.record.pending[op]!
    this.#revokePermit(op)
    delete operation.task
    operation.crashes = (operation.crashes ?? 0) + 1
    if (operation.crashes >= maxTaskCrashes) operation.held = true
  }

  /** Gives a task up, after its permit has been read. */
  dropTask(op: string, hasPermit: boolean): void {
    if (hasPermit) {
      this.#revokePermit(op)
      delete this.record.pending[op]
    } else this.record.pending[op]!.reported = true
  }

  /** Sets the timer that a pending operation needs, if any. */
  restoreTimer(op: string): void {
    const { uid } = this
    const { task, until } = this.record.pending[op]!
    if (task)
      this.schedule(
        { type: 'retry', uid, op, task },
        this.step.host.worker.settings.leaseSeconds * 1000,
      )
    else if (until !== undefined)
      this.#sendAt({ type: op.startsWith('run:') ? 'retry' : 'timer', uid, op }, until)
  }

  /** Asks tasks and children to stop. A child gets the worker's grace period. */
  beginCancelling(): void {
    this.record.cancelling = true
    if (this.hasTask) this.step.putIfAbsent(this.resources.hints, this.id, 'cancel')
    for (const [op, operation] of Object.entries(this.record.pending)) {
      if (!operation.child) continue
      this.#cancelChild(op, operation.child)
      operation.until = this.now() + this.step.host.worker.settings.graceMillis
      this.restoreTimer(op)
    }
  }

  /** Stops waiting for a child that has been cancelled. */
  releaseChild(op: string): void {
    this.#cancelTimer(op)
    delete this.record.pending[op]
  }

  /** Stores the replies that are new. Returns false if that needs another turn. */
  reply(replies: readonly [string, Reply][]): boolean {
    const { record } = this
    for (const [replyTo, reply] of replies.slice(record.replied ?? 0)) {
      if (!this.budget.trySpend(1, byteSize(reply))) return false
      this.step.kv.put(this.resources.replies, replyKey(this.id, replyTo), reply, replyExpiry)
      record.replied = (record.replied ?? 0) + 1
    }
    return true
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

  /** Returns false, and leaves the run open, if that needs another turn. */
  end({ status, value, error }: Ending): boolean {
    const { record } = this
    if (!this.#abandonExcept()) return false
    if (record.parent && !this.budget.trySpend(0, byteSize(value))) return false
    this.#leaveQueue()
    if (record.cancelling) record.cancelling = undefined
    Object.assign(record, this.store({ value }), {
      status,
      error: error ?? null,
      endedAt: this.now(),
    })
    this.reportToParent(value)
    return true
  }

  reportToParent(value: unknown): void {
    const { parent, error } = this.record
    if (!parent) return
    const { workflow, id, uid, op, traceparent } = parent
    const outcome = error ? { error: { code: error.code, message: error.message } } : { value }
    this.send(
      { type: 'result', uid, op, ...outcome },
      workflow,
      id,
      traceparent ? { traceparent } : undefined,
    )
  }

  /** Beyond the broker's horizon, the message carries the rest of the delay. */
  schedule(message: RunMessage & { uid: string; op?: string }, delayMillis: number): void {
    const remainingMs = delayMillis > horizonMillis ? delayMillis - horizonMillis : undefined
    this.#setTimer(
      `${message.uid}:${message.op ?? message.type}`,
      { ...message, remainingMs },
      delayMillis,
    )
  }

  send(
    message: RunMessage,
    workflow?: string,
    partition = this.id,
    headers = workflow ? undefined : this.headers,
  ): void {
    this.step.push(workflow ? resourcesOf(workflow).queue : this.resources.queue.name, message, {
      partition,
      headers,
    })
  }

  /** Stages the record and the keys that follow from it. */
  save(): void {
    const { record } = this
    const elapsedSeconds = record.endedAt ? Math.floor((this.now() - record.endedAt) / 1000) : 0
    const retentionSeconds = Math.max(
      1,
      this.workflow.retentionSeconds - Math.max(0, elapsedSeconds),
    )
    this.#seal()
    const mayHaveValues = record.extended || record.backlog?.ranges.length
    const isWaiting = record.cancelling || record.again || record.startAt !== undefined
    // A queued record keeps the format that its start needs.
    if (mayHaveValues || isWaiting || this.hasTask) record.format = recordFormat
    else if (record.status !== 'queued') record.format = 1
    if (hasEnded(record) && record.uid && (record.pages > 0 || mayHaveValues)) {
      const values = mayHaveValues ? this.firstUid : undefined
      this.schedule(
        { type: 'purge', uid: this.uid, pages: record.pages, values },
        retentionSeconds * 1000,
      )
    }
    const expires = hasEnded(record) || record.status === 'unstarted'
    const expiry = expires ? { ttlSeconds: retentionSeconds } : forever
    updateIndex(this, this.#indexed, expiry)
    // A child without a hint is still cancelled by its message.
    for (const { ns, id } of this.#cancelledChildren)
      if (this.budget.trySpend(1)) this.step.putIfAbsent(ns, id, 'cancel')
    this.step.replaceState(this.#encodeRecord(), expiry)
  }

  /** Drops the details of failed attempts if the record has no room for them. */
  #encodeRecord(): string {
    const json = this.journal?.encodeRecord(this.record) ?? encodeAccepted(this.record)
    if (3 * json.length <= limits.recordBytes) return json
    let excess = Buffer.byteLength(json) - limits.recordBytes
    if (excess <= 0) return json
    for (const detail of ['attempts', 'error'] as const)
      for (const operation of Object.values(this.record.pending)) {
        if (excess <= 0) break
        excess -= byteSize(operation[detail])
        delete operation[detail]
      }
    return encodeAccepted(this.record)
  }

  #seal(): void {
    const { record } = this
    if (
      !this.#appended ||
      this.journal!.bytes < limits.tailBytes ||
      !isLarger(record.tail, limits.tailBytes)
    )
      return
    for (const page of paginate(record.tail))
      this.step.kv.put(this.resources.journal, `${this.uid}/${record.pages++}`, page, forever)
    record.tail = []
  }

  /** Returns false if the operation does not fit the turn. */
  #begin(op: string, request: OperationRequest): boolean {
    const { id, uid } = this
    const { pending } = this.record
    const since = this.journal!.last!.at
    if (request.kind === 'call') {
      if (!this.budget.trySpend(0, byteSize(request.input))) return false
      pending[op] = { since, child: request.workflow }
      const origin = this.record.origin?.concat(uid.slice(this.firstUid.length))
      const parent = { workflow: this.workflow.name, id, uid, op, origin, ...this.headers }
      this.send({ type: 'start', input: request.input, parent }, request.workflow, `${uid}:${op}`)
    } else if (request.kind !== 'run' && request.until !== undefined) {
      if (!this.budget.trySpend(0, 0, 1)) return false
      pending[op] = { since, until: request.until }
      this.restoreTimer(op)
    } else pending[op] = { since }
    return true
  }

  /** Returns false if some are left for the next turn. While the code runs, tasks need `dropTask`. */
  #abandonExcept(open?: ReadonlyMap<string, unknown>): boolean {
    this.#unblock()
    if (this.record.parked) {
      this.record.parked = undefined
      this.#cancelTimer('continue')
    }
    for (const op of Object.keys(this.record.pending)) {
      const { child, task, until } = this.record.pending[op]!
      if (open && (open.has(op) || task)) continue
      if (!this.budget.trySpend(task ? 1 : 0, 0, 1)) return false
      if (task) this.#revokePermit(op)
      if (until !== undefined) this.#cancelTimer(op)
      if (child) this.#cancelChild(op, child)
      delete this.record.pending[op]
    }
    return true
  }

  #leaveQueue(): void {
    const { record } = this
    if (record.startAt !== undefined)
      this.step.cancel(this.resources.queue.name, `start:${this.id}`)
    for (const field of queuedFields) if (field in record) record[field] = undefined
  }

  #revokePermit(op: string): void {
    this.step.kv.delete(this.resources.tasks, `${this.uid}:${op}`)
    this.#cancelTimer(op)
  }

  #cancelChild(op: string, workflow: string): void {
    const id = `${this.uid}:${op}`
    this.send({ type: 'cancel' }, workflow, id)
    this.#cancelledChildren.push({ ns: resourcesOf(workflow).hints, id })
  }

  #unblock(): void {
    if (this.record.status !== 'blocked') return
    Object.assign(this.record, {
      status: 'running',
      error: null,
      retries: undefined,
      blockedAt: undefined,
    })
    this.#cancelTimer('retry')
  }

  #sendAt(message: MessageOf<'timer' | 'retry'> & { op: string }, time: number): void {
    const delayMillis = time - this.now()
    if (delayMillis > 0) return this.schedule(message, delayMillis)
    this.#cancelTimer(message.op)
    this.send(message)
  }

  #setTimer(key: string, payload: object, delayMillis: number): void {
    const delay = `${Math.max(0, Math.min(delayMillis, horizonMillis))}ms`
    this.step.schedule(this.resources.queue.name, key, payload, { delay, headers: this.headers })
  }

  #cancelTimer(suffix: string): void {
    this.step.cancel(this.resources.queue.name, `${this.uid}:${suffix}`)
  }
}
