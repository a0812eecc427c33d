import type { Message } from '../client/message.js'
import { addToBacklog, awaitedRanges, mustWait, takeFromBacklog } from './backlog.js'
import { toRunError } from './errors.js'
import type { Entry } from './formats.js'
import { FunctionBatch, type Ready } from './function-batch.js'
import { stopsFunctions } from './hints.js'
import { Journal, loadEntries } from './journal.js'
import type { ReadValue, Send } from './reads.js'
import { type Outcome, Replay } from './replay.js'
import type { Reporter } from './reporter.js'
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

/** The part of a turn that calls the code: restores it, delivers what is new and stages the outcome. */
export class Progression {
  #replay!: Replay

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

  /** The waiting signals that the code can take now. */
  get #awaitedBacklog() {
    const ranges = awaitedRanges(this.run, this.#replay.operations)
    return ranges.length > 0 && this.#outcome.status === 'running' && !this.run.record.cancelling
      ? ranges
      : undefined
  }

  async advance(plan: TurnPlan): Promise<void> {
    const { run } = this
    const { record } = run
    await this.#restore()
    if (plan.reopened) await this.#dropFailures()
    const replay = this.#replay
    // Changed code may give fewer replies for the same journal.
    if (record.replied && replay.outcome.status === 'running')
      record.replied = Math.min(record.replied, replay.requests.replies.length)
    if (this.#awaitedBacklog) await this.#drainBacklog()
    const { entry } = plan
    const defers =
      entry?.signal &&
      mustWait(run, entry.signal, replay.operations, replay.outcome.status === 'running')
    if (defers) addToBacklog(run, entry)
    else if (entry) await replay.deliver([run.append(entry)])
    if (record.cancelling && !run.hasOutsideWork()) {
      record.cancelling = undefined
      await replay.deliver([run.append({ at: run.now(), cancel: true })])
    }
    if (!defers && this.#awaitedBacklog) await this.#drainBacklog()
    const ready = plan.mayExecute ? this.#readyFunctions() : []
    if (ready.length > 0) {
      const { pool, hints } = this.context
      if (pool.capacity(run.id) === 0) await pool.awaitCapacity(run.id)
      if (pool.capacity(run.id) > 0 && !stopsFunctions(hints.get(run.id), record.cancelled)) {
        const batch = new FunctionBatch(this.context, run, this.message, this.reporter, this.send)
        await replay.deliver(await batch.execute(ready))
      }
    }
    if (!defers && this.#awaitedBacklog) await this.#drainBacklog()
    const droppedAll = !run.hasTask || (await this.#dropTasks())
    if (!this.#conclude(plan) || !droppedAll) run.continue()
    this.#save()
  }

  async #restore(): Promise<void> {
    const { run, read } = this
    const { record, resources } = run
    let suspended = this.context.replays.take(run.uid)
    let entries: Entry[] = record.tail
    if (suspended) {
      const { page, journal } = suspended
      if (page < record.pages) entries = await loadEntries(read, resources, record, page)
      const seen = 1 + entries.findLastIndex(({ mark }) => mark === journal.last!.mark)
      entries = entries.slice(seen)
      if (seen === 0 || entries.some(({ retry }) => retry)) {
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
    this.#replay = suspended?.replay ?? new Replay(this.context.workflow, run.id, record.version!)
    await this.#replay.restore(entries, record)
  }

  /** If the run cannot be retried, it fails again, and its record gets the reason. */
  async #dropFailures(): Promise<void> {
    const replay = this.#replay
    const { outcome } = replay
    if (outcome.status !== 'failed' || !outcome.error.op || replay.retryObstacle(outcome.error.op))
      return
    this.run.append({ at: this.run.now(), retry: replay.latestFailures })
    replay.close()
    await this.#restore()
  }

  async #drainBacklog(): Promise<void> {
    const { run } = this
    // Each signal deletes its key, and may need a page.
    for (let ranges; (ranges = this.#awaitedBacklog) && run.budget.trySpend(2);)
      await this.#replay.deliver([run.append(await takeFromBacklog(run, ranges, this.read))])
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
    const permits = await Promise.all(
      fitting.map(([op]) => run.step.kv.get(run.resources.tasks, `${run.uid}:${op}`)),
    )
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
  #conclude({ isRetry, hasSuccessor }: TurnPlan): boolean {
    const { run, reporter } = this
    const { record } = run
    const replay = this.#replay
    const outcome = this.#outcome
    this.#recordPatches()
    if (outcome.status === 'blocked') {
      reporter.reportRun('blocked', outcome.error, replay.exception)
      run.block(outcome.error, isRetry)
      return true
    }
    const { branchError } = replay
    if (branchError)
      reporter.warn('a concurrent branch threw', toRunError('error', branchError), branchError)
    replay.branchError = undefined
    if (replay.progress !== undefined) record.progress = replay.progress
    if (outcome.status === 'restarting') replay.requests.abandonExcept(replay.carriedEntries)
    const hasReplied = run.reply(replay.requests.replies)
    if (record.cancelling) return hasReplied
    if (outcome.status === 'running') {
      const isComplete = run.waitFor(replay.operations) && hasReplied && !this.#awaitedBacklog
      return isComplete && (hasSuccessor || !run.hasReadyFunction)
    }
    if (!hasReplied) return false
    if (outcome.status === 'restarting') {
      run.restart(outcome.input, replay.carriedEntries)
      return false
    }
    if (outcome.status === 'failed' && run.hasTask) return true
    if (!run.end(outcome)) return false
    if (outcome.error?.op) record.noRetry = replay.retryObstacle(outcome.error.op)
    if (outcome.status === 'failed') reporter.reportRun('failed', outcome.error, replay.exception)
    return true
  }

  #recordPatches(): void {
    const { record } = this.run
    const { patches } = this.#replay
    if (!patches || patches.size === record.patches?.length) return
    record.patches = [...patches]
    record.patchVersion = this.context.workflow.version
    record.extended = true
  }

  /** Keeps the code if its next turn is near, or if a replay would have to read pages. */
  #save(): void {
    const { run } = this
    const { record, journal } = run
    const replay = this.#replay
    const isWorthKeeping = record.pages > 0 || run.hasReadyFunction || run.hasTask
    const keeps = replay.outcome.status === 'running' && isWorthKeeping && run.markJournal()
    run.save()
    if (!keeps) return replay.close()
    const page = record.tail.length > 0 ? record.pages : record.pages - 1
    this.context.replays.keep(run.uid, { replay, journal: journal!, page })
  }
}
