// What a message does to a run before any workflow code is called. No I/O.
import { NonRetryable } from '../errors.js'
import { Cancelled, toRunError } from './errors.js'
import {
  byteSize,
  type Entry,
  hasEnded,
  isOpen,
  limits,
  type RunMessage,
  toStored,
} from './formats.js'
import type { Run } from './run.js'

export type Intake =
  /** The record is unchanged. */
  | { next: 'nothing' }
  /** The record has changed, and no code runs. */
  | { next: 'save' }
  | { next: 'replay'; entry?: Entry }

const nothing: Intake = { next: 'nothing' }
const save: Intake = { next: 'save' }
const replay = (entry?: Entry): Intake => ({ next: 'replay', entry })

export function takeIn(run: Run, message: RunMessage, messageId: string): Intake {
  if (message.type === 'purge') {
    // A run's pages stay for as long as it is open, whoever sent this.
    if (isOpen(run.record) && message.uid === run.uid) return nothing
    if (message.remainingMs) run.schedule(message, message.remainingMs)
    else run.purge(message.uid, message.pages)
    return nothing
  }
  if (hasEnded(run.record)) return nothing
  switch (message.type) {
    case 'start':
      return isOpen(run.record) ? nothing : start(run, message, messageId)
    case 'signal':
      return signal(run, { at: run.at, signal: message.name, value: message.value })
    case 'cancel':
      if (isOpen(run.record))
        return replay(run.record.cancelled ? undefined : { at: run.at, cancel: true })
      return stop(run, 'cancelled', new Cancelled())
    case 'terminate':
      return stop(run, 'terminated', 'the run was terminated')
    default:
      return message.uid === run.record.uid ? takeInternal(run, message) : nothing
  }
}

function start(
  run: Run,
  { input, parent = null }: RunMessage & { type: 'start' },
  uid: string,
): Intake {
  const early = run.record.tail
  try {
    toStored(input, 'the input')
  } catch (error) {
    run.start(uid, undefined, parent, early)
    run.end({ status: 'failed', error: toRunError('invalid_input', error) })
    return save
  }
  run.start(uid, input, parent, early)
  return replay()
}

function signal({ record }: Run, entry: Entry): Intake {
  if (isOpen(record)) return replay(entry)
  record.tail.push(entry)
  if (byteSize(record.tail) <= limits.valueBytes) return save
  throw new NonRetryable(
    `a run that has not started holds at most ${limits.valueBytes} bytes of signals; start it, then resume it`,
  )
}

function stop(run: Run, code: string, reason: unknown): Intake {
  if (run.record.status === 'unstarted') return nothing
  run.end({ status: 'cancelled', error: toRunError(code, reason) })
  return save
}

function takeInternal(
  run: Run,
  message: RunMessage & { type: 'continue' | 'retry' | 'timer' | 'result' },
): Intake {
  const { at, record } = run
  if (message.type === 'continue') return replay()
  if (message.type === 'retry') {
    if (message.op) run.endBackoff(message.op)
    else if (record.status === 'running')
      for (const op of Object.keys(record.pending)) run.endBackoff(op)
    return replay()
  }
  const { op } = message
  if (!run.isPending(op) || op.startsWith('run:')) return nothing
  if (message.type === 'result')
    return replay({ at, op, value: message.value, error: message.error ?? undefined })
  if (!message.remainingMs) return replay({ at, op })
  run.schedule(message, message.remainingMs)
  return nothing
}
