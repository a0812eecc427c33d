// Chooses what a turn does. tests/conformance/golden/workflows/turns.json pins every combination.
import {
  acceptKeysSignal,
  awaitsRetry,
  hasEnded,
  isOpen,
  type RunMessage,
  type RunRecord,
} from './formats.js'
import type { Stop } from './stop.js'

/** The record's status, as far as it matters to a turn. */
export type Phase = 'unstarted' | 'queued' | 'timed' | 'open' | 'retryable' | 'retried' | 'ended'

/** An `event` is a timer, a result or a `continue`. A `stale` message is not meant for this run. */
export type MessageKind =
  | 'start'
  | 'signal'
  | 'request'
  | 'consent'
  | 'cancel'
  | 'terminate'
  | 'resume'
  | 'parent_resume'
  | 'event'
  | 'stale'

export type Action =
  | 'ignore'
  | 'start'
  | 'start_if_due'
  | 'keep_for_start'
  | 'keep_for_retry'
  | 'refuse_request'
  | 'deliver_signal'
  | 'apply_event'
  | 'accept_keys'
  | 'resume'
  | 'reopen'
  | 'repeat_result'
  | 'cancel'
  | 'cancel_start'
  | 'cancel_retry'
  | 'terminate'
  | 'record_cancel'
  | 'record_terminate'

type Row = Partial<Record<MessageKind, Action>>

const beforeStart: Row = { signal: 'keep_for_start', request: 'keep_for_start' }
const afterFailure: Row = {
  signal: 'keep_for_retry',
  request: 'refuse_request',
  consent: 'accept_keys',
}

/** Without a termination. Any other message is ignored. */
const actions: Record<Phase, Row> = {
  unstarted: { ...beforeStart, start: 'start' },
  queued: { ...beforeStart, start: 'start', cancel: 'cancel_start' },
  timed: { ...beforeStart, resume: 'start_if_due', cancel: 'cancel_start' },
  open: {
    signal: 'deliver_signal',
    request: 'deliver_signal',
    consent: 'accept_keys',
    cancel: 'cancel',
    resume: 'resume',
    event: 'apply_event',
  },
  retryable: { ...afterFailure, cancel: 'record_cancel' },
  retried: { ...afterFailure, resume: 'reopen', cancel: 'cancel_retry' },
  ended: { parent_resume: 'repeat_result' },
}

/** A termination overtakes the run's messages. A cancellation takes effect at its own message. */
export function chooseAction(phase: Phase, kind: MessageKind, stop?: Stop): Action {
  const action = actions[phase][kind] ?? 'ignore'
  if (phase === 'ended') return kind === 'terminate' ? 'record_terminate' : action
  const terminates = stop === 'terminate' || kind === 'terminate'
  if (phase === 'retryable' && terminates) return 'record_terminate'
  if (phase === 'retryable' && stop) return 'record_cancel'
  const runExists = phase !== 'unstarted' || kind === 'start'
  return terminates && runExists ? 'terminate' : action
}

export function phaseOf(record: RunRecord): Phase {
  if (isOpen(record)) return 'open'
  if (hasEnded(record)) return awaitsRetry(record) ? 'retryable' : 'ended'
  if (record.status === 'unstarted') return 'unstarted'
  if (!record.uid) return 'queued'
  return record.input ? 'timed' : 'retried'
}

/** Purges and schedules do not concern the state of a run. */
export type TurnMessage = Exclude<RunMessage, { type: 'purge' | 'schedule' }>

export function kindOf(message: TurnMessage, { uid, parent, startAt }: RunRecord): MessageKind {
  switch (message.type) {
    case 'start':
      return startAt === undefined || startAt === message.at ? 'start' : 'stale'
    case 'signal':
      if (message.name === acceptKeysSignal) return 'consent'
      return message.replyTo ? 'request' : 'signal'
    case 'cancel':
    case 'terminate':
      return message.type
  }
  const resumes = message.type === 'retry' && !message.op
  if (message.uid === uid) return resumes ? 'resume' : 'event'
  return resumes && message.uid === parent?.uid ? 'parent_resume' : 'stale'
}
