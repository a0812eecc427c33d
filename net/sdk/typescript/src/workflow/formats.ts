// The stored formats of workflows, which all SDKs and tools share. See docs/api/workflows.md.
import { types } from 'node:util'
import { NonRetryable } from '../errors.js'
import type { QueueDefinition } from '../queue-definition.js'
import {
  copyDecoded,
  decode,
  encode,
  maxEncodedBytes,
  encodeAllowing,
  type OnBuiltIn,
} from '../support/json.js'

export const limits = {
  valueBytes: 2 << 20,
  /** A larger value is stored in chunks. */
  inlineBytes: 32 << 10,
  /** Of a timed or scheduled start. A schedule's input must fit its timer. */
  timedInputBytes: 1_000_000,
  progressBytes: 4 << 10,
  /** Leaves room for envelopes in the parsers of the broker and of every SDK. */
  depth: 100,
  idBytes: 200,
  nameBytes: 100,
  errorBytes: 1024,
  tailBytes: 4 << 10,
  pageBytes: 60 << 10,
  recordBytes: 60 << 10,
  pending: 128,
  patches: 50,
  heldRequests: 20,
  /** How long a key in `seen` is kept: 14 days, and an hour for the error in a worker's clock. */
  markSeconds: 14 * 86_400 + 3600,
  journal: { entries: 50_000, bytes: 64 << 20 },
  /** An SDK that only knows format 1 fails a run not far beyond this. */
  formatOneJournal: { entries: 750, bytes: 768 << 10 },
  restart: { entries: 200, bytes: 256 << 10 },
}

/** The newest format. A record gets the lowest one whose workers handle it correctly. */
export const recordFormat = 3
export const workflowGroup = 'workflow'
/** Lets a run use `step.key` after a restore. The code never receives it. */
export const acceptKeysSignal = 'queen:accept-keys'
/** The entry that marks the proper place of an `early` signal. The code never receives it. */
export const inOrderSignal = 'queen:in-order'
/** From this patch on, an abandoned `receive` takes no signal. */
export const abandonmentPatch = 'queen:abandoned-receive'
/** From this patch on, an `AggregateError` is also an instance of the error that decides it. */
export const errorGroupPatch = 'queen:error-group'
/** From this patch on, a waiting signal does not overtake a date that passed before it arrived. */
export const lateSignalPatch = 'queen:late-signal'
/** From this patch on, a `ctx.race` throws a `TypeError` for the loser of another race. */
export const lostRacePatch = 'queen:lost-race'
export const sdkPatches = [abandonmentPatch, errorGroupPatch, lateSignalPatch, lostRacePatch]
export const forever = { forever: true } as const

/** Why an operation or a run failed, or why a run is blocked. */
export interface RunError {
  code: string
  message: string
  /** For `step_failed`: the id of the operation. */
  op?: string
  /** The class of the exception. */
  name?: string
  /** The exception's own `code`, such as `ECONNRESET`. */
  errorCode?: string
  /** The innermost frames. */
  stack?: string
}

/** An attempt that failed at `at`, after `ms` milliseconds. */
export interface FailedAttempt {
  at: number
  ms?: number
  error: RunError
}

/** An operation that has not ended. Times are milliseconds since 1970. */
export interface PendingOperation {
  since: number
  /** The earliest end of its sleep, timeout or backoff. */
  until?: number
  failures?: number
  error?: RunError
  /** The workflow of a child. */
  child?: string
  /** A cancellation of the run does not reach this child. */
  cancellable?: false
  /** When the child loses its `ctx.race` to a timer. */
  deadline?: number
  /** The child has been cancelled. It is in its grace period while it has `until`. */
  cancelled?: true
  /** After a restore: the function was pending at the restored moment, or waits for consent. */
  key?: 'kept' | 'awaited'
  /** The latest failed attempts of a function. */
  attempts?: FailedAttempt[]
  /** Present while the function executes outside a turn. */
  task?: string
  /** The code no longer waits for the task, but it has committed, and its result follows. */
  reported?: true
  /** How often the worker of that task has disappeared. */
  crashes?: number
  /** The sleep is due, but may be the deadline of a function that is being retried. */
  postponed?: true
  /** Its timer was set after `until`, so the time of that timer's message does not count. */
  overdue?: true
  /** The function must execute within a turn. */
  held?: true
}

/** What `status()` returns. */
export interface RunStatus<Output = unknown> {
  status: 'unstarted' | 'queued' | 'running' | 'blocked' | 'completed' | 'failed' | 'cancelled'
  version: number | null
  /** By operation id. */
  pending: Record<string, PendingOperation>
  value?: Output
  error: RunError | null
  /** The latest value of `ctx.setProgress`. */
  progress?: unknown
}

export interface Parent {
  workflow: string
  id: string
  uid: string
  op: string
  /** The parent's uid with its origin in place of the message id. */
  origin?: string
  /** What the chain had passed when it started the run. */
  trail?: string
  /** The trace context of the parent's turns. */
  traceparent?: string
}

/** A value, or where its chunks are. */
export interface ValueHolder {
  value?: unknown
  stored?: { ref: string; chunks: number; bytes: number }
  /** For the input of a postponed start: the workflow's schema has accepted it. */
  accepted?: true
}

export interface Entry extends ValueHolder {
  at: number
  start?: true
  /** With `start`: the number of entries that a restart has carried over. */
  carried?: number
  signal?: string
  /** When the signal arrived, if that was before `at`. */
  arrivedAt?: number
  replyTo?: string
  /** The arrival number of a signal that has left the backlog early, for an abandoned `receive`. */
  early?: number
  cancel?: true
  /** With `cancel`: operations of every kind can be exempt, and not only functions. */
  spares?: true
  /** The first 128 of the functions whose failures no longer count. */
  retry?: string[]
  /** The position of the first of those failures. */
  retryFrom?: number
  /** The positions from there on whose failures still count. */
  keptFailures?: number[]
  /** With `retry`: the positions of the requests whose callers got `RunEnded`. */
  endedRequests?: number[]
  op?: string
  /** With `op`: a map's item has succeeded during a cancellation, and its map still throws. */
  late?: true
  error?: RunError
  ms?: number
  attempts?: FailedAttempt[]
  shouldRestart?: true
  /** Unique, so that it identifies the journal up to this entry. */
  mark?: string
}

/** The numbers of the signals with one name that wait outside the journal, without `end`. */
export interface BacklogRange {
  name: string
  first: number
  end: number
  /** How many of the first ones are in the journal already. */
  early?: number
}

/**
 * It applies from the entry at `position` on, except to the first `skipped` calls after that entry.
 * `skipped` is present if earlier calls got false.
 */
export type Patch = [name: string, position: number, skipped?: number]

export type Reply = { value?: unknown } | { rejected: string } | { ended: true; received?: true }

export interface RunRecord extends RunStatus, ValueHolder {
  format: number
  uid: string | null
  parent: Parent | null
  pages: number
  tail: Entry[]
  resultLease: string | null
  /** The lease under which a run that is about to fail has terminated its children. */
  terminationLease?: string
  cancelled: boolean
  retries?: number
  startedAt: number | null
  endedAt: number | null
  /** What the start shares with its repeats after a restore. See docs/api/identity.md. */
  origin?: string
  /** What the chain had passed when it started the run. */
  trail?: string
  /** The run needs format 2 for the rest of its life. */
  extended?: true
  /** The journal needs a worker that knows this format. */
  minFormat?: number
  /** With `cancelled`, these two store a `Cancellation`. */
  cancelling?: true
  cancelPending?: true
  /** The run has started a child, which may outlive it. */
  hasChildren?: true
  /** The run was terminated after its end, which stops its descendants. */
  terminated?: true
  /**
   * The requests with an arrival number below `endedBelow` have got `RunEnded`. A backlog that began
   * before a `backdated` start limits its names by their size.
   */
  backlog?: { arrivals: number; ranges: BacklogRange[]; endedBelow?: number; backdated?: true }
  /** The requests that the code had received when it failed. A retry can still complete them. */
  heldRequests?: string[]
  /** The requests that the code has received, and that have no reply yet. True if they are too many. */
  receivedRequests?: string[] | true
  /** What a retry appends, if the journal still ends there. Newer code might catch the failure. */
  nextRetry?: { uid: string; position: number; entry: Omit<Entry, 'at'> }
  /** The schedule that has started the run, unless it allows overlap. */
  schedule?: string
  /** When the latest retry committed, in the format of a message's `createdAt`. */
  retriedAt?: string
  /** How many retries the workers have taken up. */
  reopened?: number
  patches?: Patch[]
  /** While blocked: the position of the first entry that the run has not acted on. */
  blockedAt?: number
  /** While blocked: the code continued by itself this long after its call. */
  strayMs?: number
  /** The lowest version of code that knows the patches. */
  patchVersion?: number
  /** The number of the code's replies that are stored. */
  replied?: number
  /** One bit per journal position, in base64: the requests that those replies belong to. */
  repliedTo?: { uid: string; count: number; bits: string }
  /** Why a failed run cannot be retried. */
  noRetry?: string
  /** When a queued run starts. */
  startAt?: number
  /** The `transactionId` of the start that a client has pushed with this queued record. */
  startId?: string
  /** When that client queued the run. A turn that precedes the start's stores it. */
  queuedAt?: string
  /** The run was due in the turn of its start, so it begins at `startAt` however late its timer is. */
  backdated?: true
  /** This queued record has replaced that of an ended run. */
  again?: true
  /** How many ended runs with this id have been replaced. */
  generation?: number
  /** The chunks of the input, until `startAt`. */
  input?: ValueHolder
  /** The key version with which a client queued the run. An older hint is not meant for it. */
  queuedVersion?: number
  /** A hint from before the run has been deleted, and its messages may still come. */
  hadStaleHint?: true
  /** The position of the latest signal or timed start that the run has handled. */
  handledThrough?: [partitionId: string, offset: number]
  /** The record accounts for every restore up to this time. */
  checkedAt?: number
  /** A restore may have lost some of the run's calls, so `step.key` needs consent. */
  ambiguousKeys?: true
  /** That consent was given, so the inbox may skip a round of a loop that it has applied. */
  consented?: true
  /** Its ready functions wait for a worker's capacity, and no `continue` is under way. */
  parked?: true
}

/** How an attempt ended. With `delayMs`, the function is retried. */
export interface Verdict {
  value?: unknown
  error?: RunError
  failures?: number
  delayMs?: number
  ms?: number
  /** Nothing counts, and the function executes again. */
  discarded?: 'aborted' | 'rejected' | 'ambiguous_key'
}

export type RunMessage =
  | {
      type: 'start'
      input?: unknown
      parent?: Parent | null
      at?: number
      checkedAt?: number
      deadline?: number
    }
  | { type: 'schedule'; name: string; input?: unknown; overlap?: boolean }
  | { type: 'signal'; name: string; value?: unknown; replyTo?: string; epoch?: string }
  | { type: 'cancel' }
  | { type: 'terminate' }
  | { type: 'continue'; uid: string; strayMs?: number }
  | { type: 'retry'; uid: string; op?: string; task?: string }
  | { type: 'timer'; uid: string; op: string; remainingMs?: number }
  | ({ type: 'result'; uid: string; op: string; task?: string } & Verdict)
  | { type: 'purge'; uid: string; pages: number; values?: string; remainingMs?: number }

export type MessageOf<T extends RunMessage['type']> = Extract<RunMessage, { type: T }>

/** The queue and the KV namespaces of one workflow. */
export interface Resources {
  queue: QueueDefinition
  records: string
  journal: string
  index: string
  hints: string
  tasks: string
  values: string
  replies: string
  schedules: string
  restarts: string
  probe: string
  seen: string
}

export const resourcesOf = (workflow: string): Resources => ({
  queue: {
    name: `wf.${workflow}`,
    options: {
      // A turn that keeps failing must not block a cancellation behind it.
      retryLimit: 3,
      deliveryLimit: 5,
      retentionEnabled: true,
      completedRetentionSeconds: 3600,
      idlePartitionSeconds: 3600,
    },
  },
  records: `wf.${workflow}`,
  journal: `wf.${workflow}.journal`,
  index: `wf.${workflow}.index`,
  hints: `wf.${workflow}.cancel`,
  tasks: `wf.${workflow}.tasks`,
  values: `wf.${workflow}.values`,
  replies: `wf.${workflow}.replies`,
  schedules: `wf.${workflow}.schedules`,
  restarts: `wf.${workflow}.restarts`,
  probe: `wf.${workflow}.probe`,
  seen: `wf.${workflow}.seen`,
})

export const newRecord = (status: 'unstarted' | 'queued'): RunRecord => ({
  format: 1,
  uid: null,
  status,
  version: null,
  parent: null,
  pending: {},
  pages: 0,
  tail: [],
  resultLease: null,
  cancelled: false,
  error: null,
  startedAt: null,
  endedAt: null,
})

/** The record that accompanies a start. `previous` holds early signals, or a run that has ended. */
export function queuedRecord({ input, at }: MessageOf<'start'>, previous?: RunRecord): RunRecord {
  const record = newRecord('queued')
  if (at !== undefined) record.startAt = at
  if (previous && hasEnded(previous)) {
    Object.assign(record, { again: true, generation: (previous.generation ?? 0) + 1 })
    if (previous.schedule) record.schedule = previous.schedule
  } else if (previous) Object.assign(record, previous, { status: 'queued' })
  if (at !== undefined || record.again || isLarger(input, limits.inlineBytes)) record.format = 2
  return record
}

const commonFields = new Set([...Object.keys(newRecord('queued')), 'origin', 'value'])

/**
 * A copy that a turn may change. It shares the entries, which never change. The common members are
 * listed so that copies share a hidden class, whichever of them the stored record has.
 */
export function copyRecord(record: RunRecord): RunRecord {
  const copy: RunRecord & Fields = {
    format: record.format,
    uid: record.uid,
    status: record.status,
    version: record.version,
    parent: record.parent,
    pending: {},
    pages: record.pages,
    tail: record.tail.slice(),
    resultLease: record.resultLease,
    cancelled: record.cancelled,
    error: record.error,
    startedAt: record.startedAt,
    endedAt: record.endedAt,
    origin: record.origin,
    value: record.value,
  }
  for (const name in record)
    if (!commonFields.has(name)) copy[name] = record[name as keyof RunRecord]
  for (const op of Object.keys(record.pending))
    copy.pending[op] = copyDecoded(record.pending[op]) as PendingOperation
  if (record.backlog) copy.backlog = copyDecoded(record.backlog) as RunRecord['backlog']
  return copy
}

export const isOpen = ({ status }: Pick<RunStatus, 'status'>): boolean =>
  status === 'running' || status === 'blocked'

export const hasEnded = ({ status }: RunStatus): boolean =>
  status === 'completed' || status === 'failed' || status === 'cancelled'

/** A failed run that `retry` would reopen. */
export const awaitsRetry = ({ status, error, parent, noRetry }: RunRecord): boolean =>
  status === 'failed' && error?.code === 'step_failed' && !parent && !noRetry

/** An older worker records none, and leaves an outdated one in place. */
export const recordedRetry = (
  { nextRetry, uid }: RunRecord,
  journalLength: number,
): Omit<Entry, 'at'> | undefined =>
  nextRetry?.uid === uid && nextRetry.position === journalLength ? nextRetry.entry : undefined

/** For a run without a recorded retry, whose code does not fail in a function any more. */
export const changedFailure =
  'a retry has no effect, because the run failed under an SDK before 0.11.0 and its code no longer fails in the same way; retry it with the code under which it failed'

/** The key in `seen` that outlasts the record of an ended run by `markSeconds`. */
export const endKey = (id: string): string => `ended/${id}`

/** The key in `seen` that outlasts an unstarted record by `markSeconds`. It has that record's signals. */
export const earlySignalsKey = (id: string): string => `early/${id}`

/** The uid before any restart. */
export const firstUidOf = (uid: string): string => uid.split('.')[0]!

/** The lowest format whose workers handle the record correctly. */
export function requiredFormat(record: RunRecord): number {
  const { status, cancelling } = record
  const ops = Object.keys(record.pending)
  let hasTask = false
  let lacksTimer = false
  for (const op of ops) {
    const { task, child, cancelled, until } = record.pending[op]!
    if (task) hasTask = true
    // Format 2 expects a timer for every child that it has cancelled and waits for.
    if (child && (cancelling ?? cancelled) && until === undefined) lacksTimer = true
  }
  const needsThree =
    record.minFormat ||
    record.ambiguousKeys ||
    (record.cancelPending && status !== 'blocked') ||
    ops.length > limits.pending ||
    lacksTimer
  if (needsThree && (!hasEnded(record) || awaitsRetry(record))) return 3
  const needsTwo =
    record.extended || record.backlog?.ranges.length || cancelling || awaitsRetry(record) || hasTask
  if (needsTwo) return 2
  // The client has chosen the format that the start needs.
  return status === 'queued' ? record.format : 1
}

/** Why code of this version must leave the run to another worker, if it must. */
export function needsNewerWorker(record: RunRecord, version: number): string | undefined {
  if (record.format > recordFormat)
    return `the run has record format ${record.format}, which needs a newer SDK`
  const needed = record.patchVersion ?? record.version ?? 0
  if (hasEnded(record) || needed <= version) return undefined
  return `the run has version ${needed}, but this code has version ${version}`
}

export const byteSize = (value: unknown): number =>
  value === undefined ? 0 : Buffer.byteLength(encode(value))

/** Encodes the value only if it is near the limit. */
export const isLarger = (value: unknown, bytes: number): boolean =>
  maxEncodedBytes(value) > bytes && byteSize(value) > bytes

export function toTime(date: Date, subject: string): number {
  if (types.isDate(date) && Number.isFinite(date.getTime())) return Math.max(0, date.getTime())
  throw new TypeError(`${subject} must be a valid Date`)
}

export class TooLarge extends RangeError {}

/** A copy of `value` as replay will see it. Throws if it is not JSON or is too large. */
export function toStored(
  value: unknown,
  subject: string,
  maxBytes = limits.valueBytes,
  onBuiltIn?: OnBuiltIn,
): unknown {
  if (value === undefined || value === null || typeof value === 'boolean') return value
  if (Number.isSafeInteger(value)) return value || 0 // JSON has no -0.
  const json = encodeAllowing(value, onBuiltIn)
  if (isTooDeep(json))
    throw new TooLarge(`${subject} is nested more than ${limits.depth} levels deep`)
  const bytes = Buffer.byteLength(json)
  if (bytes <= maxBytes) return decode(json)
  throw new TooLarge(
    `${subject} has ${bytes} bytes, but the limit is ${maxBytes}; store it elsewhere and pass a reference`,
  )
}

/** Counts no further than the depth limit needs. A native search costs far less than a scan. */
function countBrackets(json: string, bracket: string): number {
  let count = 0
  for (let from = 0; count <= limits.depth && (from = json.indexOf(bracket, from) + 1);) count++
  return count
}

/** The outermost `envelope` levels of the JSON text do not count. */
export function isTooDeep(json: string, envelope = 0): boolean {
  if (countBrackets(json, '[') + countBrackets(json, '{') <= limits.depth) return false
  let depth = -envelope
  let inString = false
  for (let index = 0; index < json.length && depth <= limits.depth; index++) {
    const character = json[index]
    if (character === '\\') index++
    else if (character === '"') inString = !inString
    else if (inString) continue
    else if (character === '[' || character === '{') depth++
    else if (character === ']' || character === '}') depth--
  }
  return depth > limits.depth
}

const isText = (value: unknown, maxBytes: number): value is string =>
  typeof value === 'string' &&
  /^[^\0\p{Cs}]+$/u.test(value) &&
  (3 * value.length <= maxBytes || Buffer.byteLength(value) <= maxBytes)

export const isWorkflowName = (name: unknown): boolean =>
  typeof name === 'string' && /^[a-z0-9][a-z0-9_-]{0,47}$/.test(name)
export const isId = (id: unknown): boolean => isText(id, limits.idBytes)
export const isOperationName = (name: unknown): boolean => isText(name, limits.nameBytes)
export const isSignalName = (name: unknown): boolean =>
  isText(name, limits.nameBytes) && !name.includes('|')

type Fields = Record<string, unknown>
type Check = (value: unknown) => boolean

const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0
/** The caller's key, after the run's generation. */
const isReplyKey: Check = (value) => isText(value, limits.idBytes + 20)
const fits: Check = (value) => {
  try {
    toStored(value, 'the value')
    return true
  } catch {
    return false
  }
}
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || value === null || check(value)
const hasFields =
  (checks: Record<string, Check>): Check =>
  (value) =>
    byteSize(value) <= 16 * limits.errorBytes &&
    Object.entries(checks).every(([name, check]) => check((value as Fields)[name]))
const isError = hasFields({ code: isId, message: (text) => typeof text === 'string' })

const messageFields: Record<RunMessage['type'], Record<string, Check>> = {
  start: {
    parent: optional(
      hasFields({
        workflow: isWorkflowName,
        id: isId,
        uid: isId,
        op: isId,
        origin: optional(isId),
        trail: optional((text) => typeof text === 'string'),
        traceparent: optional(isId),
      }),
    ),
    at: optional(isCount),
    checkedAt: optional(isCount),
    deadline: optional((time) => Number.isInteger(time) || typeof time === 'bigint'),
  },
  schedule: { name: isOperationName },
  signal: { name: isSignalName, value: fits, replyTo: optional(isReplyKey) },
  cancel: {},
  terminate: {},
  continue: { uid: isId, strayMs: optional(isCount) },
  retry: { uid: isId, op: optional(isId), task: optional(isId) },
  timer: { uid: isId, op: isId, remainingMs: optional(isCount) },
  result: {
    uid: isId,
    op: isId,
    value: fits,
    error: optional(isError),
    task: optional(isId),
    failures: optional(isCount),
    delayMs: optional(isCount),
    ms: optional(isCount),
  },
  purge: {
    uid: isId,
    pages: (pages) => isCount(pages) && (pages as number) <= limits.journal.entries,
    values: optional(isId),
    remainingMs: optional(isCount),
  },
}

/** Throws `NonRetryable`, which dead-letters the message, for any other payload. */
export function parseMessage(payload: unknown): RunMessage {
  const type = (payload as RunMessage | null)?.type
  if (typeof type !== 'string' || !Object.hasOwn(messageFields, type))
    throw new NonRetryable(
      'not a workflow message: "type" must be start, signal, cancel or terminate',
    )
  const checks = messageFields[type]
  for (const name of Object.keys(checks))
    if (!checks[name]!((payload as Fields)[name]))
      throw new NonRetryable(`"${name}" of this ${type} message is missing, invalid or too large`)
  return payload as RunMessage
}
