import { isDeepStrictEqual } from 'node:util'
import type { Message } from '../client/message.js'
import { addToBacklog, findDemand, mustWait, readHead, takeFromBacklog } from './backlog.js'
import { isInLosingBranch } from './branches.js'
import {
  drainForCancellation,
  drainForFailure,
  isCancelledAfterDeadline,
  passedDeadlines,
  releaseFromDeadlines,
} from './children.js'
import { findHiddenClass } from './error-groups.js'
import { toRunError } from './errors.js'
import {
  abandonmentPatch,
  awaitsRetry,
  changedFailure,
  type Entry,
  limits,
  type MessageOf,
  recordedRetry,
  sdkPatches,
} from './formats.js'
import { FunctionBatch, type Ready } from './function-batch.js'
import { Journal, loadEntries, loadLatest } from './journal.js'
import { keepsLateSuccess, type Operation } from './operation.js'
import { describeAdoption, describeWithheld } from './patches.js'
import type { ReadValue, Send } from './reads.js'
import { type Outcome, Replay } from './replay.js'
import type { SuspendedRun } from './replay-cache.js'
import type { Reporter } from './reporter.js'
import { mayPredateEnd } from './requests.js'
import { acceptKeys, findAwaitedKey, guardKeys, keptKeys, sleepsBeyond } from './restore-guard.js'
import type { Run } from './run.js'
import { recordLateStop, stopOf } from './stop.js'
import { awaitStray, reportStrays } from './strays.js'
import type { TurnContext } from './turn-context.js'
import type { Action } from './turn-table.js'
import { withValues } from './values.js'

/** What a turn knows before it calls the code. */
export interface TurnPlan {
  action: Action
  entry?: Entry
  /** What becomes of ready functions. `leave` means that another message of the run follows. */
  functions: 'execute' | 'request_turn' | 'leave'
}

const journalFull: Outcome = {
  status: 'blocked',
  error: toRunError(
    'journal_full',
    'the journal has reached 50,000 entries or 64 MiB; cancel the run, and let loops return ctx.restart() when ctx.shouldRestart is true',
  ),
}

/** Keeps a loop of short sleeps from filling one turn. The pending timers do not count. */
const maxExpiries = 40

/** A timer that ends later than this has waited for a worker. */
const lateTimerMillis = 10_000

/**
 * Functions that share a key invalidate each other's reads, and each repeat needs another replay.
 * After this many executions without a failure, a function therefore gets a turn to itself.
 */
const maxSharedExecutions = 4

/** The part of a turn that calls the code: restores it, delivers what is new and stages the outcome. */
export class Progression {
  #replay!: Replay
  #hasExecuted = false
  #lacksStartWindow = false
  #needsTrace = false
  #expiries = 0
  /** The operations that this turn has logged as starting after a cancellation. */
  #reported?: Set<string>
  /** The code has failed, but the run waits for its children. */
  #awaitsChildren = false
  /** The function that gets this turn to itself. */
  #exclusiveOp?: string

  constructor(
    private readonly context: TurnContext,
    private readonly run: Run,
    private readonly message: Message,
    private readonly reporter: Reporter,
    private readonly send: Send,
    private readonly read: ReadValue,
  ) {}

  get #outcome(): Outcome {
    const { outcome } = this.#replay
    return outcome.status === 'running' && this.run.journal!.isFull ? journalFull : outcome
  }

  /** Whether the code may get signals and timers, and start functions. */
  get #isActive(): boolean {
    return this.#outcome.status === 'running' && this.run.cancellation !== 'draining'
  }

  /** The waiting signals that the code can take now. */
  get #awaitedBacklog() {
    const demand = this.run.record.backlog && findDemand(this.run, this.#replay.operations)
    return demand && this.#isActive ? demand : undefined
  }

  async advance(plan: TurnPlan): Promise<void> {
    const { run } = this
    const { record } = run
    const { restores, workflow } = this.context
    let restore = workflow.distinctNames ? null : restores.recent
    if (restore === undefined) restore = await restores.read(this.send, run.now())
    run.restoredAt = restore?.at ?? 0
    if (restore) await guardKeys(run, restore, this.send, () => this.#mayHaveActed())
    else if (record.ambiguousKeys) acceptKeys(record, run.now())
    const suspended = this.#takeSuspended()
    this.#needsTrace = Boolean(plan.entry?.signal ?? record.backlog) || run.cancellation !== 'none'
    const isUsable = suspended && (suspended.replay.takesSignals || !this.#needsTrace)
    if (isUsable && suspended.journal.last!.mark === record.tail.at(-1)?.mark) {
      run.journal = suspended.journal
      this.#replay = suspended.replay
      this.#replay.resume(record)
    } else await this.#restore(suspended, plan.action === 'reopen')
    if (plan.action === 'reopen' && !(await this.#dropFailures())) return this.#refuseRetry()
    if (plan.action === 'cancel') await this.#takeCancel()
    const replay = this.#replay
    const { strayMs } = this.message.data as MessageOf<'continue'>
    if (strayMs && plan.action === 'apply_event') {
      record.strayMs = strayMs
      replay.onStray = undefined
      replay.blockAsStray()
    } else if (record.strayMs && record.status === 'blocked')
      await awaitStray(replay, record.strayMs)
    if (!replay.onStray && replay.outcome.status !== 'blocked')
      reportStrays(replay, run, this.context.transport, this.reporter)
    // Changed code may give fewer replies for the same journal.
    if (record.replied && replay.outcome.status === 'running')
      replay.requests.markStored(record, replay.requests.findUnstored(record))
    if (this.#awaitedBacklog) await this.#drainBacklog()
    const replyTo = plan.entry?.replyTo
    const entry = replyTo && !this.#admitRequest(replyTo) ? undefined : plan.entry
    while (entry && !this.#awaitedBacklog && (await this.#expireBefore(entry)))
      await this.#drainBacklog()
    // In the backlog, a signal from after a restart keeps its time.
    const defers =
      entry?.signal &&
      (replay.outcome.status === 'restarting' ||
        mustWait(run, entry.signal, replay.operations, replay.outcome.status === 'running'))
    if (defers) addToBacklog(run, entry)
    else if (entry?.op && this.#holdsTimer(entry.op)) delete record.pending[entry.op]
    else if (entry?.op && this.#holdsChildError(entry)) run.endGrace(entry.op)
    else if (entry && !(entry.op && this.#postponeTimer(entry.op))) await this.#deliverEvent(entry)
    if (run.cancellation !== 'none') await this.#advanceCancellation()
    if (!defers && this.#awaitedBacklog) await this.#drainBacklog()
    // The code may poll for the deferred signal after its next function.
    const mayExecute = plan.functions === 'execute' && !(defers && this.#awaitedBacklog)
    const ready = mayExecute ? this.#readyFunctions() : []
    if (ready.length > 0 && !this.context.pool.mustPark(run.id)) {
      const { pool, hints, window } = this.context
      if (pool.capacity(run.id) === 0) await pool.awaitCapacity(run.id)
      const startBy =
        window.current(run) ?? (await window.renew(run, this.message.leaseId!, this.send))
      if (startBy === undefined) {
        this.#lacksStartWindow = true
        this.reporter.warn(
          'its functions wait, because the check for a termination takes over a second; reduce the load on the worker and the broker, or the latency between them',
        )
      } else if (pool.capacity(run.id) > 0 && !stopOf(hints.get(run.id), run.cancellation)) {
        run.inputs = replay.inputs
        const batch = new FunctionBatch(this.context, run, this.message, this.reporter, this.send)
        this.#hasExecuted = true
        if (record.parked) pool.parked.delete(run.id)
        let results: Entry[] = []
        try {
          const ended = await batch.start(ready, startBy)
          if (!batch.hasEffects(ended) || (await batch.mayCommit(ended)))
            results = batch.stage(ended)
        } finally {
          batch.release()
        }
        await replay.deliver(results)
        if (run.cancellation !== 'none') await this.#repeatCancel()
      }
    }
    if (!defers && this.#awaitedBacklog) await this.#drainBacklog()
    if (record.hasChildren) this.#noteExemptChildren()
    if (replay.outcome.status === 'failed' && run.cancellation !== 'draining')
      this.#awaitsChildren = !(await drainForFailure(run, this.message.leaseId!))
    const droppedAll = !run.hasTask || (await this.#dropTasks())
    if (replay.outcome.status === 'restarting' && (await replay.prepareRestart()))
      record.resultLease = this.message.leaseId
    const restarts = replay.outcome.status === 'restarting'
    const latest = restarts ? await loadLatest(this.read, run.resources, record) : []
    let needsTurn = !this.#conclude(plan, latest) || !droppedAll
    if (run.hasNewFunction && record.resultLease !== this.message.leaseId) {
      record.resultLease = this.message.leaseId
      // The message that follows may share this lease, and then starts no function.
      needsTurn ||= plan.functions === 'leave'
    }
    if (needsTurn) run.continue()
    this.#save()
    if (!run.values.isEmpty) await run.values.flush(this.send)
  }

  /** Chooses a replay for the ready function that has executed most often. */
  #takeSuspended(): SuspendedRun | undefined {
    const { run } = this
    const { replays } = this.context
    let repeated: string | undefined
    let most = 0
    for (const op in run.record.pending) {
      const count = replays.executions(run.uid, op)
      if (count > most && run.isReady(op)) [repeated, most] = [op, count]
    }
    if (!repeated) return replays.take(run.uid)
    const { failures = 0, error } = run.pending(repeated)!
    const isPolling = error?.code === 'retry_after'
    if (!isPolling && most - failures >= maxSharedExecutions) this.#exclusiveOp = repeated
    return replays.takeUnused(run.uid, repeated)
  }

  /** In the history that a restore has lost. It cancels a replay that is not stored. */
  async #mayHaveActed(): Promise<boolean> {
    const { id, uid, record, resources } = this.run
    const stored = await loadEntries(this.read, resources, record)
    const entries = await withValues(this.read, resources, uid, stored)
    const replay = new Replay(this.context.workflow, id, record.version!)
    try {
      await replay.restore(entries, record)
      if (!sleepsBeyond(this.run, replay.operations.open.values(), this.run.restoredAt)) return true
      const mayAct = await replay.mayActOn(this.#cancelEntry())
      if (!mayAct) this.reporter.warn(keptKeys)
      return mayAct
    } finally {
      replay.close()
    }
  }

  async #restore(
    suspended?: SuspendedRun,
    hasFailed = false,
    tracesCallers = false,
  ): Promise<void> {
    const { run, read } = this
    const { record, resources } = run
    let entries: Entry[] = record.tail
    const hasSignals = () => this.#needsTrace || entries.some(({ signal }) => signal)
    if (suspended) {
      const { page, journal } = suspended
      if (page < record.pages) entries = await loadEntries(read, resources, record, page)
      const seen = 1 + entries.findLastIndex(({ mark }) => mark === journal.last!.mark)
      entries = entries.slice(seen)
      const lacksTrace = !suspended.replay.takesSignals && hasSignals()
      if (seen === 0 || lacksTrace || entries.some(({ retry }) => retry)) {
        suspended.replay.close()
        suspended = undefined
      }
    }
    if (!suspended)
      entries = record.pages > 0 ? await loadEntries(read, resources, record) : record.tail
    run.journal = suspended?.journal ?? new Journal()
    for (const entry of entries) run.journal.count(entry)
    if (record.extended) {
      await run.values.flush(this.send)
      entries = await withValues(read, resources, run.uid, entries)
    }
    this.#replay =
      suspended?.replay ??
      new Replay(this.context.workflow, run.id, record.version!, hasSignals(), tracesCallers)
    await this.#replay.restore(entries, hasFailed ? { ...record, status: 'failed' } : record)
    if (this.#replay.tracesCallers || !this.#replay.patches.hasRefused) return
    this.#replay.close()
    await this.#restore(undefined, hasFailed, true)
  }

  /** Returns false if the code does not show which failures to drop. With an obstacle, it fails again. */
  async #dropFailures(): Promise<boolean> {
    const { run } = this
    const { record } = run
    const replay = this.#replay
    let retry = recordedRetry(record, run.journal!.length)
    record.nextRetry = undefined
    if (!retry) {
      const { outcome, requests, operations } = replay
      if (outcome.status !== 'failed' || !outcome.error.op) return false
      if (replay.retryObstacle(outcome.error.op)) return true
      const held = requests.held(operations.signals.unconsumed)
      if (held.some(({ replyTo }) => !record.heldRequests?.includes(replyTo!))) {
        record.noRetry = 'it would complete a request whose caller got RunEnded'
        return true
      }
      retry = this.#retryEntry(outcome.error.op)
    }
    record.heldRequests = undefined
    const entry = run.append({ at: run.now(), ...retry })
    if (entry.endedRequests ?? entry.keptFailures) record.minFormat = 3
    replay.close()
    await this.#restore()
    return true
  }

  #retryEntry(op: string): Omit<Entry, 'at'> {
    const { failures, requests, operations } = this.#replay
    const { retry, retryFrom, keptFailures } = failures.planRetry(op)
    const entry: Omit<Entry, 'at'> = { retry: retry.slice(0, limits.pending), retryFrom }
    const ended = requests.positionsOf(operations.signals.unconsumed)
    if (ended.length > 0) entry.endedRequests = ended
    if (keptFailures.length > 0) entry.keptFailures = keptFailures
    return entry
  }

  /** Otherwise the code would react to the failure that the operator wanted to drop. */
  #refuseRetry(): void {
    const { run } = this
    const error = toRunError('step_failed', changedFailure)
    const isCancelled = run.cancellation === 'draining'
    run.end({ status: 'failed', error })
    run.record.retriedAt = undefined
    if (isCancelled) recordLateStop(run.record, 'cancel')
    this.reporter.reportRun('failed', error, undefined)
    this.#save()
  }

  /** Lets the callers of open requests know whether a retry can complete them. */
  #prepareForRetry(op: string): void {
    const { record } = this.run
    const { operations, requests } = this.#replay
    record.retriedAt = undefined
    record.noRetry ??= this.#replay.retryObstacle(op)
    if (!awaitsRetry(record)) return
    const { unconsumed } = operations.signals
    const held = requests.held(unconsumed).map(({ replyTo }) => replyTo!)
    if (held.length > limits.heldRequests)
      record.noRetry = `it had received more than ${limits.heldRequests} requests without answering`
    else record.heldRequests = held
    const { uid, journal } = this.run
    const entry = this.#retryEntry(op)
    record.nextRetry = { uid, position: journal!.length, entry }
    // An older worker would apply the waiting requests after a retry, and drop every failure.
    const mayHaveRequests =
      unconsumed.some(({ replyTo }) => replyTo) || record.backlog?.ranges.length
    if (mayHaveRequests || entry.keptFailures) record.minFormat = 3
  }

  async #takeCancel(): Promise<void> {
    const { run } = this
    // An older SDK counted a cancellation as received once it was in the journal.
    if (run.cancellation === 'received' && this.#replay.unreceivedCancel) run.beginCancelling()
    if (this.#replay.outcome.status === 'blocked')
      this.reporter.warn(
        'its cancellation waits, because its code is blocked; correct the code, or terminate the run',
      )
    if (run.cancellation === 'draining' && run.hasTask) await this.#cancelUnlessCompensating()
  }

  /** An attempt that crashed or was aborted leaves no trace, so any pending function may have executed. */
  get #unfinishedFunctions(): string[] {
    return this.#replay.operations.cancellable
      .filter(({ id, request, late }) => request.kind === 'run' && !late && this.run.pending(id))
      .map(({ id }) => id)
  }

  /** The tasks whose results a cancellation discards. */
  get #abortedTasks(): string[] {
    return this.#replay.operations.cancellable
      .filter(({ request }) => request.kind === 'run' && !keepsLateSuccess(request))
      .map(({ id }) => id)
      .filter((op) => this.run.pending(op)?.task)
  }

  /** A map must throw `Cancelled` even if all its items succeed while the cancellation waits. */
  #markIfLate(entry: Entry): Entry {
    if (!entry.op || this.run.cancellation !== 'draining') return entry
    const request = this.#replay.operations.open.get(entry.op)?.request
    if (request?.kind !== 'run' || !request.isMapItem || !request.cancellable) return entry
    this.run.record.minFormat = 3
    return { ...entry, late: true }
  }

  async #advanceCancellation(): Promise<void> {
    const { run } = this
    if (run.cancellation === 'draining') {
      this.#noteExemptChildren()
      const hasFailed = this.#replay.outcome.status === 'failed'
      const unfinished = await drainForCancellation(run, hasFailed)
      if (!hasFailed) this.reporter.reportUnfinishedChildren(unfinished)
      if (run.isDrained(unfinished)) {
        this.reporter.reportUnfinished(this.#unfinishedFunctions)
        await this.#replay.deliver([run.append(this.#cancelEntry())])
      }
    }
    await this.#repeatCancel()
  }

  /** Cancels the new operations of code that has not received the cancellation, before they begin. */
  async #repeatCancel(): Promise<void> {
    const { run } = this
    const replay = this.#replay
    if (run.cancellation === 'none' || run.cancellation === 'draining') return
    if (replay.outcome.status === 'blocked') return
    if (
      run.cancellation === 'pending' &&
      replay.unreceivedCancel &&
      replay.outcome.status === 'running' &&
      replay.operations.cancellable.length > 0
    ) {
      this.reporter.reportUnstarted(replay.operations.cancellable.map(({ id }) => id))
      await replay.deliver([run.append(this.#cancelEntry())])
    }
    if (replay.unreceivedCancel) return
    if (replay.outcome.status === 'running') this.#reportUnprotected()
    run.cancellation = 'received'
  }

  /** Logs the functions and children that the record does not list yet, so a replay logs nothing. */
  #reportUnprotected(): void {
    const reported = (this.#reported ??= new Set())
    const ops = [...this.#replay.operations.active()]
      .filter(({ request }) => request.cancellable && ['run', 'call'].includes(request.kind))
      .map(({ id }) => id)
      .filter((op) => !this.run.pending(op) && !reported.has(op))
    for (const op of ops) reported.add(op)
    this.reporter.reportUnprotected(ops)
  }

  /**
   * It must not overtake a cancellation or a stray branch, nor end a `receive` that has lost its
   * timeout. It is set again if the code still needs it.
   */
  #holdsTimer(op: string): boolean {
    if (this.#replay.operations.lacksTimeout(op)) return true
    const hasStray = this.run.record.strayMs !== undefined && this.#outcome.status === 'blocked'
    return (hasStray || this.run.cancellation === 'draining') && /^(sleep|receive):/.test(op)
  }

  /** The race's timer may still be held back, as by a block or a cancellation. */
  #holdsChildError(entry: Entry): boolean {
    const { status } = this.#outcome
    const mayGoOn = status === 'running' || status === 'blocked'
    return mayGoOn && isCancelledAfterDeadline(this.run, entry)
  }

  #cancelEntry(): Entry {
    return { at: this.run.now(), cancel: true, spares: true }
  }

  /**
   * A `ctx.race` or new code can exempt a child from cancellation after its start. The loser of a
   * race is no longer exempt, or a failing run would wait for it without limit.
   */
  #noteExemptChildren(): void {
    const { operations, outcome } = this.#replay
    for (const [op, operation] of Object.entries(this.run.record.pending)) {
      if (!operation.child || operation.cancelled) continue
      const request = operations.open.get(op)?.request
      if (request) operation.cancellable = request.cancellable ? undefined : false
      else if (outcome.status === 'failed' && operations.wasRequested(op))
        operation.cancellable = undefined
    }
  }

  /** A cancellation waits for tasks so that no compensation overtakes them. Without one it need not. */
  async #cancelUnlessCompensating(): Promise<void> {
    const { run } = this
    const { record, resources, step } = run
    const pending = Object.entries(record.pending)
    if (record.parent || pending.some(([, { child }]) => child)) return
    const tasks = pending.filter(([, { task }]) => task).map(([op]) => op)
    // A late success may need a compensation.
    if (this.#abortedTasks.length < tasks.length) return
    if (!run.budget.trySpend(tasks.length, 0, tasks.length)) return
    // The code must first get the result of a task that has committed.
    if ((await this.#readPermits(tasks)).includes(undefined)) return
    const unfinished = this.#unfinishedFunctions
    const entry = this.#cancelEntry()
    await this.#replay.deliver([entry])
    if (this.#outcome.status !== 'cancelled') {
      this.#replay.close()
      return this.#restore()
    }
    this.reporter.reportUnfinished(unfinished)
    run.append(entry)
    for (const op of tasks) run.dropTask(op, true)
    step.kv.delete(resources.hints, run.id)
  }

  #readPermits(ops: string[]): Promise<unknown[]> {
    const { step, resources, uid } = this.run
    return Promise.all(ops.map((op) => step.kv.get(resources.tasks, `${uid}:${op}`)))
  }

  /** Returns false for a repeat, and for a request that it refuses. */
  #admitRequest(replyTo: string): boolean {
    const { run } = this
    if (this.#replay.requests.isInProgress(replyTo, run.record)) return false
    if (!mayPredateEnd(this.message, run.record)) return true
    run.storeReply(replyTo, { ended: true })
    run.budget.spend(1)
    this.reporter.warn(
      `the request ${JSON.stringify(replyTo)} was refused, because its caller may have got RunEnded; if it is still needed, send it with a new key`,
    )
    return false
  }

  async #drainBacklog(): Promise<void> {
    const { run } = this
    // Each signal deletes its key, and may need a page. Requests need more keys: one to delete
    // the pointer of this one, and two to defer that of the turn's message.
    for (
      let demand;
      (demand = this.#awaitedBacklog) && run.budget.kv >= 5 && run.budget.trySpend(2);
    ) {
      const head = await readHead(run, demand, this.read)
      // After a timer, the code may await an older signal.
      if (await this.#expireBefore({ at: head.row.at, signal: head.row.signal })) continue
      const entry = await takeFromBacklog(run, head, this.read)
      if (!entry) continue
      await this.#replay.deliver([run.append(entry)])
      await this.#repeatCancel()
    }
  }

  /**
   * A timer that is set late, as after an outage, must still precede the events after its deadline.
   * Stops if the code then awaits other waiting signals. Resolves with whether a timer has ended.
   */
  async #expireBefore({ at: sentAt, signal, op }: Entry): Promise<boolean> {
    const { run } = this
    const time = Math.min(sentAt, (op ? run.pending(op)?.until : undefined) ?? Infinity)
    let hasExpired = false
    const demand = this.#awaitedBacklog
    while (this.#isActive) {
      let first: Entry = { at: time }
      for (const operation of this.#replay.operations.open.values()) {
        const at = run.dueTime(operation)
        // Only a signal that it may race cuts a retried function's time short.
        if (operation.extendedUntil > time && !this.#replay.operations.signals.awaited.has(signal!))
          continue
        if (at >= first.at) continue
        if (run.pending(operation.id) || this.#expiries < maxExpiries)
          first = { at, op: operation.id }
        else this.#replay.overtaken = operation.id
      }
      if (!first.op) break
      hasExpired = true
      if (!run.pending(first.op)) this.#expiries++
      await this.#deliverEvent(first)
      await this.#repeatCancel()
      if (!isDeepStrictEqual(this.#awaitedBacklog ?? demand, demand)) break
    }
    return hasExpired
  }

  /**
   * An overdue timer that has kept a rival in a `ctx.race` from starting advances the time to the
   * present, as that work's result would have. Otherwise the next deadlines would be overdue too.
   * A native race leaves no trace, so its late loser is only logged.
   */
  #deliverEvent(entry: Entry): Promise<void> {
    const { run } = this
    const replay = this.#replay
    const timer = entry.op ? replay.operations.open.get(entry.op) : undefined
    const dueAt = timer ? run.dueTime(timer) : Infinity
    if (!timer || dueAt === Infinity) return replay.deliver([run.append(this.#markIfLate(entry))])
    const waiting = this.#openWork.filter(({ id, request }) =>
      request.kind === 'run' ? run.isReady(id) : !run.pending(id),
    )
    const wasSetLate = !run.pending(timer.id) || run.pending(timer.id)!.overdue
    if (wasSetLate && waiting.some((work) => work.races(timer))) entry = { ...entry, at: run.now() }
    return replay.deliver([run.append(entry)]).then(() => {
      if (!this.#isActive || run.now() - dueAt < lateTimerMillis) return
      const held = waiting.filter((work) => !work.hasEnded && work.mayRace(timer))
      this.reporter.reportLateStart(
        held.map(({ id }) => id),
        timer.id,
      )
    })
  }

  /** Returns true, and arranges its repeat, for a timer that must not reach the code yet. */
  #postponeTimer(op: string): boolean {
    const { run } = this
    if (!/^(sleep|receive):/.test(op) || !run.pending(op)) return false
    const extendedUntil = this.#replay.operations.open.get(op)?.extendedUntil ?? 0
    const hasBacklog = Boolean(run.record.backlog?.ranges.length)
    // Blocked code cannot take a signal that came in time. Its timer is set again once it runs.
    if (hasBacklog && this.#outcome.status === 'blocked') delete run.record.pending[op]
    else if (extendedUntil > run.now()) run.postponeTimer(op, extendedUntil)
    // One turn takes only part of the backlog. The first signal that came too late ends the wait.
    else if (this.#awaitedBacklog) run.restoreTimer(op)
    else return false
    return true
  }

  /**
   * Gives up the tasks that the code no longer waits for. One that has committed must still reach the
   * journal, or a retry of the run would repeat its effects. Resolves with false if some are left.
   */
  async #dropTasks(): Promise<boolean> {
    const { run } = this
    const { status } = this.#outcome
    if (run.cancellation === 'draining' || (status !== 'running' && status !== 'failed'))
      return true
    const unwanted = Object.entries(run.record.pending).filter(
      ([op, { task, reported }]) =>
        task && !reported && (status === 'failed' || !this.#replay.operations.open.has(op)),
    )
    const fitting = unwanted.filter(() => run.budget.trySpend(1, 0, 1))
    const permits = await this.#readPermits(fitting.map(([op]) => op))
    fitting.forEach(([op], index) => run.dropTask(op, permits[index] !== undefined))
    return fitting.length === unwanted.length
  }

  #readyFunctions(): Ready {
    const { run } = this
    const { operations } = this.#replay
    const ready: Ready = []
    if (!this.#isActive || !run.budget.fitsFunctions) return ready
    // A task or a child is dropped durably before the functions start that compensate for it.
    if (run.hasAbandonedWork(operations.open)) return ready
    // A function does not start after its deadline. That timer's turn comes first.
    const overdue = operations.open.size > 1 ? run.overdueTimers(operations) : []
    let deadline: string | undefined
    for (const operation of operations.active()) {
      const { id, request } = operation
      if (request.kind !== 'run' || !run.isReady(id)) continue
      const timer = overdue.find((each) => operation.mayRace(each))
      if (timer) deadline = timer.id
      // Its request must commit first. Otherwise a later event could overtake the one that has led
      // to it, and the run would have no trace of a call that has used its key and had its effect.
      else if (run.pending(id) && !request.hasExecuted) ready.push([id, request])
    }
    // In case the timer is lost. A duplicate is ignored.
    if (deadline && run.pending(deadline)) run.send({ type: 'timer', uid: run.uid, op: deadline })
    const exclusive = this.#exclusiveOp && ready.find(([op]) => op === this.#exclusiveOp)
    return exclusive ? [exclusive] : ready
  }

  /** Returns false if the run needs another turn at once. */
  #conclude({ action, functions }: TurnPlan, latest: Entry[]): boolean {
    const { run, reporter } = this
    const { record } = run
    const replay = this.#replay
    const outcome = this.#outcome
    // A patch that has only blocked the run must not prevent a rollback.
    if (outcome.status !== 'blocked' || this.#hasExecuted) {
      this.#recordCodeFeatures()
      if (replay.overtaken) reporter.reportOvertaken(replay.overtaken)
      replay.overtaken = undefined
    }
    if (outcome.status === 'blocked') {
      if (this.#hasExecuted) record.blockedAt = run.journal!.length - 1
      else if (record.blockedAt === undefined || record.status !== 'blocked')
        record.blockedAt = Math.max(0, replay.firstNew)
      reporter.reportRun('blocked', outcome.error, replay.exception)
      run.block(outcome.error, action === 'resume')
      this.#recordReceivedRequests()
      return true
    }
    this.#reportWarnings()
    if (replay.takesSignals) this.#reportFailedBranch(action)
    if (replay.progress !== undefined) record.progress = replay.progress
    if (outcome.status === 'restarting') replay.requests.abandonExcept(replay.carriedEntries)
    const hasReplied = run.reply(replay.requests)
    this.#recordReceivedRequests()
    if (run.cancellation === 'draining') return hasReplied
    if (outcome.status === 'running') {
      const passed = passedDeadlines(run)
      const isComplete = run.waitFor(replay.operations) && hasReplied && !this.#awaitedBacklog
      reporter.reportLiftedDeadlines(releaseFromDeadlines(run, passed))
      // The other operations go on, and only the consent ends this block, so it needs no retry.
      const error = record.ambiguousKeys && findAwaitedKey(record, this.context.workflow.name)
      if (error) Object.assign(record, { status: 'blocked', error })
      return isComplete && (functions === 'leave' || !run.hasReadyFunction || this.#park())
    }
    if (!hasReplied) return false
    if (outcome.status !== 'failed')
      reporter.reportLostDeadlines(
        Object.keys(record.pending).filter((op) => run.pending(op)!.deadline && run.spares(op)),
      )
    if (outcome.status === 'restarting') {
      this.#reportRestart()
      // The restart changes the uid.
      this.context.replays.trimSpares(run.uid, 0)
      run.restart(outcome.input, replay.carriedEntries, latest)
      return false
    }
    if (outcome.status === 'failed' && (run.hasTask || this.#awaitsChildren)) return true
    if (!run.end(outcome)) return false
    // An error ends the work beside it by design, but not what the code has requested in response.
    const dropped = this.#openWork.filter(
      ({ position }) => !outcome.error || position === replay.operations.position,
    )
    reporter.reportDropped(
      dropped.map(({ id }) => id),
      'ends',
    )
    if (!outcome.error) reporter.reportUnread(this.#unreadSignals)
    const hidden = findHiddenClass(replay.exception)
    if (hidden)
      reporter.warn(
        `it ends with an AggregateError that contains an instance of ${hidden}, but does not match that class; check that its compensation has run, and catch StepFailed, NonRetryable or Cancelled around Promise.any`,
      )
    if (outcome.error?.op) this.#prepareForRetry(outcome.error.op)
    if (outcome.status === 'failed') reporter.reportRun('failed', outcome.error, replay.exception)
    return true
  }

  #recordReceivedRequests(): void {
    const { record } = this.run
    const { requests, operations, outcome } = this.#replay
    if (record.extended)
      requests.recordReceived(record, operations.signals.unseen, outcome.status === 'blocked')
  }

  /** Their quoted names. The caller of a request learns of the end itself. */
  get #unreadSignals(): string[] {
    const unseen = this.#replay.operations.signals.unseen.filter(({ replyTo }) => !replyTo)
    const ranges = this.run.record.backlog?.ranges ?? []
    const waiting = ranges.filter(({ first, early = 0, end }) => first + early < end)
    const names = [...unseen.map(({ signal }) => signal), ...waiting.map(({ name }) => name)]
    return [...new Set(names)].map((name) => JSON.stringify(name))
  }

  /** The open functions and children. */
  get #openWork(): Operation[] {
    const open = [...this.#replay.operations.open.values()]
    return open.filter(({ request }) => request.kind === 'run' || request.kind === 'call')
  }

  #reportRestart(): void {
    const { operations, unreceivedCancel } = this.#replay
    if (this.run.cancellation !== 'none' && !unreceivedCancel)
      this.reporter.warn(
        'it restarts although it was cancelled, and the restart forgets that; to end the run, cancel it again, and check ctx.cancelled before ctx.restart()',
      )
    const dropped = this.#openWork
    this.reporter.reportDropped(
      dropped.map(({ id }) => id),
      'restarts',
    )
    this.reporter.reportDroppedWaits(operations.handlerWaits)
    const handling = dropped.find(
      ({ request, promise }) =>
        (request.kind === 'run' ? request.signalCount : operations.signals.received.length) &&
        !isInLosingBranch(promise),
    )
    if (handling)
      this.run.noteMissedSignal(
        `a restart has dropped ${handling.id}, which may have been handling a signal; let signal handlers finish before ctx.restart()`,
      )
  }

  /** The code may still await the branch, so the run goes on. */
  #reportFailedBranch(action: Action): void {
    const { outcome, operations, unawaitedErrors } = this.#replay
    if (
      unawaitedErrors.length === 0 ||
      outcome.status === 'failed' ||
      outcome.status === 'cancelled'
    )
      return
    const hasUnread = operations.signals.unconsumed.length > 0
    if (outcome.status === 'running' && !hasUnread) return
    const { message } = toRunError('error', unawaitedErrors[0])
    const text = `a branch that nothing awaits has failed, so its signals may go unhandled; await it, or catch its error: ${message}`
    if (action === 'deliver_signal') this.reporter.warn(text)
    this.run.noteMissedSignal(text)
  }

  #reportWarnings(): void {
    const { reporter } = this
    const replay = this.#replay
    replay.warnings?.forEach((text) => reporter.warn(text))
    replay.warnings = undefined
    const { branchError } = replay
    if (branchError)
      reporter.warn('a concurrent branch threw', toRunError('error', branchError), branchError)
    replay.branchError = undefined
    if (replay.patches.withheld) reporter.warn(describeWithheld(replay.patches.withheld))
    replay.patches.withheld = undefined
    const { signals } = replay.operations
    const held = replay.outcome.status === 'restarting' && signals.heldByBranch
    if (held)
      this.#reportMissedSignal(
        `the signal ${JSON.stringify(held)} went to a branch that the restart drops; if the restart's value does not account for it, keep the result of ctx.receive() itself, whose signal a restart carries over, or await the branch once it has its signal`,
      )
    if (replay.signalAfterRestart)
      this.#reportMissedSignal(
        `the code received the signal ${JSON.stringify(replay.signalAfterRestart)} after it had called ctx.restart(), so the restart's value cannot account for it; call ctx.restart() after the last await`,
      )
    if (signals.missed && signals.missed.position >= replay.firstNew)
      this.#reportMissedSignal(
        `the signal ${JSON.stringify(signals.missed.name)} went to an earlier receive, which may have lost a race, and a later one still waits; use ctx.race, or keep one receive across rounds`,
      )
  }

  #reportMissedSignal(text: string): void {
    this.reporter.warn(text)
    this.run.noteMissedSignal(text)
  }

  /** Returns false if the ready functions need not wait for tasks. */
  #park(): boolean {
    const { pool } = this.context
    if (!pool.mustPark(this.run.id)) {
      // The next turn follows at once. Parking raises an alert if the delay lasts.
      if (this.#lacksStartWindow) this.run.park()
      return false
    }
    this.run.park()
    pool.parked.add(this.run, this.message.traceId ?? undefined)
    return true
  }

  #recordCodeFeatures(): void {
    const { record } = this.run
    const { patches, operations } = this.#replay
    if (operations.hasExemptions || operations.signals.hasWithheld) record.minFormat = 3
    const added = patches.adopted.slice(record.patches?.length)
    if (added.length === 0) return
    record.patches = patches.adopted
    for (const [name] of added.filter((patch) => patch.length > 2)) {
      record.minFormat = 3
      this.reporter.warn(describeAdoption(name))
    }
    if (added.some(([name]) => sdkPatches.includes(name) && name !== abandonmentPatch))
      record.minFormat = 3
    if (added.some(([name]) => !sdkPatches.includes(name)))
      record.patchVersion = this.context.workflow.version
    record.extended = true
  }

  /** Keeps the code if its next turn is near, or if a replay would have to read pages. */
  #save(): void {
    const { run } = this
    const { record, journal } = run
    const replay = this.#replay
    const isWorthKeeping = record.pages > 0 || run.hasReadyFunction || run.hasTask
    const keeps =
      record.status === 'running' &&
      replay.outcome.status === 'running' &&
      isWorthKeeping &&
      run.markJournal()
    run.save()
    if (!keeps) {
      this.context.replays.trimSpares(run.uid, 0)
      return replay.close()
    }
    const page = record.tail.length > 0 ? record.pages : record.pages - 1
    this.context.replays.keep(run.uid, { replay, journal: journal!, page })
  }
}
