import type { Message } from '../client/message.js'
import { addToBacklog, findDemand, mustWait, takeFromBacklog } from './backlog.js'
import { toRunError } from './errors.js'
import { abandonmentPatch, type Entry, limits } from './formats.js'
import { FunctionBatch, type Ready } from './function-batch.js'
import { stopsFunctions } from './hints.js'
import { Journal, loadEntries, loadLatest } from './journal.js'
import type { ReadValue, Send } from './reads.js'
import { type Outcome, Replay } from './replay.js'
import type { SuspendedRun } from './replay-cache.js'
import type { Reporter } from './reporter.js'
import { findAmbiguity } from './restore-guard.js'
import type { Run } from './run.js'
import type { TurnContext } from './turn.js'
import { withValues } from './values.js'

/** What a turn knows before it calls the code. */
export interface TurnPlan {
  entry?: Entry
  /** A client has retried the run. */
  reopened: boolean
  /** The message retries a blocked run. */
  isRetry: boolean
  isCancel: boolean
  mayExecute: boolean
  /** Another message of the run is known to follow, so ready functions need no `continue`. */
  hasSuccessor: boolean
}

const journalFull: Outcome = {
  status: 'blocked',
  error: toRunError(
    'journal_full',
    'the journal has reached 50,000 entries or 64 MiB; cancel the run, and let loops return ctx.restart() when ctx.shouldRestart is true',
  ),
}

/** Keeps a loop of short sleeps from filling one turn. */
const maxExpiries = 40

/** The part of a turn that calls the code: restores it, delivers what is new and stages the outcome. */
export class Progression {
  #replay!: Replay
  #hasExecuted = false
  #bringsSignals = false
  #expiries = 0
  #hasCheckedKeys = false
  #ambiguity?: Outcome

  constructor(
    private readonly context: TurnContext,
    private readonly run: Run,
    private readonly message: Message,
    private readonly reporter: Reporter,
    private readonly send: Send,
    private readonly read: ReadValue,
  ) {}

  get #outcome(): Outcome {
    const outcome = this.#ambiguity ?? this.#replay.outcome
    return outcome.status === 'running' && this.run.journal!.isFull ? journalFull : outcome
  }

  /** The waiting signals that the code can take now. */
  get #awaitedBacklog() {
    const demand = this.run.record.backlog && findDemand(this.run, this.#replay.operations)
    return demand && this.#outcome.status === 'running' && !this.run.record.cancelling
      ? demand
      : undefined
  }

  async advance(plan: TurnPlan): Promise<void> {
    const { run } = this
    const { record } = run
    const suspended = this.context.replays.take(run.uid)
    this.#bringsSignals = Boolean(plan.entry?.signal ?? record.backlog)
    const isUsable = suspended && (suspended.replay.takesSignals || !this.#bringsSignals)
    if (isUsable && suspended.journal.last!.mark === record.tail.at(-1)?.mark) {
      run.journal = suspended.journal
      this.#replay = suspended.replay
      this.#replay.resume(record)
    } else await this.#restore(suspended)
    if (plan.reopened) await this.#dropFailures()
    if (plan.isCancel && record.cancelling && run.hasTask) await this.#cancelUnlessCompensating()
    const replay = this.#replay
    // Changed code may give fewer replies for the same journal.
    if (record.replied && replay.outcome.status === 'running')
      record.replied = Math.min(record.replied, replay.requests.replies.length)
    if (this.#awaitedBacklog) await this.#drainBacklog()
    const { entry } = plan
    if (entry?.signal && !this.#awaitedBacklog) await this.#expireBefore(entry.at)
    const defers =
      entry?.signal &&
      mustWait(run, entry.signal, replay.operations, replay.outcome.status === 'running')
    if (defers) addToBacklog(run, entry)
    else if (entry?.op && this.#mayOvertakeBacklog(entry.op)) delete record.pending[entry.op]
    else if (entry) await replay.deliver([run.append(entry)])
    if (record.cancelling && !run.hasOutsideWork()) {
      record.cancelling = undefined
      await replay.deliver([run.append({ at: run.now(), cancel: true })])
    }
    if (!defers && this.#awaitedBacklog) await this.#drainBacklog()
    if (replay.operations.hasBranches) await this.#checkKeys()
    // The code may poll for the deferred signal after its next function.
    const ready = plan.mayExecute && !(defers && this.#awaitedBacklog) ? this.#readyFunctions() : []
    if (ready.length > 0 && !this.context.pool.mustPark(run.id)) {
      const { pool, hints, window } = this.context
      if (pool.capacity(run.id) === 0) await pool.awaitCapacity(run.id)
      const startBy =
        window.current(run) ?? (await window.renew(run, this.message.leaseId!, this.send))
      if (pool.capacity(run.id) > 0 && !stopsFunctions(hints.get(run.id), record.cancelled)) {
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
      }
    }
    if (!defers && this.#awaitedBacklog) await this.#drainBacklog()
    if (replay.operations.hasBranches) await this.#checkKeys()
    const droppedAll = !run.hasTask || (await this.#dropTasks())
    const restarts = replay.outcome.status === 'restarting'
    const latest = restarts ? await loadLatest(this.read, run.resources, record) : []
    if (!this.#conclude(plan, latest) || !droppedAll) run.continue()
    this.#save()
    if (!run.values.isEmpty) await run.values.flush(this.send)
  }

  async #restore(suspended?: SuspendedRun): Promise<void> {
    const { run, read } = this
    const { record, resources } = run
    let entries: Entry[] = record.tail
    const hasSignals = () => this.#bringsSignals || entries.some(({ signal }) => signal)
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
      suspended?.replay ?? new Replay(this.context.workflow, run.id, record.version!, hasSignals())
    await this.#replay.restore(entries, record)
  }

  /** An operation that is pending has its number for good. */
  async #checkKeys(): Promise<void> {
    const { run } = this
    if (this.#hasCheckedKeys || this.context.workflow.distinctNames) return
    if (this.#outcome.status !== 'running' || run.record.cancelling) return
    const operation = [...this.#replay.operations.active].find(
      ({ id, isOrderDependent }) => isOrderDependent && !run.pending(id),
    )
    if (!operation) return
    this.#hasCheckedKeys = true
    const error = await findAmbiguity(run, operation.id, this.send)
    this.#ambiguity = error && { status: 'blocked', error }
  }

  /** If the run cannot be retried, it fails again, and its record gets the reason. */
  async #dropFailures(): Promise<void> {
    const replay = this.#replay
    const { outcome } = replay
    if (outcome.status !== 'failed' || !outcome.error.op || replay.retryObstacle(outcome.error.op))
      return
    const retry = replay.latestFailures.slice(0, limits.pending)
    this.run.append({ at: this.run.now(), retry, retryFrom: replay.failuresFrom })
    replay.close()
    await this.#restore()
  }

  /** A cancellation waits for tasks so that no compensation overtakes them. Without one it need not. */
  async #cancelUnlessCompensating(): Promise<void> {
    const { run } = this
    const { record, resources, step } = run
    const pending = Object.entries(record.pending)
    if (record.parent || pending.some(([, { child }]) => child)) return
    const tasks = pending.filter(([, { task }]) => task).map(([op]) => op)
    if (!run.budget.trySpend(tasks.length, 0, tasks.length)) return
    // The code must first get the result of a task that has committed.
    if ((await this.#readPermits(tasks)).includes(undefined)) return
    const entry: Entry = { at: run.now(), cancel: true }
    await this.#replay.deliver([entry])
    if (this.#outcome.status !== 'cancelled') {
      this.#replay.close()
      return this.#restore()
    }
    run.append(entry)
    for (const op of tasks) run.dropTask(op, true)
    record.cancelling = undefined
    step.kv.delete(resources.hints, run.id)
  }

  #readPermits(ops: string[]): Promise<unknown[]> {
    const { step, resources, uid } = this.run
    return Promise.all(ops.map((op) => step.kv.get(resources.tasks, `${uid}:${op}`)))
  }

  async #drainBacklog(): Promise<void> {
    const { run } = this
    // Each signal deletes its key, and may need a page.
    for (let demand; (demand = this.#awaitedBacklog) && run.budget.trySpend(2);) {
      const entry = await takeFromBacklog(run, demand, this.read)
      await this.#expireBefore(entry.at)
      await this.#replay.deliver([run.append(entry)])
    }
  }

  /** A timer that is set late, as after an outage, must still precede the signals after its deadline. */
  async #expireBefore(time: number): Promise<void> {
    const { run } = this
    for (; this.#expiries < maxExpiries; this.#expiries++) {
      if (this.#outcome.status !== 'running' || run.record.cancelling) return
      let first: Entry = { at: time }
      for (const { id, request } of this.#replay.operations.active) {
        const at = 'until' in request ? (run.pending(id)?.until ?? request.until) : undefined
        if (at !== undefined && at < first.at) first = { at, op: id }
      }
      if (!first.op) return
      await this.#replay.deliver([run.append(first)])
      if (this.#awaitedBacklog) return
    }
  }

  /** Blocked code cannot take a signal that came in time. Its timer is set again once it runs. */
  #mayOvertakeBacklog(op: string): boolean {
    const hasBacklog = Boolean(this.run.record.backlog?.ranges.length)
    return hasBacklog && this.#outcome.status === 'blocked' && /^(sleep|receive):/.test(op)
  }

  /**
   * Gives up the tasks that the code no longer waits for. One that has committed must still reach the
   * journal, or a retry of the run would repeat its effects. Resolves with false if some are left.
   */
  async #dropTasks(): Promise<boolean> {
    const { run } = this
    const { status } = this.#outcome
    if (run.record.cancelling || (status !== 'running' && status !== 'failed')) return true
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
    if (this.#outcome.status !== 'running' || run.record.cancelling || !run.budget.fitsFunctions)
      return ready
    // A task or a child is dropped durably before the functions start that compensate for it.
    if (run.hasOutsideWork(operations.open)) return ready
    for (const { id, request } of operations.active)
      if (request.kind === 'run' && run.isReady(id)) ready.push([id, request])
    return ready
  }

  /** Returns false if the run needs another turn at once. */
  #conclude({ isRetry, hasSuccessor }: TurnPlan, latest: Entry[]): boolean {
    const { run, reporter } = this
    const { record } = run
    const replay = this.#replay
    const outcome = this.#outcome
    // A patch that has only blocked the run must not prevent a rollback.
    if (outcome.status !== 'blocked' || this.#hasExecuted) this.#recordPatches()
    if (outcome.status === 'blocked') {
      record.blockedAt = this.#hasExecuted ? run.journal!.length - 1 : Math.max(0, replay.firstNew)
      reporter.reportRun('blocked', outcome.error, replay.exception)
      run.block(outcome.error, isRetry)
      return true
    }
    const { branchError } = replay
    if (branchError)
      reporter.warn('a concurrent branch threw', toRunError('error', branchError), branchError)
    replay.branchError = undefined
    const { missed } = replay.operations.signals
    if (missed && missed.position >= replay.firstNew)
      reporter.warn(
        `a losing branch took the signal ${JSON.stringify(missed.name)} before the code waited for it again; race the receive itself, or keep one branch across rounds`,
      )
    if (replay.progress !== undefined) record.progress = replay.progress
    if (outcome.status === 'restarting') replay.requests.abandonExcept(replay.carriedEntries)
    const hasReplied = run.reply(replay.requests.replies)
    if (record.cancelling) return hasReplied
    if (outcome.status === 'running') {
      const isComplete = run.waitFor(replay.operations) && hasReplied && !this.#awaitedBacklog
      return isComplete && (hasSuccessor || !run.hasReadyFunction || this.#park())
    }
    if (!hasReplied) return false
    if (outcome.status === 'restarting') {
      run.restart(outcome.input, replay.carriedEntries, latest)
      return false
    }
    if (outcome.status === 'failed' && run.hasTask) return true
    if (!run.end(outcome)) return false
    if (outcome.error?.op) record.noRetry = replay.retryObstacle(outcome.error.op)
    if (outcome.status === 'failed') reporter.reportRun('failed', outcome.error, replay.exception)
    return true
  }

  /** Returns false if the ready functions need not wait for tasks. */
  #park(): boolean {
    const { pool } = this.context
    if (!pool.mustPark(this.run.id)) return false
    this.run.park()
    pool.parked.add(this.run, this.message.traceId ?? undefined)
    return true
  }

  #recordPatches(): void {
    const { record } = this.run
    const { patches } = this.#replay
    if (!patches || patches.size === record.patches?.length) return
    const added = [...patches.keys()].slice(record.patches?.length)
    record.patches = [...patches]
    if (added.some((name) => name !== abandonmentPatch))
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
    if (!keeps) return replay.close()
    const page = record.tail.length > 0 ? record.pages : record.pages - 1
    this.context.replays.keep(run.uid, { replay, journal: journal!, page })
  }
}
