import { randomBytes } from 'node:crypto'
import type { WireExpiry } from '../client/kv-operations.js'
import type { Headers } from '../client/message.js'
import type { FunctionInput } from '../handler-scope.js'
import { backoffMillis } from '../http/retry.js'
import { encodeAccepted } from '../support/json.js'
import type { StagedStep } from '../worker/step.js'
import type { Now } from './broker-clock.js'
import { Budget } from './budget.js'
import type { Workflow } from './definition.js'
import {
  byteSize,
  copyRecord,
  earlySignalsKey,
  endKey,
  type Entry,
  firstUidOf,
  forever,
  hasEnded,
  isLarger,
  isOpen,
  limits,
  type MessageOf,
  type PendingOperation,
  type Reply,
  requiredFormat,
  type Resources,
  resourcesOf,
  type RunError,
  type RunMessage,
  type RunRecord,
  type ValueHolder,
  type Verdict,
} from './formats.js'
import { runTrail } from './run-trail.js'
import { Journal, paginate } from './journal.js'
import { dueTimeOf, type Operation, type OperationRequest } from './operation.js'
import type { OperationTable } from './operations.js'
import type { Ending } from './replay.js'
import { replyKey, type Requests } from './requests.js'
import { indexRows, isOnlyOpen } from './run-index.js'
import type { RunInputs } from './run-inputs.js'
import { type Cancellation, cancellationOf, setCancellation, type Stop } from './stop.js'
import { ValueWriter } from './values.js'

const queuedFields = [
  'startAt',
  'startId',
  'queuedAt',
  'backdated',
  'input',
  'again',
  'queuedVersion',
  'hadStaleHint',
] as const
const horizonMillis = 90 * 86_400_000
const minAlertSeconds = 86_400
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
  readonly record: RunRecord
  readonly resources: Resources
  readonly budget = new Budget()
  readonly values: ValueWriter
  /** Absent until it is loaded. */
  journal?: Journal
  /** It is set before functions execute. */
  inputs?: RunInputs
  /** The time of the latest restore that this turn has found, or 0. */
  restoredAt = 0
  clock?: Now
  /** The `performance.now()` before this turn extended its lease, if it has. */
  extendedAt = -Infinity
  /** The `performance.now()` before this turn read the stops of the run's ancestors, if it has any. */
  ancestorsReadAt = Infinity
  /** The trace context of the turn's message. Passing it on makes the turns' spans siblings. */
  headers?: Headers
  /** The workflow's schema rejects the input of the turn's start. */
  rejectsInput = false
  /** This turn has made a function pending. */
  hasNewFunction = false
  #appended = false
  /** Keeps `#removePending` from listing many operations again for each entry of the turn. */
  #hadOtherPending = false

  /** Changes a copy of `stored`. `at` is the time of the turn's message. */
  constructor(
    private readonly workflow: Workflow,
    readonly id: string,
    private readonly stored: RunRecord,
    readonly at: number,
    readonly step: StagedStep,
  ) {
    this.resources = workflow.resources
    this.values = new ValueWriter(workflow.resources.values)
    this.record = copyRecord(stored)
  }

  get uid(): string {
    return this.record.uid!
  }

  get firstUid(): string {
    return firstUidOf(this.uid)
  }

  get cancellation(): Cancellation {
    return cancellationOf(this.record)
  }

  set cancellation(state: Cancellation) {
    setCancellation(this.record, state)
  }

  get hasReadyFunction(): boolean {
    for (const op in this.record.pending) if (this.isReady(op)) return true
    return false
  }

  get hasTask(): boolean {
    const { pending } = this.record
    for (const op in pending) if (pending[op]!.task) return true
    return false
  }

  /** The broker's time. */
  now(): number {
    return Math.max(this.at, this.clock?.() ?? 0)
  }

  pending(op: string): PendingOperation | undefined {
    return Object.hasOwn(this.record.pending, op) ? this.record.pending[op] : undefined
  }

  /** Whether the operation is a function that is not executing, and waits for no backoff or consent. */
  isReady(op: string): boolean {
    const operation = this.record.pending[op]
    const waits = operation?.until !== undefined || operation?.key === 'awaited'
    return op.startsWith('run:') && !waits && !operation?.task
  }

  /** Whether the function may not read `step.key`, because of a restore. */
  needsConsent(op: string): boolean {
    return this.record.ambiguousKeys === true && this.pending(op)?.key !== 'kept'
  }

  /** Whether the operator or the workflow has said that equal keys mean equal calls. */
  get hasConsent(): boolean {
    const { consented, ambiguousKeys } = this.record
    return Boolean((consented && !ambiguousKeys) || this.workflow.distinctNames)
  }

  /** For the inbox. With `distinctNames`, a function's call does not depend on signals. */
  describeInput(signalCount = 0): () => FunctionInput {
    const { inputs, workflow } = this
    const history = `${this.record.startedAt}/${this.restoredAt}`
    return () => ({
      inputDigest: inputs!.digest(0),
      signalsDigest: inputs!.digest(signalCount),
      history,
      hasDistinctNames: workflow.distinctNames,
    })
  }

  /** Whether a task or a child is at work that the code no longer waits for. */
  hasAbandonedWork(open: ReadonlyMap<string, unknown>): boolean {
    return Object.keys(this.record.pending).some((op) => {
      const { child, task, reported } = this.record.pending[op]!
      return (child ?? task) && !reported && !open.has(op)
    })
  }

  /** Whether a cancellation has no task or child left to wait for. */
  isDrained(unfinished: string[] = []): boolean {
    return Object.entries(this.record.pending).every(
      ([op, { child, task, reported, cancellable }]) =>
        !(child ?? task) || reported || cancellable === false || unfinished.includes(op),
    )
  }

  /** When a sleep or the timeout of a `receive` ends. A change of the code does not move or add a timer. */
  dueTime({ id, request }: Operation): number {
    const time = dueTimeOf(request)
    const operation = time === Infinity ? undefined : this.pending(id)
    return operation ? (operation.until ?? Infinity) : time
  }

  /**
   * The sleeps and timeouts whose time has passed, but which are not in the journal yet. Those that
   * have not begun count only behind an overdue active one, whose turn makes room for them.
   */
  overdueTimers(operations: OperationTable): Operation[] {
    const now = this.now()
    const isOverdue = (timer: Operation) => this.#endTime(timer) <= now
    const active = this.#active(operations).filter(isOverdue)
    if (active.length === 0) return active
    return [...new Set([...active, ...operations.open.values()])].filter(isOverdue)
  }

  /** Begins a journal with the input, followed by the `carried` entries. */
  start(uid: string, input: ValueHolder, carried: Entry[], startAt = this.at): void {
    const { record } = this
    const at = Math.max(startAt, this.journal?.last?.at ?? 0)
    const first: Entry = { at, start: true, ...input }
    if (isOpen(record) && carried.length > 0) first.carried = carried.length
    const { version } = this.workflow
    Object.assign(record, { uid, status: 'running', version, pages: 0, tail: [] })
    this.cancellation = 'none'
    if (record.extended) record.patches = record.patchVersion = record.replied = undefined
    record.repliedTo &&= undefined
    this.#leaveQueue()
    record.startedAt ??= at
    this.journal = new Journal()
    this.append(first)
    for (const entry of carried)
      this.append({
        ...entry,
        at: first.carried ? Math.min(entry.at, at) : at,
        shouldRestart: undefined,
        mark: undefined,
      })
  }

  /** Stores the input outside the timer, so that `resume` can replace a timer that is lost. */
  postponeStart(uid: string, value: unknown, startAt: number): void {
    this.#leaveQueue()
    const input = this.values.store<ValueHolder>(uid, { value }, 0)
    if (!this.rejectsInput) input.accepted = true
    Object.assign(this.record, { uid, startAt, input, extended: true })
    this.setStartTimer()
  }

  /** It fires at the start's time, or at the broker's horizon. */
  setStartTimer(time = this.record.startAt!): void {
    const message = { type: 'retry', uid: this.uid }
    this.#setTimer(`start:${this.id}`, message, time - this.now())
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
    this.start(`${this.firstUid}.${number}`, { value: input }, carried, this.journal!.last!.at)
  }

  /** Takes up a failed run that a client has queued again. */
  reopen(): void {
    const { backlog } = this.record
    if (backlog) backlog.endedBelow = backlog.arrivals
    this.record.status = 'running'
    this.record.reopened = (this.record.reopened ?? 0) + 1
    this.#cancelTimer('purge')
  }

  store<T extends ValueHolder>(holder: T, owner = this.uid, inlineBytes?: number): T {
    const stored = this.values.store(owner, holder, inlineBytes)
    if (stored.stored) this.record.extended = true
    return stored
  }

  /** Returns the entry as the code must receive it. */
  append(entry: Entry): Entry {
    const { record } = this
    const journal = this.journal!
    // A message can be older than the result before it, and `ctx.now()` must not go back.
    const at = Math.max(entry.at, journal.last?.at ?? 0)
    if (entry.signal && entry.at < at) entry.arrivedAt ??= entry.at
    entry.at = at
    const stored = this.store(entry)
    journal.append(stored)
    record.tail.push(stored)
    this.#appended = true
    if (entry.op) this.#removePending(entry.op)
    if (entry.cancel) this.cancellation = 'pending'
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
    if (!this.#abandonExcept(operations.retained(this.#active(operations)))) return false
    let overdue: Operation[] | undefined
    // A timer that has lost its place has its requested time again, which may now be the earliest.
    for (const operation of this.#active(operations)) {
      const { id, request } = operation
      if (this.pending(id)?.postponed && !operation.extendedUntil) {
        if (!this.budget.trySpend(0, 0, 1)) return false
        delete this.record.pending[id]!.postponed
        this.restoreTimer(id)
      }
      const deadline =
        request.kind === 'call' ? this.#raceDeadline(operation, operations) : undefined
      if (!this.pending(id)) {
        const timers = request.kind === 'call' && (overdue ??= this.overdueTimers(operations))
        if (timers && timers.some((timer) => operation.mayRace(timer))) continue
        if (!this.#begin(id, request, deadline)) return false
      }
      if (deadline !== undefined) this.record.pending[id]!.deadline = deadline
      else if (request.kind === 'call') delete this.record.pending[id]!.deadline
    }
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

  /** Repeats the timer of a sleep at `time`, or as soon as the retried functions have ended. */
  postponeTimer(op: string, time: number): void {
    this.record.pending[op]!.postponed = true
    this.#sendAt({ type: 'timer', uid: this.uid, op }, time)
  }

  /** Makes a function ready. */
  endBackoff(op: string): void {
    if (!op.startsWith('run:') || this.pending(op)?.until === undefined) return
    delete this.record.pending[op]!.until
    this.#cancelTimer(op)
  }

  /** For a function that was denied `step.key`. The consent may have arrived since. */
  awaitConsent(op: string): void {
    if (this.hasConsent) return
    this.record.ambiguousKeys = true
    this.record.pending[op] = { since: this.at, ...this.record.pending[op], key: 'awaited' }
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

  /** The hint aborts the run's tasks, also if the sender of the message has written none. */
  beginCancelling(): void {
    this.cancellation = 'draining'
    if (this.hasTask) this.step.putIfAbsent(this.resources.hints, this.id, 'cancel')
  }

  /** Cancels a child, and gives it the worker's grace period to end. */
  beginGrace(op: string): void {
    this.#stopChild(op, 'cancel')
    const until = this.now() + this.step.host.worker.settings.graceMillis
    Object.assign(this.record.pending[op]!, { cancelled: true, until })
    this.restoreTimer(op)
  }

  endGrace(op: string): void {
    this.#cancelTimer(op)
    Object.assign(this.record.pending[op]!, { cancelled: true, until: undefined })
  }

  /** Whether a child outlives cancelled code: it is exempt, and within its deadline. */
  spares(op: string): boolean {
    const { cancellable, deadline = Infinity } = this.record.pending[op]!
    const isInTime = deadline > (this.journal?.last?.at ?? 0)
    return this.cancellation !== 'none' && cancellable === false && isInTime
  }

  /** For a child whose grace period has ended. */
  terminateChild(op: string): void {
    this.#stopChild(op, 'terminate')
    delete this.record.pending[op]
  }

  /** For the broker's alert, which must outlast a run that ends without the signal. */
  noteMissedSignal(message: string): void {
    const expiry = { ttlSeconds: Math.max(minAlertSeconds, this.workflow.retentionSeconds) }
    this.step.kv.put(this.resources.index, `missed/${this.id}`, { at: this.now(), message }, expiry)
  }

  storeReply(replyTo: string, reply: Reply): void {
    this.step.kv.put(this.resources.replies, replyKey(this.id, replyTo), reply, replyExpiry)
  }

  /** Stores the replies that are new. Returns false if that needs another turn. */
  reply(requests: Requests): boolean {
    const unstored = requests.findUnstored(this.record)
    let count = 0
    for (const [replyTo, reply] of unstored) {
      if (!this.budget.trySpend(1, byteSize(reply))) break
      this.storeReply(replyTo, reply)
      count++
    }
    requests.markStored(this.record, unstored.slice(count))
    return count === unstored.length
  }

  /** Other messages than a retry leave the next retry as it is, so that they cannot postpone it. */
  block(error: RunError, wasRetry: boolean): void {
    const { record } = this
    record.error = error
    if (record.retries !== undefined && !wasRetry) return
    record.retries = (record.retries ?? -1) + 1
    record.status = 'blocked'
    this.schedule(
      { type: 'retry', uid: this.uid },
      backoffMillis(10_000, 3_600_000, record.retries + 1, 0),
    )
  }

  /** Returns false, and leaves the run open, if that needs another turn. */
  end({ status, value, error }: Ending): boolean {
    const { record } = this
    const terminates = status === 'failed' || error?.code === 'terminated'
    if (!this.#abandonExcept(undefined, terminates ? 'terminate' : 'cancel')) return false
    if (record.parent && !this.budget.trySpend(0, byteSize(value))) return false
    // The id of a child is not used again.
    if (!record.parent) {
      // The turn may also delete two keys of the run's schedule.
      if (!this.budget.trySpend(record.schedule ? 3 : 1)) return false
      const ttlSeconds = this.workflow.retentionSeconds + limits.markSeconds
      this.step.kv.put(this.resources.seen, endKey(this.id), true, { ttlSeconds })
    }
    this.#leaveQueue()
    if (this.cancellation === 'draining') this.cancellation = 'none'
    // The names in a backlog may have taken the result's space in the record.
    const inlineBytes =
      record.backlog?.backdated && record.backlog.ranges.length > 0 ? 0 : undefined
    Object.assign(record, this.store({ value }, this.uid, inlineBytes), {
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
    this.#seal()
    record.format = requiredFormat(record)
    if (hasEnded(record)) this.schedulePurge()
    const expires = hasEnded(record) || record.status === 'unstarted'
    const expiry = expires ? { ttlSeconds: this.#retentionLeftSeconds() } : forever
    if (record.status === 'unstarted' && record.tail.length > 0) this.#copyEarlySignals()
    this.#updateIndex(expiry)
    this.step.replaceState(this.#encodeRecord(), expiry)
  }

  /** Deletes the pages and chunks of an ended run when its record expires. */
  schedulePurge(): void {
    const { uid, pages, extended, backlog } = this.record
    const values = uid && (extended || backlog?.ranges.length) ? this.firstUid : undefined
    if (uid && (pages > 0 || values))
      this.schedule({ type: 'purge', uid, pages, values }, this.#purgeDelaySeconds() * 1000)
  }

  /** When a timer reaches the code. After a retry or a change of code, its request has another time. */
  #endTime(operation: Operation): number {
    return Math.max(this.dueTime(operation), operation.extendedUntil)
  }

  /** When the first timer ends that shares a `ctx.race` with a child. */
  #raceDeadline(work: Operation, { open }: OperationTable): number | undefined {
    let deadline = Infinity
    for (const rival of work.onEnd ? open.values() : [])
      if (work.races(rival)) deadline = Math.min(deadline, this.#endTime(rival))
    return deadline < Infinity ? deadline : undefined
  }

  #active(operations: OperationTable): Operation[] {
    return [...operations.active((operation) => this.#endTime(operation))]
  }

  /** Most runs wait for one operation, and V8 enumerates an object slowly after a `delete`. */
  #removePending(op: string): void {
    const { record } = this
    this.#hadOtherPending ||= Object.keys(record.pending).some((each) => each !== op)
    if (this.#hadOtherPending) delete record.pending[op]
    else record.pending = {}
  }

  /** The record may expire while its start waits for a worker. */
  #copyEarlySignals(): void {
    const ttlSeconds = this.workflow.retentionSeconds + limits.markSeconds
    const { tail } = this.record
    this.step.kv.put(this.resources.seen, earlySignalsKey(this.id), tail, { ttlSeconds })
  }

  #retentionLeftSeconds(): number {
    return Math.max(1, this.workflow.retentionSeconds - this.#secondsSinceEnd())
  }

  /** A record outlasts this worker's retention if another worker had a longer one. The delay then grows. */
  #purgeDelaySeconds(): number {
    return Math.max(1, Math.abs(this.workflow.retentionSeconds - this.#secondsSinceEnd()))
  }

  #secondsSinceEnd(): number {
    const { endedAt } = this.record
    return endedAt ? Math.max(0, Math.floor((this.now() - endedAt) / 1000)) : 0
  }

  #updateIndex(expiry: WireExpiry): void {
    const { id, record, stored, resources, step } = this
    if (stored.version === record.version && isOnlyOpen(stored) && isOnlyOpen(record)) return
    const indexed = indexRows(stored, this.at)
    const rows = indexRows(record, this.at)
    for (const prefix of indexed.keys())
      if (!rows.has(prefix)) step.kv.delete(resources.index, `${prefix}/${id}`)
    for (const [prefix, { value, revision }] of rows) {
      const previous = indexed.get(prefix)
      if (!previous || previous.revision !== revision)
        step.kv.put(resources.index, `${prefix}/${id}`, value, expiry)
    }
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
  #begin(op: string, request: OperationRequest, deadline?: number): boolean {
    const { id, uid } = this
    const { pending } = this.record
    const since = this.journal!.last!.at
    if (request.kind === 'call') {
      if (!this.budget.trySpend(0, byteSize(request.input))) return false
      pending[op] = { since, child: request.workflow }
      if (!request.cancellable) pending[op].cancellable = false
      this.record.hasChildren = true
      const origin = this.record.origin?.concat(uid.slice(this.firstUid.length))
      const trail = runTrail(this.record).join('.') || undefined
      const parent = { workflow: this.workflow.name, id, uid, op, origin, trail, ...this.headers }
      const start = { type: 'start', input: request.input, parent, deadline } as const
      this.send(start, request.workflow, `${uid}:${op}`)
    } else if (request.kind !== 'run' && request.until !== undefined) {
      if (!this.budget.trySpend(0, 0, 1)) return false
      pending[op] = { since, until: request.until }
      if (request.until <= this.now()) pending[op].overdue = true
      this.restoreTimer(op)
    } else pending[op] = { since }
    if (request.kind === 'run') this.hasNewFunction = true
    return true
  }

  /** Returns false if some are left for the next turn. While the code runs, tasks need `dropTask`. */
  #abandonExcept(open?: ReadonlyMap<string, unknown>, stop: Stop = 'cancel'): boolean {
    this.#unblock()
    if (this.record.parked) {
      this.record.parked = undefined
      this.#cancelTimer('continue')
    }
    for (const op of Object.keys(this.record.pending)) {
      const { child, task, until } = this.record.pending[op]!
      if (open && (open.has(op) || task)) continue
      if (!this.budget.trySpend((task ?? child) ? 1 : 0, 0, 1)) return false
      if (task) this.#revokePermit(op)
      if (until !== undefined) this.#cancelTimer(op)
      if (child && (open || stop !== 'cancel' || !this.spares(op))) this.#stopChild(op, stop)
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

  #stopChild(op: string, stop: Stop): void {
    const workflow = this.record.pending[op]!.child!
    const id = `${this.uid}:${op}`
    const { hints } = resourcesOf(workflow)
    this.record.hasChildren = true
    this.send({ type: stop }, workflow, id)
    if (stop === 'cancel') this.step.putIfAbsent(hints, id, stop)
    else this.step.kv.put(hints, id, stop, forever)
  }

  #unblock(): void {
    if (this.record.status !== 'blocked') return
    Object.assign(this.record, {
      status: 'running',
      error: null,
      retries: undefined,
      blockedAt: undefined,
      strayMs: undefined,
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
