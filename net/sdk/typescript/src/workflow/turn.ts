import type { Message } from '../client/message.js'
import { isRejection, NonRetryable, RetryAfter, toError } from '../errors.js'
import type { Transport } from '../http/transport.js'
import { decode } from '../support/json.js'
import { keyId } from '../worker/effects.js'
import type { StagedStep } from '../worker/step.js'
import type { BrokerClock } from './broker-clock.js'
import { findDeadStart } from './dead-start.js'
import type { Workflow } from './definition.js'
import {
  awaitsRetry,
  copyRecord,
  hasEnded,
  isId,
  limits,
  type MessageOf,
  needsNewerWorker,
  newRecord,
  parseMessage,
  recordFormat,
  type RunMessage,
  type RunRecord,
} from './formats.js'
import type { FunctionPool } from './function-pool.js'
import { type HintWatcher, stopsFunctions } from './hints.js'
import { takeIn } from './intake.js'
import { Progression, type TurnPlan } from './progression.js'
import { purge } from './purge.js'
import { readKey, type ReadValue, type Send, sendUntilAborted } from './reads.js'
import type { ReplayCache } from './replay-cache.js'
import { Reporter } from './reporter.js'
import type { ResultWaiter } from './result.js'
import { Run } from './run.js'
import { startScheduled } from './schedule.js'
import type { StartWindow } from './start-window.js'
import { loadValue } from './values.js'

/** What the turns of one worker share. */
export interface TurnContext {
  workflow: Workflow
  hints: HintWatcher
  replays: ReplayCache
  results: ResultWaiter
  pool: FunctionPool
  clock: BrokerClock
  window: StartWindow
  transport: Transport
}

/** Handles one message of a run in one step, whose state is the run's record. */
export class Turn {
  readonly #run: Run
  readonly #reporter: Reporter
  readonly #send: Send = (request) =>
    sendUntilAborted(this.context.transport, request, this.step.signal)
  /** Sees the writes of earlier turns, and does not make the commit depend on the key. */
  readonly #read: ReadValue = async (ns, key) => {
    const json = await this.step.host.read(keyId(ns, key))
    return json === undefined ? undefined : decode(json, true)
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
    this.#run = new Run(workflow, id, copyRecord(record), Date.parse(createdAt), step)
    const traceparent = message.headers?.traceparent
    if (traceparent && isId(traceparent)) this.#run.headers = { traceparent }
    this.#reporter = new Reporter(transport.log, workflow.name, id)
  }

  take(): Promise<void> | void {
    const { clock, hints, results, workflow } = this.context
    const run = this.#run
    const payload = parseMessage(this.message.data)
    this.step.identifiesOutputs = payload.type === 'schedule'
    results.noteTurn(run.id, run.record, this.step.host.cancelled)
    run.clock = clock.recent
    // Most turns need no read, and promises are a large part of their cost.
    const needsRead = !run.clock || run.record.cancelling || hints.mayHave(run.id)
    return payload.type !== 'continue' ||
      needsRead ||
      needsNewerWorker(run.record, workflow.version)
      ? this.#readAndApply(payload)
      : this.#apply(payload, undefined)
  }

  async #readAndApply(payload: RunMessage): Promise<void> {
    const { context, message, step } = this
    const run = this.#run
    const { id, record, resources } = run
    if (payload.type === 'purge') return purge(run, payload, this.#send)
    if (payload.type === 'schedule') return this.#startScheduled(payload)
    const stops = payload.type === 'cancel' || payload.type === 'terminate'
    const ownsHint = stops || record.cancelling
    let hint: unknown
    if (ownsHint) hint = await step.kv.get(resources.hints, id)
    else if (context.hints.mayHave(id)) hint = await this.#read(resources.hints, id)
    if (record.status === 'queued' && !record.uid && payload.type !== 'start')
      hint = await this.#dropIfStale(hint)
    // A termination calls no code, so a worker of any version can apply it.
    if (payload.type !== 'terminate' && hint !== 'terminate') {
      const reason = needsNewerWorker(record, context.workflow.version)
      if (reason) throw new RetryAfter('1s', reason)
      if (payload.type === 'signal' && (!hasEnded(record) || awaitsRetry(record)))
        await this.#validateSignal(payload)
      if (payload.type === 'retry' && !(await this.#prepareRetry(payload))) return
    }
    if (stops && record.status === 'unstarted') await this.#queueIfStalled()
    const { leaseSeconds } = step.host.worker.settings
    run.clock ??= context.clock.recent
    if (!run.clock) {
      const sentAt = performance.now()
      run.clock = await context.clock.read(this.#send, message.leaseId!, leaseSeconds)
      if (run.clock) run.extendedAt = sentAt
    }
    await this.#apply(payload, hint)
    // A hint stays until it has had its effect, and a cancellation never deletes a termination.
    const isApplied =
      hint === 'terminate' ? payload.type === 'terminate' : ownsHint && !record.cancelling
    if (hint && (isApplied || hasEnded(record)) && !step.redeliver)
      step.kv.delete(resources.hints, id)
    if (!run.values.isEmpty) await run.values.flush(this.#send)
  }

  #apply(payload: Parameters<typeof takeIn>[1], hint: unknown): Promise<void> | void {
    const { context, message } = this
    const run = this.#run
    const plan = this.#plan(payload, hint)
    if (plan.reopened) run.reopen()
    const intake = takeIn(run, payload, message, hint)
    this.step.runOrigin = run.record.origin
    if (intake.next === 'replay') {
      plan.entry = intake.entry
      const code = new Progression(context, run, message, this.#reporter, this.#send, this.#read)
      return code.advance(plan)
    }
    if (intake.next === 'save') run.save()
    else if (intake.warning) this.#reporter.warn(intake.warning)
  }

  #plan(payload: RunMessage, hint: unknown): TurnPlan {
    const { record } = this.#run
    // The worker batches a lease's steps, so its results may be uncommitted. No function may see them.
    const followsResults = record.resultLease === this.message.leaseId
    // A task's effects have committed, so no other function may turn its result into a dead letter.
    // And a watchdog revokes the permit durably before the function executes again.
    const waits = followsResults || ('task' in payload && Boolean(payload.task))
    // The turns before a cancellation may have counted on it, and staged no `continue`.
    const cancels = payload.type === 'cancel' || record.cancelling === true
    // While a hint is stored, its message is still to come.
    const awaitsCancel = !cancels && stopsFunctions(hint, record.cancelled)
    return {
      reopened: record.status === 'queued' && record.uid !== null && !record.input,
      isRetry: payload.type === 'retry' && !payload.op,
      isCancel: payload.type === 'cancel',
      mayExecute: !waits && !awaitsCancel,
      hasSuccessor:
        awaitsCancel ||
        (waits &&
          !cancels &&
          !record.parked &&
          record.status === 'running' &&
          this.#run.hasReadyFunction),
    }
  }

  /** A hint from before the client queued the run was meant for an id that had none. */
  async #dropIfStale(hint: unknown): Promise<unknown> {
    const { id, record, resources, step } = this.#run
    const read = (ns: string) => readKey(step.host.worker.reader, keyId(ns, id))
    record.queuedVersion ??= (await read(resources.records)).version
    if (!hint) return hint
    const current = await step.kv.get(resources.hints, id)
    if (!current || (await read(resources.hints)).version >= record.queuedVersion) return current
    step.kv.delete(resources.hints, id)
    record.hadStaleHint = true
    this.#run.save()
    return undefined
  }

  async #startScheduled(payload: MessageOf<'schedule'>): Promise<void> {
    const skipped = await startScheduled(
      this.#run.resources,
      this.message,
      payload,
      this.step,
      this.#read,
    )
    if (skipped) this.#reporter.warn(skipped)
  }

  /** Resolves with false if the message needs nothing more. */
  async #prepareRetry({ uid, op, task }: MessageOf<'retry'>): Promise<boolean> {
    const run = this.#run
    const { record, resources } = run
    // Without its permit the task has committed, and its result follows the watchdog.
    if (task) return (await this.step.kv.get(resources.tasks, `${uid}:${op}`)) === task
    if (!hasEnded(record) || uid !== record.parent?.uid) return true
    run.reportToParent(await loadValue(this.#read, resources, run.uid, record))
    return false
  }

  /** A run whose start is a dead letter ends like a queued one, and reports to its parent. */
  async #queueIfStalled(): Promise<void> {
    const { id, record } = this.#run
    try {
      const start = await findDeadStart(this.#send, this.message.queue, id)
      if (start) Object.assign(record, { status: 'queued', parent: start.parent ?? null })
    } catch (error) {
      if (!isRejection(error, 403)) throw error
      this.#reporter.warn(
        'not cancelled: it has not started, and the token cannot list its dead letters',
      )
    }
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
