// What a message does to a run before any workflow code is called. No I/O.
import type { Message } from '../client/message.js'
import { NonRetryable } from '../errors.js'
import { digest, originOf } from '../worker/identity.js'
import { addToBacklog } from './backlog.js'
import { Cancelled, toRunError } from './errors.js'
import {
  acceptKeysSignal,
  awaitsRetry,
  byteSize,
  type Entry,
  hasEnded,
  isOpen,
  limits,
  type MessageOf,
  type RunMessage,
  toStored,
} from './formats.js'
import { assignUid } from './restore-guard.js'
import type { Run } from './run.js'

export type Intake =
  /** The record is unchanged. */
  | { next: 'nothing'; warning?: string }
  /** The record has changed, and no code runs. */
  | { next: 'save' }
  | { next: 'replay'; entry?: Entry }

const nothing: Intake = { next: 'nothing' }
const save: Intake = { next: 'save' }
const replay = (entry?: Entry): Intake => ({ next: 'replay', entry })

/** `hint` is the run's stored hint, if the turn has read it. */
export function takeIn(
  run: Run,
  message: Exclude<RunMessage, MessageOf<'purge' | 'schedule'>>,
  envelope: Message,
  hint: unknown,
): Intake {
  const { record } = run
  if (message.type === 'start') {
    const isExpected = record.startAt === undefined || record.startAt === message.at
    if (record.uid || hasEnded(record) || !isExpected)
      return {
        next: 'nothing',
        warning: `a start was ignored, because the run is ${record.status}`,
      }
    // Signals before this message were sent to the run that it replaces.
    if (record.again && !envelope.replayOf) record.tail = []
    const { parent = null } = message
    Object.assign(record, { status: 'queued', parent })
    record.origin ??= parent ? digest(parent.origin ?? parent.uid, parent.op) : originOf(envelope)
  }
  if (hasEnded(record)) return awaitsRetry(record) ? takeWhileFailed(run, message, hint) : nothing
  if (hint === 'terminate' && record.status !== 'unstarted') return terminate(run)
  // The hint of a message from before the client's start has been deleted.
  const isStale = record.status === 'unstarted' || ((record.again ?? record.hadStaleHint) && !hint)
  switch (message.type) {
    case 'start':
      return start(run, message, assignUid(run, message, envelope))
    case 'signal': {
      const { name, value, replyTo } = message
      if (name === acceptKeysSignal) return acceptKeys(run)
      return signal(run, { at: run.at, signal: name, value, replyTo: replyTo ?? undefined })
    }
    case 'cancel':
      return isStale ? nothing : cancel(run)
    case 'terminate':
      return isStale ? nothing : terminate(run)
    default:
      if (message.uid !== record.uid) return nothing
      return record.input ? startIfDue(run) : takeInternal(run, message, hint)
  }
}

/** A retry must neither miss a signal nor undo a cancellation. A request has got `RunEnded`. */
function takeWhileFailed(run: Run, message: RunMessage, hint: unknown): Intake {
  const { record } = run
  const requests = [message.type, hint]
  if (requests.includes('terminate')) record.noRetry = 'it was terminated after it failed'
  else if (requests.includes('cancel') && !record.cancelled)
    record.noRetry = 'it was cancelled after it failed'
  else if (message.type === 'signal' && !message.replyTo)
    addToBacklog(run, { at: run.at, signal: message.name, value: message.value })
  else return nothing
  return save
}

function start(run: Run, message: MessageOf<'start'>, uid: string): Intake {
  const { input, at } = message
  const early = run.record.tail
  try {
    toStored(input, 'the input', at ? limits.timedInputBytes : limits.valueBytes)
  } catch (error) {
    run.start(uid, {}, early)
    run.end({ status: 'failed', error: toRunError('invalid_input', error) })
    return save
  }
  if (at && at > run.now()) {
    run.postponeStart(uid, input, at)
    return save
  }
  run.start(uid, { value: input }, early)
  return replay()
}

function startIfDue(run: Run): Intake {
  const { startAt, input, tail } = run.record
  if (startAt! > run.now()) {
    run.setStartTimer()
    return nothing
  }
  run.start(run.uid, input!, tail)
  return replay()
}

function acceptKeys(run: Run): Intake {
  if (run.record.error?.code !== 'ambiguous_key') return nothing
  run.record.checkedAt = run.at
  return replay()
}

function signal({ record }: Run, entry: Entry): Intake {
  if (isOpen(record)) return replay(entry)
  record.tail.push(entry)
  if (entry.replyTo) record.extended = true
  if (byteSize(record.tail) <= limits.inlineBytes) return save
  throw new NonRetryable(
    `a run that has not started holds at most ${limits.inlineBytes} bytes of signals; start it, then resume it`,
  )
}

function cancel(run: Run): Intake {
  const { record } = run
  if (!isOpen(record)) {
    run.end({ status: 'cancelled', error: toRunError('cancelled', new Cancelled()) })
    return save
  }
  if (!record.cancelled && !record.cancelling) run.beginCancelling()
  return replay()
}

function terminate(run: Run): Intake {
  const error = toRunError('terminated', 'the run was terminated')
  run.step.redeliver = !run.end({ status: 'cancelled', error })
  return save
}

function takeInternal(
  run: Run,
  message: MessageOf<'continue' | 'retry' | 'timer' | 'result'>,
  hint: unknown,
): Intake {
  if (message.type === 'continue') return replay()
  const { op } = message
  if (!op) return resume(run, hint)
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
  if (operation.child && run.record.cancelling) {
    run.releaseChild(op)
    return replay()
  }
  const { at } = run
  if (message.type === 'result')
    return replay({ at, op, value: message.value, error: message.error ?? undefined })
  if (!message.remainingMs) return replay({ at, op })
  run.restoreTimer(op)
  return nothing
}

/** Requests every message again that the run waits for, because any of them may have been purged. */
function resume(run: Run, hint: unknown): Intake {
  const { uid, record } = run
  if (hint === 'cancel') run.send({ type: 'cancel' })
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
  // During a cancellation only a success counts, because its effects have committed.
  if (message.discarded || (message.error && run.record.cancelling)) return replay()
  return replay(run.settle(message.op, message, run.at))
}
