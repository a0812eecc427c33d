import type { Message } from '../client/message.js'
import { isRejection, NonRetryable, RetryAfter, toError } from '../errors.js'
import type { Transport } from '../http/transport.js'
import { encodeAccepted } from '../support/json.js'
import { isEmpty, keyId, readsOnly } from '../worker/effects.js'
import type { ExecutionResult } from '../worker/execution.js'
import type { AbortReason, StagedStep } from '../worker/step.js'
import { Attempt, type Judgement } from './attempt.js'
import { defaultPolicy } from './context.js'
import { findDeadStart } from './dead-start.js'
import type { Workflow } from './definition.js'
import { findRejection } from './dry-run.js'
import { toRunError } from './errors.js'
import {
  byteSize,
  copyRecord,
  type Entry,
  hasEnded,
  isId,
  limits,
  newRecord,
  parseMessage,
  recordFormat,
  type RunMessage,
  type RunRecord,
} from './formats.js'
import type { HintWatcher } from './hints.js'
import { takeIn } from './intake.js'
import { Journal, pageKeys } from './journal.js'
import type { FunctionRequest } from './operations.js'
import type { PageCache } from './page-cache.js'
import { type Send, sendUntilAborted } from './reads.js'
import { Replay } from './replay.js'
import { Run } from './run.js'
import { SharedEffects } from './shared-effects.js'

/** What the turns of one worker share. */
export interface TurnContext {
  workflow: Workflow
  hints: HintWatcher
  pages: PageCache
  transport: Transport
}

type Ready = [op: string, request: FunctionRequest][]

const maxFunctions = 16
/** Beyond this, further signals stay in the queue while the run has functions to execute. */
const maxUnconsumed = { entries: 100, bytes: 128 << 10 }
/** The signals that a restart carries over can need the rest of the transaction for their pages. */
const maxKvBeforeRestart = 20

/** Why this worker must leave a run to a newer one, if it must. */
export function needsNewerWorker(record: RunRecord, { version }: Workflow): string | undefined {
  if (record.format > recordFormat)
    return `the run has record format ${record.format}, which needs a newer SDK`
  if (hasEnded(record) || (record.version ?? 0) <= version) return undefined
  return `the run has version ${record.version}, but this code has version ${version}`
}

/** Handles one message of a run in one step: replays the code, executes its functions and stages the result. */
export class Turn {
  readonly #payload: RunMessage
  readonly #run: Run
  /** Absent until a function has read or staged something. */
  #shared?: SharedEffects
  readonly #send: Send = (request) =>
    sendUntilAborted(this.context.transport, request, this.step.signal)
  /** Another message of the run is known to follow, so it needs no `continue`. */
  #hasSuccessor: boolean

  constructor(
    private readonly context: TurnContext,
    private readonly message: Message,
    private readonly step: StagedStep,
  ) {
    const { partition: id, createdAt } = message
    const { value = newRecord('unstarted') } = step.storedState!
    const record = value as RunRecord
    if (!isId(id)) throw new NonRetryable(`a run id has at most ${limits.idBytes} bytes`)
    if (typeof record?.format !== 'number')
      throw new NonRetryable(`the key "${step.stateId}" is not a workflow record`)
    const reason = needsNewerWorker(record, context.workflow)
    if (reason) throw new RetryAfter('1s', reason)
    this.#payload = parseMessage(message.data)
    this.#run = new Run(context.workflow, id, copyRecord(record), Date.parse(createdAt), step)
    // The turns before a `cancel` may have counted on it, and staged no `continue`.
    this.#hasSuccessor =
      this.#payload.type !== 'cancel' &&
      this.#followsResults &&
      record.status === 'running' &&
      this.#run.hasReadyFunction
  }

  /** The worker batches a lease's steps, so results of this lease may be uncommitted. No function may see them. */
  get #followsResults(): boolean {
    return this.#run.record.resultLease === this.message.leaseId
  }

  take(): Promise<void> | void {
    const prepared = this.#prepare()
    return prepared ? prepared.then(() => this.#takeIn()) : this.#takeIn()
  }

  #prepare(): Promise<void> | undefined {
    const { id, record } = this.#run
    const payload = this.#payload
    if (payload.type === 'signal' && !hasEnded(record)) return this.#validateSignal(payload)
    if (payload.type !== 'cancel' && payload.type !== 'terminate') return undefined
    this.step.kv.delete(this.context.workflow.resources.hints, id)
    return record.status === 'unstarted' ? this.#queueIfStalled() : undefined
  }

  #takeIn(): Promise<void> | void {
    const { replayOf, id } = this.message
    const intake = takeIn(this.#run, this.#payload, replayOf?.messageId ?? id)
    if (intake.next === 'save') return this.#save()
    if (intake.next === 'replay') return this.#replay(intake.entry)
  }

  #save(): void {
    const run = this.#run
    run.finish(this.#shared?.kvOperations ?? 0)
    this.step.replaceState(encodeAccepted(run.record), run.expiry)
  }

  /** A run whose start is a dead letter ends like a queued one, and reports to its parent. */
  async #queueIfStalled(): Promise<void> {
    const { id, record } = this.#run
    try {
      const start = await findDeadStart(this.#send, this.message.queue, id)
      if (start) Object.assign(record, { status: 'queued', parent: start.parent ?? null })
    } catch (error) {
      if (!isRejection(error, 403)) throw error
      this.#warn('not cancelled: it has not started, and the token cannot list its dead letters')
    }
  }

  async #validateSignal({ name, value }: RunMessage & { type: 'signal' }): Promise<void> {
    try {
      this.context.workflow.assertSignal(name)
    } catch (error) {
      throw new NonRetryable(toError(error).message)
    }
    await this.context.workflow.parse(value, name)
  }

  #loadPages() {
    const { pages, workflow } = this.context
    const keys = pageKeys(this.#run.uid, this.#run.record.pages)
    return Promise.all(
      keys.map((key) => pages.load(keyId(workflow.resources.journal, key), this.step.host)),
    )
  }

  async #replay(entry: Entry | undefined): Promise<void> {
    const run = this.#run
    const { pages, tail, version, pending } = run.record
    const journal = (run.journal ??= new Journal(pages > 0 ? await this.#loadPages() : [], tail))
    const replay = new Replay(this.context.workflow, run.id, version!)
    try {
      await replay.restore(journal.entries, pending)
      if (entry?.signal) this.#assertRoomWhileBlocked(replay, journal)
      const cancelling =
        this.#stopsFunctions(this.context.hints.get(run.id)) && (await this.#confirmHint())
      this.#hasSuccessor ||= cancelling
      if (entry?.signal && !cancelling && this.#isBehind(replay)) {
        this.step.redeliver = this.#hasSuccessor = true
      } else if (entry) {
        if (!journal.fits(entry)) return this.#saveAsFull()
        run.append(entry)
        await replay.deliver([entry])
      }
      // A child's cancellation must not wait for the functions that compensate for it.
      const waits = cancelling || this.#followsResults || run.abandonsChild(replay.operations.open)
      const ready = waits ? [] : this.#readyFunctions(replay)
      if (ready.length > 0) {
        if (journal.freeEntries <= 0) return this.#saveAsFull()
        await replay.deliver(
          await this.#execute(ready.slice(0, Math.min(maxFunctions, journal.freeEntries))),
        )
      }
      if (journal.freeEntries < 0 && replay.outcome.status === 'running') return this.#saveAsFull()
      this.#conclude(replay)
      this.#save()
    } finally {
      replay.close()
    }
  }

  /** A full journal would fail the run for good, although corrected code can still finish it. */
  #assertRoomWhileBlocked({ outcome }: Replay, journal: Journal): void {
    if (
      this.#run.record.status === 'blocked' &&
      outcome.status === 'blocked' &&
      journal.isNearlyFull
    )
      throw new NonRetryable(
        'the run is blocked and its journal is nearly full; fix its code, then resume it',
      )
  }

  /** Signals can arrive faster than functions run, and would fill the journal however often it restarts. */
  #isBehind(replay: Replay): boolean {
    if (this.#readyFunctions(replay).length === 0) return false
    const signals = replay.operations.unconsumedSignals
    return signals.length >= maxUnconsumed.entries || byteSize(signals) >= maxUnconsumed.bytes
  }

  /** A repeated `cancel` must not interrupt the compensation. */
  #stopsFunctions(hint: unknown): boolean {
    return hint === 'terminate' || (hint === 'cancel' && !this.#run.record.cancelled)
  }

  /** While a hint is stored, its message is still to come. */
  async #confirmHint(): Promise<boolean> {
    return this.#stopsFunctions(
      await this.step.kv.get(this.context.workflow.resources.hints, this.#run.id),
    )
  }

  #readyFunctions(replay: Replay): Ready {
    const ready: Ready = []
    if (replay.outcome.status !== 'running') return ready
    for (const [op, { request }] of replay.operations.open)
      if (request.kind === 'run' && !this.#run.hasTimer(op)) ready.push([op, request])
    return ready
  }

  /** Resolves with the entries that it appended, in the order of completion. */
  async #execute(ready: Ready): Promise<Entry[]> {
    const { step } = this
    const run = this.#run
    const longest = Math.max(...ready.map(([, { policy }]) => policy.timeoutMillis))
    if (longest > defaultPolicy.timeoutMillis)
      step.host.extendTimeout(longest - defaultPolicy.timeoutMillis)
    run.record.resultLease = this.message.leaseId
    const attempts = ready.map(([op, request]) => new Attempt(op, request, run.uid, step))
    const abort = (reason: AbortReason) =>
      attempts.forEach(({ execution }) => execution.cancel(reason))
    step.onAbort = abort
    const unlisten = this.context.hints.listen(run.id, (hint) => {
      if (this.#stopsFunctions(hint)) abort('cancelled')
    })
    const ended: [Attempt, Judgement][] = []
    const judge = (attempt: Attempt, result: ExecutionResult) => {
      const failures = run.record.pending[attempt.op]?.failures ?? 0
      if (!result.cancelled) ended.push([attempt, attempt.judge(result, failures)])
    }
    try {
      if (attempts.length === 1) judge(attempts[0]!, await attempts[0]!.execution.result)
      else await Promise.all(attempts.map(async (each) => judge(each, await each.execution.result)))
    } finally {
      unlisten()
    }
    const entries: Entry[] = []
    for (const [attempt, judgement] of ended)
      this.#record(
        attempt,
        isEmpty(judgement.effects) ? judgement : await this.#enforceLimits(judgement),
        entries,
      )
    if (this.#shared) step.absorb(this.#shared.effects)
    return entries
  }

  async #enforceLimits({ verdict, effects }: Judgement): Promise<Judgement> {
    const error = await findRejection(this.#send, effects)
    return error
      ? { verdict: { kind: 'ended', error }, effects: readsOnly(effects) }
      : { verdict, effects }
  }

  /** A function that conflicts with an earlier one, stays ready. */
  #record(attempt: Attempt, { verdict, effects }: Judgement, entries: Entry[]): void {
    const run = this.#run
    const { op } = attempt
    if (!isEmpty(effects) && !(this.#shared ??= new SharedEffects()).add(effects, attempt.reads))
      return
    if (verdict.error) this.#warn(`${op} failed: ${verdict.error.message}`)
    if (verdict.kind === 'retry') return run.backOff(op, verdict)
    const entry = { at: run.at, op, value: verdict.value, error: verdict.error }
    run.append(entry)
    entries.push(entry)
  }

  #conclude(replay: Replay): void {
    const run = this.#run
    const { outcome, branchError } = replay
    if (branchError && outcome.status !== 'blocked')
      this.#warn(`a concurrent branch threw: ${branchError.message}`)
    switch (outcome.status) {
      case 'running': {
        const startedAll = run.waitFor(replay.operations.open)
        if (!startedAll || (run.hasReadyFunction && !this.#hasSuccessor)) run.continue()
        return
      }
      case 'restarting':
        if ((this.#shared?.kvOperations ?? 0) <= maxKvBeforeRestart)
          run.restart(outcome.input, replay.carriedEntries)
        return run.continue()
      case 'blocked':
        this.#warn(`blocked: ${outcome.error.message}`)
        return run.block(outcome.error, this.#payload.type === 'retry' && !this.#payload.op)
      default:
        return run.end(outcome)
    }
  }

  #saveAsFull(): void {
    const reason =
      'the journal has reached 1,000 entries or 1 MiB; return ctx.restart() when ctx.shouldRestart is true'
    this.#run.end({ status: 'failed', error: toRunError('journal_full', reason) })
    this.#save()
  }

  #warn(text: string): void {
    const fields = { workflow: this.context.workflow.name, run: this.#run.id }
    this.context.transport.log.write(
      'warn',
      `workflow ${fields.workflow}, run "${fields.run}": ${text}`,
      fields,
    )
  }
}
