// What each action does to a run before any workflow code is called. No I/O.
import type { Message } from '../client/message.js'
import { NonRetryable } from '../errors.js'
import { digest, lineageOf, originOf } from '../worker/identity.js'
import { addToBacklog } from './backlog.js'
import { Cancelled, toRunError } from './errors.js'
import {
  awaitsRetry,
  byteSize,
  earlySignalsKey,
  type Entry,
  forever,
  isOpen,
  limits,
  type MessageOf,
  type PendingOperation,
  type RunRecord,
  toStored,
} from './formats.js'
import { mayPredateEnd } from './requests.js'
import { acceptKeys, assignUid } from './restore-guard.js'
import type { Run } from './run.js'
import { recordLateStop, staleHintKey, type Stop, terminationKey } from './stop.js'
import type { Action, TurnMessage } from './turn-table.js'

export type Intake =
  /** The record is unchanged. */
  | { next: 'nothing' }
  /** The record has changed, and no code runs. */
  | { next: 'save' }
  | { next: 'replay'; entry?: Entry }

type RunEvent = MessageOf<'continue' | 'retry' | 'timer' | 'result'>

const lateStart = 'the child did not start, because the deadline of its ctx.race had passed'

const nothing: Intake = { next: 'nothing' }
const save: Intake = { next: 'save' }
const replay = (entry?: Entry): Intake => ({ next: 'replay', entry })

/** `action` must be the one that the table has chosen for the message. */
export function perform(
  action: Exclude<Action, 'repeat_result'>,
  run: Run,
  envelope: Message,
  stop: Stop | undefined,
  message = envelope.data as TurnMessage,
): Intake {
  const { record } = run
  switch (action) {
    case 'ignore':
      return nothing
    case 'start': {
      const { parent = null, deadline } = message as MessageOf<'start'>
      if (stop !== 'cancel' || (deadline ?? Infinity) > run.now())
        return start(run, message as MessageOf<'start'>, envelope)
      // Its code could otherwise start operations that are not cancellable.
      record.parent = parent
      run.end({ status: 'cancelled', error: { code: 'cancelled', message: lateStart } })
      return save
    }
    case 'start_if_due':
      return startIfDue(run)
    case 'keep_for_start':
      if ((message as MessageOf<'signal'>).replyTo && mayPredateEnd(envelope, record))
        return perform('refuse_request', run, envelope, stop)
      return keepForStart(run, signalEntry(run, message))
    case 'keep_for_retry':
      addToBacklog(run, signalEntry(run, message))
      return save
    case 'refuse_request':
      run.storeReply(signalEntry(run, message).replyTo!, { ended: true })
      return nothing
    case 'deliver_signal':
      return replay(signalEntry(run, message))
    case 'apply_event':
      return applyEvent(run, message as RunEvent, stop)
    case 'accept_keys':
      acceptKeys(record, run.at)
      return isOpen(record) ? replay() : save
    case 'resume':
      return resume(run, stop)
    case 'reopen':
      run.reopen()
      return replay()
    case 'cancel':
      if (run.cancellation === 'none') run.beginCancelling()
      return replay()
    case 'cancel_start':
      run.end({ status: 'cancelled', error: toRunError('cancelled', new Cancelled()) })
      return save
    case 'cancel_retry':
      if (run.cancellation === 'none') run.beginCancelling()
      // The client's own message may be a dead letter.
      run.send({ type: 'retry', uid: run.uid })
      return save
    case 'terminate':
      return terminate(run, message)
    case 'record_cancel':
      // A compensation that has failed can still be retried.
      if (run.cancellation !== 'none') return nothing
      recordLateStop(record, 'cancel')
      return save
    case 'record_terminate':
      if (!awaitsRetry(record) && !record.hasChildren) return nothing
      recordLateStop(record, 'terminate')
      keepTermination(run)
      return save
  }
}

function signalEntry({ at }: Run, message: TurnMessage): Entry {
  const { name, value, replyTo } = message as MessageOf<'signal'>
  return { at, signal: name, value, replyTo: replyTo ?? undefined }
}

/**
 * The timer's message queues behind any later stop that has shared the deleted hint. Its turn also
 * lets a run that is started again wait for the other runs of its schedule.
 */
export const needsStartTimer = ({ hadStaleHint, again, schedule }: RunRecord): boolean =>
  Boolean(hadStaleHint ?? (again && schedule))

function start(run: Run, message: MessageOf<'start'>, envelope: Message): Intake {
  const { record } = run
  const { input, at, parent = null, checkedAt: dueAt } = message
  if (record.tail.length > 0) {
    run.step.kv.delete(run.resources.seen, earlySignalsKey(run.id))
    run.budget.spend(1)
  }
  // Signals before this message were sent to the run that it replaces.
  if (record.again && !envelope.replayOf) record.tail = []
  record.retriedAt &&= undefined
  Object.assign(record, { status: 'queued', parent })
  record.origin ??= parent ? digest(parent.origin ?? parent.uid, parent.op) : originOf(envelope)
  const { trail } = lineageOf(envelope)
  // A schedule sends its start from the workflow's own queue, which is no return.
  if (!dueAt && trail.length > 0) record.trail = trail.join('.')
  const uid = assignUid(run, message, envelope)
  const early = record.tail
  try {
    toStored(input, 'the input', at ? limits.timedInputBytes : limits.valueBytes)
  } catch (error) {
    run.start(uid, {}, early)
    run.end({ status: 'failed', error: toRunError('invalid_input', error) })
    return save
  }
  const startAt = Math.max(at ?? 0, Math.min(run.at, dueAt ?? Infinity))
  if (record.hadStaleHint) {
    run.step.kv.delete(run.resources.seen, staleHintKey(run.id))
    run.budget.spend(1)
  }
  const isDue = startAt <= run.now()
  if (!isDue || needsStartTimer(record)) {
    run.postponeStart(uid, input, startAt)
    if (isDue) record.backdated = true
    return save
  }
  // The messages between this one and `at` are meant for the run, and have not been handled yet.
  if (at) record.startedAt = run.at
  run.start(uid, { value: input }, early, startAt)
  return replay()
}

function startIfDue(run: Run): Intake {
  const { startAt, input, tail, backdated } = run.record
  if (startAt! > run.now()) {
    run.setStartTimer()
    return nothing
  }
  run.record.checkedAt = startAt
  const beginsAt = backdated ? startAt! : Math.max(run.at, startAt!)
  // A `resume` that waited for a worker can be older than the start's time.
  run.record.startedAt ??= Math.min(run.at, beginsAt)
  run.start(run.uid, input!, tail, beginsAt)
  return replay()
}

function keepForStart(run: Run, entry: Entry): Intake {
  const { record } = run
  if (entry.replyTo && record.tail.some(({ replyTo }) => replyTo === entry.replyTo)) return save
  if (entry.replyTo) record.extended = true
  // A signal in the backlog keeps its time, so the timers that were due before it end first.
  const isEarly = !record.backdated || entry.at <= record.startAt!
  if (isEarly && !record.backlog && byteSize([...record.tail, entry]) <= limits.inlineBytes)
    record.tail.push(entry)
  else if (record.uid) addToBacklog(run, entry)
  else
    throw new NonRetryable(
      `a run that has not started holds at most ${limits.inlineBytes} bytes of signals; start it, then resume it`,
    )
  return save
}

function terminate(run: Run, message: TurnMessage): Intake {
  if (message.type === 'start' && !run.record.uid) run.record.parent = message.parent ?? null
  const error = toRunError('terminated', 'the run was terminated')
  keepTermination(run)
  run.step.redeliver = !run.end({ status: 'cancelled', error })
  return save
}

function keepTermination({ record, resources, step, budget, uid }: Run): void {
  if (!record.hasChildren) return
  step.kv.put(resources.seen, terminationKey(uid), true, forever)
  budget.spend(1)
}

function applyEvent(run: Run, message: RunEvent, stop: Stop | undefined): Intake {
  if (message.type === 'continue') return replay()
  const op = message.op!
  const operation = run.pending(op)
  if (message.type !== 'timer' && message.task) {
    if (message.task !== operation?.task) return nothing
    if (message.type === 'result') return endTask(run, message)
    run.recoverTask(op)
    return replay()
  }
  if (message.type === 'retry') {
    run.endBackoff(op)
    return replay()
  }
  if (!operation || op.startsWith('run:')) return nothing
  if (message.type === 'result') return endCall(run, message, stop)
  if (operation.child) {
    if (operation.until !== undefined) run.endGrace(op)
    return replay()
  }
  if (!message.remainingMs) return replay({ at: timerTime(operation, run.at), op })
  run.restoreTimer(op)
  return nothing
}

/** Even a timer without a length advances the time, so that a loop which waits for a date ends. */
const timerTime = ({ since, until, overdue, postponed }: PendingOperation, sentAt: number) =>
  overdue && !postponed ? Math.min(sentAt, Math.max(until!, since + 1)) : sentAt

/** A success always reaches the code. During a cancellation, `Cancelled` replaces a child's error. */
function endCall(run: Run, { op, value, error }: MessageOf<'result'>, stop?: Stop): Intake {
  const { child, cancellable, until } = run.pending(op)!
  const cancels = run.cancellation === 'draining' || (stop && error?.code === 'cancelled')
  const isReplaced = error && child && cancellable !== false && cancels
  if (isReplaced || until !== undefined) run.endGrace(op)
  return isReplaced ? replay() : replay({ at: run.at, op, value, error: error ?? undefined })
}

/** Requests every message again that the run waits for, because any of them may have been purged. */
function resume(run: Run, stop: Stop | undefined): Intake {
  const { uid, record } = run
  if (stop === 'cancel') run.send({ type: 'cancel' })
  for (const [op, { child }] of Object.entries(record.pending)) {
    if (record.status === 'running') run.endBackoff(op)
    run.restoreTimer(op)
    if (child) run.send({ type: 'retry', uid }, child, `${uid}:${op}`)
  }
  run.budget.spend(0, 0, Object.keys(record.pending).length)
  return replay()
}

function endTask(run: Run, message: MessageOf<'result'>): Intake {
  const operation = run.pending(message.op)!
  delete operation.task
  delete operation.reported
  if (message.discarded === 'rejected') operation.held = true
  if (message.discarded === 'ambiguous_key') run.awaitConsent(message.op)
  // During a cancellation only a success counts, because its effects have committed.
  if (message.discarded || (message.error && run.cancellation === 'draining')) return replay()
  return replay(run.settle(message.op, message, run.at))
}
