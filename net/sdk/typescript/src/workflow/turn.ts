import type { Message } from '../client/message.js'
import { isRejection, NonRetryable, RetryAfter, toError } from '../errors.js'
import { decode } from '../support/json.js'
import { keyId } from '../worker/effects.js'
import type { StagedStep } from '../worker/step.js'
import { isInBacklog } from './backlog.js'
import { findDeadStarts } from './dead-start.js'
import {
  isOwnStart,
  isReplayForEarlierRun,
  predatesRun,
  restoreEarlySignals,
} from './earlier-run.js'
import {
  earlySignalsKey,
  endKey,
  type Entry,
  forever,
  hasEnded,
  isId,
  limits,
  type MessageOf,
  needsNewerWorker,
  newRecord,
  parseMessage,
  recordFormat,
  type RunRecord,
} from './formats.js'
import { needsStartTimer, perform } from './intake.js'
import { Progression, type TurnPlan } from './progression.js'
import { purge } from './purge.js'
import { readRow, type ReadValue, type Send, sendUntilAborted } from './reads.js'
import { isOldRepeat, markExpiry, mayHaveLostMark, recordPosition } from './redelivery.js'
import { Reporter } from './reporter.js'
import { replyKey } from './requests.js'
import { Run } from './run.js'
import { postponeRetry, releaseSchedule, startScheduled } from './schedule.js'
import { isRejected, pinDefaults } from './schemas.js'
import { staleHintKey, type Stop } from './stop.js'
import { StopReader } from './stop-reader.js'
import type { TurnContext } from './turn-context.js'
import { type Action, chooseAction, kindOf, phaseOf, type TurnMessage } from './turn-table.js'
import { loadValue } from './values.js'

/** Applying one of these twice has an effect, and a seek of the consumer group delivers them again. */
const appliedOnce = new Set(['start', 'signal', 'cancel', 'terminate'])
const signalActions = new Set<Action>(['keep_for_start', 'keep_for_retry', 'deliver_signal'])
const maxDeadStarts = 20
const discardedStart =
  'it was stopped while its start was a dead letter, which a replay now ignores; if an SDK before 0.11.0 handled that start, its first functions may have executed without a compensation'
const expiredSignals =
  "signals for this id have expired, because no run started within the workflow's retention; if they were meant for this run, send them again and raise the retention"
const oldStart =
  'its start has waited for over 14 days, so the worker cannot tell whether another run had the id when it was sent; check that the work is not done twice'

/** Handles one message of a run in one step, whose state is the run's record. */
export class Turn {
  readonly #run: Run
  readonly #reporter: Reporter
  #hasAddedDefaults = false
  readonly #send: Send = (request) =>
    sendUntilAborted(this.context.transport, request, this.step.signal)
  /** Sees the writes of earlier turns, and does not make the commit depend on the key. */
  readonly #read: ReadValue = async (ns, key) => {
    const json = await this.step.host.read(keyId(ns, key))
    return json === undefined ? undefined : decode(json)
  }

  constructor(
    private readonly context: TurnContext,
    private readonly message: Message,
    private readonly step: StagedStep,
  ) {
    const { workflow, transport } = context
    const { partition: id, createdAt } = message
    const { value = newRecord('unstarted') } = step.storedState!
    const record = value as RunRecord
    if (!isId(id)) throw new NonRetryable(`a run id has at most ${limits.idBytes} bytes`)
    if (typeof record?.format !== 'number')
      throw new NonRetryable(`the key ${JSON.stringify(step.stateId)} is not a workflow record`)
    if (record.format > recordFormat)
      throw new RetryAfter('1s', needsNewerWorker(record, workflow.version))
    this.#run = new Run(workflow, id, record, Date.parse(createdAt), step)
    const traceparent = message.headers?.traceparent
    if (traceparent && isId(traceparent)) this.#run.headers = { traceparent }
    this.#reporter = new Reporter(transport.log, workflow.name, id)
  }

  take(): Promise<void> | void {
    const run = this.#run
    if (run.record.schedule === undefined || hasEnded(run.record)) return this.#handleMessage()
    return Promise.resolve(this.#handleMessage()).then(() => releaseSchedule(run, this.#read))
  }

  #handleMessage(): Promise<void> | void {
    const { clock, hints, results } = this.context
    const run = this.#run
    const payload = parseMessage(this.message.data)
    this.step.identifiesOutputs = payload.type === 'schedule'
    results.noteTurn(run.id, run.record, this.step.host.cancelled)
    run.clock = clock.recent
    if (payload.type === 'purge') return purge(run, payload, this.#send)
    if (payload.type === 'schedule') return this.#startScheduled(payload)
    // Most turns need no read, and promises are a large part of their cost.
    const { parent, hadStaleHint } = run.record
    const mayBeStopped =
      parent || hadStaleHint || run.cancellation === 'draining' || hints.mayHave(run.id)
    if (payload.type !== 'continue' || !run.clock || mayBeStopped)
      return this.#takeWithReads(payload)
    return this.#perform(this.#choose(payload), payload)
  }

  /** An older start may belong to an expired run with the same id. */
  #awaitsThisStart(): boolean {
    const run = this.#run
    if (run.record.status !== 'queued' || run.record.again || !run.clock) return false
    if (this.message.replayOf || !isOwnStart(run.record, this.message)) return false
    const retentionMillis = this.context.workflow.retentionSeconds * 1000
    return run.now() - run.at < retentionMillis && !mayHaveLostMark(run)
  }

  async #takeWithReads(payload: TurnMessage): Promise<void> {
    const run = this.#run
    const isAwaitedStart = payload.type === 'start' && this.#awaitsThisStart()
    const isMarked = appliedOnce.has(payload.type)
    if (isMarked && !isAwaitedStart && (await this.#isObsolete(payload))) return
    // A child's stop depends on the time.
    if (run.record.parent ?? (payload.type === 'start' && payload.parent)) {
      run.clock ??= this.context.clock.recent
      if (!run.clock) await this.#readClock()
    }
    const stops = new StopReader(run, payload, this.context.transport.log)
    const stop = await stops.read(this.context.hints.mayHave(run.id), this.#read)
    const isStop = payload.type === 'cancel' || payload.type === 'terminate'
    const deadStarts = isStop && !run.record.uid ? await this.#takeDeadStarts() : []
    const precedesStart = run.record.again && !run.record.uid && payload.type !== 'start'
    if (precedesStart || phaseOf(run.record) === 'retried')
      run.record.retriedAt ??= await this.#readQueuedTime()
    else if (run.record.startId && !run.record.uid && payload.type !== 'start')
      run.record.queuedAt ??= await this.#readQueuedTime()
    const isStale =
      stops.isMessageStale ||
      (payload.type === 'signal' && (await this.#isRepeatedRequest(payload))) ||
      (payload.type === 'retry' && (await this.#isLateWatchdog(payload)))
    const action = this.#choose(payload, stop, isStale)
    if (signalActions.has(action)) await this.#validateSignal(payload as MessageOf<'signal'>)
    run.clock ??= this.context.clock.recent
    if (!run.clock) await this.#readClock()
    // A stop that is still requested applies, however old the message is.
    const dependsOnMessage = action !== 'ignore' && stop !== 'terminate' && stop !== payload.type
    const isInDoubt = isMarked && dependsOnMessage && mayHaveLostMark(run)
    if (isInDoubt && (await isOldRepeat(run, this.message, this.#send)))
      return this.#reportRepeat(payload.type)
    if (payload.type === 'signal' || (payload.type === 'start' && payload.at))
      recordPosition(run, this.message)
    if (isMarked) run.budget.spend(1)
    if (
      payload.type === 'start' ? action === 'start' && !payload.parent : action === 'keep_for_start'
    )
      await this.#reportExpiredSignals()
    if (action === 'start' || signalActions.has(action)) payload = await this.#withDefaults(payload)
    const isDue = action === 'start_if_due' && run.record.startAt! <= run.now()
    const rival = (action === 'reopen' || isDue) && (await postponeRetry(run, this.#read))
    if (rival)
      this.#reporter.warn(
        `its ${isDue ? 'start' : 'retry'} waits for ${JSON.stringify(rival)}, because their schedule allows no overlap`,
      )
    else await this.#perform(action, payload, stop)
    if (hasEnded(run.record)) this.#discardStarts(deadStarts)
    stops.updateHint()
    if (isMarked && !this.step.redeliver) this.#markHandled()
    if (!run.values.isEmpty) await run.values.flush(this.#send)
  }

  get #seenKey(): string {
    return this.message.replayOf?.messageId ?? this.message.id
  }

  /** Whether the message has been handled, or was sent to an earlier run. */
  async #isObsolete(payload: TurnMessage): Promise<boolean> {
    const run = this.#run
    const { id, record, resources } = run
    const original = payload.type === 'start' ? undefined : this.message.replayOf?.messageId
    if (original && (await isReplayForEarlierRun(run, original, this.#send)))
      return this.#ignoreAsEarlier(payload)
    const isStart = payload.type === 'start' && !payload.parent
    if (!(isStart || payload.type === 'signal') || record.uid || hasEnded(record))
      return this.#wasHandled(payload.type)
    const isFirst = isStart && record.status === 'unstarted'
    const hasNoRecord = record.status === 'unstarted' && record.tail.length === 0
    const [wasHandled, endMark, hintMark, earlySignals] = await Promise.all([
      this.#wasHandled(payload.type),
      this.#read(resources.seen, endKey(id)),
      isFirst && this.#read(resources.seen, staleHintKey(id)),
      hasNoRecord && this.#read(resources.seen, earlySignalsKey(id)),
    ])
    if (wasHandled) return true
    if (!run.clock) await this.#readClock()
    if (await predatesRun(run, this.message, Boolean(endMark), this.#send))
      return this.#ignoreAsEarlier(payload)
    if (earlySignals) await restoreEarlySignals(run, earlySignals as Entry[], this.#send)
    if (hintMark) record.hadStaleHint = true
    if (isFirst && mayHaveLostMark(run)) this.#reporter.warn(oldStart)
    return false
  }

  async #ignoreAsEarlier(payload: TurnMessage): Promise<true> {
    this.#reporter.warn(`a ${payload.type} was ignored, because it precedes the id's current run`)
    if (payload.type === 'signal' && payload.replyTo && !(await this.#isRepeatedRequest(payload)))
      this.#run.storeReply(payload.replyTo, { ended: true })
    this.#markHandled()
    return true
  }

  async #wasHandled(type: string): Promise<boolean> {
    if (!(await this.#read(this.#run.resources.seen, this.#seenKey))) return false
    this.#reportRepeat(type)
    return true
  }

  #reportRepeat(type: string): void {
    this.#reporter.warn(`a ${type} message was delivered again, and ignored`)
  }

  #markHandled(): void {
    this.step.kv.put(this.#run.resources.seen, this.#seenKey, true, markExpiry)
  }

  /** A request can outlast the deduplication of its key. The repeat's caller gets the first reply. */
  async #isRepeatedRequest({ replyTo }: MessageOf<'signal'>): Promise<boolean> {
    const { id, record, resources } = this.#run
    if (!replyTo) return false
    if (record.heldRequests?.includes(replyTo)) return true
    const reply = await this.#read(resources.replies, replyKey(id, replyTo))
    return reply !== undefined || isInBacklog(this.#run, replyTo, this.#read)
  }

  /** The client's retry or start was the last to write the record. */
  async #readQueuedTime(): Promise<string | undefined> {
    const { id, resources } = this.#run
    return (await readRow({ send: this.#send }, resources.records, id))?.updatedAt
  }

  /** Releases a run that needs newer code. A termination calls no code, so any worker applies it. */
  #choose(payload: TurnMessage, stop?: Stop, isStale = false): Action {
    const { record } = this.#run
    const action = chooseAction(phaseOf(record), isStale ? 'stale' : kindOf(payload, record), stop)
    const reason = action !== 'terminate' && needsNewerWorker(record, this.context.workflow.version)
    if (reason) throw new RetryAfter('1s', reason)
    return action
  }

  #perform(action: Action, payload: TurnMessage, stop?: Stop): Promise<void> | void {
    const { context, message } = this
    const run = this.#run
    if (action === 'repeat_result') return this.#repeatResult()
    if (action === 'ignore' && payload.type === 'start')
      this.#reporter.warn(`a start was ignored, because the run is ${run.record.status}`)
    if (
      action === 'ignore' &&
      payload.type === 'signal' &&
      !payload.replyTo &&
      hasEnded(run.record)
    )
      this.#reporter.warn(
        `the signal ${JSON.stringify(payload.name)} was ignored, because the run is ${run.record.status}`,
      )
    const isStop = payload.type === 'cancel' || payload.type === 'terminate'
    if (isStop && run.record.status === 'unstarted')
      this.#reporter.warn(
        `a ${payload.type} was ignored, because the run has not started; if its start is still on the way, repeat the call after it`,
      )
    const functions = this.#planFunctions(action, payload, stop)
    const intake = perform(action, run, message, stop, payload)
    this.step.runOrigin = run.record.origin
    if (intake.next === 'save') run.save()
    if (intake.next !== 'replay') return
    const code = new Progression(context, run, message, this.#reporter, this.#send, this.#read)
    return code.advance({ action, functions, entry: intake.entry })
  }

  /** Call it before the action changes the record. */
  #planFunctions(action: Action, payload: TurnMessage, stop?: Stop): TurnPlan['functions'] {
    const run = this.#run
    const { record } = run
    // The `cancel` message is still to come, and its turn goes on with the run.
    if (stop && action !== 'cancel') return 'leave'
    if (this.#hasAddedDefaults) return 'request_turn'
    // The worker batches a lease's steps, so its results and requests may be uncommitted.
    const followsResults = record.resultLease === this.message.leaseId
    // A task's result or watchdog must commit alone, so that no function can make it a dead letter.
    if (!followsResults && !('task' in payload && payload.task)) return 'execute'
    // A turn that leaves a function ready has sent `continue`, except in these cases.
    if (action === 'cancel' || run.cancellation === 'draining') return 'request_turn'
    if (record.parked || record.status !== 'running') return 'request_turn'
    return run.hasReadyFunction ? 'leave' : 'request_turn'
  }

  async #readClock(): Promise<void> {
    const run = this.#run
    const { leaseSeconds } = this.step.host.worker.settings
    const sentAt = performance.now()
    run.clock = await this.context.clock.read(this.#send, this.message.leaseId!, leaseSeconds)
    if (run.clock) run.extendedAt = sentAt
  }

  async #startScheduled(payload: MessageOf<'schedule'>): Promise<void> {
    if (await this.#wasHandled(payload.type)) return
    this.#markHandled()
    if (!this.#run.clock) await this.#readClock()
    const skipped = await startScheduled(this.#run, this.message, payload, this.#read, this.#send)
    if (skipped) this.#reporter.warn(skipped)
  }

  /** Without its permit the task has committed, and its result follows the watchdog. */
  async #isLateWatchdog({ uid, op, task }: MessageOf<'retry'>): Promise<boolean> {
    if (!task) return false
    return (await this.step.kv.get(this.#run.resources.tasks, `${uid}:${op}`)) !== task
  }

  async #repeatResult(): Promise<void> {
    const run = this.#run
    run.reportToParent(await loadValue(this.#read, run.resources, run.uid, run.record))
  }

  /** A run whose start is a dead letter ends like a queued one, and reports to its parent. */
  async #takeDeadStarts(): Promise<string[]> {
    const { id, record, budget } = this.#run
    try {
      const starts = await findDeadStarts(this.#send, this.message.queue, id)
      if (starts[0] && record.status === 'unstarted')
        Object.assign(record, { status: 'queued', parent: starts[0][1].parent ?? null })
      const messageIds = starts.slice(0, maxDeadStarts).map(([messageId]) => messageId)
      budget.spend(messageIds.length)
      return messageIds
    } catch (error) {
      if (!isRejection(error, 403)) throw error
      this.#reporter.warn(
        record.status === 'unstarted'
          ? 'not cancelled: it has not started, and the token cannot list its dead letters'
          : 'the token cannot list its dead letters; if its start is one, delete it, because a replay could execute the stopped run',
      )
      return []
    }
  }

  /** A dead letter does not expire, so neither does its mark. */
  #discardStarts(messageIds: string[]): void {
    for (const id of messageIds) this.step.kv.put(this.#run.resources.seen, id, true, forever)
    if (messageIds.length > 0) this.#reporter.warn(discardedStart)
  }

  /** They may have been late signals for an earlier run with the id, so the run does not get them. */
  async #reportExpiredSignals(): Promise<void> {
    const { id, record, resources, budget } = this.#run
    if (record.uid || record.again || record.tail.length > 0) return
    if (!(await this.#read(resources.seen, earlySignalsKey(id)))) return
    this.step.kv.delete(resources.seen, earlySignalsKey(id))
    this.#reporter.warn(expiredSignals)
    this.#run.noteMissedSignal(expiredSignals)
    budget.spend(2)
  }

  /** Like a result, a generated default must commit before any function sees it. */
  async #withDefaults(payload: TurnMessage): Promise<TurnMessage> {
    const { workflow } = this.context
    const signal = payload.type === 'signal' ? payload.name : undefined
    if (!workflow.hasSchema(signal)) return payload
    const field = signal === undefined ? 'input' : 'value'
    const sent = (payload as { input?: unknown; value?: unknown })[field]
    const parse = (value: unknown) => workflow.parse(value, signal)
    const pinned = await pinDefaults(parse, sent, (text) => this.#reporter.warn(text))
    if (payload.type === 'start' && (payload.at || needsStartTimer(this.#run.record)))
      this.#run.rejectsInput = await isRejected(parse, pinned)
    if (pinned === sent) return payload
    this.#hasAddedDefaults = true
    this.#run.record.resultLease = this.message.leaseId
    return { ...payload, [field]: pinned }
  }

  async #validateSignal({ name, value }: MessageOf<'signal'>): Promise<void> {
    try {
      this.context.workflow.assertSignal(name)
    } catch (error) {
      throw new NonRetryable(
        `${toError(error).message}. The run continues; delete this dead letter if the signal is a mistake`,
      )
    }
    await this.context.workflow.parse(value, name)
  }
}
